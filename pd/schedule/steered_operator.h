// An operator for an administrator's request on one region. It may do what no scheduler would,
// except leave the region without a majority.
//
// Pure: depends only on the view and the region.
#ifndef FLOTILLA_PD_SCHEDULE_STEERED_OPERATOR_H_
#define FLOTILLA_PD_SCHEDULE_STEERED_OPERATOR_H_

#include "absl/status/statusor.h"
#include "flotilla/steering.pb.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// `desc` of the operator.
inline constexpr char kSteered[] = "steered";

// An operator without steps when all is so already; new peers have id 0. InvalidArgument: nothing
// is asked for. NotFound: a store or region that is named does not exist. AlreadyExists: a replica
// is in the way. FailedPrecondition: it cannot be done now; the message says why.
absl::StatusOr<Operator> PlanSteered(const ScheduleView& view, const RegionInfo& region,
                                     const steering::v1::StartOperatorRequest& request);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_STEERED_OPERATOR_H_
