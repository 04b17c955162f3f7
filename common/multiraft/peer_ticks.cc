// The part of Peer that acts by the clock. See peer.h.
#include <algorithm>
#include <optional>
#include <utility>

#include "common/multiraft/peer.h"
#include "common/raft/membership.h"

namespace flotilla::multiraft {

void Peer::Tick() {
  env_->schedule.Remove(ticks_.ticket);
  hibernated() ? TickHibernated() : TickAwake();
}

void Peer::TickBy(uint64_t tick) {
  if (!retired_) env_->schedule.Add(this, ticks_.ticket, tick);
}

void Peer::TickAwake() {
  TickBy(env_->schedule.now() + 1);
  const uint64_t round_before = node_->HeartbeatRound();
  if (node_->role() == raft::Role::kLeader) hibernation_->TickLeader(IsSteady());
  if (hibernated()) return;
  node_->SetReluctant(unfitness().has_value());
  TickNode(1);
  // It has lost its quorum, and its offer must not outlive its leadership.
  if (node_->role() != raft::Role::kLeader) Wake();
  reads_.Tick(env_->round.now);
  proposer_->Expire();
  DoDuties();
  // The only member of a group sends no heartbeats, but their rounds renew its lease.
  const bool new_round = node_->HeartbeatRound() != round_before;
  if (node_->HasReady() || reads_.WantsRound() || new_round) Touch();
}

void Peer::TickNode(uint32_t count) {
  const uint32_t timeout = env_->config->election_timeout_ticks;
  const uint32_t withheld = std::exchange(ticks_.withheld, 0);
  // Only a transfer gives it another role meanwhile, and that has ended the lease.
  if (node_->role() == raft::Role::kFollower) {
    count = std::min(count + withheld, timeout);
    if (env_->round.now < ticks_.promised_until) {
      ticks_.withheld = std::min(count, timeout - 1);
      return;
    }
  }
  for (uint32_t i = 0; i < count; ++i) node_->Tick();
  ticks_.since_leader = std::min(ticks_.since_leader + count, timeout);
}

bool Peer::IsSteady() const {
  return ready_term_ == node_->term() && node_->lead_transferee() == PeerId() &&
         !raft::IsJoint(node_->conf_state()) && reads_.empty() && MayHibernate();
}

bool Peer::MayHibernate() const {
  return env_->config->hibernate_after_ticks > 0 && !truncator_->installing() &&
         delegate_->MayHibernate();
}

void Peer::TickHibernated() {
  const uint64_t now = env_->schedule.now();
  const bool has_lost_read = reads_.Tick(env_->round.now);
  if (has_lost_read || !hibernation_->Check()) return Wake();
  proposer_->Expire();
  if (soft_state_.role == raft::Role::kLeader) TellCommitWithoutHeartbeats();
  if (now >= ticks_.duties_at) {
    if (!MayHibernate()) return Wake();
    ticks_.duties_at = UINT64_MAX;
    DoDuties();
    if (!hibernated()) return;
    ticks_.duties_at = std::min(ticks_.duties_at, NextDuties());
  }
  TickBy(std::min(NextTick(), hibernation_->NextCheck()));
  if (node_->HasReady() || reads_.WantsRound()) Touch();
}

// What a heartbeat would have told goes with the next append, or else with an empty one.
void Peer::TellCommitWithoutHeartbeats() {
  commit_.Release(applied_.index);
  if (commit_.told() >= applied_.index || !hibernation_->HaveWritesPaused()) return;
  commit_.OnTold(applied_.index);
  node_->TellCommit();
}

void Peer::DoDuties() {
  ticks_.committed_bytes = 0;
  delegate_->OnTick();
  truncator_->MaybeTruncate();
}

uint64_t Peer::NextDuties() const {
  const uint64_t now = env_->schedule.now();
  if (LogTruncator::HasWork(*log_, *env_->config)) return now + env_->duty_ticks;
  const env::Instant wanted = delegate_->NextTick();
  if (wanted == env::Instant::max()) return UINT64_MAX;
  return now + 1 + std::max<int64_t>(0, (wanted - env_->round.now) / env_->config->tick_interval);
}

uint64_t Peer::NextTick() const {
  const uint64_t now = env_->schedule.now();
  if (!reads_.empty()) return now + 1;
  const bool has_writes = !proposer_->empty() || (soft_state_.role == raft::Role::kLeader &&
                                                  commit_.told() < node_->last_index());
  return std::min(ticks_.duties_at, has_writes ? now + env_->config->heartbeat_ticks : UINT64_MAX);
}

void Peer::NoteUse() {
  if (!hibernated()) return;
  const uint64_t wait = ticks_.committed_bytes < kBytesUntilDuties ? env_->duty_ticks : 1;
  ticks_.duties_at = std::min(ticks_.duties_at, env_->schedule.now() + wait);
  TickBy(NextTick());
}

// Most writes leave no periodic work, and the peer would be out of the CPU's cache by then.
void Peer::PlanDutiesAfterApply() {
  if (!hibernated()) return;
  if (ticks_.committed_bytes >= kBytesUntilDuties) return NoteUse();
  const uint64_t soonest = env_->schedule.now() + env_->duty_ticks;
  if (ticks_.duties_at <= soonest) return;
  ticks_.duties_at = std::min(ticks_.duties_at, std::max(soonest, NextDuties()));
  if (ticks_.duties_at < ticks_.ticket.due) TickBy(ticks_.duties_at);
}

void Peer::Watch() {
  listed_.framed = Index();
  TickBy(env_->schedule.now() + 1);
}

void Peer::OnDeparture(const Departure& departure) {
  if (hibernation_->IsEndedBy(departure)) Wake();
}

void Peer::OnSessionsChanged() {
  if (hibernation_->HaveSessionsChanged()) Wake();
}

void Peer::Wake() {
  const bool was_hibernated = hibernated();
  if (was_hibernated) delegate_->OnWake();
  const std::optional<Hibernation::Awakening> awakening = hibernation_->Wake();
  if (!awakening.has_value()) return;
  ticks_.promised_until = std::max(ticks_.promised_until, awakening->promised_until);
  TickNode(awakening->ticks);
  ticks_.duties_at = 0;
  if (was_hibernated && writes_.unsaved != Index())
    env_->ApplyRoundOf(region_id_).tasks.push_back(SavePosition{region_id_});
  TickBy(env_->schedule.now() + 1);
  Touch();
}

}  // namespace flotilla::multiraft
