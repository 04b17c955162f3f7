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
  };

  BackupProcess(testing::SimWorld* world, Fabric* fabric, Options options,
                const env::Random& random);
  // Crashes. REQUIRES: this is outside of all stages.
  ~BackupProcess();

  // It neither crashes nor stalls from now on.
  void Heal();
  bool has_crashed() const { return process_.scheduler.stopped(); }

 private:
  class SimRuntime;
  struct Library;

  client::internal::Detached Run();

  const Options options_;
  Process process_;
  std::unique_ptr<SimRuntime> runtime_;
  std::unique_ptr<Library> library_;
  bool has_ended_ = false;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_NODE_BACKUP_PROCESS_H_
