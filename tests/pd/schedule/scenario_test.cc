// What PD does by itself, from the event to the rest that follows.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "pd/keyspace/keyspace_rules.h"
#include "tests/pd/schedule/schedule_world.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

// No store is further from `mean` than a tenth of it.
void ExpectEven(const std::vector<int>& counts, double mean, const char* what) {
  for (const int count : counts) {
    EXPECT_GE(count, mean * 0.9) << what;
    EXPECT_LE(count, mean * 1.1) << what;
  }
}

std::set<std::string> ZonesOf(const ScheduleWorld& world, const RegionInfo& region) {
  std::set<std::string> zones;
  for (const metapb::Peer& peer : region.meta.peers()) {
    zones.emplace(world.cluster().GetStore(StoreId(peer.store_id()))->Label("zone"));
  }
  return zones;
}

TEST(ScenarioTest, TwoStoresJoinThreeFullOnes) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    ScheduleWorld world({}, seed);
    for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
    world.AddRegions(200, {1, 2, 3});
    EXPECT_EQ(world.RunUntilQuiet(), 0) << "all is even";
    world.AddStore(4);
    world.AddStore(5);
    ASSERT_GT(world.RunUntilQuiet(), 0) << "it must come to rest";
    std::vector<int> peers;
    std::vector<int> leaders;
    for (uint64_t id = 1; id <= 5; ++id) {
      peers.push_back(world.Peers(id));
      leaders.push_back(world.Leaders(id));
    }
    ExpectEven(peers, 600.0 / 5, "replicas");
    ExpectEven(leaders, 200.0 / 5, "leaders");
    EXPECT_EQ(world.WhyNot("balance-region"), "the stores are even");
    EXPECT_EQ(world.WhyNot("balance-leader"), "the stores are even");
  }
}

TEST(ScenarioTest, ASplitThatStoresRefuseDoesNotKeepALostReplicaFromBeingReplaced) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 4; ++id) world.AddStore(id);
  world.AddRegions(1, {1, 2, 3});
  world.RefuseSplits();
  world.coordinator().splits().AddBorders(std::vector<std::string>{"m"});
  world.Kill(3);
  world.RunFor(world.config().store_down_after + std::chrono::minutes(5));
  EXPECT_EQ(world.Peers(3), 0);
  EXPECT_EQ(world.Peers(4), 1);
}

TEST(ScenarioTest, RegionsOfManySizesBecomeEvenByBytes) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
  world.AddRegions(300, {1, 2, 3});
  env::Random random(7);
  for (const RegionPtr& region : world.Regions()) {
    auto grown = std::make_shared<RegionInfo>(*region);
    grown->approximate_bytes = random.Between(kMiB, 144 * kMiB);
    world.Report(grown);
  }
  world.AddStore(4);
  world.AddStore(5);
  ASSERT_GT(world.RunUntilQuiet(), 0);
  std::vector<int> mib;
  double sum = 0;
  world.cluster().WithView([&](const ClusterView& view) {
    for (uint64_t id = 1; id <= 5; ++id) {
      mib.push_back(static_cast<int>(view.regions.On(StoreId(id)).bytes / kMiB));
      sum += mib.back();
    }
  });
  ExpectEven(mib, sum / 5, "MiB");
}

TEST(ScenarioTest, SharesFollowTheWeights) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 6; ++id) world.AddStore(id);
  for (uint64_t id = 1; id <= 6; ++id) {
    const double weight = 1.0 + static_cast<double>((id - 1) / 2);
    world.SetWeights(id, weight, weight);
  }
  world.AddRegions(240, {1, 2, 3});
  ASSERT_GT(world.RunUntilQuiet(), 0);
  for (uint64_t id = 1; id <= 6; ++id) {
    const double share = (1.0 + static_cast<double>((id - 1) / 2)) / 12;
    ExpectEven({world.Peers(id)}, 720 * share, "replicas");
    ExpectEven({world.Leaders(id)}, 240 * share, "leaders");
  }
}

