// The requests for pessimistic locks that wait on this store: one queue a key, oldest transaction
// first. Also tracks what the deadlock detector has been told.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_CONCURRENCY_LOCK_WAITS_H_
#define FLOTILLA_STORE_CONCURRENCY_LOCK_WAITS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/base/key_range.h"
#include "common/env/clock.h"
#include "flotilla/txn.pb.h"
#include "store/txn/commands.h"

namespace flotilla::store {

// Inside this namespace, `txn` names store/txn.
namespace txnpb = flotilla::txn::v1;

class LockWaits {
 public:
  // Lives as long as its request, which may enter queues several times.
  struct Waiter {
    txn::Timestamp start_ts = 0;
    // False: its transaction holds no lock, so it cannot be part of a deadlock.
    bool holds_locks = false;
    std::string_view resource_tag;
    env::Instant since;
    // The wait is over.
    env::Instant until;

    // Set by LockWaits.
    uint64_t id = 0;
    std::string engine_key;
    env::Instant retry_at;
    txn::Timestamp holder = 0;
    // When the lock last changed hands during the wait.
    std::optional<env::Instant> holder_changed;
    // The holder that the detector knows; 0: it has no edge.
    txn::Timestamp reported = 0;
  };

  // Ids begin above `last_id`: the detector may still have those of an earlier process.
  explicit LockWaits(uint64_t last_id) : last_id_(last_id) {}

  void Add(Waiter& waiter, const kvrpcpb::LockInfo& lock, env::Instant now);
  void OnLocked(const std::string& engine_key, txn::Timestamp holder, env::Instant now);
  void OnUnlocked(const std::string& engine_key, env::Instant now) { OnLocked(engine_key, 0, now); }
  // If the key has no holder, the first of its queue leaves it and is returned; otherwise null.
  Waiter* TakeFirst(const std::string& engine_key);
  // If the key has no holder, all that wait for it now try again by `time`.
  void RetryAllBy(const std::string& engine_key, env::Instant time);
  // In the order of the queues.
  std::vector<Waiter*> TakeIf(absl::FunctionRef<bool(const Waiter&)> is_due);
  // The waiter of this edge; null if it has left, or waits for another transaction by now.
  Waiter* Take(uint64_t id, const deadlock::WaitForEntry& edge);

  bool has_changes() const { return !changed_.empty() || !ended_.empty(); }
  // Adds the edges that are new, changed or gone since the last call.
  void TakeChanges(env::Instant now, txnpb::DetectRequest& request);
  // The detector may have lost everything.
  void ForgetReports();

  void List(const KeyRange& engine_range, size_t limit, env::Instant now,
            txnpb::ListWaitersResponse& response) const;
  size_t size() const { return size_; }

 private:
  struct Queue {
    std::string key;  // In request form.
    // 0: the lock was released, and the next holder is not known yet.
    txn::Timestamp holder = 0;
    env::Instant holder_changed;
    // By start timestamp and id.
    std::map<std::pair<txn::Timestamp, uint64_t>, Waiter*> waiters;
  };
  using Queues = std::map<std::string, Queue>;

  static deadlock::WaitForEntry EdgeOf(const Queue& queue, const Waiter& waiter, env::Instant now);
  Waiter* Remove(Queues::iterator queue, Waiter& waiter);

  Queues queues_;
  std::set<std::string> changed_;
  std::vector<uint64_t> ended_;
  uint64_t last_id_;
  size_t size_ = 0;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONCURRENCY_LOCK_WAITS_H_
