#include "pd/schedule/operator_controller.h"

#include <gtest/gtest.h>

#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

class OperatorControllerTest : public testing::Test {
 protected:
  static Operator AddReplica(const RegionInfo& region) {
    return MakeOperator(
        "make-up-replica", OperatorKind::kReplica, region,
        {AddLearner{StoreId(2), PeerId(102)}, PromoteLearner{StoreId(2), PeerId(102)}});
  }

  env::ManualClock clock_;
  OperatorController controller_{&clock_, OperatorLimits()};
};

TEST_F(OperatorControllerTest, StepsFollowTheHeartbeatsThatProveThem) {
  RegionPtr region = MakeRegion(1, "", "", {1});
  ASSERT_TRUE(controller_.Add(AddReplica(*region)).ok());
  auto add = controller_.OnRegion(*region);
  ASSERT_TRUE(add.has_value());
  EXPECT_EQ(add->change_peer().change_type(), eraftpb::AddLearnerNode);
  EXPECT_EQ(add->target_peer().id(), region->leader.id());
  EXPECT_EQ(add->region_epoch().conf_ver(), 1u);

  region = Obey(*region, *add);
  auto promote = controller_.OnRegion(*region);
  ASSERT_TRUE(promote.has_value());
  EXPECT_EQ(promote->change_peer().change_type(), eraftpb::AddNode);
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::RUNNING);

  region = Obey(*region, *promote);
  EXPECT_FALSE(controller_.OnRegion(*region).has_value());
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::SUCCESS);
  EXPECT_EQ(controller_.running_count(), 0u);
}

TEST_F(OperatorControllerTest, LearnerIsNotPromotedWhileItCatchesUp) {
  RegionPtr region = MakeRegion(1, "", "", {1});
  ASSERT_TRUE(controller_.Add(AddReplica(*region)).ok());
  auto behind = Obey(*region, *controller_.OnRegion(*region));
  behind->pending_peers.push_back(behind->meta.peers(1));
  clock_.Advance(seconds(3));
  EXPECT_FALSE(controller_.OnRegion(*behind).has_value()) << "nor is it added twice";
  behind->pending_peers.clear();
  const auto promote = controller_.OnRegion(*behind);
  ASSERT_TRUE(promote.has_value());
  EXPECT_EQ(promote->change_peer().change_type(), eraftpb::AddNode);
}

// Found by flotilla-sim: the region waited for its replica on a store that had lost its disk.
TEST_F(OperatorControllerTest, WhatGoesToALostStoreIsGivenUp) {
  RegionPtr region = MakeRegion(1, "", "", {1});
  ASSERT_TRUE(controller_.Add(AddReplica(*region)).ok());
  controller_.GiveUpLostTargets({});
  controller_.GiveUpLostTargets({StoreId(1), StoreId(3)});
  ASSERT_TRUE(controller_.HasOperator(RegionId(1)));
  controller_.GiveUpLostTargets({StoreId(2)});
  EXPECT_FALSE(controller_.HasOperator(RegionId(1)));
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::CANCEL);
  EXPECT_NE(controller_.Status(RegionId(1))->reason.find("store 2 is lost"), std::string::npos);
}

// Found by flotilla-sim: two of four replicas were removed, and a third one was on a dead disk.
TEST_F(OperatorControllerTest, ARemovalByOthersIsNotTakenForItsOwn) {
  const auto region = MakeRegion(1, "", "", {1, 2, 3, 4});
  const auto remove = MakeOperator("remove-extra-replica", OperatorKind::kReplica, *region,
                                   {RemovePeer{StoreId(3), PeerId(103)}});
  ASSERT_TRUE(controller_.Add(remove).ok());
  ASSERT_TRUE(controller_.OnRegion(*region).has_value());
  const auto less = std::make_shared<RegionInfo>(*region);
  less->meta.mutable_peers()->DeleteSubrange(1, 1);
  less->meta.mutable_region_epoch()->set_conf_ver(2);
  clock_.Advance(seconds(3));
  EXPECT_FALSE(controller_.OnRegion(*less).has_value());
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::CANCEL);
}

