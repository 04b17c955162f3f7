// What PD would move on a ring if a store joined or was removed: the replica checker and the ring's
// schedulers run on a copy of the ring, and each of their operators is done at once. Pauses and
// operators under way are ignored. The schedulers choose at random among equally good regions, so
// they may later move other regions, in about the same numbers.
//
// Thread-safe; holds the cluster's lock only while it copies.
#ifndef FLOTILLA_PD_SCHEDULE_RING_PLAN_H_
#define FLOTILLA_PD_SCHEDULE_RING_PLAN_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "flotilla/steering.pb.h"
#include "pd/cluster/cluster.h"
#include "pd/schedule/directives.h"

namespace flotilla::pd {

// The id of the store that joins.
inline constexpr StoreId kPlannedStore(~uint64_t{0});
// In the steps of SettleRing: a few tenths of a second, enough to replace a store of 4,096 arcs.
inline constexpr int64_t kMaxPlanSteps = 6'000'000;

// Without a header. NotFound: no such ring or store. InvalidArgument: the weight.
// FailedPrecondition: the schedulers would not begin yet, or the plan is too large.
absl::StatusOr<steering::v1::GetRingPlanResponse> PlanRing(
    const Cluster& cluster, const Directives& directives,
    const steering::v1::GetRingPlanRequest& request, int64_t max_steps = kMaxPlanSteps);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_RING_PLAN_H_
