// What stores report beside their heartbeats, as the leader keeps it in memory.
//
// Thread-safe.
#ifndef FLOTILLA_PD_CLUSTER_STORE_REPORTS_H_
#define FLOTILLA_PD_CLUSTER_STORE_REPORTS_H_

#include <chrono>
#include <cstdint>
#include <vector>

#include "absl/container/btree_map.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "flotilla/repair.pb.h"
#include "flotilla/store_registry.pb.h"

namespace flotilla::pd {

// Keys that are hot by themselves, as each store reported them last. In memory of the leader alone:
// stores report them again every few seconds.
class HotKeys {
 public:
  // A store should not report more keys than this.
  static constexpr int kMaxPerStore = 20;
  // Reports older than this are ignored.
  static constexpr env::Duration kForgetAfter = std::chrono::seconds(20);

  explicit HotKeys(const env::Clock* clock) : clock_(clock) {}

  // Takes the place of what the store reported before.
  void OnReport(const registry::v1::SyncRequest& request);
  // Returns the hot keys of all stores, the busiest first.
  std::vector<registry::v1::HotKey> Get() const;

 private:
  struct Report {
    env::Instant at;
    std::vector<registry::v1::HotKey> keys;
  };

  const env::Clock* const clock_;
  mutable Mutex mutex_;
  absl::btree_map<StoreId, Report> reports_ ABSL_GUARDED_BY(mutex_);  // Those with keys.
};

// Which stores could take over load from others.
class SpareCpu {
 public:
  // Two intervals between reports.
  static constexpr env::Duration kForgetAfter = std::chrono::seconds(10);

  explicit SpareCpu(const env::Clock* clock) : clock_(clock) {}

  void OnReport(StoreId store, bool has_spare);
  bool AnyBesides(StoreId store) const;

 private:
  const env::Clock* const clock_;
  mutable Mutex mutex_;
  // The stores that have some, and when they last said so.
  absl::btree_map<StoreId, env::Instant> reports_ ABSL_GUARDED_BY(mutex_);
};

// When the replicas of each region were last compared, and the result, as reported to this
// leadership. That replicas differ is in the replicated state as well.
class CheckLog {
 public:
  struct Entry {
    int64_t checked_at_ms = 0;
    repair::v1::Comparison::Agreement agreement = repair::v1::Comparison::UNKNOWN;
  };
  using Entries = absl::btree_map<RegionId, Entry>;

  void Put(RegionId region, const Entry& entry) {
    MutexLock lock(mutex_);
    entries_[region] = entry;
  }
  void Forget(RegionId region) {
    MutexLock lock(mutex_);
    entries_.erase(region);
  }
  Entries All() const {
    MutexLock lock(mutex_);
    return entries_;
  }

 private:
  mutable Mutex mutex_;
  Entries entries_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_STORE_REPORTS_H_
