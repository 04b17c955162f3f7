// What the balancers share: the ranking of stores, and the move of one replica.
//
// Pure.
#ifndef FLOTILLA_PD_SCHEDULE_SCHEDULER_BALANCE_H_
#define FLOTILLA_PD_SCHEDULE_SCHEDULER_BALANCE_H_

#include <optional>
#include <string>
#include <vector>

#include "pd/schedule/operator.h"
#include "pd/schedule/placement/region_fit.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// A store that takes part in balancing.

struct RankedStore {
  const StoreInfo* store = nullptr;
  double score = 0;
  // How much the smallest move changes the score.
  double step = 0;
};

struct StoreRanking {
  // The stores that serve and are not cordoned, the lowest score first. A store of weight 0 is
  // listed only while it has something to give.
  std::vector<RankedStore> stores;
  // The score that all would have if they were even.
  double mean = 0;

  // Returns true if no move would bring two stores closer that differ by `tolerance` or more.
  // Comparing the first and the last is not enough: a store of little weight is far from the others
  // both with no region and with one.
  bool IsEven(double tolerance) const;
};

StoreRanking RankByLeaders(const ScheduleView& view);
StoreRanking RankByRegions(const ScheduleView& view);

// Empty once nine tenths of the leaders are known: until then the counts are unreliable.
std::string WhyTooEarly(const ScheduleView& view);

// True if the region is not changing, has no operator, and all its replicas are available.
bool IsWell(const ScheduleView& view, const RegionInfo& region);
// Like IsWell, but excludes regions on a ring and hot ones led by `from`, which others balance.
// If `from` is nearly full, replicas may be behind: without room for a snapshot they stay behind.
bool IsMovable(const ScheduleView& view, const RegionInfo& region, StoreId from);

// Moving one replica that is healthy to another store that fits the placement rules equally well.
//
// The region's replica on a store, and what it stands for. Not valid: the region has not the voters
// that the placement rules want, or none of them wants this replica; the checkers handle that.
class MovableReplica {
 public:
  // All must outlive it.
  MovableReplica(const ScheduleView& view, const RegionInfo& region, StoreId from);

  bool IsValid() const { return rule_ != nullptr; }
  // May it be there, as far from the others as it is now? Balance leaves a tenth of the disk free;
  // a store of weight 0 is drained as long as its data fit. REQUIRES: IsValid().
  bool MayGoTo(const StoreInfo& store) const;
  // REQUIRES: MayGoTo(to).
  std::optional<Operator> MoveTo(StoreId to, const char* desc, std::string reason) const;

 private:
  const ScheduleView& view_;
  const RegionInfo& region_;
  const StoreId from_;
  const PlacementRule* rule_ = nullptr;
  Peers others_;
  double isolation_ = 0;
  bool is_drained_ = false;  // Its store has weight 0.
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_SCHEDULER_BALANCE_H_
