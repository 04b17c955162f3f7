// PD moves no leader and no replica to a store whose pings have stopped.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "absl/strings/match.h"
#include "pd/schedule/placement/store_filter.h"
#include "tests/pd/schedule/schedule_world.h"

namespace flotilla::pd {
namespace {

class UnreachableStoreTest : public ::testing::Test {
 protected:
  UnreachableStoreTest() {
    world_.StartPings();
    for (uint64_t id = 1; id <= 3; ++id) world_.AddStore(id);
    world_.AddRegions(30, {1, 2, 3});
    RunForMs(1000);
  }
  void RunForMs(int ms) { world_.RunFor(std::chrono::milliseconds(ms)); }
  int StepsToward(const std::string& store) const {
    std::vector<OperatorRecord> all = world_.operators().Running();
    const auto ended = world_.operators().Ended([](const OperatorRecord&) { return true; }, 1000);
    all.insert(all.end(), ended.begin(), ended.end());
    int steps = 0;
    for (const OperatorRecord& op : all) {
      for (const std::string& step : op.steps) steps += absl::EndsWith(step, " " + store) ? 1 : 0;
    }
    return steps;
  }
  absl::Status Steer(OpStep step) {
    Operator op =
        MakeOperator("steered", OperatorKind::kLeader, *world_.Regions()[0], {std::move(step)});
    op.priority = Priority::kUrgent;
    return world_.operators().Add(std::move(op));
  }

  ScheduleWorld world_;
};

TEST_F(UnreachableStoreTest, AFailedStoreGetsNoLeadersUntilItReturns) {
  world_.Kill(3);
  RunForMs(1000);
  world_.ElectLeaders();
  ASSERT_EQ(world_.Leaders(3), 0);
  RunForMs(30'000);
  EXPECT_EQ(StepsToward("3"), 0);
  world_.Revive(3);
  world_.RunUntilQuiet();
  EXPECT_GT(StepsToward("3"), 0);
  EXPECT_GE(world_.Leaders(3), 8);
}

TEST_F(UnreachableStoreTest, AnEmptyStoreThatHasFailedGetsNoReplicas) {
  world_.AddStore(4);
  world_.Cordon(4);
  RunForMs(500);
  world_.Kill(4);
  RunForMs(1000);
  world_.SetWeights(4, 1, 1);
  RunForMs(30'000);
  EXPECT_EQ(StepsToward("4"), 0);
  world_.Revive(4);
  world_.RunUntilQuiet();
  EXPECT_GT(StepsToward("4"), 0);
}

TEST_F(UnreachableStoreTest, ATransferIsCancelledAndThenRefused) {
  const TransferLeader transfer{StoreId(1), StoreId(3)};
  const RegionId region = world_.Regions()[0]->id();
  // The leader's store does not carry out the transfer.
  world_.Kill(1);
  world_.Kill(3);
  RunForMs(1500);
  ASSERT_TRUE(Steer(transfer).ok()) << "the ping may only be late";
  RunForMs(500);
  EXPECT_EQ(world_.operators().Status(region)->status, pdpb::CANCEL);
  for (const OpStep& step : {OpStep(transfer), OpStep(AddLearner{StoreId(3), PeerId(7)})}) {
    EXPECT_THAT(Steer(step).ToString(), ::testing::HasSubstr("store 3 is unreachable"));
  }
}

TEST(StorePingTest, ARestartedStoreIsUnreachableUntilItPings) {
  ClusterBuilder builder(2);
  const auto why_not = [&builder](uint64_t store) {
    std::string why;
    builder.Look(
        [&](const ScheduleView& view) { why = WhyNoLeader(view, *view.Store(StoreId(store))); });
    return why;
  };
  builder.cluster.OnPing(StoreId(1));
  builder.clock.Advance(kStoreUnreachableAfter);
  EXPECT_EQ(why_not(1), "unreachable");
  EXPECT_EQ(why_not(2), "");
  metapb::Store restarted = MakeStore(1);
  restarted.set_start_timestamp(99);
  builder.cluster.PutStore(restarted);
  EXPECT_EQ(why_not(1), "unreachable");
  restarted.set_git_hash("9.10.0");
  builder.cluster.PutStore(restarted);
  EXPECT_EQ(why_not(1), "unreachable") << "also after an upgrade";
  builder.cluster.OnPing(StoreId(1));
  EXPECT_EQ(why_not(1), "");
}

}  // namespace
}  // namespace flotilla::pd
