// Applies changes of PD's members to the stored state. Like the other commands (meta_commands.h),
// they depend only on the stored state and the change.
//
// The configuration itself lies beside the applied position; the records of members have their
// names and addresses. Removed members leave a record too, so that they are refused however late
// they reconnect: ids are never reused.
//
// Thread: the apply worker.
#ifndef FLOTILLA_PD_META_MEMBER_COMMANDS_H_
#define FLOTILLA_PD_META_MEMBER_COMMANDS_H_

#include <vector>

#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "common/raft/conf_change.h"
#include "common/raft/types.h"
#include "flotilla/pd_meta.pb.h"
#include "pd/meta/member.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

Member FromProto(const membership::v1::Member& member);
membership::v1::Member ToProto(const Member& member);

// `applied` has the configuration as of its position.
void SetConfState(const raft::ConfState& conf_state, meta::v1::AppliedState* applied);
raft::ConfState ConfStateOf(const meta::v1::AppliedState& applied);

// A new member begins without a vote.
raft::ConfChange MakeAddition(const Member& member);
// Returns `change`, made valid only for a group with exactly these voters.
raft::ConfChange OnlyFor(const std::vector<PeerId>& voters, raft::ConfChange change);

// Writes the records that follow from the change, and returns the configuration after it. Refused:
//   AlreadyExists       the name or address of the new member is another one's
//   OutOfRange          there are kMaxMembers
//   FailedPrecondition  the change does not fit the members as they are now
// REQUIRES: what was applied before is visible to `reader`.
absl::StatusOr<raft::ConfState> ChangeMembers(const MetaReader& reader, engine::WriteBatch& batch,
                                              const raft::ConfState& conf_state,
                                              const raft::ConfChange& change);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_MEMBER_COMMANDS_H_
