// A keyspace with the keys of a TiDB table, which one transaction writes while the cluster's log is
// stopped. A bulk import adds its index. An operator then keeps disabling and enabling the
// keyspace, and restoring the table over itself. None of that removes a row, so neither may a
// standby or the log. The operator also changes a SQL database there, and restores it to earlier
// states.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_TABLE_CLIENTS_H_
#define FLOTILLA_TESTS_SIM_TABLE_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/backup/log_writer.h"
#include "tests/sim/cluster.h"
#include "tests/sim/node/backup_process.h"
#include "tests/workload/workload.h"

namespace flotilla::sim {

class TableClients {
 public:
  static constexpr char kKeyspace[] = "tables";
  static Pairs Rows(bool with_index);

  // Both must outlive it.
  TableClients(Cluster* cluster, testing::Tallies* tallies, client::ClientOptions library);

  // Starts and stops the log. REQUIRES: this is outside of all stages.
  void Look();
  // REQUIRES: the cluster is healed.
  void Finish();
  // It is empty once the log has been compared with the rows.
  std::string WhoIsBusy() const;

 private:
  using Step = backup::StatusTask (TableClients::*)(backup::Cluster&, const backup::Archive&);

  // The process repeats its step until `is_done_`.
  std::unique_ptr<BackupProcess> Start(Step step);
  backup::StatusTask Repeat(Step step, backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask KeepLog(backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask Operate(backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask Create(backup::Cluster& cluster);
  backup::StatusTask ImportIndex(backup::Cluster& cluster);
  backup::StatusTask ChangeState(backup::Cluster& cluster);
  // Makes a few commits.
  backup::StatusTask ChangeDatabase(backup::Cluster& cluster);
  backup::StatusTask Restore(backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask CheckLog(backup::Cluster& cluster, const backup::Archive& archive);

  Cluster& cluster_;
  testing::Tallies& tallies_;
  const client::ClientOptions library_;
  env::Random random_;
  SimLocation location_;
  backup::LogControl log_control_;
  uint64_t log_reach_ = 0;
  // It is set while its restore is unfinished.
  std::optional<backup::Manifest> backup_;
  std::string restored_prefix_;
  std::string last_failure_;
  int processes_ = 0;
  bool is_log_stopped_ = false;
  // When the rows were committed. 0: they are not yet.
  uint64_t written_at_ = 0;
  bool has_index_ = false;
  bool is_finishing_ = false;
  bool is_done_ = false;
  // They come last, because their commands use the other members until they end.
  std::unique_ptr<BackupProcess> log_;
  std::unique_ptr<BackupProcess> operator_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_TABLE_CLIENTS_H_
