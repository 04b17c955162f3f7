// The dry runs of checkers, schedulers and manual operators, over one leading member.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_join.h"
#include "pd/api/operator_api.h"
#include "pd/api/policy_api.h"
#include "pd/api/store_steering_api.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

using std::chrono::milliseconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class OperatorPlanTest : public LeaderFixture {
 protected:
  OperatorPlanTest() {
    Bootstrap();
    for (uint64_t id = 1; id <= 4; ++id) AddStore(id);
  }
  void Report(const RegionInfo& region) { ASSERT_TRUE(LeaderFixture::Report(region, sink_).ok()); }
  void Set(const std::string& name, const std::string& value) {
    steering::v1::SetOptionsRequest request;
    (*request.mutable_values())[name] = value;
    ASSERT_FALSE(Call(policies_, &PolicyApi::SetOptions, request).header().has_error());
  }
  void Pause(const std::string& name) {
    steering::v1::SetSchedulerRequest request;
    request.set_name(name);
    request.set_pause_seconds(0);
    Call(policies_, &PolicyApi::SetScheduler, request);
  }
  steering::v1::GetOperatorsResponse Plan() {
    steering::v1::GetOperatorsRequest request;
    request.set_with_plan(true);
    return Call(operators_, &OperatorApi::GetOperators, request);
  }
  steering::v1::PlannedOperator PlannedBy(const std::string& name) {
    const auto response = Plan();
    for (const auto& planned : response.plan().operators()) {
      if (planned.scheduler() == name) return planned;
    }
    return {};
  }
  // "COUNT DESC, REASON: BLOCKER" for each entry of the replica checker.
  std::vector<std::string> Repairs() {
    std::vector<std::string> repairs;
    const auto response = Plan();
    for (const auto& one : response.plan().operators()) {
      if (one.scheduler() != "replica-checker") continue;
      repairs.push_back(
          absl::StrCat(one.count(), " ", one.desc(), ", ", one.reason(), ": ", one.blocker()));
    }
    return repairs;
  }
  void SetZone(uint64_t store, const std::string& zone) {
    steering::v1::UpdateStoreRequest request;
    request.set_store_id(store);
    (*request.mutable_labels())["zone"] = zone;
    ASSERT_FALSE(Call(stores_, &StoreSteeringApi::UpdateStore, request).header().has_error());
  }
  void AvoidZone(const std::string& zone) {
    steering::v1::SetPlacementRuleRequest request;
    *request.mutable_rule() = DefaultRule({});
    steering::v1::LabelConstraint* const constraint = request.mutable_rule()->add_constraints();
    constraint->set_key("zone");
    constraint->set_op(steering::v1::LabelConstraint::NOT_IN);
    constraint->add_values(zone);
    ASSERT_FALSE(Call(policies_, &PolicyApi::SetPlacementRule, request).header().has_error());
    RunStage();
  }
  void SetFreeBytes(uint64_t store, uint64_t bytes) {
    pdpb::StoreHeartbeatRequest request;
    request.mutable_stats()->set_store_id(store);
    request.mutable_stats()->set_capacity(1024 * kMiB);
    request.mutable_stats()->set_available(bytes);
    Call(cluster_api_, &ClusterApi::StoreHeartbeat, request);
  }
  static steering::v1::StartOperatorRequest Move(uint64_t region, uint64_t from, uint64_t to) {
    steering::v1::StartOperatorRequest request;
    request.set_region_id(region);
    request.mutable_move_peer()->set_from_store(from);
    request.mutable_move_peer()->set_to_store(to);
    return request;
  }
  steering::v1::StartOperatorResponse Preview(const steering::v1::StartOperatorRequest& request) {
    return Call(operators_, &OperatorApi::GetOperatorPreview, request);
  }
  steering::v1::StartOperatorResponse Start(const steering::v1::StartOperatorRequest& request) {
    return Call(operators_, &OperatorApi::StartOperator, request);
  }
  // "KIND FROM > TO..." for each step.
  static std::vector<std::string> StepsOf(const steering::v1::Operator& op) {
    std::vector<std::string> steps;
    for (const steering::v1::Step& step : op.step_details()) {
      steps.push_back(absl::StrCat(steering::v1::Step::Kind_Name(step.kind()), " ",
                                   step.from_store(), " > ", absl::StrJoin(step.to_stores(), " ")));
    }
    return steps;
  }
  // Replaces region 2 with regions from 1000 on, led by store 1. The last has `last_stores`.
  void ReportRegions(uint64_t count, const std::vector<uint64_t>& last_stores = {1, 2, 3}) {
    for (uint64_t id = 1000; id < 1000 + count; ++id) {
      const bool is_last = id == 999 + count;
      Report(*MakeRegion(id, id == 1000 ? "" : std::to_string(id),
                         is_last ? "" : std::to_string(id + 1),
                         is_last ? last_stores : std::vector<uint64_t>{1, 2, 3}, 2));
    }
  }

  OperatorApi operators_{&guard_, &store_};
  StoreSteeringApi stores_{&guard_, &store_};
  PolicyApi policies_{&guard_, &store_, &clock_};
  std::shared_ptr<RecordingSink> sink_ = std::make_shared<RecordingSink>();
};

