// What each store has of a group of regions that is spread by itself, once the operators are done:
// all regions by their size, the arcs of one ring, or the regions that are being scattered.
//
// Pure.
#ifndef FLOTILLA_PD_SCHEDULE_PLACEMENT_HOLDINGS_H_
#define FLOTILLA_PD_SCHEDULE_PLACEMENT_HOLDINGS_H_

#include <vector>

#include "common/env/random.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

class Holdings {
 public:
  // Without a ring, it counts all regions. The view must outlive it.
  Holdings(const ScheduleView& view, const HashRing* ring);
  // Each of these counts as 1.
  Holdings(const ScheduleView& view, const std::vector<RegionPtr>& regions);

  bool IsBySize() const { return census_ == nullptr && listed_.empty(); }
  double Of(const RegionInfo& region) const;
  double On(StoreId store) const;
  // No region counts for less.
  double Smallest() const;
  // Picks at most `count` regions of the store at random. It prefers those that `taker`
  // lacks.
  std::vector<RegionPtr> Sample(StoreId store, size_t count, StoreId taker,
                                env::Random& random) const;

 private:
  void AddOperatorOf(const RegionInfo& region);

  const ScheduleView& view_;
  const RingCensus* const census_ = nullptr;
  absl::btree_map<StoreId, RegionSet> listed_;
  absl::btree_map<StoreId, double> coming_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_PLACEMENT_HOLDINGS_H_
