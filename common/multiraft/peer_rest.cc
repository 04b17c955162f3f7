// The part of Peer that lets a quiet group rest and wakes it. See rest_keeper.h.
#include <algorithm>
#include <utility>
#include <variant>

#include "common/multiraft/peer.h"
#include "common/raft/membership.h"

namespace flotilla::multiraft {

Peer::RestWord Peer::WordOfRest(const net::Envelope& envelope) {
  const raft::Message& message = envelope.message;
  RestWord word{.from = message.from,
                .worker = {envelope.from_store, envelope.rest.worker},
                .term = message.term,
                .at = envelope.rest.at};
  if (const auto* answer = std::get_if<raft::HeartbeatResponse>(&message.body)) {
    word.round = answer->round;
  }
  return word;
}

// All that the log holds is durable, committed and applied, and no request is pending.
bool Peer::IsIdle() const {
  const Index last = node_->last_index();
  return applied_.index == last && node_->commit() == last && writes_.under_way == 0 &&
         proposer_->empty() && reads_.empty() && !truncator_->installing() && delegate_->MayRest();
}

// Is the message more than a response that a hibernated group, or one about to hibernate, expects?
bool Peer::Disturbs(const net::Envelope& envelope) const {
  const raft::Message& message = envelope.message;
  const auto* answer = std::get_if<raft::HeartbeatResponse>(&message.body);
  if (answer == nullptr || answer->round == 0) return true;
  if (node_->role() != raft::Role::kLeader || message.term != node_->term()) return true;
  return rest_.resting() && envelope.rest.at != node_->last_index();
}

void Peer::Wake(bool tell_leader) {
  rest_.OnBusy();
  if (rest_.resting()) EndRest(tell_leader);
}

void Peer::EndRest(bool tell_leader) {
  const uint32_t election_timeout = env_->config->election_timeout_ticks;
  const uint64_t silence = std::min<uint64_t>(rest_.Silence(), election_timeout);
  rest_.End();
  env_->metrics->groups_resting.Decrement();
  Touch();
  if (node_->role() == raft::Role::kLeader) {
    node_->SendHeartbeats();
    return;
  }
  // As if the pulses had been heartbeats.
  for (uint64_t i = 0; i < silence; ++i) node_->Tick();
  ticks_since_leader_ =
      std::min(ticks_since_leader_ + static_cast<uint32_t>(silence), election_timeout);
  if (!tell_leader || node_->leader() == PeerId()) return;
  // A response without a heartbeat: the leader's node ignores it, but any message wakes the group.
  Send({.from = peer_id_,
        .to = node_->leader(),
        .term = node_->term(),
        .body = raft::HeartbeatResponse{.round = 0}});
}

void Peer::BeginRest(PeerId leader, const PulseBook::Worker& worker) {
  const uint64_t most = env_->config->max_rest_ticks;
  if (leader == peer_id_) {
    // Not all groups at once.
    rest_.BeginAsLeader(most / 4 + env_->random.Uniform(most / 4 + 1));
  } else {
    rest_.BeginAsFollower(leader, worker, most);
  }
  env_->metrics->groups_resting.Increment();
}

void Peer::HearOfRest(const RestWord& word) {
  if (word.worker.id == 0 || word.term != node_->term() || word.at != node_->last_index()) return;
  if (env_->config->rest_after_ticks == 0 || rest_.resting()) return;
  if (node_->role() == raft::Role::kLeader) {
    if (!rest_.Offers(word.at)) return;
    rest_.OnAgreed(word.from, word.worker, word.round);
    if (rest_.AllAgree(node_->conf_state(), peer_id_) && IsIdle()) BeginRest(peer_id_, {});
  } else if (word.round == 0 && word.from == node_->leader() && IsIdle()) {
    BeginRest(word.from, word.worker);
  }
}

// Before each tick of a node that is awake.
void Peer::MaybeOfferRest() {
  const uint32_t after = env_->config->rest_after_ticks;
  if (after == 0 || node_->role() != raft::Role::kLeader) return;
  const bool was_read = lease_.TakeUsed();
  if (was_read) rest_.OnUse(after);
  if (was_read || ready_term_ != node_->term() || node_->lead_transferee() != PeerId() ||
      raft::IsJoint(node_->conf_state()) || !IsIdle()) {
    rest_.OnBusy();
    return;
  }
  if (!rest_.OnQuietTick(rest_.QuietNeeded(env_->config->heartbeat_ticks, after))) return;
  const Index last = node_->last_index();
  if (!rest_.Offers(last)) {
    const raft::NodeStatus status = node_->Status();
    const bool all_hold_all =
        std::all_of(status.progress.begin(), status.progress.end(),
                    [last](const auto& progress) { return progress.second.match == last; });
    if (!all_hold_all) {
      // A member is down or slow: there is time to check again.
      rest_.OnBusy();
      return;
    }
    rest_.Offer(last, node_->HeartbeatRound());
  }
  // The responding members decide it, unless there are none.
  if (rest_.AllAgree(node_->conf_state(), peer_id_)) BeginRest(peer_id_, {});
}

void Peer::TickAtRest() {
  if (rest_.Silence() >= env_->config->election_timeout_ticks) {
    Wake(/*tell_leader=*/false);
  } else if (rest_.IsOver()) {
    EndRest(/*tell_leader=*/true);
    // As quiet as before: the heartbeats with which a leader looks after the others offer rest.
    if (node_->role() == raft::Role::kLeader) {
      rest_.Offer(node_->last_index(), node_->HeartbeatRound() - 1);
    }
  } else if ((env_->pulses.now() + region_id_.value()) % env_->duty_ticks == 0) {
    DoDuties();
  }
}

// What is to be done by the clock, whether the group is in use or not.
void Peer::DoDuties() {
  delegate_->OnTick();
  truncator_->MaybeTruncate();
}

}  // namespace flotilla::multiraft