TEST_F(OperatorControllerTest, InstructionIsRepeatedOnlyAfterAWhile) {
  const RegionPtr region = MakeRegion(1, "", "", {1});
  ASSERT_TRUE(controller_.Add(AddReplica(*region)).ok());
  EXPECT_EQ(controller_.RegionsToRemind().size(), 1u);
  EXPECT_TRUE(controller_.OnRegion(*region).has_value());
  EXPECT_FALSE(controller_.OnRegion(*region).has_value());
  EXPECT_TRUE(controller_.RegionsToRemind().empty());
  clock_.Advance(seconds(2));
  EXPECT_EQ(controller_.RegionsToRemind().size(), 1u);
  EXPECT_TRUE(controller_.OnRegion(*region).has_value());
}

TEST_F(OperatorControllerTest, OneOperatorARegion) {
  const RegionPtr region = MakeRegion(1, "", "", {1});
  ASSERT_TRUE(controller_.Add(AddReplica(*region)).ok());
  EXPECT_EQ(controller_.Add(AddReplica(*region)).code(), absl::StatusCode::kAlreadyExists);
}

TEST_F(OperatorControllerTest, AHigherPriorityTakesThePlaceOfALowerOne) {
  const RegionPtr region = MakeRegion(1, "", "", {1, 2, 3});
  const auto transfer = [&region](const char* desc, Priority priority) {
    Operator op = MakeOperator(desc, OperatorKind::kLeader, *region,
                               {TransferLeader{StoreId(1), StoreId(2)}});
    op.priority = priority;
    return op;
  };
  ASSERT_TRUE(controller_.Add(transfer("balance", Priority::kLow)).ok());
  EXPECT_FALSE(controller_.Add(transfer("other", Priority::kLow)).ok());
  EXPECT_TRUE(controller_.MayAdd(RegionId(1), Priority::kMedium));
  ASSERT_TRUE(controller_.Add(transfer("asked", Priority::kUrgent)).ok());
  EXPECT_EQ(controller_.Status(RegionId(1))->desc, "asked");
  EXPECT_EQ(controller_.running_count(), 1u);
  const auto ended = controller_.Ended([](const OperatorRecord&) { return true; }, 10);
  ASSERT_EQ(ended.size(), 1u);
  EXPECT_EQ(ended[0].status, pdpb::REPLACE);
  EXPECT_EQ(ended[0].reason, "replaced by asked");
}

TEST_F(OperatorControllerTest, AMergeIsGivenUpWhenOneOfItsStoresFails) {
  const auto source = MakeRegion(1, "", "m", {1, 2, 3});
  const MergeInto merge{MakeRegion(2, "m", "", {1, 2, 3})->meta, {"", "m"}, source->version()};
  ASSERT_TRUE(
      controller_.Add(MakeOperator("merge-region", OperatorKind::kMerge, *source, {merge})).ok());
  controller_.GiveUpMergesOn({StoreId(4)});
  ASSERT_EQ(controller_.running_count(), 2u);
  controller_.GiveUpMergesOn({StoreId(3)});
  EXPECT_EQ(controller_.running_count(), 0u);
  EXPECT_EQ(controller_.Status(RegionId(1))->reason, "the merge needs store 3, which fails");
}

TEST_F(OperatorControllerTest, ANewLeaderServesBeforeItIsToldToMerge) {
  const auto source = MakeRegion(1, "", "m", {1, 2, 3});
  const MergeInto merge{MakeRegion(2, "m", "", {1, 2, 3})->meta, {"", "m"}, source->version()};
  ASSERT_TRUE(
      controller_.Add(MakeOperator("merge-region", OperatorKind::kMerge, *source, {merge})).ok());
  ASSERT_TRUE(controller_.OnRegion(*source).has_value());
  clock_.Advance(std::chrono::seconds(3));
  source->leader = source->meta.peers(1);
  ++source->term;
  EXPECT_FALSE(controller_.OnRegion(*source).has_value());
  clock_.Advance(OperatorLimits().resend_after);
  EXPECT_TRUE(controller_.OnRegion(*source).has_value());
}

