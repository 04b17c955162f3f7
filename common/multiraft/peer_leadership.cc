// The part of Peer that gives and takes leadership. See peer.h.
#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/multiraft/peer.h"
#include "common/multiraft/transferee.h"
#include "common/raft/membership.h"

namespace flotilla::multiraft {
namespace {

// A resignation counts for so many election timeouts.
constexpr uint64_t kResignationMemory = 600;
constexpr uint32_t kMaxPatienceDoublings = 8;

}  // namespace

std::optional<Unfitness> Peer::unfitness() const {
  const Handicap* const handicap = env_->health.handicap.get();
  if (handicap == nullptr) [[likely]]
    return std::nullopt;
  // If all links are narrow, a large entry blocks them under any leader. Each leader is therefore
  // more patient than the last time, until one lets the entry pass.
  const bool leads_again = node_->role() == raft::Role::kLeader && resigned_.term != node_->term();
  const uint32_t doublings =
      leads_again && writes_.last_large > node_->commit() ? resigned_.count : 0;
  const uint64_t patience_ms = 2 * handicap->election_timeout_ms << doublings;
  const auto store_of = [this](PeerId voter) { return StoreOf(*delegate_, voter); };
  return FindUnfitness(*handicap, node_->conf_state(), store_of, patience_ms);
}

// A transfer comes first, because it loses no entry and no election. It cannot succeed if entries
// do not reach the successor.
void Peer::MaybeResign() {
  if (node_->role() != raft::Role::kLeader) return;
  const uint64_t timeout = env_->config->election_timeout_ticks;
  const uint64_t ticks = env_->schedule.now() - resigned_.tick;
  if (ticks > kResignationMemory * timeout) resigned_ = {};
  std::optional<Unfitness> unfit = unfitness();
  if (!unfit.has_value()) return;
  if (resigned_.term != node_->term()) {
    LOG_WARN("region {} peer {}: resigning as leader, because {}", region_id_, peer_id_,
             unfit->reason);
    env_->metrics->resignations.Increment();
    resigned_.term = node_->term();
    resigned_.tick = env_->schedule.now();
    if (unfit->cause == Unfitness::Cause::kBlocked) {
      resigned_.count = std::min(resigned_.count + 1, kMaxPatienceDoublings);
    }
    StartTransfer(FittestOf(std::move(unfit->successors))).IgnoreError();
    return;
  }
  // Behind a congested link it still makes progress, so the transfer gets more time.
  const bool is_only_slow = unfit->cause == Unfitness::Cause::kCongested;
  if (ticks < (is_only_slow ? 3 * timeout : env_->config->heartbeat_ticks)) return;
  Wake();
  lease_.OnNotLeader();
  node_->Resign(FittestOf(std::move(unfit->successors)));
  Touch();
}

PeerId Peer::FittestOf(std::vector<PeerId> successors) const {
  const raft::NodeStatus status = node_->Status();
  // A second candidate would split the votes.
  if (std::ranges::count(successors, status.lead_transferee) > 0) return status.lead_transferee;
  // Among equals the first one wins, and not all groups should choose the same store.
  std::swap(successors.front(), successors[env_->random.Uniform(successors.size())]);
  return std::ranges::max(successors, {},
                          [&](PeerId voter) { return status.progress.at(voter).match; });
}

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
  if (!delegate_->MayLead() || unfitness().has_value()) {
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
  if (ticks_.since_leader < env_->config->election_timeout_ticks) {
    LOG_DEBUG("region {}: no campaign, the last message of a leader is {} ticks old", region_id_,
              ticks_.since_leader);
    return;
  }
  node_->Campaign().IgnoreError();
  Touch();
}

}  // namespace flotilla::multiraft
