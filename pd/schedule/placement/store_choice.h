// Chooses the store for a new replica. Rules come first, then isolation, then balance, and then the
// wish for few partners: the stores with which a store shares regions.
//
// Pure.
#ifndef FLOTILLA_PD_SCHEDULE_PLACEMENT_STORE_CHOICE_H_
#define FLOTILLA_PD_SCHEDULE_PLACEMENT_STORE_CHOICE_H_

#include <optional>

#include "pd/schedule/placement/region_fit.h"
#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {

struct ReplicaWish {
  const RegionInfo& region;
  const PlacementRule& rule;
  // The rule's other replicas, from which it is kept apart.
  StoreList beside;
  // The store whose replica it replaces, if any.
  const StoreInfo* leaving = nullptr;
  // That replica still serves. So it can wait for a store that isolates it as well, and that would
  // not have to pass it on.
  bool can_wait = false;
};

// Why the rules exclude this store; empty: they allow it.
std::string_view WhyNotThere(const ReplicaWish& wish, const StoreInfo& store);

struct StoreChoice {
  // The best store. Null: none can take the replica.
  const StoreInfo* store = nullptr;
  // It can take the replica now.
  bool is_ready = false;
  Refusals refusals;
};
StoreChoice PickStore(const ScheduleView& view, const ReplicaWish& wish);

// Whether a store could have more partners than it should.
bool PartnersMatter(const ScheduleView& view);
// Both count the operators as done.
int CountSharedRegions(const ScheduleView& view, StoreId a, StoreId b);
size_t CountPartners(const ScheduleView& view, StoreId store);
// How many of `others` would be new partners of `store`, although either has enough. So many `more`
// stores will still join them.
int CountExcessPartners(const ScheduleView& view, const StoreInfo& store, const StoreList& others,
                        size_t more = 0);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_PLACEMENT_STORE_CHOICE_H_
