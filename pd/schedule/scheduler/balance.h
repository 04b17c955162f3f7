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

// The stores between which is balanced, from the emptiest to the fullest, and what all balancers
// ask of a region before they touch it.

struct RankedStore {
  const StoreInfo* store = nullptr;
  double score = 0;
  // What the least move changes in it.
  double step = 0;
};

struct StoreRanking {
  // Those that serve and are not cordoned; the lowest score first. Those of weight 0 only as long
  // as they have something to give.
  std::vector<RankedStore> stores;
  // The score that all would have if they were even.
  double mean = 0;

  // Would no move make two of them more alike that differ by `tolerance` and more? The first and
  // the last one alone do not decide it: a store of little weight is far from the others with
  // nothing, and with one region.
  bool IsEven(double tolerance) const;
};

StoreRanking RankByLeaders(const ScheduleView& view);
StoreRanking RankByRegions(const ScheduleView& view);

// Empty once nine tenths of the leaders are known: until then the counts are unreliable.
std::string WhyTooEarly(const ScheduleView& view);

// Not changing, without an operator, and with all its replicas at hand.
bool IsWell(const ScheduleView& view, const RegionInfo& region);
// And not on a ring; nor is it hot and led from that store. Both have balancers of their own.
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