// Both regions of a merge are kept from others, and end together.
TEST_F(OperatorControllerTest, AMergeEndsWithTheJoinedRange) {
  const RegionPtr source = MakeRegion(1, "", "m", {1});
  const RegionPtr target = MakeRegion(2, "m", "", {1}, 4);
  const auto merge = [&] {
    return MakeOperator("merge-region", OperatorKind::kMerge, *source,
                        {MergeInto{target->meta, {"", "m"}, source->version()}});
  };
  ASSERT_TRUE(controller_.Add(merge()).ok());
  EXPECT_EQ(controller_.OnRegion(*source)->merge().target().id(), 2u);
  EXPECT_FALSE(controller_.OnRegion(*target).has_value());
  EXPECT_TRUE(controller_.HasOperator(RegionId(2)));
  // It is prepared, which raises the version once.
  controller_.OnRegion(*MakeRegion(1, "", "m", {1}, 2));
  const RegionPtr joined = MakeRegion(2, "", "", {1}, 5);
  controller_.OnRegionGone(RegionId(1), *joined);
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::SUCCESS);
  EXPECT_FALSE(controller_.OnRegion(*joined).has_value());
  EXPECT_EQ(controller_.Status(RegionId(2))->status, pdpb::SUCCESS);

  ASSERT_TRUE(controller_.Add(merge()).ok());
  controller_.OnRegion(*MakeRegion(1, "", "m", {1}, 3));
  EXPECT_EQ(controller_.Status(RegionId(1))->reason, "the merge was rolled back");
  EXPECT_FALSE(controller_.HasOperator(RegionId(2)));

  ASSERT_TRUE(controller_.Add(merge()).ok());
  controller_.OnRegion(*MakeRegion(2, "p", "", {1}, 5));
  EXPECT_EQ(controller_.running_count(), 0u) << "the neighbour was split";
}

TEST_F(OperatorControllerTest, StoresGetSoManyReplicasAMinute) {
  OperatorController controller(&clock_, {.replica = 1000, .store_adds = 60});
  const auto add = [&](uint64_t id) {
    auto region = MakeRegion(id, "", "", {1});
    region->approximate_bytes = 64 << 20;
    return controller.Add(AddReplica(*region));
  };
  uint64_t id = 1;
  while (add(id).ok()) ASSERT_LT(++id, 100u);
  EXPECT_EQ(id, 16u) << "what a quarter of a minute brings";
  EXPECT_NE(add(id).message().find("store 2 has reached its limit"), std::string::npos);
  clock_.Advance(seconds(2));
  EXPECT_TRUE(add(id).ok());
}

TEST_F(OperatorControllerTest, KindsAreLimited) {
  OperatorController controller(&clock_, {.replica = 2});
  for (uint64_t id = 1; id <= 2; ++id) {
    ASSERT_TRUE(controller.Add(AddReplica(*MakeRegion(id, "", "", {1}))).ok());
  }
  EXPECT_FALSE(controller.HasRoom(OperatorKind::kReplica));
  EXPECT_EQ(controller.Add(AddReplica(*MakeRegion(3, "", "", {1}))).code(),
            absl::StatusCode::kResourceExhausted);
}

TEST_F(OperatorControllerTest, SplitOfTheRegionCancels) {
  const RegionPtr region = MakeRegion(1, "", "", {1});
  ASSERT_TRUE(controller_.Add(AddReplica(*region)).ok());
  EXPECT_FALSE(controller_.OnRegion(*MakeRegion(1, "", "m", {1}, 2)).has_value());
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::CANCEL);
}

TEST_F(OperatorControllerTest, ForeignChangeOfPeersCancels) {
  const RegionPtr region = MakeRegion(1, "", "", {1});
  ASSERT_TRUE(controller_.Add(AddReplica(*region)).ok());
  auto changed = MakeRegion(1, "", "", {1, 3});
  changed->meta.mutable_region_epoch()->set_conf_ver(4);
  EXPECT_FALSE(controller_.OnRegion(*changed).has_value());
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::CANCEL);
}

TEST_F(OperatorControllerTest, OverdueStepsAreGivenUp) {
  for (uint64_t id = 1; id <= 5; ++id) {
    ASSERT_TRUE(controller_.Add(AddReplica(*MakeRegion(id, "", "", {1}))).ok());
  }
  clock_.Advance(minutes(9));
  controller_.ExpireOverdue();
  EXPECT_EQ(controller_.running_count(), 5u);
  clock_.Advance(minutes(2));
  controller_.ExpireOverdue();
  EXPECT_EQ(controller_.running_count(), 0u);
  for (uint64_t id = 1; id <= 5; ++id) {
    EXPECT_EQ(controller_.Status(RegionId(id))->status, pdpb::TIMEOUT);
  }
  EXPECT_TRUE(controller_.HasRoom(OperatorKind::kReplica));
}

