// The service Feeds (proto/flotilla/feed.proto). A Read is a read at a version like any other, and
// a store keeps nothing of a feed between its requests. This stage has the calls of Wait, and ages
// the replicas' RecentWrites.
//
// Thread: its own. The handlers are thread-safe, and never block.
#ifndef FLOTILLA_STORE_FEED_FEED_API_H_
#define FLOTILLA_STORE_FEED_FEED_API_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "common/base/fair_shares.h"
#include "common/base/mutex.h"
#include "common/env/inbox.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "flotilla/feed.pb.h"
#include "store/kv/txn_api.h"

namespace flotilla::store {

class FeedApi final : public env::Stage {
 public:
  // Of one caller; see FairShares.
  static constexpr size_t kMaxWaiters = 20'000;
  static constexpr env::Duration kLongestWait = std::chrono::seconds(30);

  // All must outlive it.
  struct Parts {
    TxnApi* txn = nullptr;
    const RegionIndex* index = nullptr;
    const SafePoints* safe_points = nullptr;
    metrics::Registry* metrics = nullptr;
    std::function<txn::Timestamp(const RegionView&)> safe_ts;
  };
  FeedApi(const KvDependencies& store, Parts parts);

  void SetWaker(env::Waker* waker);
  void AddMethods(Methods& methods);
  // Makes all waits end soon, so that a store that drains need not wait for them. Thread-safe.
  void CutWaitsShort() { cuts_waits_ = true; }
  // Ends all waits, and later ones at once. REQUIRES: no stage runs any more.
  void Stop();

  void Read(const feed::v1::ReadRequest& request, feed::v1::ReadResponse* response, Responder done);
  void Wait(const feed::v1::WaitRequest& request, feed::v1::WaitResponse* response, Responder done);

  std::string_view name() const override { return "feed"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override;

 private:
  struct Waiter {
    RegionViewPtr view;
    // Of engine keys.
    KeyRange range;
    uint64_t after = 0;
    // No entry up to it has written to the range.
    uint64_t index = 0;
    uint64_t generation = 0;
    uint64_t erasures = 0;
    env::Instant until;
    feed::v1::WaitResponse* response = nullptr;
    // Null: it was answered.
    rpc::Done done;
    std::unique_ptr<FairShares::Slot> slot;
  };

  absl::Status Prepare(const feed::v1::ReadRequest& request, TxnRead& read) const;
  // Advances the waiter's index if so.
  bool IsQuiet(Waiter& waiter);
  // Ends the waits for the keys that the region has written.
  void Examine(RegionId region_id);
  void Sweep(env::Instant now);
  std::function<void()> CallBackFor(RegionId region_id);
  void End(Waiter& waiter);
  void AgeRecentWrites();

  const KvDependencies store_;
  const Parts parts_;
  const std::shared_ptr<RecentWrites::StoreBytes> recent_bytes_;
  env::Waker* waker_ = nullptr;
  FairShares shares_{kMaxWaiters};
  env::Inbox<Waiter> arrived_{SIZE_MAX};
  // A region is there at most once for each call of Examine or IsQuiet.
  env::Inbox<RegionId> written_{SIZE_MAX};
  std::set<RegionId> unexamined_;
  std::map<RegionId, std::vector<Waiter>> waiters_;
  std::atomic<size_t> waiter_count_{0};
  std::atomic<bool> cuts_waits_{false};
  std::atomic<bool> is_stopped_{false};
  env::Instant next_examination_;
  env::Instant next_sweep_;
  struct {
    env::Instant next;
    Mutex mutex;
    // The regions that may keep recent writes.
    std::set<RegionId> regions ABSL_GUARDED_BY(mutex);
  } aging_;
  metrics::Counter& events_;
  const metrics::Source figures_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_FEED_FEED_API_H_
