// One life of a process that runs the product's backups, restores or logs. What it offloads takes a
// random time, and sometimes stalls. It can crash at any of its steps, also between two calls of
// the location.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_NODE_BACKUP_PROCESS_H_
#define FLOTILLA_TESTS_SIM_NODE_BACKUP_PROCESS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/backup/archive.h"
#include "client/backup/cluster.h"
#include "tests/sim/node/process.h"
#include "tests/sim/node/sim_location.h"

namespace flotilla::sim {

class BackupProcess {
 public:
  using Command = std::function<backup::StatusTask(backup::Cluster&, const backup::Archive&)>;
  struct Options {
    std::string host;
    client::ClientOptions library;
    SimLocation* location;
    // It begins once PD has answered. After a crash it is cancelled.
    Command command;
    // It crashes at the step with this number, if it gets there.
    uint64_t last_step = UINT64_MAX;
    // The PD members of a second cluster, if there is one.
    std::vector<std::string> target = {};
  };

  BackupProcess(testing::SimWorld* world, Fabric* fabric, Options options,
                const env::Random& random);
  // Crashes. REQUIRES: this is outside of all stages.
  ~BackupProcess();

  // It neither crashes nor stalls from now on.
  void Heal();
  // These two are for the command.
  backup::Cluster& target() { return *target_; }
  Process& process() { return process_; }
  bool has_crashed() const { return process_.scheduler.stopped(); }

 private:
  class SimRuntime;
  struct Library;

  client::internal::Detached Run();

  const Options options_;
  Process process_;
  std::unique_ptr<SimRuntime> runtime_;
  // The second one is the target's.
  std::vector<std::unique_ptr<Library>> libraries_;
  std::unique_ptr<backup::Cluster> target_;
  bool has_ended_ = false;
};

using Pairs = std::vector<std::pair<std::string, std::string>>;

// The transactional keys of the keyspace.
backup::TaskOr<backup::ClusterKeys> OpenKeyspace(backup::Cluster& cluster, std::string name);
backup::TaskOr<client::Snapshot> OpenSnapshot(backup::Runtime& runtime,
                                              const backup::ClusterKeys& keys);
// An application's scan shares no code with the export that backups and mirrors use.
backup::TaskOr<Pairs> ScanAll(backup::Runtime& runtime, const client::Snapshot& snapshot);
backup::TaskOr<Pairs> ScanNow(backup::Cluster& cluster, std::string keyspace);

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_NODE_BACKUP_PROCESS_H_
