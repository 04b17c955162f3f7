// Chooses PD's voters: pure functions of what its leader knows of the members.
//
// The number of voters is kept odd where it can be: a second voter beside one, or a fourth beside
// three, tolerates no more losses and must be up as well. So new members stay learners until they
// make it odd, and a member that leaves is replaced by a learner that has caught up, in the same
// change.
#ifndef FLOTILLA_PD_META_MEMBER_PLAN_H_
#define FLOTILLA_PD_META_MEMBER_PLAN_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/raft/conf_change.h"
#include "common/raft/types.h"

namespace flotilla::pd {

inline constexpr size_t kMaxVoters = 5;
// Voters and learners: room to add two before two others are removed.
inline constexpr size_t kMaxMembers = 7;

struct MemberGroup {
  raft::ConfState conf_state;
  // For messages; one that is missing is shown by its id.
  std::map<PeerId, std::string> names;
  // Members that the leader has received messages from lately, and itself.
  std::set<PeerId> answering;
  // Those with a failure in the health report.
  std::set<PeerId> failing;
  // Learners that answer and hold nearly all of the log.
  std::set<PeerId> ready;
  // The leader was elected too recently to judge members by missing responses.
  bool is_young = false;
};

// All peers of a configuration, each once, in order.
std::vector<PeerId> PeersOf(const raft::ConfState& conf_state);

// Makes voters of learners that are ready, as many as fit. nullopt: nothing to do.
std::optional<raft::ConfChange> PlanPromotion(const MemberGroup& group);

// NotFound: no member. FailedPrecondition: why it cannot be removed. Unavailable: ask again in a
// moment.
absl::StatusOr<raft::ConfChange> PlanRemoval(const MemberGroup& group, PeerId member);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_MEMBER_PLAN_H_
