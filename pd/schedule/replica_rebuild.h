// Rebuilds a quarantined replica, or any on an administrator's command: from the others, which stay
// a majority all the time.
//
// Pure: depends only on the view and the region.
#ifndef FLOTILLA_PD_SCHEDULE_REPLICA_REBUILD_H_
#define FLOTILLA_PD_SCHEDULE_REPLICA_REBUILD_H_

#include <optional>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "pd/schedule/operator.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// `desc` of the operator.
inline constexpr char kRebuildReplica[] = "rebuild-replica";

// What is asked for: the replica of the region on that store. Others in `differing` are not to be
// trusted either.
struct RebuildRequest {
  StoreId store;
  std::set<PeerId> differing;
};

// The steps: leadership goes elsewhere first if it is there; then a new replica is added on another
// store and the old one removed, or, where no other store has room, the other way round on the same
// store. New peers have id 0: the caller gives them one. NotFound: no replica there.
// FailedPrecondition: the others are not a majority of healthy voters, or there is no room.
absl::StatusOr<Operator> PlanRebuild(const ScheduleView& view, const RegionInfo& region,
                                     const RebuildRequest& request);

// The rebuild of one of the region's quarantined replicas. If none can begin, `blocker` says why.
std::optional<Operator> CheckQuarantine(const ScheduleView& view, const RegionInfo& region,
                                        std::string& blocker);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_REPLICA_REBUILD_H_
