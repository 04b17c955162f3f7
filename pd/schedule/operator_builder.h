// From the replicas that a region has to those that are wanted, so that it keeps its majority at
// every moment: new replicas join as learners and catch up, voters are swapped atomically, and
// unwanted replicas are removed last, as a learner, without having led.
//
// Pure: depends only on the view and the region.
#ifndef FLOTILLA_PD_SCHEDULE_OPERATOR_BUILDER_H_
#define FLOTILLA_PD_SCHEDULE_OPERATOR_BUILDER_H_

#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/statusor.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// Voter or Learner, by store.
using WantedPeers = absl::btree_map<StoreId, metapb::PeerRole>;

// Returns the region's current peers.
WantedPeers PeersOf(const RegionInfo& region);

// The steps; none when all is so already. New peers have id 0. FailedPrecondition: no leader is
// known, the region is between two configurations, no voter that may lead would be left, or the
// wanted voters would be no majority of sound ones, which neither are down nor lag behind.
absl::StatusOr<std::vector<OpStep>> PlanPeers(const ScheduleView& view, const RegionInfo& region,
                                              const WantedPeers& wanted);

// Picks the next leader: the voter that may lead, is not in `excluded`, and whose store has the
// fewest leaders. 0: there is none.
StoreId PickNextLeader(const ScheduleView& view, const RegionInfo& region,
                       const absl::btree_set<StoreId>& excluded,
                       LeaderRules rules = LeaderRules::kFollow);

// How a region is merged into a neighbour: its replicas join the neighbour's on their stores, and
// then the neighbour absorbs it.

// FailedPrecondition: they are not adjacent, a border lies between them, one of them is unhealthy,
// or the replicas cannot be moved.
absl::StatusOr<Operator> PlanMerge(const ScheduleView& view, const RegionInfo& region,
                                   const RegionInfo& target, std::string reason);

// The regions before and behind, as far as they are known and could be merged with it.
std::vector<RegionPtr> Neighbours(const ScheduleView& view, const RegionInfo& region);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_OPERATOR_BUILDER_H_
