#include "common/multiraft/hibernation.h"

#include <algorithm>
#include <variant>

#include "common/raft/membership.h"

namespace flotilla::multiraft {

Hibernation::Notice Hibernation::NoticeOf(const net::Envelope& envelope) {
  const raft::Message& message = envelope.message;
  Notice notice{.from = message.from,
                .worker = {envelope.from_store, envelope.rest.worker},
                .term = message.term,
                .at = envelope.rest.at};
  if (const auto* answer = std::get_if<raft::HeartbeatResponse>(&message.body)) {
    notice.round = answer->round;
  }
  return notice;
}

bool Hibernation::Disturbs(const net::Envelope& envelope) const {
  const raft::Message& message = envelope.message;
  const auto* answer = std::get_if<raft::HeartbeatResponse>(&message.body);
  if (answer == nullptr || answer->round == 0) return true;
  if (!leads() || message.term != peer_.node->term()) return true;
  return resting() && envelope.rest.at != peer_.node->last_index();
}

void Hibernation::OnNotice(const Notice& notice) {
  const raft::RawNode& node = *peer_.node;
  if (notice.worker.id == 0 || notice.term != node.term() || notice.at != node.last_index()) return;
  if (peer_.env->config->rest_after_ticks == 0 || resting()) return;
  if (leads()) {
    if (!rest_.Offers(notice.at)) return;
    rest_.OnAgreed(notice.from, notice.worker, notice.round);
    if (rest_.AllAgree(node.conf_state(), peer_.id) && is_idle_()) BeginAsLeader();
  } else if (notice.round == 0 && notice.from == node.leader() && is_idle_()) {
    rest_.BeginAsFollower(notice.from, notice.worker, peer_.env->config->max_rest_ticks);
    peer_.env->metrics->groups_resting.Increment();
  }
}

void Hibernation::AddNotice(const raft::Message& message, net::Envelope& envelope) const {
  const Index last = peer_.node->last_index();
  if ((std::holds_alternative<raft::Heartbeat>(message.body) && rest_.Offers(last)) ||
      (std::holds_alternative<raft::HeartbeatResponse>(message.body) && resting())) {
    envelope.rest = {peer_.env->pulses.self(), last};
  }
}

std::optional<Hibernation::Awakening> Hibernation::Wake(bool notify_leader) {
  rest_.OnBusy();
  if (!resting()) return std::nullopt;
  return End(notify_leader);
}

void Hibernation::TickLeader(bool was_read, bool is_ready) {
  const HostConfig& config = *peer_.env->config;
  if (config.rest_after_ticks == 0) return;
  const raft::RawNode& node = *peer_.node;
  if (was_read) OnUse();
  if (was_read || !is_ready || node.lead_transferee() != PeerId() ||
      raft::IsJoint(node.conf_state()) || !is_idle_()) {
    return rest_.OnBusy();
  }
  const uint32_t needed = rest_.QuietNeeded(config.heartbeat_ticks, config.rest_after_ticks);
  if (!rest_.OnQuietTick(needed)) return;
  const Index last = node.last_index();
  if (!rest_.Offers(last)) {
    const raft::NodeStatus status = node.Status();
    const bool all_hold_all =
        std::all_of(status.progress.begin(), status.progress.end(),
                    [last](const auto& progress) { return progress.second.match == last; });
    // A member is down or slow: there is time to check again.
    if (!all_hold_all) return rest_.OnBusy();
    rest_.Offer(last, node.HeartbeatRound());
  }
  // The responding members decide it, unless there are none.
  if (rest_.AllAgree(node.conf_state(), peer_.id)) BeginAsLeader();
}

std::optional<Hibernation::Awakening> Hibernation::TickResting() {
  if (rest_.Silence() >= peer_.env->config->election_timeout_ticks) {
    return Wake(/*notify_leader=*/false);
  }
  if (!rest_.IsOver()) return std::nullopt;
  const Awakening awakening = End(/*notify_leader=*/true);
  // The group is as idle as before, so these heartbeats offer hibernation again.
  if (leads()) rest_.Offer(peer_.node->last_index(), peer_.node->HeartbeatRound() - 1);
  return awakening;
}

void Hibernation::Stop() {
  if (!resting()) return;
  rest_.End();
  peer_.env->metrics->groups_resting.Decrement();
}

void Hibernation::BeginAsLeader() {
  // Not all groups wake at once.
  const uint64_t most = peer_.env->config->max_rest_ticks;
  rest_.BeginAsLeader(most / 4 + peer_.env->random.Uniform(most / 4 + 1));
  peer_.env->metrics->groups_resting.Increment();
}

Hibernation::Awakening Hibernation::End(bool notify_leader) {
  const auto silence = static_cast<uint32_t>(
      std::min<uint64_t>(rest_.Silence(), peer_.env->config->election_timeout_ticks));
  Stop();
  if (leads()) {
    peer_.node->SendHeartbeats();
    return {};
  }
  // As if the pulses had been heartbeats.
  for (uint32_t i = 0; i < silence; ++i) peer_.node->Tick();
  return {silence, notify_leader && peer_.node->leader() != PeerId()};
}

}  // namespace flotilla::multiraft
