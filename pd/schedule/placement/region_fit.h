// How a region's replicas fit the placement rules: which replica satisfies which rule, and which
// replicas are missing or surplus.
//
// Pure.
#ifndef FLOTILLA_PD_SCHEDULE_PLACEMENT_REGION_FIT_H_
#define FLOTILLA_PD_SCHEDULE_PLACEMENT_REGION_FIT_H_

#include <string>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

using Peers = std::vector<const metapb::Peer*>;
using StoreList = absl::InlinedVector<const StoreInfo*, 4>;

// Unknown stores are left out.
StoreList StoresOf(const ScheduleView& view, const Peers& peers);

struct RuleFit {
  const PlacementRule* rule = nullptr;
  // At most as many as the rule wants. Those that are gone only if there are no others.
  Peers peers;
};

// Points into the region and the rules.
struct RegionFit {
  // The rules are in the order in which they picked their peers.
  std::vector<RuleFit> rules;
  // The peers that no rule wants.
  Peers orphans;
};

RegionFit FitRegion(const ScheduleView& view, const RegionInfo& region);

// How the region's replicas violate the constraints, isolation levels and leader roles of its
// rules. Each text continues "region 7 ". A mere lack of replicas is left out.
std::vector<std::string> ViolationsOf(const ScheduleView& view, const RegionInfo& region);

// Is it a voter, or a learner, as the rule wants it?
bool HasWantedRole(const PlacementRule& rule, const metapb::Peer& peer);

// Scores how well a replica on `store` is isolated from `others` by the rule's location labels. A
// difference in a wider label counts far more. 0: there are no others, or no labels.
double IsolationFrom(const PlacementRule& rule, const StoreInfo& store, const StoreList& others);

// Returns the best possible isolation: that of a store whose widest label differs from all others'.
double MaxIsolation(const PlacementRule& rule, const Peers& others);

// Does it share the place that the rule wants to itself (isolation_level) with one of `others`?
bool SharesIsolation(const PlacementRule& rule, const StoreInfo& store, const StoreList& others);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_PLACEMENT_REGION_FIT_H_
