// A cluster of processes on this machine that live in one directory, as `flotilla up` makes it.
//
//   DIR/cluster.json       what it consists of; written before anything is started
//   DIR/pd-1, DIR/store-1  a data directory for each process; a store's has its id
//   DIR/logs/pd-1.log      and what it prints
//
// Ports from the base P: PD member i listens on P + i - 1; store i on P + 100 + i, and serves its
// status page on P + 200 + i; a PD member serves its HTTP API where it serves all else.
//
// Where cluster.json has no id for a store, PD has chosen it. The number in the directory's name
// may then differ from the id, and stays as it is.
#ifndef FLOTILLA_CLIENT_CLI_LOCAL_LOCAL_CLUSTER_H_
#define FLOTILLA_CLIENT_CLI_LOCAL_LOCAL_CLUSTER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/local/process_control.h"
#include "client/toolkit/json.h"
#include "common/env/clock.h"

namespace flotilla::cli {

using toolkit::Json;

struct LocalProcess {
  enum class Kind { kPd, kStore, kWeb };

  Kind kind = Kind::kPd;
  std::string name;       // pd-1, store-1
  uint64_t store_id = 0;  // 0: PD gave it one.
  int port = 0;           // Clients and other members.
  int status_port = 0;    // HTTP.
  std::string data;       // Its directory.
  std::string log;        // The file of its output.
  int pid = 0;            // 0: not running.
  // The cluster has removed it: it is not started any more. A member of PD that founded the cluster
  // stays in the others' options.
  bool is_removed = false;

  std::string program() const {
    if (kind == Kind::kWeb) return "flotilla";
    return kind == Kind::kPd ? "flotilla-pd" : "flotilla-store";
  }
  std::string address() const { return "127.0.0.1:" + std::to_string(port); }
};

class LocalCluster {
 public:
  struct Plan {
    std::string directory;  // Absolute, without symbolic links.
    int stores = 3;         // What it is to have.
    int pds = 3;            // What it was founded by.
    int port_base = 2379;
    int api_version = 2;
    // Extra flags for every PD member and every store.
    std::vector<std::string> pd_flags;
    std::vector<std::string> store_flags;
    // The absolute path of the directory that `flotilla cert` made; empty: no TLS.
    std::string certs;
    // With API version 1.
    bool transactional = false;
  };

  // With its members of PD, and no stores yet.
  static LocalCluster Make(const Plan& plan);
  // NotFound when the directory holds no cluster, PermissionDenied when cluster.json cannot be
  // read, DataLoss when it is malformed.
  static absl::StatusOr<LocalCluster> Load(const std::string& directory);
  // Makes the directories, and writes cluster.json such that a crash leaves the old or the new one.
  absl::Status Save() const;

  // A new store, not running, on the first ports that no other process of the cluster has.
  void AddStore(uint64_t id);
  void SetStores(int stores) { plan_.stores = stores; }

  const Plan& plan() const { return plan_; }
  std::vector<LocalProcess>& processes() { return processes_; }
  const std::vector<LocalProcess>& processes() const { return processes_; }
  // Counts the processes of this kind that were not removed.
  int CountOf(LocalProcess::Kind kind) const;
  bool UsesPort(int port) const;
  // Returns the addresses at which clients reach PD, without removed members. Never empty.
  std::vector<std::string> pd_addresses() const;
  std::string pd_address() const { return pd_addresses().front(); }

  // The command line of one process.
  std::vector<std::string> CommandOf(const LocalProcess& process, const std::string& program) const;
  // Fills in the pids of what is running, by the data directories that the machine's processes were
  // started with, however those were written: a process that was restarted by hand is found, a pid
  // that belongs to another program by now is ignored.
  void FindRunning(ProcessControl& control);

 private:
  LocalCluster() = default;
  Json ToJson() const;

  Plan plan_;
  std::vector<LocalProcess> processes_;
};

// Stops the processes of a local cluster: stores first, so that PD can see their leaders leave.

inline constexpr env::Duration kDefaultKillAfter = std::chrono::seconds(30);

struct Stopped {
  std::string name;
  int pid = 0;
  // It did not stop by itself within the time.
  bool was_killed = false;
  // It did not exit even after SIGKILL, like a process blocked on a hung disk.
  bool is_left = false;
};

// PermissionDenied, naming process and user, when one of those that run is another user's.
absl::Status CheckMayStop(ProcessControl& control, const std::vector<LocalProcess>& processes);

// SIGTERM, a wait, and SIGKILL for what is left after `kill_after`. Sets the pids to 0.
std::vector<Stopped> StopProcesses(ProcessControl& control, const env::Clock& clock,
                                   std::vector<LocalProcess>& processes, env::Duration kill_after);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_LOCAL_LOCAL_CLUSTER_H_
