// The regions that wait for a repair or a drain, the most endangered first. When a store is lost or
// removed, all its regions enter. The patrol adds those that it finds waiting for a busy store.
// It holds each region once, so the number of regions bounds it.
//
// Not thread-safe.
#ifndef FLOTILLA_PD_SCHEDULE_REPAIR_QUEUE_H_
#define FLOTILLA_PD_SCHEDULE_REPAIR_QUEUE_H_

#include <array>
#include <deque>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

class RepairQueue {
 public:
  enum class Outcome {
    kBegun,
    // An earlier operator is still running.
    kRunning,
    kWaits,
    // It needs nothing, or no store can help it.
    kLeaves,
  };

  // Notices lost stores, and enters a bounded number of their regions.
  void FollowStores(const ScheduleView& view);
  void Add(const ScheduleView& view, const RegionInfo& region);
  // Offers some regions of each urgency to `check`, so that none holds up those behind it.
  void Serve(const ScheduleView& view, absl::FunctionRef<Outcome(const RegionInfo&)> check);

  bool Contains(RegionId region) const { return urgencies_.contains(region); }
  size_t size() const { return urgencies_.size(); }

 private:
  static constexpr size_t kUrgencies = 3;

  // 0: the next failure stops the region. 1: it lacks a voter. 2: it has all.
  static size_t UrgencyOf(const ScheduleView& view, const RegionInfo& region);

  absl::btree_set<StoreId> lost_;
  // The lost stores whose regions have not entered yet, and the rest of the current one's.
  absl::btree_set<StoreId> unread_;
  std::vector<RegionId> entering_;
  size_t serving_stores_ = 0;
  // An entry counts only if `urgencies_` agrees with its queue.
  std::array<std::deque<RegionId>, kUrgencies> queues_;
  absl::btree_map<RegionId, size_t> urgencies_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_REPAIR_QUEUE_H_
