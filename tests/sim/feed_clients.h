// The clients of a simulation that follow and copy keys: watchers of the transactional workload,
// the backup clients, and a writer of raw keys with history with its own watchers.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_SIM_FEED_CLIENTS_H_
#define FLOTILLA_TESTS_SIM_FEED_CLIENTS_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/backup_clients.h"
#include "tests/sim/cluster.h"
#include "tests/sim/erasure_clients.h"
#include "tests/sim/history_clients.h"
#include "tests/sim/mirror_clients.h"
#include "tests/sim/node/txn_process.h"
#include "tests/sim/table_clients.h"
#include "tests/sim/watcher.h"

namespace flotilla::sim {

class FeedClients {
 public:
  // Both must outlive it. REQUIRES: the cluster is healthy, and no transaction has begun.
  FeedClients(Cluster* cluster, testing::Tallies* tallies);
  ~FeedClients();

  // REQUIRES: this is outside of all stages.
  void Look();
  // They catch up with the present, and stop. REQUIRES: the cluster is healed.
  void Finish();
  // Empty: nobody.
  std::string WhoIsBusy() const;
  // REQUIRES: the cluster's transactions have been checked.
  void Check() const;

 private:
  // A put that was acknowledged.
  struct Put {
    std::string key;
    std::string value;
    env::Instant began;
    env::Instant ended;
  };

  std::unique_ptr<TxnProcess> Connect(const std::string& host);
  void Watch(const client::RangeSource& source, const std::vector<std::string>& keys,
             bool is_reference);
  void Write();
  void ReadLast();
  void ConfirmLastRead(const Watcher::Changes& before, uint64_t read_at);
  void CheckRawChanges(const Watcher::Changes& changes) const;

  Cluster& cluster_;
  const testing::WorkloadContext context_;
  env::Random random_;
  std::vector<std::string> raw_keys_;
  // The first is the reference of the raw keys, and the second watches them too.
  std::vector<std::unique_ptr<Watcher>> watchers_;
  std::optional<BackupClients> backups_;
  // Some runs have none of these.
  std::optional<ErasureClients> erasures_;
  std::optional<HistoryClients> history_;
  std::optional<MirrorClients> mirror_;
  std::optional<TableClients> tables_;
  std::vector<Put> puts_;
  uint64_t values_ = 0;
  int writers_ = 0;
  bool is_finishing_ = false;
  client::RawClient::Pairs last_read_;
  // At this timestamp the keys had the values of `last_read_`.
  uint64_t last_read_at_ = 0;
  std::unique_ptr<TxnProcess> reader_;
  std::unique_ptr<ClientNode> raw_;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_FEED_CLIENTS_H_