TEST(ScenarioTest, AStoreDiesAndNoTwoReplicasShareAZone) {
  ScheduleConfig config;
  config.replica.location_labels = {"zone", "host"};
  ScheduleWorld world(config);
  for (uint64_t id = 1; id <= 8; ++id) {
    world.AddStore(id,
                   {{"zone", absl::StrCat("z", (id - 1) / 2)}, {"host", absl::StrCat("h", id)}});
  }
  // Two of three in one zone, at first.
  world.AddRegions(80, {1, 2, 3});
  ASSERT_GT(world.RunUntilQuiet(), 0);
  for (const RegionPtr& region : world.Regions()) ASSERT_EQ(ZonesOf(world, *region).size(), 3u);
  world.Kill(3);
  // Half an hour, in which nothing but leaders moves.
  world.RunFor(std::chrono::minutes(29));
  EXPECT_GT(world.Peers(3), 0);
  ASSERT_GT(world.RunUntilQuiet(), 0);
  EXPECT_EQ(world.Peers(3), 0);
  for (const RegionPtr& region : world.Regions()) {
    EXPECT_EQ(region->meta.peers_size(), 3);
    EXPECT_EQ(ZonesOf(world, *region).size(), 3u) << region->meta.ShortDebugString();
  }
}

TEST(ScenarioTest, ARemovedStoreIsDrainedAndBecomesATombstone) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 4; ++id) world.AddStore(id);
  world.AddRegions(60, {1, 2, 3});
  ASSERT_GT(world.RunUntilQuiet(), 0);
  world.SetState(2, metapb::Offline);
  ASSERT_GT(world.RunUntilQuiet(), 0);
  EXPECT_EQ(world.Peers(2), 0);
  EXPECT_TRUE(world.cluster().GetStore(StoreId(2))->IsTombstone());
  for (const RegionPtr& region : world.Regions()) EXPECT_EQ(region->meta.peers_size(), 3);
}

// Time until a dead store's replicas are made anew, one at a time.
env::Duration RepairTime(bool with_drain) {
  ScheduleConfig config;
  config.store_down_after = std::chrono::minutes(1);
  config.limits.replica = 1;
  config.limits.region = 1;
  config.balance_regions = false;
  config.merge.enabled = false;
  ScheduleWorld world(config);
  for (uint64_t id = 1; id <= 6; ++id) world.AddStore(id);
  world.AddRegions(30, {1, 2, 3}, kMiB);
  world.Kill(3);
  world.RunFor(std::chrono::seconds(50));
  EXPECT_EQ(world.Peers(3), 30);
  if (with_drain) world.SetState(2, metapb::Offline);
  env::Duration taken{};
  while (world.Peers(3) > 0 && taken < std::chrono::hours(1)) {
    world.RunFor(std::chrono::seconds(1));
    taken += std::chrono::seconds(1);
  }
  return taken;
}

TEST(ScenarioTest, WhatIsLostDoesNotWaitForWhatIsDrained) {
  const env::Duration alone = RepairTime(false);
  EXPECT_LT(alone, std::chrono::minutes(10));
  EXPECT_LE(RepairTime(true), alone + std::chrono::seconds(2));
}

TEST(ScenarioTest, WhatHasNoRoomIsNotPlanned) {
  ScheduleConfig config;
  config.limits.region = 1;
  ScheduleWorld world(config);
  for (uint64_t id = 1; id <= 4; ++id) world.AddStore(id);
  world.AddRegions(30, {1, 2, 3});
  world.Cordon(4);
  world.SetState(2, metapb::Offline);
  world.RunFor(std::chrono::seconds(1));
  EXPECT_EQ(world.operators().running_count(), 0u);
  EXPECT_THAT(world.WhyNot("replica-checker"), HasSubstr("no store for a replica"));
  world.AddStore(5);
  world.RunFor(std::chrono::seconds(1));
  ASSERT_EQ(world.operators().running_count(), 1u);
  EXPECT_THAT(world.WhyNot("replica-checker"), HasSubstr("limit of concurrent operators"));
}

TEST(ScenarioTest, ACordonedStoreKeepsWhatItHasAndGetsNothing) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
  world.AddRegions(60, {1, 2, 3});
  world.AddStore(4);
  world.Cordon(4);
  world.Cordon(3);
  EXPECT_EQ(world.RunUntilQuiet(), 0);
  EXPECT_EQ(world.Peers(4), 0);
  EXPECT_EQ(world.Leaders(3), 20);
}

