#include "common/multiraft/hibernation.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "common/raft/membership.h"

namespace flotilla::multiraft {
namespace {

// The next write would carry the commit index for free, so a leader waits this many intervals of
// heartbeats for one. A follower that has not learned it after the second number asks by waking.
constexpr uint64_t kIntervalsUntilCommitIsTold = 2;
constexpr uint64_t kIntervalsUntilCommitIsMissed = 4;

template <typename... Bodies>
bool IsOneOf(const raft::Message& message) {
  return (std::holds_alternative<Bodies>(message.body) || ...);
}

}  // namespace

std::optional<Hibernation::Notice> Hibernation::NoticeOf(const net::Envelope& envelope) const {
  const raft::Message& message = envelope.message;
  if (envelope.session_epoch == 0 || message.term != peer_.node->term()) return std::nullopt;
  const auto* const offer = std::get_if<raft::Heartbeat>(&message.body);
  const auto* const agreement = std::get_if<raft::HeartbeatResponse>(&message.body);
  if (leads() ? agreement == nullptr : offer == nullptr) return std::nullopt;
  std::shared_ptr<const Session> session = peer_.env->sessions.With(envelope.from_store);
  if (session == nullptr || session->partner_epoch != envelope.session_epoch) return std::nullopt;
  return Notice{message.from, message.term, leads() ? agreement->round : offer->round,
                std::move(session)};
}

bool Hibernation::Allows(const raft::Message& message, Term own_term) const {
  return message.term == own_term && !IsAbsent(message.from) &&
         IsOneOf<raft::AppendRequest, raft::AppendResponse, raft::HeartbeatResponse,
                 raft::ReadIndexResponse>(message);
}

void Hibernation::OnOffer(const Notice& offer) {
  if (!hibernated_) {
    bonds_ = {{offer.from, offer.session}};
    accepted_round_ = 0;
    Begin();
  }
  accepted_round_ = std::max(accepted_round_, offer.round);
  accepted_at_ = now();
  offer_due_ = now() + peer_.env->config->max_hibernation_ticks;
}

void Hibernation::OnAgreement(const Notice& agreement) {
  if (hibernated_ || !offered_after_.has_value() || agreement.round <= *offered_after_) return;
  if (std::ranges::count(bonds_, agreement.from, &Bond::peer) > 0) return;
  bonds_.push_back({agreement.from, agreement.session});
  MaybeBeginAsLeader();
}

void Hibernation::AddNotice(net::Envelope& envelope) const {
  const raft::Message& message = envelope.message;
  if (const auto* response = std::get_if<raft::HeartbeatResponse>(&message.body)) {
    if (hibernated_ && !leads() && response->round == accepted_round_)
      envelope.session_epoch = bonds_.front().session->epoch;
  } else if (IsOneOf<raft::Heartbeat>(message) && offered_after_.has_value()) {
    if (const auto session = peer_.env->sessions.With(envelope.to_store))
      envelope.session_epoch = session->epoch;
  }
}

void Hibernation::TickLeader(bool is_steady) {
  const uint32_t needed = peer_.env->config->hibernate_after_ticks;
  if (needed == 0 || !is_steady) {
    Wake();
    return;
  }
  if (steady_ticks_++ == 0) checked_ = peer_.node->last_index();
  if (steady_ticks_ < needed) return;
  if (offered_after_.has_value()) {
    // A member may have gone since the offer.
    FindAbsent();
    return MaybeBeginAsLeader();
  }
  FindAbsent();
  if (MinMatch() < checked_) {
    steady_ticks_ = 0;
    absent_.clear();
    return;
  }
  offered_after_ = peer_.node->HeartbeatRound();
  // A leader without followers needs no agreement.
  MaybeBeginAsLeader();
}

bool Hibernation::HasSession(PeerId member) const {
  return peer_.env->sessions.With(StoreOf(*peer_.delegate, member)) != nullptr;
}

// A leader that has heard no quorum for so long steps down, so the absent ones are a minority.
void Hibernation::FindAbsent() {
  absent_.clear();
  for (const auto& [member, progress] : peer_.node->members()) {
    const bool is_silent = progress.silent_ticks() >= 2 * peer_.env->config->election_timeout_ticks;
    if (!is_silent || HasSession(member)) continue;
    // Only the stores of voters are probed, and a learner without a snapshot knows none of them. So
    // no session would show that it has returned.
    if (progress.match() == Index() && !raft::IsVoter(peer_.node->conf_state(), member)) continue;
    absent_.push_back(member);
  }
}

Index Hibernation::MinMatch() const {
  Index min = peer_.node->last_index();
  for (const auto& [member, progress] : peer_.node->members()) {
    if (!IsAbsent(member)) min = std::min(min, progress.match());
  }
  return min;
}

void Hibernation::MaybeBeginAsLeader() {
  LeaderLease::Supports voters;
  for (const auto& [member, progress] : peer_.node->members()) {
    if (member == peer_.id) continue;
    const auto bond = std::ranges::find(bonds_, member, &Bond::peer);
    if (bond == bonds_.end() && !IsAbsent(member)) return;
    if (!raft::IsVoter(peer_.node->conf_state(), member)) continue;
    // An absent voter counts for the size of the majority.
    voters.push_back(bond == bonds_.end()
                         ? std::make_shared<const Support>(env::Instant::min())
                         : std::shared_ptr<const Support>(bond->session, &bond->session->support));
  }
  // They get no entries any more.
  for (const PeerId member : absent_) peer_.node->ReportUnreachable(member);
  lease_->RelyOn(std::move(voters));
  PlanNextOffer();
  Begin();
}

void Hibernation::Begin() {
  hibernated_ = true;
  checked_ = peer_.node->last_index();
  checked_at_ = grown_at_ = now();
  peer_.env->metrics->groups_resting.Increment();
}

// Not all groups repeat their offers at once.
void Hibernation::PlanNextOffer() {
  const uint64_t quarter = peer_.env->config->max_hibernation_ticks / 4;
  offer_due_ = now() + quarter + peer_.env->random.Uniform(quarter + 1);
}

// Only heartbeats make up for lost messages.
bool Hibernation::Check() {
  const Index last = peer_.node->last_index();
  if (now() >= checked_at_ + interval()) {
    if (leads() && MinMatch() < checked_) return false;
    checked_at_ = now();
    if (std::exchange(checked_, last) != last) grown_at_ = now();
  }
  if (!leads()) {
    const bool misses_commit = peer_.node->commit() < last && last == checked_ &&
                               now() >= grown_at_ + kIntervalsUntilCommitIsMissed * interval();
    return !misses_commit && now() < offer_due_;
  }
  if (now() >= offer_due_) {
    peer_.node->SendHeartbeats();
    PlanNextOffer();
  }
  return true;
}

uint64_t Hibernation::NextCheck() const {
  const raft::RawNode& node = *peer_.node;
  const Index last = node.last_index();
  if (leads()) return MinMatch() < last ? checked_at_ + interval() : offer_due_;
  if (node.commit() == last) return offer_due_;
  return last != checked_ ? checked_at_ + interval()
                          : grown_at_ + kIntervalsUntilCommitIsMissed * interval();
}

bool Hibernation::HaveWritesPaused() const {
  return checked_ == peer_.node->last_index() &&
         now() >= grown_at_ + kIntervalsUntilCommitIsTold * interval();
}

bool Hibernation::HaveSessionsChanged() const {
  return std::ranges::any_of(bonds_, [](const Bond& bond) { return bond.session->is_over; }) ||
         std::ranges::any_of(absent_, [this](PeerId member) { return HasSession(member); });
}

std::optional<Hibernation::Awakening> Hibernation::Wake() {
  steady_ticks_ = 0;
  if (!hibernated_ && !offered_after_.has_value()) return std::nullopt;
  if (hibernated_ && leads()) ReportSilences();
  const Awakening awakening = End();
  peer_.node->SendHeartbeats();
  return awakening;
}

// The last support counts as a follower's last response. A leader whose process was paused still
// gets an election timeout to hear from it.
void Hibernation::ReportSilences() {
  const HostConfig& config = *peer_.env->config;
  const env::Instant fresh_support = peer_.env->round.now + config.LeaseLength();
  const env::Instant oldest = fresh_support - config.tick_interval * config.election_timeout_ticks;
  for (const Bond& bond : bonds_) {
    const env::Instant support = std::clamp(bond.session->support.load(), oldest, fresh_support);
    peer_.node->ReportSilence(
        bond.peer, static_cast<uint32_t>((fresh_support - support) / config.tick_interval));
  }
}

void Hibernation::Stop() { End(); }

Hibernation::Awakening Hibernation::End() {
  Awakening awakening;
  if (offered_after_.has_value()) {
    lease_->StopRelying(peer_.env->round.now);
  } else if (hibernated_) {
    // The election timeout resumes as if the last request for support had been a heartbeat.
    awakening.ticks = static_cast<uint32_t>(
        std::min<uint64_t>(now() - accepted_at_, peer_.env->config->election_timeout_ticks - 1));
    awakening.promised_until =
        peer_.env->sessions.Depart(*bonds_.front().session, {peer_.region_id, accepted_round_});
  }
  if (std::exchange(hibernated_, false)) peer_.env->metrics->groups_resting.Decrement();
  offered_after_.reset();
  bonds_.clear();
  absent_.clear();
  return awakening;
}

}  // namespace flotilla::multiraft
