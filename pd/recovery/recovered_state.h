// The state with which a recovered PD begins, as its only member.
//
// What the member had (as of the end of its log) is the base; where a store's copy is later, that
// replaces all but what stores report again. All former ids of members are removed ones: a member
// that restarts with its old disk is refused, and its messages are dropped.
#ifndef FLOTILLA_PD_RECOVERY_RECOVERED_STATE_H_
#define FLOTILLA_PD_RECOVERY_RECOVERED_STATE_H_

#include <vector>

#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/engine/kv_engine.h"
#include "common/raftlog/log_engine.h"
#include "flotilla/pd_recovery.pb.h"

namespace flotilla::pd {

// Pure. `disk`: empty where the order does not use it, with `former`, the ids of its members.
// `self`: with the order's id.
meta::v1::Snapshot MakeRecoveredState(const pdrecovery::v1::Order& order,
                                      const meta::v1::Snapshot& disk,
                                      const std::vector<PeerId>& former,
                                      const membership::v1::Member& self);

// That state, from the engines of the surviving member. Changes `metadata` in a way that only
// this may follow: the whole log is applied.
absl::StatusOr<meta::v1::Snapshot> RecoverFromDisk(const pdrecovery::v1::Order& order,
                                                   engine::KvEngine& metadata,
                                                   const raftlog::LogEngine& log,
                                                   const membership::v1::Member& self);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_RECOVERY_RECOVERED_STATE_H_