TEST(ScenarioTest, RegionsThatALabelKeepsStayAndAreRepaired) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
  world.AddRegions(100, {1, 2, 3});
  Directives directives(world.config());
  directives.still["k000020"] = "k000080";
  world.Put(directives);
  world.AddStore(4);
  ASSERT_GT(world.RunUntilQuiet(), 0);
  const auto is_kept = [](const RegionInfo& region) {
    return region.start() >= "k000020" && region.start() < "k000080";
  };
  const auto kept_on = [&](uint64_t store) {
    int count = 0;
    for (const RegionPtr& region : world.Regions()) {
      count += is_kept(*region) && region->PeerOn(StoreId(store)) != nullptr ? 1 : 0;
    }
    return count;
  };
  EXPECT_EQ(kept_on(4), 0);
  EXPECT_GT(world.Peers(4), 0) << "others moved";
  world.Kill(1);
  ASSERT_GT(world.RunUntilQuiet(), 0);
  world.RunFor(std::chrono::minutes(40));
  EXPECT_EQ(kept_on(1), 0);
  EXPECT_EQ(kept_on(4), 60);
}

TEST(DirectivesTest, ARegionWithAKeyInALabelledRangeIsKept) {
  Directives directives;
  EXPECT_FALSE(directives.IsStill("", ""));
  directives.still = {{"b", "d"}, {"f", ""}};
  EXPECT_FALSE(directives.IsStill("", "b"));
  EXPECT_TRUE(directives.IsStill("", "bb"));
  EXPECT_TRUE(directives.IsStill("c", "cc"));
  EXPECT_FALSE(directives.IsStill("d", "f"));
  EXPECT_TRUE(directives.IsStill("d", ""));
  EXPECT_TRUE(directives.IsStill("x", "y"));
}

TEST(ScenarioTest, EmptyNeighboursMergeAndBordersStand) {
  ScheduleConfig config;
  config.merge.interval = std::chrono::minutes(2);
  ScheduleWorld world(config);
  for (uint64_t id = 1; id <= 5; ++id) world.AddStore(id);
  // Replicas of neighbours lie on different stores after a while.
  world.AddRegions(40, {1, 2, 3}, 30 * kMiB);
  ASSERT_GT(world.RunUntilQuiet(), 0);
  ASSERT_EQ(world.Regions().size(), 40u) << "none is small";
  world.coordinator().splits().AddBorders({"k000010", "k000020"});
  for (const RegionPtr& region : world.Regions()) {
    auto emptied = std::make_shared<RegionInfo>(*region);
    emptied->approximate_bytes = 0;
    emptied->approximate_keys = 0;
    world.Report(emptied);
  }
  ASSERT_GT(world.RunUntilQuiet(), 0);
  std::vector<std::string> starts;
  for (const RegionPtr& region : world.Regions()) {
    starts.push_back(region->start());
    EXPECT_EQ(region->meta.peers_size(), 3);
  }
  EXPECT_THAT(starts, ::testing::ElementsAre("", "k000010", "k000020"));
}

TEST(ScenarioTest, PausedSchedulersDoNothingAndSaySo) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
  world.AddRegions(60, {1, 2, 3});
  world.AddStore(4);
  Directives directives(world.config());
  directives.switches["balance-region"] = {.enabled = false, .paused_until_ms = 0};
  world.Put(std::move(directives));
  EXPECT_EQ(world.RunUntilQuiet(), 0);
  EXPECT_EQ(world.WhyNot("balance-region"), "paused");
  world.Put(Directives(world.config()));
  EXPECT_GT(world.RunUntilQuiet(), 0);
  EXPECT_GT(world.Peers(4), 40);
}

TEST(ScenarioTest, ShufflingLeavesEveryRegionWhole) {
  ScheduleConfig config;
  config.merge.interval = std::chrono::seconds(0);
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    ScheduleWorld world(config, seed);
    for (uint64_t id = 1; id <= 5; ++id) world.AddStore(id);
    world.AddRegions(50, {1, 2, 3});
    Directives directives(config);
    for (const char* name : {"shuffle-leader", "shuffle-region", "random-merge"}) {
      directives.switches[name] = {.enabled = true, .paused_until_ms = 0};
    }
    world.Put(std::move(directives));
    world.RunFor(std::chrono::minutes(10));
    EXPECT_LT(world.Regions().size(), 50u);
    world.Put(Directives(config));
    ASSERT_GE(world.RunUntilQuiet(), 0);
    std::string end;
    for (const RegionPtr& region : world.Regions()) {
      EXPECT_EQ(region->start(), end);
      end = region->end();
      EXPECT_EQ(region->meta.peers_size(), 3);
    }
    EXPECT_EQ(end, "");
  }
}