TEST_F(OperatorControllerTest, OperatorWithoutStepsSucceedsAtOnce) {
  const RegionPtr region = MakeRegion(1, "", "", {1});
  ASSERT_TRUE(
      controller_.Add(MakeOperator("scatter-region", OperatorKind::kLeader, *region, {})).ok());
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::SUCCESS);
  EXPECT_EQ(controller_.Status(RegionId(1))->desc, "scatter-region");
  EXPECT_FALSE(controller_.Status(RegionId(2)).has_value());
}

TEST_F(OperatorControllerTest, SplitIsDoneWhenNoKeyLiesInside) {
  const RegionPtr region = MakeRegion(1, "", "", {1});
  ASSERT_TRUE(controller_
                  .Add(MakeOperator("split-keyspace", OperatorKind::kSplit, *region,
                                    {SplitRegion{{"b", "d"}}}))
                  .ok());
  auto split = controller_.OnRegion(*region);
  ASSERT_TRUE(split.has_value());
  EXPECT_EQ(split->split_region().policy(), pdpb::USEKEY);
  EXPECT_EQ(split->split_region().keys_size(), 2);
  // One key was cut; the other one is asked for again.
  clock_.Advance(seconds(3));
  split = controller_.OnRegion(*MakeRegion(1, "b", "", {1}, 2));
  ASSERT_TRUE(split.has_value());
  ASSERT_EQ(split->split_region().keys_size(), 1);
  EXPECT_EQ(split->split_region().keys(0), "d");
  EXPECT_FALSE(controller_.OnRegion(*MakeRegion(1, "d", "", {1}, 3)).has_value());
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::SUCCESS);
}

TEST_F(OperatorControllerTest, HistoryIsBounded) {
  OperatorController controller(&clock_, {.history = 3});
  for (uint64_t id = 1; id <= 5; ++id) {
    ASSERT_TRUE(controller
                    .Add(MakeOperator("scatter-region", OperatorKind::kLeader,
                                      *MakeRegion(id, "", "", {1}), {}))
                    .ok());
  }
  EXPECT_FALSE(controller.Status(RegionId(2)).has_value());
  EXPECT_TRUE(controller.Status(RegionId(3)).has_value());
}

TEST_F(OperatorControllerTest, WhoAsksHearsOfTheirOwnOperator) {
  const RegionPtr region = MakeRegion(1, "", "", {1, 2});
  const std::vector<OpStep> transfer = {TransferLeader{StoreId(1), StoreId(2)}};
  ASSERT_TRUE(
      controller_.Add(MakeOperator("balance", OperatorKind::kLeader, *region, transfer)).ok());
  Operator asked = MakeOperator("asked", OperatorKind::kLeader, *region, {});
  asked.priority = Priority::kUrgent;
  OperatorRecord record;
  ASSERT_TRUE(controller_.Add(asked, &record).ok());
  EXPECT_EQ(record.desc, "asked");
  EXPECT_EQ(record.status, pdpb::SUCCESS);
  EXPECT_FALSE(controller_.HasOperator(RegionId(1))) << "it would change what is as it should be";
  asked.steps = transfer;
  ASSERT_TRUE(controller_.Add(asked, &record).ok());
  EXPECT_EQ(record.status, pdpb::RUNNING);
  EXPECT_EQ(record.steps.size(), 1u);
}

// A learner was there when the operator was made: its coming is no change of the operator's.
TEST_F(OperatorControllerTest, WhatWasThereBeforeExplainsNoChange) {
  const auto region = MakeRegion(1, "", "", {1, 2, 3});
  region->meta.mutable_peers(2)->set_role(metapb::Learner);
  region->pending_peers = {region->meta.peers(2)};
  region->meta.mutable_region_epoch()->set_conf_ver(5);
  const auto promote =
      MakeOperator("promote-learner", OperatorKind::kReplica, *region,
                   {AddLearner{StoreId(3), PeerId(103)}, PromoteLearner{StoreId(3), PeerId(103)}});
  ASSERT_TRUE(controller_.Add(promote).ok());
  EXPECT_FALSE(controller_.OnRegion(*region).has_value()) << "it only catches up";
  ASSERT_TRUE(controller_.HasOperator(RegionId(1)));
  const auto less = std::make_shared<RegionInfo>(*region);
  less->meta.mutable_peers()->DeleteSubrange(1, 1);
  less->meta.mutable_region_epoch()->set_conf_ver(6);
  EXPECT_FALSE(controller_.OnRegion(*less).has_value());
  EXPECT_EQ(controller_.Status(RegionId(1))->status, pdpb::CANCEL);
}

}  // namespace
}  // namespace flotilla::pd
