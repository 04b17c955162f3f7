#include "common/raft/tracker.h"

#include <algorithm>
#include <optional>

#include "common/raft/quorum.h"

namespace flotilla::raft {
namespace {

// Is `holds` true for the progress of a quorum?
template <typename Predicate>
bool HoldsForQuorum(const Tracker& tracker, const ConfState& conf, Predicate holds) {
  auto vote = [&](PeerId peer) -> std::optional<bool> {
    const Progress* progress = tracker.Find(peer);
    if (progress == nullptr) return std::nullopt;
    return holds(*progress);
  };
  return JointVote(conf.voters, conf.voters_outgoing, vote) == VoteResult::kWon;
}

}  // namespace

Tracker::Tracker(const Config& config, const ConfState& conf, Index last_index)
    : self_(config.id),
      max_inflight_messages_(config.max_inflight_messages),
      max_inflight_bytes_(config.max_inflight_bytes) {
  for (const std::vector<PeerId>* list : {&conf.voters, &conf.voters_outgoing, &conf.learners}) {
    for (PeerId peer : *list) {
      const Index match = peer == self_ ? last_index : Index(0);
      Put(peer, match, last_index + 1);
    }
  }
  if (Progress* self = Self(); self != nullptr) {
    self->BecomeReplicate();
    self->MarkActive();
  }
}

void Tracker::ChangeTo(const MembershipChange& change, Index last_index) {
  const auto has_left = [&change](const auto& one) {
    return !IsMember(change.conf_state, one.first);
  };
  progress_.erase(std::remove_if(progress_.begin(), progress_.end(), has_left), progress_.end());
  for (PeerId peer : change.added) {
    // Start from the end of the log: one probe finds out where it really ends.
    const Index next = std::max(last_index, Index(1));
    Progress& progress = Put(peer, Index(0), next);
    // A new member had no chance to respond yet: it must not count against the quorum.
    progress.MarkActive();
  }
}

Progress& Tracker::Put(PeerId peer, Index match, Index next) {
  const auto after =
      std::find_if(progress_.begin(), progress_.end(),
                   [peer](const Members::value_type& item) { return item.first > peer; });
  const Inflights window(max_inflight_messages_, max_inflight_bytes_);
  if (Progress* known = Find(peer)) return *known = Progress(match, next, window);
  return progress_.emplace(after, peer, Progress(match, next, window))->second;
}

Progress* Tracker::Find(PeerId peer) {
  for (auto& [member, progress] : progress_) {
    if (member == peer) return &progress;
  }
  return nullptr;
}

const Progress* Tracker::Find(PeerId peer) const {
  for (const auto& [member, progress] : progress_) {
    if (member == peer) return &progress;
  }
  return nullptr;
}

Index Tracker::QuorumMatch(const ConfState& conf) const {
  auto match = [this](PeerId peer) -> std::optional<uint64_t> {
    const Progress* progress = Find(peer);
    if (progress == nullptr) return std::nullopt;
    return progress->match().value();
  };
  return Index(JointAcked(conf.voters, conf.voters_outgoing, match));
}

uint64_t Tracker::QuorumRound(const ConfState& conf, uint64_t own) const {
  auto round = [this, own](PeerId peer) -> std::optional<uint64_t> {
    if (peer == self_) return own;
    const Progress* progress = Find(peer);
    if (progress == nullptr) return std::nullopt;
    return progress->answered_round();
  };
  return std::min(own, JointAcked(conf.voters, conf.voters_outgoing, round));
}

bool Tracker::QuorumActive(const ConfState& conf) const {
  return HoldsForQuorum(*this, conf, [](const Progress& peer) { return peer.recently_active(); });
}

bool Tracker::QuorumHeardWithin(uint32_t ticks, const ConfState& conf) const {
  return HoldsForQuorum(*this, conf,
                        [ticks](const Progress& peer) { return peer.silent_ticks() < ticks; });
}

void Tracker::Tick() {
  for (auto& [peer, progress] : progress_) {
    if (peer != self_) progress.Tick();
  }
}

void Tracker::MarkInactive() {
  for (auto& [peer, progress] : progress_) {
    if (peer != self_) progress.MarkInactive();
  }
}

}  // namespace flotilla::raft
