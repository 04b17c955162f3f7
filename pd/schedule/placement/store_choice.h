// Chooses the store for a new replica: the emptiest among those that isolate it best from the other
// replicas. With very many stores, it is one of the emptiest.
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
  const Peers& beside;
};

// Why this store is not eligible; empty: it is.
std::string_view WhyNotThere(const ScheduleView& view, const ReplicaWish& wish,
                             const StoreInfo& store);

// nullopt: there is none, and `refusals`, unless null, says why.
std::optional<StoreId> PickStore(const ScheduleView& view, const ReplicaWish& wish,
                                 Refusals* refusals = nullptr);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_PLACEMENT_STORE_CHOICE_H_
