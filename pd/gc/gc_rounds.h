// What PD's leader knows of the stores' garbage collection, in memory only.
//
// A round finds out that no transaction that started before a transaction safe point has a lock any
// more. Stores report the ranges of which they know that; when the reports cover all keys, the
// point is *resolved*. Nothing beyond it is collected, whatever the GC safe point says: a lock that
// is left may need the commit record of its primary key. A round keeps its point until it ends, so
// it ends even if the safe point keeps moving. A new leader begins with a round of its own.
//
// A round also waits for the locks in keyspaces that are held back, because their primary keys may
// lie in other keyspaces. Its point keeps the holds with which it was opened.
//
// A point also counts as resolved only once clients have had notice of it. client-go reads the
// transaction safe point every 10 s, and reports ErrGCTooEarly only for what it has read.
//
// Thread-safe.
#ifndef FLOTILLA_PD_GC_GC_ROUNDS_H_
#define FLOTILLA_PD_GC_GC_ROUNDS_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <string>

#include "absl/container/btree_map.h"
#include "common/base/gc_point.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "flotilla/gc.pb.h"
#include "flotilla/pd_meta.pb.h"

namespace flotilla::pd {

class GcRounds {
 public:
  // Run does not wait for a store that has been silent for so long: others lead its regions.
  static constexpr env::Duration kForgetStoreAfter = std::chrono::seconds(20);
  static constexpr int kMaxDescribedRanges = 10;

  // `clock` must outlive it.
  explicit GcRounds(const env::Clock* clock) : clock_(clock) {}

  // Opens a round, unless one is open or the point has had one. The point is resolved no earlier
  // than `notice` from now, by a later call or report.
  void MaybeOpen(const GcPoint& txn_safe_point, env::Duration notice = {});
  void OnReport(StoreId store, const gc::v1::Report& report);
  gc::v1::Orders OrdersFor(const meta::v1::GcState& state);
  // An operator wants the GC safe point to reach `txn_safe_point`.
  void Request(uint64_t txn_safe_point);

  // A store has reported transactional data to this leader.
  bool has_txn_data() const { return has_txn_data_.load(); }
  uint64_t requested() const;
  uint64_t resolved() const;
  int64_t lag_ms() const { return lag_ms_.load(); }
  // As in GetStatusResponse.
  const char* cause() const { return cause_.load(); }
  // `cause` is a literal.
  void SetLag(int64_t lag_ms, const char* cause) {
    lag_ms_ = lag_ms;
    cause_ = cause;
  }

  // Fills in the safe points and what this class knows.
  void Describe(const meta::v1::GcState& state, gc::v1::GetStatusResponse& status) const;

 private:
  struct Progress {
    env::Instant at;
    uint64_t collected_point = 0;
    uint64_t regions_waiting = 0;
    // When it last finished a collect point, or had none to finish.
    env::Instant finished_at;
  };
  struct Ended {
    GcPoint point;
    env::Instant noticed_at;
  };

  void ResolveNoticed() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Cover(KeyRange range) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void DescribeGaps(gc::v1::GetStatusResponse& status) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  std::atomic<bool> has_txn_data_{false};
  std::atomic<int64_t> lag_ms_{0};
  std::atomic<const char*> cause_{""};

  mutable Mutex mutex_;
  uint64_t requested_ ABSL_GUARDED_BY(mutex_) = 0;
  GcPoint resolved_ ABSL_GUARDED_BY(mutex_);
  // The safe point of the open round; 0: no round is open.
  GcPoint point_ ABSL_GUARDED_BY(mutex_);
  env::Instant opened_at_ ABSL_GUARDED_BY(mutex_);
  env::Instant noticed_at_ ABSL_GUARDED_BY(mutex_);
  // Rounds whose notice is not over: at most one for each tick of the longest notice.
  std::deque<Ended> ended_ ABSL_GUARDED_BY(mutex_);
  // The collect point that stores were given last.
  uint64_t ordered_ ABSL_GUARDED_BY(mutex_) = 0;
  // Ends by starts, of ranges that do not touch: at most one for every other region.
  absl::btree_map<std::string, std::string> covered_ ABSL_GUARDED_BY(mutex_);
  absl::btree_map<StoreId, Progress> stores_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_GC_GC_ROUNDS_H_