// An empty store of weight 0 was taken for the emptiest one: nothing went there, nor elsewhere.
TEST(ScenarioTest, AStoreOfWeight0IsEmptiedAndTheOthersAreEven) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 6; ++id) world.AddStore(id);
  world.SetWeights(6, 0, 0);
  world.SetWeights(5, 0.01, 0.01);
  world.AddRegions(60, {1, 2, 3});
  ASSERT_GT(world.RunUntilQuiet(), 0);
  ExpectEven({world.Peers(1), world.Peers(2), world.Peers(3), world.Peers(4)}, 180 / 4.0,
             "replicas");
  ExpectEven({world.Leaders(1), world.Leaders(2), world.Leaders(3), world.Leaders(4)}, 60 / 4.0,
             "leaders");
  EXPECT_EQ(world.Peers(6), 0);
  world.SetWeights(3, 1, 0);
  ASSERT_GT(world.RunUntilQuiet(), 0);
  EXPECT_EQ(world.Peers(3), 0) << "the last one goes as well";
  EXPECT_EQ(world.Peers(5), 0) << "its share is less than one";
}

// Under load nearly every region of a small cluster is hot.
TEST(ScenarioTest, StoresThatJoinGetTheirShareOfHotRegions) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
  world.AddRegions(60, {1, 2, 3});
  for (int minute = 0; minute < 30; ++minute) {
    for (const RegionPtr& region : world.Regions()) {
      auto busy = std::make_shared<RegionInfo>(*region);
      busy->bytes_written = 600 * kMiB;
      busy->keys_written = 600'000;
      busy->interval_seconds = 60;
      world.Report(busy);
    }
    if (minute == 5) world.AddStore(4);
    if (minute == 5) world.AddStore(5);
    world.RunFor(std::chrono::minutes(1));
  }
  std::vector<int> peers;
  std::vector<int> leaders;
  for (uint64_t id = 1; id <= 5; ++id) {
    peers.push_back(world.Peers(id));
    leaders.push_back(world.Leaders(id));
  }
  ExpectEven(peers, 180 / 5.0, "replicas");
  ExpectEven(leaders, 60 / 5.0, "leaders");
}

TEST(ScenarioTest, ACheckerTellsOfWhatIsNow) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 2; ++id) world.AddStore(id);
  world.AddRegions(3, {1, 2});
  world.RunFor(std::chrono::seconds(2));
  EXPECT_THAT(world.WhyNot("replica-checker"), HasSubstr("no store for a replica"));
  world.AddStore(3);
  ASSERT_GT(world.RunUntilQuiet(), 0);
  EXPECT_EQ(world.WhyNot("replica-checker"), "no region needs it");
}

TEST(ScenarioTest, TheMergeCheckerReportsThatMergesAreOff) {
  ScheduleConfig config;
  config.merge.enabled = false;
  ScheduleWorld world(config);
  for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
  world.AddRegions(3, {1, 2, 3});
  world.RunFor(std::chrono::seconds(10));
  EXPECT_EQ(world.WhyNot("merge-checker"), "merges are turned off");
}

// A keyspace on a ring: its arcs are cut out and spread.
class RingScenarioTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kArcs = 64;
  using Home = std::map<std::string, std::set<uint64_t>>;  // Stores by the arc's start.

  explicit RingScenarioTest(int stores = 5) {
    for (int id = 1; id <= stores; ++id) world_.AddStore(static_cast<uint64_t>(id));
    world_.AddRegions(1, {1, 2, 3}, 0);
    Directives directives(world_.config());
    directives.rings[KeyspaceId(7)] = ring_;
    world_.Put(std::move(directives));
    std::vector<std::string> borders = KeyspaceBoundaries(KeyspaceId(7));
    const std::vector<std::string> arcs = ring_.Borders();
    borders.insert(borders.end(), arcs.begin(), arcs.end());
    world_.coordinator().splits().AddBorders(borders);
  }

  Home Arcs() const {
    Home home;
    for (const RegionPtr& region : world_.cluster().ScanRegions(ring_.range(), 0)) {
      for (const auto& peer : region->meta.peers()) home[region->start()].insert(peer.store_id());
    }
    return home;
  }
  static std::map<uint64_t, int> CountOf(const Home& home) {
    std::map<uint64_t, int> count;
    for (const auto& [arc, stores] : home) {
      for (const uint64_t store : stores) ++count[store];
    }
    return count;
  }

  const HashRing ring_{KeyspaceId(7), kArcs};
  ScheduleWorld world_;
};

