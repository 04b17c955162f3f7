// Who should vote, for groups of every size.
#include "pd/meta/member_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/raft/membership.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

std::vector<PeerId> Peers(uint64_t first, uint64_t count) {
  std::vector<PeerId> peers;
  for (uint64_t i = 0; i < count; ++i) peers.emplace_back(first + i);
  return peers;
}

// Voters from 1 on and learners from 11 on, all of whom answer and have caught up.
MemberGroup GroupWith(uint64_t voters, uint64_t learners) {
  MemberGroup group;
  group.conf_state.voters = Peers(1, voters);
  group.conf_state.learners = Peers(11, learners);
  for (const PeerId peer : PeersOf(group.conf_state)) group.answering.insert(peer);
  for (const PeerId learner : group.conf_state.learners) group.ready.insert(learner);
  return group;
}

std::vector<PeerId> VotersAfter(const MemberGroup& group, const raft::ConfChange& change) {
  const auto changed = raft::ChangeMembership(group.conf_state, change);
  EXPECT_TRUE(changed.ok()) << changed.status();
  return changed.ok() ? changed->conf_state.voters : std::vector<PeerId>();
}

TEST(MemberPlanTest, AMemberWithAFailureCountsForNoMajority) {
  MemberGroup group = GroupWith(3, 0);
  group.failing = {PeerId(3)};
  EXPECT_TRUE(absl::IsFailedPrecondition(PlanRemoval(group, PeerId(2)).status()));
  EXPECT_EQ(PlanRemoval(group, PeerId(3)).status(), absl::OkStatus());
}

TEST(MemberPlanTest, LearnersGetVotesUntilTheNumberIsOdd) {
  struct Case {
    uint64_t voters, learners, after;
  };
  for (const Case& one :
       {Case{1, 1, 1}, Case{1, 2, 3}, Case{1, 3, 3}, Case{1, 4, 5}, Case{2, 1, 3}, Case{2, 2, 3},
        Case{3, 0, 3}, Case{3, 1, 3}, Case{3, 2, 5}, Case{4, 1, 5}, Case{4, 3, 5}, Case{5, 2, 5}}) {
    const MemberGroup group = GroupWith(one.voters, one.learners);
    const auto change = PlanPromotion(group);
    EXPECT_EQ(change.has_value(), one.after != one.voters) << one.voters << "+" << one.learners;
    if (!change) continue;
    EXPECT_EQ(VotersAfter(group, *change).size(), one.after);
  }
}

TEST(MemberPlanTest, WhoIsNotReadyGetsNoVote) {
  MemberGroup group = GroupWith(1, 3);
  group.ready.erase(PeerId(11));
  EXPECT_EQ(VotersAfter(group, *PlanPromotion(group)),
            (std::vector{PeerId(1), PeerId(12), PeerId(13)}));
  group.ready.erase(PeerId(12));
  EXPECT_FALSE(PlanPromotion(group).has_value());
}

TEST(MemberPlanTest, NothingIsPlannedWhileAChangeIsUnderWay) {
  MemberGroup group = GroupWith(3, 2);
  group.conf_state.voters_outgoing = Peers(1, 1);
  EXPECT_FALSE(PlanPromotion(group).has_value());
  EXPECT_TRUE(absl::IsUnavailable(PlanRemoval(group, PeerId(2)).status()));
}

TEST(MemberPlanTest, AVoterThatGoesIsReplacedByALearnerInTheSameChange) {
  const MemberGroup group = GroupWith(3, 1);
  const auto change = PlanRemoval(group, PeerId(2));
  ASSERT_TRUE(change.ok()) << change.status();
  EXPECT_EQ(VotersAfter(group, *change), (std::vector{PeerId(1), PeerId(3), PeerId(11)}));
  // One member moves to another machine.
  const MemberGroup alone = GroupWith(1, 1);
  EXPECT_EQ(VotersAfter(alone, *PlanRemoval(alone, PeerId(1))), std::vector{PeerId(11)});
}

TEST(MemberPlanTest, FromFiveToOne) {
  for (uint64_t voters = 5; voters > 1; --voters) {
    const MemberGroup group = GroupWith(voters, 0);
    const auto change = PlanRemoval(group, PeerId(voters));
    ASSERT_TRUE(change.ok()) << change.status();
    EXPECT_EQ(VotersAfter(group, *change), Peers(1, voters - 1));
  }
  const absl::Status last = PlanRemoval(GroupWith(1, 0), PeerId(1)).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(last));
  EXPECT_THAT(std::string(last.message()), HasSubstr("1 is the only voter"));
}

TEST(MemberPlanTest, NobodyGoesWhoseAbsenceWouldStopTheRest) {
  MemberGroup group = GroupWith(3, 0);
  group.names[PeerId(3)] = "pd-3";
  group.answering.erase(PeerId(3));
  const absl::Status refused = PlanRemoval(group, PeerId(2)).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(refused));
  EXPECT_THAT(std::string(refused.message()),
              HasSubstr("would have no majority: pd-3 does not respond"));
  EXPECT_TRUE(PlanRemoval(group, PeerId(3)).ok()) << "the dead one may go";
  group.is_young = true;
  EXPECT_TRUE(absl::IsUnavailable(PlanRemoval(group, PeerId(2)).status()));
}

TEST(MemberPlanTest, LearnersGoAtAnyTimeAndStrangersAreNotFound) {
  MemberGroup group = GroupWith(3, 1);
  group.answering = {PeerId(1)};
  group.ready.clear();
  const auto change = PlanRemoval(group, PeerId(11));
  ASSERT_TRUE(change.ok()) << change.status();
  EXPECT_EQ(VotersAfter(group, *change), Peers(1, 3));
  EXPECT_TRUE(absl::IsNotFound(PlanRemoval(group, PeerId(77)).status()));
}

}  // namespace
}  // namespace flotilla::pd