TEST_F(OperatorPlanTest, ThePlanHasTheNextMoveOfASchedulerAndStartsNothing) {
  ReportRegions(40);
  const steering::v1::PlannedOperator planned = PlannedBy("balance-leader");
  EXPECT_THAT(planned.reason(), HasSubstr("store 1 has more leaders"));
  EXPECT_EQ(planned.blocker(), "");
  EXPECT_EQ(planned.region_ids_size(), 1);
  EXPECT_TRUE(planned.is_partial());
  EXPECT_EQ(PlannedBy("shuffle-leader").count(), 0u);
  EXPECT_EQ(Plan().plan().DebugString(), Plan().plan().DebugString());
  EXPECT_EQ(Plan().running_size(), 0);
  EXPECT_FALSE(
      Call(operators_, &OperatorApi::GetOperators, steering::v1::GetOperatorsRequest()).has_plan());

  Set("schedule.max-leader-operators", "1");
  RunFor(std::chrono::seconds(2));
  EXPECT_EQ(PlannedBy("balance-leader").blocker(),
            "the limit schedule.max-leader-operators is reached");
  Pause("balance-leader");
  RunStage();
  EXPECT_EQ(PlannedBy("balance-leader").blocker(), "paused");
}

TEST_F(OperatorPlanTest, ThePlanGroupsTheRegionsThatACheckerWaitsFor) {
  ReportRegions(40);
  const steering::v1::PlannedOperator planned = PlannedBy("merge-checker");
  EXPECT_EQ(planned.desc(), "");
  EXPECT_EQ(planned.blocker(), "region 1000 was split or merged too recently");
  EXPECT_EQ(planned.count(), 40u);
  EXPECT_EQ(planned.region_ids_size(), 5);
  EXPECT_FALSE(planned.is_partial());
}

TEST_F(OperatorPlanTest, AllRegionsAreCountedAtOneBatchInEachTickHoweverOftenPdIsAsked) {
  Pause("replica-checker");
  // A new leader's first tick comes later than the following ones.
  RunFor(std::chrono::seconds(1));
  ReportRegions(1000, {1, 2});
  const int64_t began_at_ms = clock_.WallMillis();
  for (int tick = 0; tick < 3; ++tick) {
    for (int poll = 0; poll < 5; ++poll) EXPECT_EQ(Plan().plan().counted_at_ms(), -1);
    EXPECT_EQ(PlannedBy("merge-checker").count(), 256u * (tick + 1));
    EXPECT_TRUE(PlannedBy("merge-checker").is_partial());
    RunFor(milliseconds(100));
  }
  EXPECT_EQ(Plan().plan().counted_at_ms(), began_at_ms);
  const steering::v1::PlannedOperator planned = PlannedBy("replica-checker");
  EXPECT_EQ(planned.desc(), "make-up-replica");
  EXPECT_EQ(planned.blocker(), "paused");
  EXPECT_THAT(planned.region_ids(), ElementsAre(1999));
  EXPECT_FALSE(planned.is_partial());
  EXPECT_EQ(PlannedBy("merge-checker").count(), 1000u);

  const int64_t asked_at_ms = clock_.WallMillis();
  RunFor(std::chrono::seconds(3));
  EXPECT_EQ(Plan().plan().counted_at_ms(), asked_at_ms) << "PD counts only when it is asked";
}

