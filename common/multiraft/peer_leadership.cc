// The part of Peer that gives and takes leadership. See peer.h.
#include <algorithm>
#include <variant>
#include <vector>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/multiraft/peer.h"
#include "common/multiraft/transferee.h"
#include "common/raft/membership.h"

namespace flotilla::multiraft {

// A joint state is left as soon as it is applied, save while leadership is being transferred. A
// leader without a vote in the next configuration leaves that to its successor.
void Peer::HandOverBeforeLeavingJoint() {
  if (node_->role() != raft::Role::kLeader || !raft::IsJoint(node_->conf_state())) return;
  const raft::NodeStatus status = node_->Status();
  if (const auto successor = SuccessorFor(raft::ConfChange{}, status)) {
    StartTransfer(*successor).IgnoreError();
  }
}

absl::Status Peer::CheckSuccessor(PeerId target) const {
  if (node_->role() != raft::Role::kLeader) return delegate_->NotLeader(node_->leader());
  const std::vector<PeerId>& voters = node_->conf_state().voters;
  if (std::find(voters.begin(), voters.end(), target) == voters.end()) {
    return absl::InvalidArgumentError(
        fmt::format("peer {} is not a voter of region {}", target, region_id_));
  }
  return absl::OkStatus();
}

// During a transfer no writes are accepted, and a failed one costs the leader its lease for the
// rest of the term. So the target is asked first: it forwards this message to its leader, as its
// own request, if it could lead at once (MayLeadSoon).
absl::Status Peer::OfferLeadership(PeerId target) {
  RETURN_IF_ERROR(CheckSuccessor(target));
  if (target == peer_id_) return absl::OkStatus();
  Wake();
  Send({peer_id_, target, node_->term(), raft::TransferLeaderRequest{target}});
  Touch();
  return absl::OkStatus();
}

// A peer with more entries to apply may not campaign yet.
bool Peer::MayLeadSoon() const {
  constexpr uint64_t kMaxToApply = 256;
  return !truncator_->installing() && node_->commit() <= applied_.index + kMaxToApply;
}

bool Peer::DeclinesLeadership(const raft::Message& message) {
  const bool is_told = std::holds_alternative<raft::TimeoutNow>(message.body);
  const bool is_asked = std::holds_alternative<raft::TransferLeaderRequest>(message.body);
  if (!(is_told || is_asked) || node_->role() == raft::Role::kLeader) return false;
  if (!delegate_->MayLead()) {
    // The leader takes no proposals while it waits for its successor, up to an election timeout. A
    // request that names the leader itself ends the transfer, but does not restore its lease in
    // this term.
    if (is_told && message.term == node_->term() && message.from == node_->leader()) {
      Send({peer_id_, message.from, node_->term(), raft::TransferLeaderRequest{message.from}});
    }
    return true;
  }
  if (is_told || MayLeadSoon()) return false;
  LOG_INFO("region {} peer {}: declined leadership, because it has applied up to index {} of {}",
           region_id_, peer_id_, applied_.index, node_->commit());
  return true;
}

absl::Status Peer::StartTransfer(PeerId target) {
  RETURN_IF_ERROR(CheckSuccessor(target));
  if (target == peer_id_) return absl::OkStatus();
  Wake();
  node_->TransferLeadership(target);
  lease_.OnTransferBegun();
  Touch();
  return absl::OkStatus();
}

// A peer that has answered a leader within the last election timeout may be part of the quorum on
// which that leader's lease stands:
//  1. L leads A and B, but B cannot reach L. A answers L's heartbeat; L holds a lease.
//  2. A is told to campaign. B, which has no leader, votes for it.
//  3. A leads and acknowledges a write while L serves the old value by its lease.
void Peer::Campaign() {
  if (node_->role() == raft::Role::kLeader) return;
  Wake();
  if (ticks_since_leader_ < env_->config->election_timeout_ticks) {
    LOG_DEBUG("region {}: no campaign, the last message of a leader is {} ticks old", region_id_,
              ticks_since_leader_);
    return;
  }
  node_->Campaign().IgnoreError();
  Touch();
}

}  // namespace flotilla::multiraft
