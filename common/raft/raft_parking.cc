// A node hands its positions to a ParkedNode, and takes them back.
#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/raft/raft.h"

namespace flotilla::raft {

bool Raft::MayPark() const {
  const Index last = log_.last_index();
  if (log_.applied() != last || log_.unstable().has_entries() ||
      log_.unstable().snapshot() != nullptr || log_.TermAt(last) != term_) {
    return false;
  }
  if (const auto* follower = std::get_if<FollowerRole>(&role_))
    return follower->leader != PeerId(0);
  const LeaderRole* const leader = leader_role();
  if (leader == nullptr || leader->transferee != PeerId(0) || config_.tell_commits_at_once ||
      IsJoint(conf_) || !conf_.learners.empty() || !IsVoter(conf_, id()) ||
      conf_.voters.size() > ParkedNode::kMaxFollowers + 1) {
    return false;
  }
  const Tracker::Members& members = leader->tracker.all();
  return std::all_of(members.begin(), members.end(), [last](const auto& member) {
    const Progress& progress = member.second;
    return progress.state() == ProgressState::kReplicate && progress.match() == last &&
           !progress.Paused();
  });
}

ParkedNode Raft::Park() const {
  ParkedNode parked(id(), hard_state(), role() == Role::kLeader, config_.max_inflight_messages);
  if (!parked.leads()) {
    parked.AddPartner(leader());
    return parked;
  }
  for (const PeerId voter : conf_.voters) {
    if (voter != id()) parked.AddPartner(voter);
  }
  return parked;
}

void Raft::Resume(const ParkedNode& parked, EntryList&& waiting) {
  const Index last = parked.last().index;
  CHECK(parked.term() == term_ && parked.appliable() + waiting.size() == last);
  if (last == log_.last_index()) return;
  const uint64_t bytes = PayloadBytes(waiting);
  log_.SkipTo({term_, parked.appliable()}, parked.applied());
  log_.Append(std::move(waiting));
  log_.MarkInProgress();
  log_.StableTo({term_, parked.durable()});
  log_.CommitTo(parked.committed());
  if (!parked.leads()) return FollowLeader(leader());

  LeaderRole& leader = AsLeader();
  leader.uncommitted_bytes += bytes;
  leader.tracker.Self()->AdvanceMatch(parked.durable());
  for (const ParkedNode::Partner& follower : parked.partners()) {
    Progress& progress = *leader.tracker.Find(follower.id);
    if (progress.AdvanceMatch(follower.match)) progress.MarkActive();
    progress.SentEntries(last - follower.match, bytes);
  }
}

}  // namespace flotilla::raft
