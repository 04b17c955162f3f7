// One step of an operator, as a value: what a region's leader is asked to do, and how the region's
// next heartbeat proves that it was done.
//
// Pure.
#ifndef FLOTILLA_PD_SCHEDULE_OP_STEP_H_
#define FLOTILLA_PD_SCHEDULE_OP_STEP_H_

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/env/clock.h"
#include "flotilla/steering.pb.h"
#include "pd/cluster/region_info.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::pd {

struct AddLearner {
  StoreId store;
  PeerId peer;  // 0 until the coordinator gives it an id.
};
struct PromoteLearner {
  StoreId store;
  PeerId peer;
};
struct RemovePeer {
  StoreId store;
  PeerId peer;
};
struct TransferLeader {
  StoreId from;
  StoreId to;
};
// Learners become voters and voters learners, all at once: through a joint configuration, unless it
// is one peer alone.
struct ChangeRoles {
  struct Member {
    StoreId store;
    PeerId peer;
  };
  std::vector<Member> promote;
  std::vector<Member> demote;
};
// Leaves a joint configuration that was left unfinished.
struct LeaveJoint {
  uint64_t changes = 0;  // Peers that come or go.
};
// Region boundaries, in order.
struct SplitRegion {
  std::vector<std::string> keys;
};
// The region is absorbed by a neighbour that has its replicas on the same stores.
struct MergeInto {
  metapb::Region target;
  // As the region was before.
  KeyRange range;
  uint64_t version = 0;
};
// The target's side of a merge: it keeps other operators away until the target has the range.
struct AbsorbRegion {
  RegionId source;
  KeyRange range;
  uint64_t version = 0;
};

using OpStep = std::variant<AddLearner, PromoteLearner, RemovePeer, TransferLeader, ChangeRoles,
                            LeaveJoint, SplitRegion, MergeInto, AbsorbRegion>;

// Does the region's last heartbeat show the step done? Never for MergeInto: the region is gone
// then.
bool IsFinished(const OpStep& step, const RegionInfo& region);

// FailedPrecondition: the step can never be finished in the region's present state.
absl::Status CheckInProgress(const OpStep& step, const RegionInfo& region);

// By how much the step has raised the region's conf_ver so far: a learner that was added counts
// while it catches up, a peer that is still there was not removed.
uint64_t ConfVerChange(const OpStep& step, const RegionInfo& region);
// Does it change the region's range?
bool ChangesRange(const OpStep& step);

// Stores that get a replica, or a vote, by the step.
std::vector<StoreId> TargetsOf(const OpStep& step);

// How long the step may take, for a region of that size, before the operator times out. Steps
// that copy data are slow.
env::Duration StepTimeout(const OpStep& step, uint64_t region_bytes);

// Fills in what the leader is asked to do. False: nothing, the step is done by others or under way.
bool FillInstruction(const OpStep& step, const RegionInfo& region,
                     pdpb::RegionHeartbeatResponse* response);

std::string Describe(const OpStep& step);
steering::v1::Step ToProto(const OpStep& step);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_OP_STEP_H_
