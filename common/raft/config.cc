#include "common/raft/config.h"

namespace flotilla::raft {

absl::Status Config::Validate() const {
  if (id == PeerId(0)) return absl::InvalidArgumentError("raft config: id must not be 0");
  if (heartbeat_ticks == 0) {
    return absl::InvalidArgumentError("raft config: heartbeat_ticks must be at least 1");
  }
  if (election_timeout_ticks <= heartbeat_ticks) {
    return absl::InvalidArgumentError(
        "raft config: election_timeout_ticks must be more than heartbeat_ticks");
  }
  if (max_inflight_messages == 0 || max_inflight_bytes == 0) {
    return absl::InvalidArgumentError("raft config: the window of inflights must not be empty");
  }
  if (max_unapplied_bytes == 0) {
    return absl::InvalidArgumentError("raft config: max_unapplied_bytes must be at least 1");
  }
  if (dialect.lease_based_reads && !check_quorum) {
    return absl::InvalidArgumentError("raft config: lease_based_reads needs check_quorum");
  }
  if (vote_hold_off_ticks > election_timeout_ticks) {
    return absl::InvalidArgumentError(
        "raft config: vote_hold_off_ticks must not exceed election_timeout_ticks");
  }
  return absl::OkStatus();
}

}  // namespace flotilla::raft