TEST_F(RingScenarioTest, AStoreThatJoinsGetsItsShareAndNothingElseMoves) {
  ASSERT_GT(world_.RunUntilQuiet(), 0);
  const Home before = Arcs();
  ASSERT_EQ(before.size(), kArcs);
  for (const auto& [store, count] : CountOf(before)) {
    ExpectEven({count}, kArcs * 3 / 5.0, "arcs");
  }
  world_.AddStore(6);
  ASSERT_GT(world_.RunUntilQuiet(), 0);
  const Home after = Arcs();
  ASSERT_EQ(after.size(), kArcs);
  int moved = 0;
  for (const auto& [arc, stores] : after) {
    for (const uint64_t store : stores) {
      if (before.at(arc).contains(store)) continue;
      EXPECT_EQ(store, 6u) << "nothing moves between old stores";
      ++moved;
    }
  }
  EXPECT_LE(moved, kArcs * 3 * (1.0 / 6 + 0.05));
  ExpectEven({CountOf(after)[6]}, kArcs * 3 / 6.0, "arcs");
}

TEST_F(RingScenarioTest, ArcsFollowTheWeights) {
  world_.AddStore(6);
  for (uint64_t id = 1; id <= 6; ++id) {
    const double weight = 1.0 + static_cast<double>((id - 1) / 2);
    world_.SetWeights(id, weight, weight);
  }
  ASSERT_GT(world_.RunUntilQuiet(), 0);
  for (const auto& [store, count] : CountOf(Arcs())) {
    ExpectEven({count}, kArcs * 3 * (1.0 + static_cast<double>((store - 1) / 2)) / 12, "arcs");
  }
}

TEST_F(RingScenarioTest, AStoreOfWeight0LosesItsArcs) {
  ASSERT_GT(world_.RunUntilQuiet(), 0);
  world_.SetWeights(2, 1, 0);
  ASSERT_GT(world_.RunUntilQuiet(), 0);
  std::map<uint64_t, int> count = CountOf(Arcs());
  EXPECT_EQ(count[2], 0);
  ExpectEven({count[1], count[3], count[4], count[5]}, kArcs * 3 / 4.0, "arcs");
}

TEST(HotScenarioTest, HotRegionsPartAndStayApart) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
  world.AddRegions(30, {1, 2, 3});
  std::vector<RegionId> hot;
  for (const RegionPtr& region : world.Regions()) {
    if (region->leader_store() == StoreId(1) && hot.size() < 3) hot.push_back(region->id());
  }
  std::set<uint64_t> leaders;
  for (int minute = 0; minute < 30; ++minute) {
    leaders.clear();
    for (const RegionId id : hot) {
      auto busy = std::make_shared<RegionInfo>(*world.cluster().GetRegion(id));
      busy->bytes_written = 600 * kMiB;
      busy->keys_written = 600'000;
      busy->interval_seconds = 60;
      world.Report(busy);
      leaders.insert(busy->leader.store_id());
    }
    if (minute >= 15) {
      EXPECT_EQ(leaders.size(), 3u) << "after " << minute << " minutes";
    }
    world.RunFor(std::chrono::minutes(1));
  }
  EXPECT_THAT(world.WhyNot("hot-region"), HasSubstr("no move would improve the balance"));
}

TEST(EvictionScenarioTest, ASlowStoreLeadsNothing) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
  world.AddRegions(30, {1, 2, 3});
  world.SetWeights(2, 0, 1);
  ASSERT_GT(world.RunUntilQuiet(), 0);
  EXPECT_EQ(world.Leaders(2), 0);
  EXPECT_EQ(world.Peers(2), 30);
  EXPECT_EQ(world.Leaders(1), 15);
}

}  // namespace
}  // namespace flotilla::pd
