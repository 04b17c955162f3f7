// The members of PD in the replicated state, and as one of them knows them.
#include "pd/member/members.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pd/meta/member_commands.h"
#include "pd/meta/member_plan.h"
#include "tests/pd/local_meta_store.h"

namespace flotilla::pd {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// This one; the others are of version 0.1.0.
const Member kA = MemberList({{"a", "h:1", PeerId(1)}}, "a").self();
const Member kB{"b", "h:2", PeerId(2)};
const Member kC{"c", "h:3", PeerId(3)};

raft::ConfChange Removal(PeerId member) {
  raft::ConfChange change;
  change.steps.push_back({raft::ConfChangeStep::Type::kRemove, member});
  return change;
}

class MembersTest : public ::testing::Test {
 protected:
  MembersTest() {
    store_.Lead(Term(1));
    meta::v1::Command command;
    command.mutable_init_cluster()->set_cluster_id(77);
    CHECK_OK(store_.Apply(command).status());
  }
  absl::Status Put(const Member& member) {
    meta::v1::Command command;
    *command.mutable_put_member()->mutable_member() = ToProto(member);
    return store_.Apply(command).status();
  }

  env::ManualClock clock_;
  LocalMetaStore store_{&clock_};
  Members members_{MemberList({kA}, "a"), &store_.engine()};
};

TEST_F(MembersTest, OneJoinsAsALearnerAndGetsAVote) {
  EXPECT_THAT(members_.All(), ElementsAre(kA));
  ASSERT_TRUE(store_.Apply(MakeAddition(kB)).ok());
  ASSERT_TRUE(store_.Apply(MakeAddition(kB)).ok()) << "repeating it changes nothing";
  EXPECT_THAT(members_.All(), ElementsAre(kA, kB));
  EXPECT_THAT(members_.Voters(), ElementsAre(kA));
  ASSERT_TRUE(store_.Apply(Promotion(kB.id)).ok());
  EXPECT_THAT(members_.Voters(), ElementsAre(kA, kB));
}

TEST_F(MembersTest, NamesAddressesAndIdsBelongToOne) {
  ASSERT_TRUE(store_.Apply(MakeAddition(kB)).ok());
  const absl::Status name = store_.Apply(MakeAddition({"b", "h:9", PeerId(9)}));
  EXPECT_TRUE(absl::IsAlreadyExists(name)) << name;
  EXPECT_THAT(std::string(name.message()), HasSubstr("there is a member b at h:2 already"));
  const absl::Status address = store_.Apply(MakeAddition({"x", "h:2", PeerId(9)}));
  EXPECT_TRUE(absl::IsAlreadyExists(address)) << address;
  EXPECT_TRUE(absl::IsInvalidArgument(store_.Apply(MakeAddition({"x", "", PeerId(9)}))));
  EXPECT_TRUE(absl::IsInvalidArgument(store_.Apply(Promotion(PeerId(9))))) << "without a name";
  EXPECT_THAT(members_.All(), ElementsAre(kA, kB));
}

TEST_F(MembersTest, EverybodyMustBeReachable) {
  for (const char* address : {"0.0.0.0:2379", "[::]:2379", ":2379"}) {
    const absl::Status refused = store_.Apply(MakeAddition({"b", address, PeerId(2)}));
    EXPECT_TRUE(absl::IsInvalidArgument(refused)) << refused;
    EXPECT_THAT(std::string(refused.message()), HasSubstr("member b"));
  }
  ASSERT_TRUE(Put({"a", "0.0.0.0:2379", PeerId(1)}).ok());
  const absl::Status refused = store_.Apply(MakeAddition(kB));
  EXPECT_THAT(std::string(refused.message()), HasSubstr("others cannot reach member a"));
}

TEST_F(MembersTest, WhoWasRemovedIsRememberedAndItsNameIsFree) {
  ASSERT_TRUE(store_.Apply(MakeAddition(kB)).ok());
  ASSERT_TRUE(store_.Apply(Removal(kB.id)).ok());
  EXPECT_THAT(members_.All(), ElementsAre(kA));
  EXPECT_EQ((*store_.reader().RemovedMember(2))->name(), "b");
  EXPECT_TRUE(absl::IsFailedPrecondition(store_.Apply(MakeAddition(kB))));
  EXPECT_TRUE(store_.Apply(MakeAddition({"b", "h:2", PeerId(22)})).ok());
  EXPECT_TRUE(absl::IsNotFound(Put(kB))) << "a late word of its address";
  EXPECT_FALSE(store_.Apply(Removal(kA.id)).ok()) << "the last one";
}

TEST_F(MembersTest, AMemberStaysUntilTheJointStateIsLeft) {
  ASSERT_TRUE(store_.Apply(MakeAddition(kB)).ok());
  ASSERT_TRUE(store_.Apply(MakeAddition(kC)).ok());
  raft::ConfChange change = Promotion(kB.id);
  change.steps.push_back({raft::ConfChangeStep::Type::kAddVoter, kC.id});
  change.steps.push_back({raft::ConfChangeStep::Type::kRemove, kA.id});
  ASSERT_TRUE(store_.Apply(change).ok());
  EXPECT_THAT(members_.Voters(), ElementsAre(kA, kB, kC));
  EXPECT_FALSE((*store_.reader().RemovedMember(1)).has_value());
  ASSERT_TRUE(store_.Apply(raft::ConfChange()).ok());
  EXPECT_THAT(members_.Voters(), ElementsAre(kB, kC));
  EXPECT_TRUE((*store_.reader().RemovedMember(1)).has_value());
}

TEST_F(MembersTest, AChangeThatWasDecidedForOthersIsRefused) {
  ASSERT_TRUE(store_.Apply(MakeAddition(kB)).ok());
  const std::vector<PeerId> then = members_.conf_state().voters;
  ASSERT_TRUE(store_.Apply(OnlyFor(then, Promotion(kB.id))).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(store_.Apply(OnlyFor(then, Removal(kB.id)))));
  EXPECT_THAT(members_.Voters(), ElementsAre(kA, kB));
}

TEST_F(MembersTest, ThereIsALimit) {
  for (uint64_t id = 2; id <= kMaxMembers; ++id) {
    const std::string name = "m" + std::to_string(id);
    ASSERT_TRUE(store_.Apply(MakeAddition({name, name + ":1", PeerId(id)})).ok()) << id;
  }
  const absl::Status full = store_.Apply(MakeAddition({"x", "x:1", PeerId(99)}));
  EXPECT_TRUE(absl::IsOutOfRange(full)) << full;
  EXPECT_THAT(std::string(full.message()), HasSubstr("PD has 7 members"));
}

TEST_F(MembersTest, AMemberIsCurrentIfItReportsAReleaseThatTheOwnFloorAllows) {
  EXPECT_FALSE(members_.IsCurrent(kB.id));
  Member other = kB;
  for (const auto& [release, is_current] :
       {std::pair("", false), {"0.4.0", false}, {"0.5.0", true}}) {
    other.version = release;
    members_.Learn(other);
    EXPECT_EQ(members_.IsCurrent(kB.id), is_current) << release;
  }
  members_.OnFloor(kA.id, kNewestClusterVersion);
  EXPECT_FALSE(members_.IsCurrent(kB.id));
}

TEST_F(MembersTest, WhatMembersSayThemselvesIsWrittenDown) {
  EXPECT_THAT(members_.NotWrittenDown(), ElementsAre(kA));
  ASSERT_TRUE(Put(kA).ok());
  EXPECT_THAT(members_.NotWrittenDown(), IsEmpty());
  ASSERT_TRUE(store_.Apply(MakeAddition(kB)).ok());
  members_.Learn(kB);
  EXPECT_THAT(members_.NotWrittenDown(), IsEmpty());
  const Member moved{"b", "h:22", PeerId(2)};
  members_.Learn(moved);
  EXPECT_THAT(members_.NotWrittenDown(), ElementsAre(moved));
}

TEST_F(MembersTest, AllAddressesThatMayBeRightAreTriedInTurn) {
  const Member configured{"b", "new:2", PeerId(2)};
  Members members(MemberList({kA, configured}, "a"), &store_.engine());
  ASSERT_TRUE(store_.Apply(MakeAddition(kB)).ok());
  EXPECT_EQ(*members.NextAddress(kB.id), "h:2") << "what the cluster knows comes first";
  EXPECT_EQ(*members.NextAddress(kB.id), "new:2");
  EXPECT_EQ(*members.NextAddress(kB.id), "h:2");
  members.Learn({"b", "now:2", PeerId(2)});
  EXPECT_EQ(*members.NextAddress(kB.id), "now:2");
  EXPECT_TRUE(absl::IsNotFound(members.NextAddress(PeerId(9)).status()));
}

TEST_F(MembersTest, SilenceIsJudgedAfterAWhile) {
  clock_.Advance(std::chrono::minutes(1));
  members_.OnHeard(kC.id, clock_.Now());
  clock_.Advance(std::chrono::milliseconds(1));
  members_.OnElected(clock_.Now());
  members_.OnHeard(kB.id, clock_.Now());
  EXPECT_TRUE(members_.IsAnswering(kA.id, clock_.Now())) << "itself";
  EXPECT_TRUE(members_.IsAnswering(kB.id, clock_.Now()));
  EXPECT_FALSE(members_.IsAnswering(kC.id, clock_.Now())) << "that may have been its last word";
  EXPECT_FALSE(members_.HasListened(clock_.Now()));
  EXPECT_FALSE(members_.IsSilent(kC.id, clock_.Now())) << "it has had no time to answer";
  clock_.Advance(Members::kPatience + std::chrono::milliseconds(1));
  EXPECT_FALSE(members_.IsAnswering(kB.id, clock_.Now()));
  EXPECT_TRUE(members_.HasListened(clock_.Now()));
  EXPECT_TRUE(members_.IsSilent(kB.id, clock_.Now()));
}

}  // namespace
}  // namespace flotilla::pd
