// An application that counts in raw keys, and an operator who turns their history on and off and
// makes backups. The counters are raised one after the other, so a backup shows whether it has a
// state that existed.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_HISTORY_CLIENTS_H_
#define FLOTILLA_TESTS_SIM_HISTORY_CLIENTS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/node/backup_process.h"
#include "tests/workload/workload.h"

namespace flotilla::sim {

class HistoryClients {
 public:
  // Both must outlive it.
  HistoryClients(Cluster* cluster, testing::Tallies* tallies, client::ClientOptions library);

  // One more backup must succeed. REQUIRES: the cluster is healed.
  void Finish();
  // It is empty once that has happened.
  std::string WhoIsBusy() const;

 private:
  using Role = backup::StatusTask (HistoryClients::*)(backup::Cluster&, const backup::Archive&);

  // Its process calls `step` again and again.
  std::unique_ptr<BackupProcess> Start(const char* name, client::ClientOptions library, Role step);
  backup::StatusTask Repeat(Role step, backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask Count(backup::Cluster& cluster, const backup::Archive& archive);
  backup::StatusTask Operate(backup::Cluster& cluster, const backup::Archive& archive);
  // `fewest` increments were acknowledged before the backup began.
  void Check(const std::vector<uint64_t>& counters, uint64_t fewest);

  Cluster& cluster_;
  testing::Tallies& tallies_;
  env::Random random_;
  SimLocation location_;
  backup::v1::KeySet set_;
  uint64_t increments_ = 0;
  std::string last_failure_;
  bool is_finishing_ = false;
  bool is_done_ = false;
  // They come last, because their commands use the other members until they end.
  std::unique_ptr<BackupProcess> counter_;
  std::unique_ptr<BackupProcess> operator_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_HISTORY_CLIENTS_H_
