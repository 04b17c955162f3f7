// The dry run of checkers and schedulers that GetOperators returns, over one leading member.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pd/api/operator_api.h"
#include "pd/api/policy_api.h"
#include "pd/api/store_steering_api.h"
#include "tests/pd/leader_fixture.h"

namespace flotilla::pd {
namespace {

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
  steering::v1::GetOperatorsResponse Plan(uint64_t after = 0) {
    steering::v1::GetOperatorsRequest request;
    request.set_with_plan(true);
    request.set_plan_after_region(after);
    return Call(operators_, &OperatorApi::GetOperators, request);
  }
  steering::v1::PlannedOperator PlannedBy(const std::string& name, uint64_t after = 0) {
    const auto response = Plan(after);
    for (const auto& planned : response.plan().operators()) {
      if (planned.scheduler() == name) return planned;
    }
    return {};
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

TEST_F(OperatorPlanTest, ThePlanMovesOnByBatchesUntilACheckerHasAnOperator) {
  Pause("replica-checker");
  RunStage();
  ReportRegions(300, {1, 2});
  EXPECT_EQ(PlannedBy("replica-checker").count(), 0u);
  const uint64_t next = Plan().plan().next_after_region();
  EXPECT_EQ(next, 1255u);
  const steering::v1::PlannedOperator planned = PlannedBy("replica-checker", next);
  EXPECT_EQ(planned.desc(), "make-up-replica");
  EXPECT_EQ(planned.blocker(), "paused");
  EXPECT_THAT(planned.region_ids(), ::testing::ElementsAre(1299));
  EXPECT_TRUE(planned.is_partial());
  EXPECT_EQ(Plan(next).plan().next_after_region(), next);
  EXPECT_EQ(Plan(1299).plan().next_after_region(), 0u);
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
