#include "common/multiraft/hibernation.h"

#include <algorithm>
#include <variant>

#include "common/raft/membership.h"

namespace flotilla::multiraft {
namespace {

// With more entries per heartbeat interval the group wakes: heartbeats then add little cost.
constexpr uint64_t kMaxHibernatedEntries = 8;
// The next write would carry the commit index for free, so wait this many intervals for one.
constexpr uint32_t kIntervalsUntilCommitIsTold = 3;

}  // namespace

Hibernation::Notice Hibernation::NoticeOf(const net::Envelope& envelope) {
  const raft::Message& message = envelope.message;
  Notice notice{.from = message.from,
                .worker = {envelope.from_store, envelope.hibernation.worker},
                .term = message.term,
                .at = envelope.hibernation.at};
  if (const auto* answer = std::get_if<raft::HeartbeatResponse>(&message.body)) {
    notice.round = answer->round;
  }
  return notice;
}

bool Hibernation::StaysHibernatedFor(const net::Envelope& envelope) {
  const raft::Message& message = envelope.message;
  if (message.term != peer_.node->term()) return false;
  if (const auto* answer = std::get_if<raft::HeartbeatResponse>(&message.body)) {
    if (answer->round == 0 || !leads()) return false;
    return !hibernated() || envelope.hibernation.at == peer_.node->last_index();
  }
  if (!hibernated() || !envelope.stays_hibernated) return false;
  if (leads()) return std::holds_alternative<raft::AppendResponse>(message.body);
  if (!std::holds_alternative<raft::AppendRequest>(message.body)) return false;
  writes_ = Writes{};
  return peer_.delegate->MayHibernate();
}

bool Hibernation::StaysHibernatedFor(const Proposal& proposal) {
  if (!hibernated() || !leads() || proposal.conf_change) return false;
  if (!writes_) writes_ = Writes{.checked = peer_.node->last_index()};
  return peer_.delegate->MayHibernate();
}

void Hibernation::OnNotice(const Notice& notice) {
  const raft::RawNode& node = *peer_.node;
  if (notice.worker.id == 0 || notice.term != node.term() || notice.at != node.last_index()) return;
  if (peer_.env->config->hibernate_after_ticks == 0 || hibernated()) return;
  if (leads()) {
    if (!keeper_.Offers(notice.at)) return;
    keeper_.OnAgreed(notice.from, notice.worker, notice.round);
    if (keeper_.AllAgree(node.conf_state(), peer_.id) && is_idle_()) BeginAsLeader();
  } else if (notice.round == 0 && notice.from == node.leader() && is_idle_()) {
    keeper_.BeginAsFollower(notice.from, notice.worker, peer_.env->config->max_hibernation_ticks);
    peer_.env->metrics->groups_resting.Increment();
  }
}

void Hibernation::AddNotice(const raft::Message& message, net::Envelope& envelope) const {
  if (std::holds_alternative<raft::AppendRequest>(message.body) ||
      std::holds_alternative<raft::AppendResponse>(message.body)) {
    envelope.stays_hibernated = hibernated();
    return;
  }
  const Index last = peer_.node->last_index();
  if ((std::holds_alternative<raft::Heartbeat>(message.body) && keeper_.Offers(last)) ||
      (std::holds_alternative<raft::HeartbeatResponse>(message.body) && hibernated())) {
    envelope.hibernation = {peer_.env->pulses.self(), last};
  }
}

std::optional<Hibernation::Awakening> Hibernation::Wake(bool notify_leader) {
  keeper_.OnBusy();
  if (!hibernated()) return std::nullopt;
  return End(notify_leader);
}

void Hibernation::TickLeader(bool was_read, bool is_ready) {
  const HostConfig& config = *peer_.env->config;
  if (config.hibernate_after_ticks == 0) return;
  const raft::RawNode& node = *peer_.node;
  if (was_read) OnRead();
  if (was_read || !is_ready || node.lead_transferee() != PeerId() ||
      raft::IsJoint(node.conf_state()) || !is_idle_()) {
    return keeper_.OnBusy();
  }
  const uint32_t needed = keeper_.QuietNeeded(config.heartbeat_ticks, config.hibernate_after_ticks);
  if (!keeper_.OnQuietTick(needed)) return;
  const Index last = node.last_index();
  if (!keeper_.Offers(last)) {
    // A member is down or slow: there is time to check again.
    if (node.MinMatch() != last) return keeper_.OnBusy();
    keeper_.Offer(last, node.HeartbeatRound());
  }
  // The responding members decide it, unless there are none.
  if (keeper_.AllAgree(node.conf_state(), peer_.id)) BeginAsLeader();
}

std::optional<Hibernation::Awakening> Hibernation::TickHibernated() {
  if (keeper_.Silence() >= peer_.env->config->election_timeout_ticks) {
    return Wake(/*notify_leader=*/false);
  }
  if (writes_ && !(leads() ? CheckWritesAsLeader() : CheckWritesAsFollower())) {
    return Wake(/*notify_leader=*/true);
  }
  if (!keeper_.IsOver()) return std::nullopt;
  const Awakening awakening = End(/*notify_leader=*/true);
  // These heartbeats offer hibernation again, if the group is as idle as before.
  if (leads() && is_idle_())
    keeper_.Offer(peer_.node->last_index(), peer_.node->HeartbeatRound() - 1);
  return awakening;
}

// Only heartbeats make up for lost messages, so a member that lags for an interval wakes the group.
bool Hibernation::CheckWritesAsLeader() {
  const uint32_t interval = peer_.env->config->heartbeat_ticks;
  if (++writes_->ticks % interval != 0) return true;
  const Index last = peer_.node->last_index();
  if (std::min(peer_.node->MinMatch(), peer_.applied->index) < writes_->checked) return false;
  if (last > writes_->checked + kMaxHibernatedEntries) return false;
  if (last != writes_->checked) {
    writes_ = Writes{.checked = last};
  } else if (writes_->ticks >= kIntervalsUntilCommitIsTold * interval) {
    writes_.reset();
    tell_commit_();
  }
  return true;
}

// The leader tells the commit index once. If that is lost, the follower has to ask.
bool Hibernation::CheckWritesAsFollower() {
  const uint32_t patience =
      2 * (kIntervalsUntilCommitIsTold + 1) * peer_.env->config->heartbeat_ticks;
  if (++writes_->ticks < patience) return true;
  writes_.reset();
  return is_idle_();
}

void Hibernation::Stop() {
  if (!hibernated()) return;
  writes_.reset();
  keeper_.End();
  peer_.env->metrics->groups_resting.Decrement();
}

void Hibernation::BeginAsLeader() {
  // Not all groups wake at once.
  const uint64_t max = peer_.env->config->max_hibernation_ticks;
  keeper_.BeginAsLeader(max / 4 + peer_.env->random.Uniform(max / 4 + 1));
  peer_.env->metrics->groups_resting.Increment();
}

Hibernation::Awakening Hibernation::End(bool notify_leader) {
  const auto silence = static_cast<uint32_t>(
      std::min<uint64_t>(keeper_.Silence(), peer_.env->config->election_timeout_ticks));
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
