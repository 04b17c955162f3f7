#include "pd/member/membership.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/log.h"
#include "common/errors/region_error.h"
#include "common/raft/membership.h"
#include "pd/leader/leadership.h"
#include "pd/member/raft_meta_store.h"
#include "pd/meta/member_commands.h"

namespace flotilla::pd {
namespace {

// Raft takes one change at a time, and refuses those that were decided for other members.
absl::Status Outcome(const absl::Status& status) {
  if (IsStale(status)) return NotLeaderStatus();
  if (absl::IsFailedPrecondition(status)) {
    return absl::UnavailableError("another change of PD's members is under way");
  }
  if (errors::IsUndetermined(status)) {
    return absl::UnavailableError("the outcome of the change of PD's members is not known yet");
  }
  return status;
}

membership::v1::Role RoleOf(PeerId peer, const raft::ConfState& conf_state) {
  if (raft::IsLearner(conf_state, peer)) return membership::v1::LEARNER;
  const std::vector<PeerId>& voters = conf_state.voters;
  const bool stays = std::find(voters.begin(), voters.end(), peer) != voters.end();
  return stays ? membership::v1::VOTER : membership::v1::LEAVING;
}

Membership::Details Describe(const raft::NodeStatus& leader, const MemberGroup& group,
                             const std::vector<Member>& members) {
  Membership::Details details;
  for (const Member& member : members) {
    const auto progress = leader.progress.find(member.id);
    // It changed since the leader was looked at.
    if (progress == leader.progress.end()) continue;
    membership::v1::MemberDetail& detail = details.emplace_back();
    *detail.mutable_member() = ToProto(member);
    detail.set_role(RoleOf(member.id, leader.conf_state));
    detail.set_is_leader(member.id == leader.id);
    detail.set_answers(group.answering.contains(member.id) || group.is_young);
    const Index match = member.id == leader.id ? leader.last_index : progress->second.match;
    detail.set_lag_entries(leader.last_index - std::min(match, leader.last_index));
    detail.set_is_ready(group.ready.contains(member.id));
  }
  return details;
}

// A learner that lags by this few entries catches up before the change that makes it a voter.
constexpr uint64_t kNearEnough = 100;

}  // namespace

void Membership::Inspect(absl::AnyInvocable<void(absl::StatusOr<raft::NodeStatus>) &&> done) {
  host_->Inspect(kMetaGroup,
                 [done = std::move(done)](absl::StatusOr<multiraft::GroupStatus> status) mutable {
                   if (!status.ok()) return std::move(done)(status.status());
                   if (status->node.soft_state.role != raft::Role::kLeader) {
                     return std::move(done)(NotLeaderStatus());
                   }
                   std::move(done)(std::move(status->node));
                 });
}

void Membership::Propose(Term term, raft::ConfChange change, Done done) {
  multiraft::Proposal proposal;
  proposal.conf_change = std::move(change);
  proposal.term = term;
  proposal.deadline = clock_->Now() + kPatience;
  proposal.callback = [done = std::move(done)](absl::StatusOr<multiraft::Applied> applied) mutable {
    std::move(done)(Outcome(applied.status()));
  };
  host_->Propose(kMetaGroup, std::move(proposal));
}

void Membership::Add(Term term, const Member& member, Done done) {
  Propose(term, MakeAddition(member), std::move(done));
}

void Membership::Remove(Term term, PeerId member, Done done) {
  Inspect([this, term, member,
           done = std::move(done)](absl::StatusOr<raft::NodeStatus> leader) mutable {
    if (!leader.ok()) return std::move(done)(leader.status());
    const MemberGroup group = GroupOf(*leader, *members_, clock_->Now());
    auto change = PlanRemoval(group, member);
    if (!change.ok()) return std::move(done)(change.status());
    Propose(term, OnlyFor(group.conf_state.voters, *std::move(change)), std::move(done));
  });
}

void Membership::TransferLeader(PeerId member, Done done) {
  Inspect([this, member, done = std::move(done)](absl::StatusOr<raft::NodeStatus> leader) mutable {
    if (!leader.ok()) return std::move(done)(leader.status());
    const std::optional<Member> known = members_->Find(member);
    const std::string name = known.has_value() ? known->name : absl::StrCat(member.value());
    if (!raft::IsMember(leader->conf_state, member)) {
      return std::move(done)(absl::NotFoundError(absl::StrCat("PD has no member ", name)));
    }
    if (RoleOf(member, leader->conf_state) != membership::v1::VOTER) {
      return std::move(done)(
          absl::FailedPreconditionError(absl::StrCat("member ", name, " is not a voter")));
    }
    // A transfer that cannot succeed costs the leader its lease, and PD some seconds.
    const env::Instant now = clock_->Now();
    if (!members_->IsAnswering(member, now)) {
      const std::string why = absl::StrCat("member ", name, " does not answer");
      return std::move(done)(members_->HasListened(now) ? absl::FailedPreconditionError(why)
                                                        : absl::UnavailableError(why));
    }
    host_->TransferLeadership(kMetaGroup, member, std::move(done));
  });
}

void Membership::Look(absl::AnyInvocable<void(absl::StatusOr<Details>) &&> done) {
  Inspect([this, done = std::move(done)](absl::StatusOr<raft::NodeStatus> leader) mutable {
    if (!leader.ok()) return std::move(done)(leader.status());
    const MemberGroup group = GroupOf(*leader, *members_, clock_->Now());
    std::move(done)(Describe(*leader, group, members_->All()));
  });
}

MemberGroup GroupOf(const raft::NodeStatus& leader, const Members& members, env::Instant now) {
  MemberGroup group;
  group.conf_state = leader.conf_state;
  group.is_young = !members.HasListened(now);
  group.failing = members.failing();
  for (const PeerId peer : PeersOf(leader.conf_state)) {
    if (const auto member = members.Find(peer)) group.names[peer] = member->name;
    if (members.IsAnswering(peer, now)) group.answering.insert(peer);
  }
  for (const PeerId learner : leader.conf_state.learners) {
    const auto found = leader.progress.find(learner);
    if (found == leader.progress.end() || !group.answering.contains(learner)) continue;
    const raft::PeerProgress& progress = found->second;
    const bool is_near = progress.state == raft::ProgressState::kReplicate &&
                         progress.match + kNearEnough >= leader.last_index;
    if (is_near) group.ready.insert(learner);
  }
  return group;
}

void MemberKeeper::Tick(multiraft::PeerHandle& peer) {
  if (peer.node().role() != raft::Role::kLeader || clock_->Now() < next_) return;
  next_ = clock_->Now() + kInterval;
  WriteDown(peer);
  if (!peer.node().conf_state().learners.empty()) Promote(peer);
}

void MemberKeeper::WriteDown(multiraft::PeerHandle& peer) const {
  for (const Member& member : members_->NotWrittenDown()) {
    meta::v1::Command command;
    *command.mutable_put_member()->mutable_member() = ToProto(member);
    multiraft::Proposal proposal;
    proposal.command = command.SerializeAsString();
    proposal.own_entry = true;
    peer.Propose(std::move(proposal));
  }
}

// What is refused, because another change is under way, is proposed again.
void MemberKeeper::Promote(multiraft::PeerHandle& peer) const {
  const MemberGroup group = GroupOf(peer.node().Status(), *members_, clock_->Now());
  std::optional<raft::ConfChange> change = PlanPromotion(group);
  if (!change.has_value()) return;
  std::vector<std::string> names;
  for (const raft::ConfChangeStep& step : change->steps) {
    const auto name = group.names.find(step.peer);
    if (name != group.names.end()) names.push_back(name->second);
  }
  LOG_INFO("PD leader: {} caught up, promoting to voter", absl::StrJoin(names, " and "));
  multiraft::Proposal proposal;
  proposal.conf_change = OnlyFor(group.conf_state.voters, *std::move(change));
  peer.Propose(std::move(proposal));
}

}  // namespace flotilla::pd
