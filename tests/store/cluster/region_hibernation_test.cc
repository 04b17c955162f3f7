// Regions that rest, as clients and PD see them.
#include <gtest/gtest.h>
#include <spdlog/fmt/fmt.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "store/region/region_storage.h"
#include "tests/store/store_cluster.h"

namespace flotilla::store {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr char kKey[] = "key";

class RegionHibernationTest : public ::testing::Test {
 protected:
  static StoreClusterOptions Options() {
    StoreClusterOptions options;
    options.host.hibernate_after_ticks = 5;
    options.peer.heartbeat_interval = seconds(2);
    return options;
  }
  bool IsHibernated(int store, int regions = 1) {
    return cluster_.store(store).metrics().ToText().find(
               fmt::format("flotilla_raft_groups_resting {}\n", regions)) != std::string::npos;
  }
  bool AllHibernated(int regions = 1) {
    return IsHibernated(1, regions) && IsHibernated(2, regions) && IsHibernated(3, regions);
  }
  int Leader() { return static_cast<int>(cluster_.WaitForLeader(kKey)->self.store_id()); }

  StoreCluster cluster_{Options()};
};

TEST_F(RegionHibernationTest, AHibernatedRegionIsReportedToPdAsHealthy) {
  ASSERT_TRUE(cluster_.Put(kKey, "v"));
  ASSERT_TRUE(cluster_.RunUntil([this] { return AllHibernated(); }));
  int reports = 0;
  cluster_.pd().on_heartbeat = [&](const pdpb::RegionHeartbeatRequest& report) {
    ++reports;
    EXPECT_EQ(report.down_peers_size(), 0) << report.ShortDebugString();
    EXPECT_EQ(report.pending_peers_size(), 0) << report.ShortDebugString();
  };
  cluster_.world().RunFor(10 * 64 * seconds(2));
  EXPECT_GE(reports, 10);
  EXPECT_TRUE(AllHibernated());
  // Nor when it wakes.
  ASSERT_TRUE(cluster_.Put(kKey, "w"));
  cluster_.world().RunFor(seconds(3));
  cluster_.pd().on_heartbeat = nullptr;
}

TEST_F(RegionHibernationTest, AnUnusedRegionIsRarelyReportedAndAUsedOneInEachInterval) {
  ASSERT_TRUE(cluster_.Put(kKey, "v"));
  cluster_.world().RunFor(seconds(60));
  int reports = 0;
  uint64_t keys_read = 0;
  cluster_.pd().on_heartbeat = [&](const pdpb::RegionHeartbeatRequest& report) {
    ++reports;
    keys_read = report.keys_read();
  };
  cluster_.world().RunFor(2 * 64 * seconds(2));
  EXPECT_EQ(std::exchange(reports, 0), 2);
  for (int i = 0; i < 20; ++i) {
    ASSERT_EQ(cluster_.Get(kKey), "v");
    cluster_.world().RunFor(seconds(1));
  }
  EXPECT_GE(reports, 7);
  // PD would otherwise keep the load of the last report for a long time.
  cluster_.world().RunFor(seconds(10));
  EXPECT_EQ(keys_read, 0u);
  cluster_.pd().on_heartbeat = nullptr;
}

TEST(FewReplicasTest, AnUnusedRegionIsReportedOftenOnlyAtFirst) {
  for (const int voters : {1, 2}) {
    StoreClusterOptions options{.stores = voters, .voters = voters};
    options.host.hibernate_after_ticks = 5;
    int reports = 0;
    StoreCluster cluster(options);
    cluster.pd().on_heartbeat = [&](const pdpb::RegionHeartbeatRequest&) { ++reports; };
    ASSERT_TRUE(cluster.Put(kKey, "v"));
    cluster.world().RunFor(seconds(15));
    EXPECT_GE(reports, 3) << voters;
    cluster.world().RunFor(12 * seconds(10));
    reports = 0;
    cluster.world().RunFor(64 * seconds(10));
    EXPECT_EQ(reports, 1) << voters;
  }
}

TEST_F(RegionHibernationTest, TheFirstReportAfterAPauseCoversOnlyTheTimeOfItsRequests) {
  ASSERT_TRUE(cluster_.Put(kKey, "v"));
  cluster_.world().RunFor(seconds(100));
  std::optional<uint64_t> covered;
  cluster_.pd().on_heartbeat = [&](const pdpb::RegionHeartbeatRequest& report) {
    if (report.keys_read() > 0)
      covered = report.interval().end_timestamp() - report.interval().start_timestamp();
  };
  ASSERT_EQ(cluster_.Get(kKey), "v");
  ASSERT_TRUE(cluster_.RunUntil([&] { return covered.has_value(); }, seconds(5)));
  EXPECT_LE(covered, 4u);
  cluster_.pd().on_heartbeat = nullptr;
}

TEST_F(RegionHibernationTest, ALostFollowerIsReportedThoughNobodyUsesTheRegion) {
  ASSERT_TRUE(cluster_.Put(kKey, "v"));
  ASSERT_TRUE(cluster_.RunUntil([this] { return AllHibernated(); }));
  const int leader = Leader();
  const int lost = leader % 3 + 1;
  bool reported = false;
  cluster_.pd().on_heartbeat = [&](const pdpb::RegionHeartbeatRequest& report) {
    for (const pdpb::PeerStats& down : report.down_peers()) {
      reported |= down.peer().store_id() == static_cast<uint64_t>(lost);
    }
  };
  cluster_.Crash(lost);
  EXPECT_TRUE(cluster_.RunUntil([&] { return reported; }, seconds(10)));
  cluster_.pd().on_heartbeat = nullptr;
}

// It does not wait for the next routine report.
TEST(RegionHibernationReportTest, AFollowerWithoutWhichARegionHibernatesIsSoonReportedAsDown) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    StoreClusterOptions options;
    options.seed = seed;
    options.host.hibernate_after_ticks = 3;
    options.peer.heartbeat_interval = std::chrono::minutes(10);
    StoreCluster cluster(options);
    ASSERT_TRUE(cluster.Put(kKey, "v"));
    cluster.world().RunFor(seconds(30) + milliseconds(125 * seed));
    bool is_down = false;
    cluster.pd().on_heartbeat = [&](const auto& report) { is_down = report.down_peers_size() > 0; };
    cluster.Crash(static_cast<int>(cluster.LeaderOf(kKey)->self.store_id()) % 3 + 1);
    EXPECT_TRUE(cluster.RunUntil([&] { return is_down; }, seconds(8))) << "seed " << seed;
    cluster.pd().on_heartbeat = nullptr;
  }
}

