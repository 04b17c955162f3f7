// What transactional clients do under chaos, through the SDK, and whether its results can be true.
//
// Bank: transfers between accounts, whose sum is the same in every snapshot. An empty account is
// deleted. Lists: appends and reads, for tests/check/append_history.h. The lists in use move on,
// so that each stays short.
//
// Thread-safe. Calls that take a client block.
#ifndef FLOTILLA_TESTS_CLUSTER_CHAOS_TXN_WORKLOADS_H_
#define FLOTILLA_TESTS_CLUSTER_CHAOS_TXN_WORKLOADS_H_

#include <atomic>
#include <optional>
#include <string>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/random.h"
#include "flotilla/client/txn_client.h"
#include "tests/check/append_history.h"
#include "tests/support/violations.h"
#include "tests/workload/workload.h"

namespace flotilla::chaos {

class TxnWorkloads {
 public:
  // A transaction of any workload and mode.
  struct Attempt {
    std::string name{};
    testing::AppendTxn record{};
    // Ready to commit. None: it has failed, and that is recorded.
    std::optional<client::Transaction> txn{};
  };

  // Before anything else.
  absl::Status OpenBank(client::TxnClient& client);
  Attempt Prepare(client::TxnClient& client, env::Random& random);
  void Record(Attempt attempt, const absl::StatusOr<client::CommitResult>& commit);
  // Of any workload, age and replica.
  void ReadSnapshot(client::TxnClient& client, env::Random& random);
  // Reads everything and, if that succeeds, checks the history. REQUIRES: nothing else runs.
  absl::Status ReadAndCheck(client::TxnClient& client);

  // A key between those in use.
  static std::string AnyBorder(env::Random& random);
  client::Timestamp opened_at() const { return opened_at_; }

  void Count(const std::string& name, const absl::Status& status);
  void AddViolation(std::string what);
  std::vector<std::string> violations() const;
  testing::Tallies tallies() const;
  // A line for each transaction on lists.
  void WriteHistory(const std::string& file) const;

 private:
  absl::Status Append(client::Transaction& txn, bool locks_reads, env::Random& random,
                      testing::AppendTxn* record);
  absl::Status Audit(const client::Snapshot& snapshot, const std::string& how, env::Random& random);
  void Remember(testing::AppendTxn record, const absl::Status& status);

  client::Timestamp opened_at_ = 0;
  // Orders the beginnings and ends of transactions.
  std::atomic<uint64_t> events_{0};
  std::atomic<uint32_t> elements_{0};

  mutable Mutex mutex_;
  std::vector<testing::AppendTxn> history_ ABSL_GUARDED_BY(mutex_);
  testing::Tallies tallies_ ABSL_GUARDED_BY(mutex_);
  testing::Violations violations_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::chaos

#endif  // FLOTILLA_TESTS_CLUSTER_CHAOS_TXN_WORKLOADS_H_
