// Deadlock detection across stores. The leader of the first region keeps the wait-for graph in
// memory, and every store reports its waits to it. A new leader starts with an empty graph, which
// fills within a second because waiting requests are repeated that often.
#ifndef FLOTILLA_STORE_RESOLVE_DEADLOCK_DETECTOR_H_
#define FLOTILLA_STORE_RESOLVE_DEADLOCK_DETECTOR_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/inbox.h"
#include "common/env/stage.h"
#include "flotilla/txn.pb.h"
#include "store/resolve/store_caller.h"
#include "store/scheduler/txn_scheduler.h"

namespace flotilla::store {

// Has no cycle: an edge that would close one is reported instead of added.
//
// Thread-safe.
class WaitForGraph {
 public:
  // Further edges are ignored: their deadlocks end by the clients' timeouts.
  static constexpr size_t kMaxEdges = 100'000;

  void Update(const txnpb::DetectRequest& request, env::Instant now,
              txnpb::DetectResponse* response);
  size_t size() const;

 private:
  // A store, and its id of the wait.
  using WaitId = std::pair<uint64_t, uint64_t>;
  struct Edge {
    deadlock::WaitForEntry entry;
    env::Instant expires;
  };

  void Remove(WaitId id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RemoveExpired(env::Instant now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // A shortest path; empty if there is none.
  std::vector<const Edge*> FindPath(txn::Timestamp from, txn::Timestamp to, env::Instant now) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  // By waiting transaction.
  std::map<std::pair<txn::Timestamp, WaitId>, Edge> edges_ ABSL_GUARDED_BY(mutex_);
  std::map<WaitId, txn::Timestamp> waiters_ ABSL_GUARDED_BY(mutex_);
  env::Instant next_expiry_ ABSL_GUARDED_BY(mutex_){};
};

// Sends the changes of this store's waits to the detector, one call at a time so that they arrive
// in order, and fails the requests that would deadlock.
//
// Thread: its own.
class WaitReporter final : public env::Stage {
 public:
  // All must outlive it.
  WaitReporter(StoreId store_id, TxnScheduler* scheduler, StoreCaller* caller,
               const env::Clock* clock)
      : store_id_(store_id), scheduler_(scheduler), caller_(caller), clock_(clock) {}

  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }

  std::string_view name() const override { return "txn-waits"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return retry_at_; }

 private:
  struct Outcome {
    // None: the call failed.
    std::optional<StoreCaller::Route> route;
    txnpb::DetectResponse response;
  };

  void Send(const StoreCaller::Route& route, txnpb::DetectRequest request);

  const StoreId store_id_;
  TxnScheduler* const scheduler_;
  StoreCaller* const caller_;
  const env::Clock* const clock_;
  env::Inbox<Outcome> inbox_{1};
  std::optional<StoreCaller::Route> route_;
  std::optional<env::Instant> retry_at_;
  bool is_calling_ = false;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_DEADLOCK_DETECTOR_H_
