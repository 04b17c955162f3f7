// Spreads the arcs of each keyspace that is partitioned by hash over the stores by their weights: a
// store that joins gets its share from the others, and nothing moves between those.
//
// Pure: of the view and the seed.
#ifndef FLOTILLA_PD_SCHEDULE_SCHEDULER_RING_BALANCE_H_
#define FLOTILLA_PD_SCHEDULE_SCHEDULER_RING_BALANCE_H_

#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {

// Of the replicas one at a time, of the leaders all that a ring needs.
Decision BalanceRings(const ScheduleView& view, env::Random& random);
Decision BalanceRingLeaders(const ScheduleView& view, env::Random& random);

// The cost of a plan is counted in steps, each about as long as a look at a region or a store.
inline constexpr int64_t kStepsOfMove = 500;

// For plans (ring_plan.h): what these two would do to the ring until it is balanced or no steps are
// left. `carry_out` must apply the operator to the view at once. Returns why they would not begin;
// empty: they would.
std::string SettleRing(const ScheduleView& view, const HashRing& ring, env::Random& random,
                       absl::FunctionRef<void(Operator)> carry_out, int64_t& steps_left);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_SCHEDULER_RING_BALANCE_H_
