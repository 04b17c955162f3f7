// What an administrator has moved stays for a while.
#include <gtest/gtest.h>

#include "pd/schedule/steered_operator.h"
#include "tests/pd/schedule/schedule_world.h"

namespace flotilla::pd {
namespace {

using std::chrono::minutes;

class ManualHoldTest : public ::testing::Test {
 protected:
  ManualHoldTest() {
    for (uint64_t id = 1; id <= 3; ++id) world_.AddStore(id);
    world_.AddRegions(12, {1, 2, 3});
    for (const RegionPtr& region : world_.Regions()) {
      steering::v1::StartOperatorRequest request;
      request.mutable_transfer_leader()->set_to_store(1);
      absl::StatusOr<Operator> op;
      world_.coordinator().Look(
          [&](const ScheduleView& view) { op = PlanSteered(view, *region, request); });
      EXPECT_TRUE(world_.operators().Add(*std::move(op)).ok());
      world_.coordinator().Push(*region);
    }
    world_.RunFor(minutes(1));
  }

  ScheduleWorld world_;
};

TEST_F(ManualHoldTest, BalanceWaitsForItsEnd) {
  world_.AddStore(4);
  world_.RunFor(minutes(8));
  EXPECT_EQ(world_.Leaders(1), 12);
  EXPECT_EQ(world_.Peers(4), 0);
  world_.RunFor(minutes(5));
  EXPECT_LE(world_.Leaders(1), 4);
  EXPECT_EQ(world_.Peers(4), 9);
}

TEST_F(ManualHoldTest, DrainsDoNotWait) {
  world_.AddStore(4);
  world_.SetWeights(1, 0, 0);
  world_.RunFor(minutes(3));
  EXPECT_EQ(world_.Peers(1), 0);
}

TEST_F(ManualHoldTest, RemovalsDoNotWait) {
  world_.AddStore(4);
  world_.SetState(2, metapb::Offline);
  world_.RunFor(minutes(3));
  EXPECT_EQ(world_.Peers(2), 0);
}

}  // namespace
}  // namespace flotilla::pd