TEST_F(RegionHibernationTest, WritesThatWereFlushedWithoutTheirPositionSurviveACrashOfAllStores) {
  ASSERT_TRUE(cluster_.Put(kKey, "0"));
  ASSERT_TRUE(cluster_.RunUntil([this] { return AllHibernated(); }));
  const RegionId region = cluster_.LeaderOf(kKey)->region.id();
  for (int i = 1; i <= 20; ++i) ASSERT_TRUE(cluster_.Put(kKey, std::to_string(i)));
  cluster_.world().RunFor(milliseconds(200));
  for (const int store : {1, 2, 3}) {
    const Index applied(cluster_.ViewOn(store, kKey)->peer->applying);
    ASSERT_TRUE(cluster_.engine(store).Flush().ok());
    EXPECT_LE(LoadFlushedApplied(cluster_.engine(store), region)->index + 20, applied);
  }
  for (const int store : {1, 2, 3}) cluster_.Crash(store);
  for (const int store : {1, 2, 3}) cluster_.Restart(store);
  EXPECT_EQ(cluster_.Get(kKey), "20");
}

// A merge begins only when no follower is away, and at rest none is heard of.
TEST_F(RegionHibernationTest, HibernatedRegionsMerge) {
  ASSERT_TRUE(cluster_.Put("a", "1"));
  ASSERT_TRUE(cluster_.Put("m", "2"));
  ASSERT_TRUE(cluster_.Split("m"));
  ASSERT_TRUE(cluster_.RunUntil([this] { return AllHibernated(2); }));
  cluster_.world().RunFor(seconds(10));
  ASSERT_TRUE(AllHibernated(2));
  pdpb::RegionHeartbeatResponse instruction;
  *instruction.mutable_merge()->mutable_target() = cluster_.WaitForLeader("m")->region.meta();
  cluster_.Instruct("a", instruction);
  const auto is_joined = [this] {
    const RegionViewPtr left = cluster_.LeaderOf("a");
    const RegionViewPtr right = cluster_.LeaderOf("m");
    return left != nullptr && right != nullptr && left->region.id() == right->region.id();
  };
  EXPECT_TRUE(cluster_.RunUntil(is_joined, seconds(20)));
  EXPECT_TRUE(cluster_.RunUntil([this] { return AllHibernated(1); }));
  EXPECT_EQ(cluster_.Get("a"), "1");
  EXPECT_EQ(cluster_.Get("m"), "2");
}

TEST_F(RegionHibernationTest, ARegionStaysHibernatedWhileItIsRead) {
  ASSERT_TRUE(cluster_.Put(kKey, "v"));
  ASSERT_TRUE(cluster_.RunUntil([this] { return AllHibernated(); }));
  for (int i = 0; i < 50; ++i) {
    ASSERT_EQ(cluster_.Get(kKey), "v");
    cluster_.world().RunFor(milliseconds(200));
    ASSERT_TRUE(AllHibernated()) << i;
  }
}

}  // namespace
}  // namespace flotilla::store
