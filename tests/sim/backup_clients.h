// An operator who uses the product's own backups, logs and restores during a simulation. In each
// round the keyspace of the workloads is restored into another one, from a backup or from the log.
// The transactional keys there count as a scan at that timestamp, so they must equal the model.
//
// Commands crash and fail, and are then repeated, as the manual says.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_BACKUP_CLIENTS_H_
#define FLOTILLA_TESTS_SIM_BACKUP_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/backup/restore.h"
#include "tests/sim/cluster.h"
#include "tests/sim/node/backup_process.h"
#include "tests/workload/workload.h"

namespace flotilla::sim {

class BackupClients {
 public:
  // Both must outlive it.
  BackupClients(Cluster* cluster, testing::Tallies* tallies, client::ClientOptions library);

  // Replaces crashed processes. REQUIRES: this is outside of all stages.
  void Look();
  // One more restore must succeed. REQUIRES: the cluster is healed.
  void Finish();
  // It is empty once that has happened.
  std::string WhoIsBusy() const;

 private:
  // What is being restored. It outlives crashes, like the command line in the operator's shell.
  struct Choice {
    testing::SnapshotHistory::Id scan;
    uint64_t timestamp;
    // Without one, the log is restored.
    std::string backup_id;
    // There may be fences, so this restore has to be completed.
    bool has_begun = false;
  };
  using Role = backup::StatusTask (BackupClients::*)(backup::Cluster&, const backup::Archive&);

  std::unique_ptr<BackupProcess> Start(const char* name, Role role);
  backup::StatusTask KeepLog(backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask Operate(backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask BackUp(backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask ChooseTime(backup::Cluster& cluster);
  backup::TaskOr<backup::Original> Open(backup::Runtime& runtime, const backup::Archive& archive);
  backup::StatusTask Restore(backup::Cluster& cluster, const backup::Archive& archive);
  // `rotten_reads` is the location's count before the command.
  void OnFailure(const std::string& command, const absl::Status& status, uint64_t rotten_reads);

  Cluster& cluster_;
  testing::Tallies& tallies_;
  const client::ClientOptions library_;
  env::Random random_;
  SimLocation location_;
  const bool has_log_;
  backup::RestoreOptions restore_options_;
  uint64_t log_reach_ = 0;
  std::optional<Choice> choice_;
  std::string last_failure_;
  int processes_ = 0;
  bool is_finishing_ = false;
  bool is_done_ = false;
  // They come last, because their commands use the other members until they end.
  std::unique_ptr<BackupProcess> log_;
  std::unique_ptr<BackupProcess> operator_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_BACKUP_CLIENTS_H_
