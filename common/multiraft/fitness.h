// Whether this host is unfit to lead one group, and which of the group's voters could. Only those
// voters count, because other partners of a host may be in any state.
//
// Pure functions.
#ifndef FLOTILLA_COMMON_MULTIRAFT_FITNESS_H_
#define FLOTILLA_COMMON_MULTIRAFT_FITNESS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/base/ids.h"
#include "common/raft/types.h"
#include "flotilla/liveness.pb.h"

namespace flotilla::multiraft {

// A successor's recent stalls and delays are shorter than this host's by this factor. Under a
// common cause all hosts suffer, and moving leaders would only add work.
inline constexpr uint64_t kClearlyBetter = 4;

// What is wrong with this host or its links now, and how its partners are.
struct Handicap {
  struct Partner {
    // For so long entries have not reached it.
    uint64_t blocked_ms = 0;
    // The delay of the link to it, if that has been congested for long enough.
    uint64_t congestion_ms = 0;
    // Its longest recent stall.
    uint64_t stall_ms = 0;
    // Its log has synced since this host's has stalled, or this host's has not.
    bool has_synced = true;
    bool reaches_pd = false;
    // As in its probes.
    std::vector<liveness::v1::Link> bad_links = {};
  };

  uint64_t election_timeout_ms = 0;
  // What has stopped on this host, in words, and for how long. Empty: nothing has.
  std::string_view stall;
  uint64_t stall_ms = 0;
  bool is_log_stalled = false;
  // 0: PD has answered lately.
  uint64_t without_pd_ms = 0;
  // Those that are alive.
  std::map<StoreId, Partner> partners;
};

struct Unfitness {
  enum class Cause { kStalled, kBlocked, kWithoutPd, kCongested };

  Cause cause = Cause::kStalled;
  std::string_view reason;
  // Each reaches a quorum of voters that are clearly better off. There is at least one.
  std::vector<PeerId> successors;
};

// None: this host can serve the group, or no other could. A blocked link counts after
// `patience_ms`.
std::optional<Unfitness> FindUnfitness(const Handicap& handicap, const raft::ConfState& conf,
                                       absl::FunctionRef<StoreId(PeerId)> store_of,
                                       uint64_t patience_ms);

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_FITNESS_H_