TEST_F(OperatorPlanTest, RepairsFollowLabelConstraints) {
  Pause("replica-checker");
  SetZone(3, "old");
  AvoidZone("old");
  ReportRegions(10);
  EXPECT_THAT(Repairs(), ElementsAre("10 make-up-replica, it has 2 of 3 replicas: paused"))
      << "each region has three voters, but one of them does not count";
  SetZone(4, "old");
  EXPECT_THAT(
      Repairs(),
      ElementsAre("10 make-up-replica, it has 2 of 3 replicas: region 1000: no store for a "
                  "replica: 1 is excluded by the placement rule, 3 are holding a replica already"));
}

TEST_F(OperatorPlanTest, TheReplicasOfAFailedStoreWaitForItsReturnAndThenForRoom) {
  Pause("replica-checker");
  RunStage();
  ReportRegions(10, {1, 2, 4});
  EXPECT_THAT(Repairs(), ElementsAre());
  const auto pass_without_store_3 = [this](env::Duration time) {
    clock_.Advance(time);
    for (const uint64_t store : {1, 2, 4}) Beat(store);
  };
  pass_without_store_3(kStoreDisconnectedAfter);
  const std::string waiting =
      "9 replace-lost-replica, store 3 is unreachable: region 1000: PD waits for the store to "
      "return for 30m (schedule.max-store-down-time)";
  EXPECT_THAT(Repairs(), ElementsAre(waiting));
  SetFreeBytes(4, 0);
  EXPECT_THAT(Repairs(),
              ElementsAre(waiting +
                          "; no store for a replica: 1 is full, 3 are holding a replica already"));
  pass_without_store_3(kStoreDownAfter);
  EXPECT_THAT(Repairs(), ElementsAre("9 replace-lost-replica, store 3 is lost: paused"));
}

TEST_F(OperatorPlanTest, RegionsBeyondTheLimitOfEntriesAreStillCounted) {
  Pause("replica-checker");
  RunStage();
  // PD knows none of these stores, and so each region has a reason of its own.
  for (uint64_t id = 10; id < 60; ++id) {
    const auto region =
        MakeRegion(id, id == 10 ? "" : std::to_string(id), std::to_string(id + 1), {1, 2, id}, 2);
    region->approximate_bytes = 96 * kMiB;
    Report(*region);
  }
  const std::vector<std::string> repairs = Repairs();
  ASSERT_EQ(repairs.size(), 33u);
  EXPECT_EQ(repairs[1], "1 replace-lost-replica, store 11 is lost: paused");
  EXPECT_EQ(repairs.back(), "18 , : other causes");
}

TEST_F(OperatorPlanTest, MergesOfAllSizesShareAnEntryAndAPausedRepairDoesNotHideThem) {
  Pause("replica-checker");
  Pause("merge-checker");
  RunStage();
  for (uint64_t id = 10; id < 15; ++id) {
    const auto region =
        MakeRegion(id, id == 10 ? "" : std::to_string(id), std::to_string(id + 1), {1, 2, 3}, 2);
    if (id == 14) region->meta.mutable_peers()->RemoveLast();
    region->approximate_keys = id;
    Report(*region);
  }
  clock_.Advance(std::chrono::hours(2));
  for (uint64_t id = 1; id <= 4; ++id) Beat(id);
  const steering::v1::OperatorPlan plan = Plan().plan();
  ASSERT_GE(plan.operators_size(), 3) << plan.DebugString();
  EXPECT_EQ(plan.operators(0).desc(), "merge-region");
  EXPECT_EQ(plan.operators(0).count(), 4u);
  EXPECT_EQ(plan.operators(1).desc(), "make-up-replica");
  EXPECT_THAT(plan.operators(2).blocker(), HasSubstr("region 14 does not have the replicas"));
}

