#include <gtest/gtest.h>

#include <vector>

#include "common/base/units.h"
#include "pd/schedule/scheduler/scheduler.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

// Three full stores and an empty one; the third replica of each region has `role`. `rules` hold
// beside the one that wants three voters.
Decision BalanceWith(metapb::PeerRole role, const std::vector<PlacementRule>& rules = {}) {
  ClusterBuilder built(4);
  built.directives = Directives({}, rules);
  constexpr int kRegions = 30;
  for (int i = 0; i < kRegions; ++i) {
    auto region = MakeNeighbour(i, kRegions);
    region->meta.mutable_peers(2)->set_role(role);
    region->approximate_bytes = 64 * kMiB;
    built.Put(region);
  }
  env::Random random(1);
  Decision decision;
  built.Look([&](const ScheduleView& view) { decision = BalanceRegions(view, random); });
  return decision;
}

TEST(RegionBalanceTest, ARegionMovesWhenItHasAllItsVoters) {
  EXPECT_EQ(BalanceWith(metapb::Voter).operators.size(), 1u);
  // Two voters bear no loss: first the third one must vote.
  EXPECT_EQ(BalanceWith(metapb::Learner).operators.size(), 0u);
}

TEST(RegionBalanceTest, ALearnerThatNoStoreMayTakeKeepsNoRegionFromMoving) {
  EXPECT_EQ(BalanceWith(metapb::Voter, {MakeHomelessRule()}).operators.size(), 1u);
}

// Three full stores and one with so much room. `drained`: a store of weight 0.
Decision RelieveFullStores(uint64_t available, StoreId drained = StoreId()) {
  ClusterBuilder built(4);
  if (drained != StoreId()) {
    StoreSettings settings;
    settings.region_weight = 0;
    built.cluster.PutSettings(drained, settings);
  }
  for (const uint64_t id : {1, 2, 3, 4}) {
    pdpb::StoreStats stats;
    stats.set_store_id(id);
    stats.set_capacity(kGiB);
    stats.set_available(id == 4 ? available : 0);
    EXPECT_TRUE(built.cluster.OnStoreHeartbeat(stats).ok());
  }
  constexpr int kRegions = 10;
  for (int i = 0; i < kRegions; ++i) {
    auto region = MakeNeighbour(i, kRegions);
    region->approximate_bytes = (i == 7 ? 90 : 10) * kMiB;
    built.Put(region);
  }
  built.directives.config.region_balance.attempts = 200;
  env::Random random(1);
  Decision decision;
  built.Look([&](const ScheduleView& view) { decision = BalanceRegions(view, random); });
  return decision;
}

// One region on stores 1 to 3, of which the first `full` ones are full, and `others` regions on
// stores 4 to 6. Returns whether a replica of that one region moves.
bool MovesOnlyRegion(uint64_t full, int others) {
  ClusterBuilder built(6);
  for (uint64_t id = 1; id <= 6; ++id) {
    pdpb::StoreStats stats;
    stats.set_store_id(id);
    stats.set_capacity(10 * kGiB);
    stats.set_available(id <= full ? 0 : 5 * kGiB);
    EXPECT_TRUE(built.cluster.OnStoreHeartbeat(stats).ok());
  }
  for (int i = 0; i <= others; ++i) {
    const std::string start = i == 0 ? "" : std::to_string(100 + i);
    const std::string end = i == others ? "" : std::to_string(101 + i);
    auto region =
        i == 0 ? MakeRegion(1, start, end, {1, 2, 3}) : MakeRegion(1 + i, start, end, {4, 5, 6});
    region->approximate_bytes = 96 * kMiB;
    built.Put(region);
  }
  env::Random random(1);
  Decision decision;
  built.Look([&](const ScheduleView& view) { decision = BalanceRegions(view, random); });
  return !decision.operators.empty() && decision.operators[0].region_id == RegionId(1);
}

TEST(RegionBalanceTest, ARegionLeavesFullStoresUntilAMajorityHasRoom) {
  for (const int others : {0, 10, 30}) {
    EXPECT_TRUE(MovesOnlyRegion(/*full=*/3, others)) << others;
    EXPECT_TRUE(MovesOnlyRegion(/*full=*/2, others)) << others;
    EXPECT_FALSE(MovesOnlyRegion(/*full=*/1, others)) << others;
  }
}

// Stores 1 to 3 have so many bytes available, and store 4 is empty. In every region the replica on
// store 3 is behind.
Decision BalanceLaggingRegions(const std::vector<uint64_t>& available) {
  ClusterBuilder built(4);
  for (uint64_t id = 1; id <= 4; ++id) {
    pdpb::StoreStats stats;
    stats.set_store_id(id);
    stats.set_capacity(10 * kGiB);
    stats.set_available(id == 4 ? 9 * kGiB : available.at(id - 1));
    EXPECT_TRUE(built.cluster.OnStoreHeartbeat(stats).ok());
  }
  constexpr int kRegions = 10;
  for (int i = 0; i < kRegions; ++i) {
    auto region = MakeNeighbour(i, kRegions);
    region->approximate_bytes = 96 * kMiB;
    region->pending_peers = {region->meta.peers(2)};
    built.Put(region);
  }
  env::Random random(1);
  Decision decision;
  built.Look([&](const ScheduleView& view) { decision = BalanceRegions(view, random); });
  return decision;
}

// A replica without room for its snapshot never catches up, so the move must not wait for that.
TEST(RegionBalanceTest, OnlyAStoreThatIsNearlyFullDoesNotWaitForAReplicaThatIsBehind) {
  constexpr uint64_t kAmple = 5 * kGiB;
  EXPECT_EQ(BalanceLaggingRegions({0, kAmple, kAmple}).operators.size(), 1u);
  const Decision decision = BalanceLaggingRegions({kAmple, kAmple, 50 * kMiB});
  ASSERT_EQ(decision.operators.size(), 1u);
  EXPECT_EQ(std::get<RemovePeer>(decision.operators[0].steps.back()).store, StoreId(3));
  EXPECT_EQ(BalanceLaggingRegions({kAmple, kAmple, kAmple}).operators.size(), 0u);
}

TEST(RegionBalanceTest, NothingMovesToAStoreThatIsNearlyFull) {
  EXPECT_EQ(RelieveFullStores(kGiB / 10).operators.size(), 0u);
}

TEST(RegionBalanceTest, AStoreIsDrainedAsLongAsATenthOfEachDiskStaysFree) {
  const Decision decision = RelieveFullStores(kGiB / 10 + 95 * kMiB, StoreId(2));
  ASSERT_EQ(decision.operators.size(), 1u);
  EXPECT_EQ(TargetsOf(decision.operators[0].steps.front()), std::vector{StoreId(4)});
  EXPECT_EQ(RelieveFullStores(kGiB / 10 + 5 * kMiB, StoreId(2)).operators.size(), 0u);
}

TEST(RegionBalanceTest, TheLargestRegionsLeaveAFullStoreFirst) {
  const Decision decision = RelieveFullStores(kGiB);
  ASSERT_EQ(decision.operators.size(), 1u);
  EXPECT_GE(decision.operators[0].bytes, 90 * kMiB);
}

}  // namespace
}  // namespace flotilla::pd
