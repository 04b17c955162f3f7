#include "pd/meta/member_plan.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/raft/membership.h"

namespace flotilla::pd {
namespace {

using Step = raft::ConfChangeStep;

std::string NameIn(const MemberGroup& group, PeerId peer) {
  const auto found = group.names.find(peer);
  return found == group.names.end() ? absl::StrCat(peer.value()) : found->second;
}

// Adds the steps that fill `voters` up to the largest odd number that there are learners for.
void Promote(const MemberGroup& group, PeerId except, size_t voters, std::vector<Step>& steps) {
  std::vector<PeerId> ready;
  for (const PeerId learner : group.conf_state.learners) {
    if (learner != except && group.ready.contains(learner)) ready.push_back(learner);
  }
  size_t promoted = 0;
  for (size_t more = 0; more <= ready.size() && voters + more <= kMaxVoters; ++more) {
    if ((voters + more) % 2 == 1) promoted = more;
  }
  for (size_t i = 0; i < promoted; ++i) steps.push_back({Step::Type::kAddVoter, ready[i]});
}

// OK: a majority of the voters that `change` leaves answers.
absl::Status CheckMajority(const MemberGroup& group, const raft::ConfChange& change) {
  const auto changed = raft::ChangeMembership(group.conf_state, change);
  if (!changed.ok()) return changed.status();
  const std::vector<PeerId>& voters = changed->conf_state.voters;
  std::vector<std::string> silent;
  std::vector<std::string> failing;
  for (const PeerId voter : voters) {
    if (!group.answering.contains(voter)) {
      silent.push_back(NameIn(group, voter));
    } else if (group.failing.contains(voter)) {
      failing.push_back(NameIn(group, voter));
    }
  }
  if ((voters.size() - silent.size() - failing.size()) * 2 > voters.size()) return absl::OkStatus();
  if (!failing.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the remaining members would have no majority, because `flotilla status` "
                     "reports a failure of ",
                     absl::StrJoin(failing, " and ")));
  }
  if (group.is_young) {
    return absl::UnavailableError("PD's leader has not received a message from every member yet");
  }
  return absl::FailedPreconditionError(
      absl::StrCat("the remaining members would have no majority: ", absl::StrJoin(silent, " and "),
                   silent.size() == 1 ? " does" : " do",
                   " not respond. First start the members that are down, or remove them"));
}

}  // namespace

std::vector<PeerId> PeersOf(const raft::ConfState& conf_state) {
  std::set<PeerId> peers;
  for (const auto* list : {&conf_state.voters, &conf_state.voters_outgoing, &conf_state.learners}) {
    peers.insert(list->begin(), list->end());
  }
  return {peers.begin(), peers.end()};
}

std::optional<raft::ConfChange> PlanPromotion(const MemberGroup& group) {
  if (raft::IsJoint(group.conf_state)) return std::nullopt;
  raft::ConfChange change;
  Promote(group, PeerId(), group.conf_state.voters.size(), change.steps);
  if (change.steps.empty()) return std::nullopt;
  return change;
}

absl::StatusOr<raft::ConfChange> PlanRemoval(const MemberGroup& group, PeerId member) {
  const raft::ConfState& conf_state = group.conf_state;
  if (!raft::IsMember(conf_state, member)) {
    return absl::NotFoundError(absl::StrCat("PD has no member ", NameIn(group, member)));
  }
  if (raft::IsJoint(conf_state)) {
    return absl::UnavailableError("another change of PD's members is under way");
  }
  raft::ConfChange change;
  change.steps.push_back({Step::Type::kRemove, member});
  if (raft::IsLearner(conf_state, member)) return change;
  Promote(group, member, conf_state.voters.size() - 1, change.steps);
  if (conf_state.voters.size() == 1 && change.steps.size() == 1) {
    return absl::FailedPreconditionError(absl::StrCat(NameIn(group, member), " is the only voter"));
  }
  if (absl::Status status = CheckMajority(group, change); !status.ok()) return status;
  return change;
}

}  // namespace flotilla::pd