TEST_F(OperatorPlanTest, APreviewHasTheStepsOfTheOperatorAndStartsNothing) {
  ReportRegions(1);
  const steering::v1::Operator preview = Preview(Move(1000, 1, 4)).operator_();
  EXPECT_THAT(StepsOf(preview), ElementsAre("ADD_LEARNER 0 > 4", "TRANSFER_LEADER 1 > 2",
                                            "OTHER 0 > 4", "REMOVE_PEER 1 > "))
      << "the exchange of voters does not wait for the one that is demoted";
  EXPECT_EQ(preview.id(), 0u);
  EXPECT_EQ(Plan().running_size(), 0);
  EXPECT_TRUE(sink_->sent.empty());
  EXPECT_EQ(StepsOf(Start(Move(1000, 1, 4)).operator_()), StepsOf(preview));
  EXPECT_EQ(StepsOf(Plan().running(0)), StepsOf(preview));
}

TEST_F(OperatorPlanTest, APreviewIsRefusedExactlyIfTheOperatorIs) {
  const auto large = MakeRegion(7, "", "", {1, 2, 3}, 2);
  large->approximate_bytes = 96 * kMiB;
  Report(*large);
  const auto refusal = [this](const steering::v1::StartOperatorRequest& request) {
    const pdpb::Error error = Preview(request).header().error();
    EXPECT_EQ(error.DebugString(), Start(request).header().error().DebugString());
    return error.message();
  };
  EXPECT_EQ(refusal(Move(8, 1, 4)), "region 8 does not exist");
  EXPECT_EQ(refusal(Move(7, 1, 9)), "store 9 does not exist");
  EXPECT_EQ(refusal(Move(7, 9, 4)), "region 7 has no replica on store 9");
  EXPECT_EQ(refusal(Move(7, 1, 2)), "region 7 has a replica on store 2 already");
  SetFreeBytes(4, 0);
  EXPECT_EQ(refusal(Move(7, 1, 4)), "the disk of store 4 is full");
  SetFreeBytes(4, kMiB);
  EXPECT_EQ(refusal(Move(7, 1, 4)), "") << "a disk with less room than the region is not full";
  EXPECT_EQ(refusal(Move(7, 2, 4)), "region 7 has an operator, steered, under way");
}

TEST_F(OperatorPlanTest, ThePlanNamesAStoreThatIsAtItsLimit) {
  Set("schedule.store-add-limit", "1");
  RunFor(std::chrono::milliseconds(200));
  const auto large = MakeRegion(2, "", "m", {1, 2, 3}, 2);
  large->approximate_bytes = 96 * kMiB;
  Report(*large);
  steering::v1::StartOperatorRequest move;
  move.set_region_id(2);
  move.mutable_move_peer()->set_from_store(1);
  move.mutable_move_peer()->set_to_store(4);
  ASSERT_FALSE(Call(operators_, &OperatorApi::StartOperator, move).header().has_error());
  Report(*MakeRegion(7, "m", "", {1, 2}, 2));
  steering::v1::UpdateStoreRequest cordon;
  cordon.set_store_id(3);
  cordon.set_cordoned(true);
  Call(stores_, &StoreSteeringApi::UpdateStore, cordon);
  EXPECT_EQ(PlannedBy("replica-checker").blocker(),
            "store 4 has reached its limit of replicas added per minute");
}

}  // namespace
}  // namespace flotilla::pd
