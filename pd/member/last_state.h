// The latest state that a member's disk holds, while no Raft group runs on it.
//
// Thread: whichever owns the engines.
#ifndef FLOTILLA_PD_MEMBER_LAST_STATE_H_
#define FLOTILLA_PD_MEMBER_LAST_STATE_H_

#include <vector>

#include "absl/status/status.h"
#include "common/engine/kv_engine.h"
#include "common/raftlog/log_engine.h"
#include "flotilla/pd_meta.pb.h"

namespace flotilla::pd {

// Every member's state and log begin after this position, which no entry has.
inline constexpr raft::EntryId kFirstPosition{Term(1), Index(1)};

// Makes `state` the first one of a group of these members, durably. REQUIRES: the engine is empty.
absl::Status WriteFirstState(engine::KvEngine& engine, const meta::v1::Snapshot& state,
                             const std::vector<PeerId>& voters);

// Finishes the installation of a snapshot that a crash interrupted.
absl::Status FinishInstallation(engine::KvEngine& engine, const raftlog::GroupState& log);

// Applies the whole Raft log, whether or not it is known to be committed: what a majority
// acknowledged is among it, if this member has it at all. Not for a member that continues with the
// others. Repeatable. DataLoss: one of the two engines was lost.
absl::Status ApplyWholeLog(engine::KvEngine& engine, const raftlog::LogEngine& log_engine);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_MEMBER_LAST_STATE_H_
