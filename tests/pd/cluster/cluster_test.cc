#include "pd/cluster/cluster.h"

#include <gtest/gtest.h>

namespace flotilla::pd {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

metapb::Store Store(uint64_t id, const std::string& address) {
  metapb::Store store;
  store.set_id(id);
  store.set_address(address);
  return store;
}

RegionPtr Region(uint64_t id, uint64_t version, uint64_t leader_store) {
  auto region = std::make_shared<RegionInfo>();
  region->meta.set_id(id);
  region->meta.mutable_region_epoch()->set_version(version);
  metapb::Peer* peer = region->meta.add_peers();
  peer->set_id(id * 10);
  peer->set_store_id(leader_store);
  region->leader = *peer;
  return region;
}

class ClusterTest : public testing::Test {
 protected:
  void Beat(uint64_t store) {
    pdpb::StoreStats stats;
    stats.set_store_id(store);
    ASSERT_TRUE(cluster_.OnStoreHeartbeat(stats).ok());
  }

  env::ManualClock clock_;
  Cluster cluster_{&clock_};
};

TEST_F(ClusterTest, StoreServesWhileItsHeartbeatsCome) {
  cluster_.PutStore(Store(1, "a:1"));
  EXPECT_FALSE(cluster_.GetStore(StoreId(1))->IsServing(clock_.Now()));
  Beat(1);
  EXPECT_TRUE(cluster_.GetStore(StoreId(1))->IsServing(clock_.Now()));
  clock_.Advance(seconds(20));
  EXPECT_FALSE(cluster_.GetStore(StoreId(1))->IsServing(clock_.Now()));
  EXPECT_FALSE(cluster_.GetStore(StoreId(1))->IsLost(clock_.Now()));
  clock_.Advance(minutes(30));
  EXPECT_TRUE(cluster_.GetStore(StoreId(1))->IsLost(clock_.Now()));
  Beat(1);
  EXPECT_FALSE(cluster_.GetStore(StoreId(1))->IsLost(clock_.Now()));
}

TEST_F(ClusterTest, RoutesHaveNoHoleWhileThePartsOfASplitReport) {
  const auto put = [this](uint64_t id, uint64_t version, const char* start, const char* end) {
    auto region = std::make_shared<RegionInfo>(*Region(id, version, 1));
    region->meta.set_start_key(start);
    region->meta.set_end_key(end);
    ASSERT_TRUE(cluster_.PutRegion(region).ok());
  };
  const auto ids = [this](const KeyRange& range, size_t limit = 0) {
    std::string text;
    for (const RegionPtr& region : cluster_.ScanRoutes(range, limit)) {
      text += std::to_string(region->meta.id()) + region->start() + " ";
    }
    return text;
  };
  put(1, 1, "", "b");
  put(2, 1, "b", "x");
  put(3, 1, "x", "");
  put(4, 3, "b", "c");
  EXPECT_EQ(ids({}), "1 2b 3x ");
  put(2, 3, "d", "x");
  EXPECT_EQ(ids({}), "1 2b 3x ");
  EXPECT_EQ(ids({"c", "e"}), "2b ");
  EXPECT_EQ(ids({"d", ""}, 1), "2d ");
  clock_.Advance(seconds(11));
  EXPECT_EQ(ids({}), "1 4b 2d 3x ") << "the missing part has no leader";
  put(5, 3, "c", "d");
  EXPECT_EQ(ids({}), "1 4b 5c 2d 3x ");
}

TEST_F(ClusterTest, HowLongALostStoreIsSilentIsConfigured) {
  Cluster hasty(&clock_, seconds(4));
  hasty.PutStore(Store(1, "a:1"));
  clock_.Advance(seconds(3));
  EXPECT_FALSE(hasty.GetStore(StoreId(1))->IsLost(clock_.Now()));
  hasty.PutStore(Store(1, "b:1"));
  clock_.Advance(seconds(1));
  EXPECT_TRUE(hasty.GetStore(StoreId(1))->IsLost(clock_.Now()));
  pdpb::StoreStats stats;
  stats.set_store_id(1);
  ASSERT_TRUE(hasty.OnStoreHeartbeat(stats).ok());
  EXPECT_TRUE(hasty.GetStore(StoreId(1))->IsServing(clock_.Now()));
  clock_.Advance(seconds(4));
  EXPECT_FALSE(hasty.GetStore(StoreId(1))->IsServing(clock_.Now())) << "nor does it get replicas";
}

TEST_F(ClusterTest, StoreMovesOnceItWasSilentAtItsFormerAddress) {
  EXPECT_TRUE(cluster_.CheckAddress(Store(1, "a:1")).ok());
  cluster_.PutStore(Store(1, "a:1"));
  clock_.Advance(minutes(5));
  Beat(1);
  EXPECT_TRUE(cluster_.CheckAddress(Store(1, "a:1")).ok()) << "a restart";
  clock_.Advance(seconds(19));
  const absl::Status second = cluster_.CheckAddress(Store(1, "b:1"));
  EXPECT_TRUE(absl::IsAlreadyExists(second)) << second;
  EXPECT_NE(second.message().find("store 1 sent a heartbeat from a:1 19 s ago"), std::string::npos)
      << second;
  clock_.Advance(seconds(1));
  EXPECT_TRUE(cluster_.CheckAddress(Store(1, "b:1")).ok());
}

TEST_F(ClusterTest, StoreThatNeverSpokeToThisLeaderIsNotLostAtOnce) {
  clock_.Advance(minutes(100));
  cluster_.PutStore(Store(1, "a:1"));
  EXPECT_FALSE(cluster_.GetStore(StoreId(1))->IsLost(clock_.Now()));
}

TEST_F(ClusterTest, RegisteringAgainKeepsHeartbeats) {
  cluster_.PutStore(Store(1, "a:1"));
  Beat(1);
  cluster_.PutStore(Store(1, "a:2"));
  EXPECT_TRUE(cluster_.GetStore(StoreId(1))->IsServing(clock_.Now()));
  EXPECT_EQ(cluster_.GetStore(StoreId(1))->meta.address(), "a:2");
}

TEST_F(ClusterTest, HeartbeatOfAnUnknownStoreIsRefused) {
  pdpb::StoreStats stats;
  stats.set_store_id(9);
  const absl::Status status = cluster_.OnStoreHeartbeat(stats);
  EXPECT_EQ(status.code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(status.message(), "invalid store ID 9, not found");
}

TEST_F(ClusterTest, AnEstimatedSizeWithoutKeysKeepsTheKnownKeysOfTheSameRange) {
  const auto keys_after = [this](uint64_t version, uint64_t bytes, uint64_t keys) {
    const auto region = std::make_shared<RegionInfo>(*Region(1, version, 1));
    region->approximate_bytes = bytes;
    region->approximate_keys = keys;
    EXPECT_TRUE(cluster_.PutRegion(region).ok());
    return cluster_.GetRegion(RegionId(1))->approximate_keys;
  };
  EXPECT_EQ(keys_after(1, 5000, 200), 200);
  EXPECT_EQ(keys_after(1, 4900, 0), 200);
  EXPECT_EQ(keys_after(1, 4000, 100), 100);
  EXPECT_EQ(keys_after(1, 0, 0), 0) << "it was emptied";
  EXPECT_EQ(keys_after(1, 4000, 100), 100);
  EXPECT_EQ(keys_after(2, 2000, 0), 0) << "it was split";
}

TEST_F(ClusterTest, OnlyNewMetadataMustBeSaved) {
  const RegionPtr region = Region(1, 1, 1);
  EXPECT_TRUE(cluster_.PutRegion(region)->must_save);
  // Not known to be saved: again.
  EXPECT_TRUE(cluster_.PutRegion(region)->must_save);
  cluster_.OnRegionSaved(region->meta);
  EXPECT_FALSE(cluster_.PutRegion(region)->must_save);
  // A saved older epoch does not count for a newer one.
  EXPECT_TRUE(cluster_.PutRegion(Region(1, 2, 1))->must_save);
  cluster_.OnRegionSaved(region->meta);
  EXPECT_TRUE(cluster_.PutRegion(Region(1, 2, 1))->must_save);
}

TEST_F(ClusterTest, LoadedRegionsNeedNoSaving) {
  cluster_.LoadRegion(RegionFromMeta(Region(1, 1, 1)->meta));
  EXPECT_FALSE(cluster_.GetRegion(RegionId(1))->HasLeader());
  EXPECT_FALSE(cluster_.PutRegion(Region(1, 1, 1))->must_save);
  EXPECT_EQ(cluster_.GetRegion(RegionId(1))->leader_store(), StoreId(1));
}

TEST_F(ClusterTest, SplitRegionsTileTheKeySpace) {
  cluster_.LoadRegion(RegionFromMeta(Region(1, 1, 1)->meta));
  auto left = std::make_shared<RegionInfo>(*Region(2, 2, 1));
  left->meta.set_end_key("m");
  EXPECT_TRUE(cluster_.PutRegion(left)->must_save);
  EXPECT_EQ(cluster_.region_count(), 1u);
  auto right = std::make_shared<RegionInfo>(*Region(1, 2, 1));
  right->meta.set_start_key("m");
  EXPECT_TRUE(cluster_.PutRegion(right)->must_save);
  EXPECT_EQ(cluster_.GetRegionByKey("a")->id(), RegionId(2));
  EXPECT_EQ(cluster_.GetRegionByKey("z")->id(), RegionId(1));
}

// What a region covered stays stored, and holds up the burial of stores, unless it is deleted.
TEST_F(ClusterTest, WhatWasNotDeletedIsTriedAgain) {
  auto left = std::make_shared<RegionInfo>(*Region(1, 1, 1));
  left->meta.set_end_key("m");
  auto right = std::make_shared<RegionInfo>(*Region(2, 1, 1));
  right->meta.set_start_key("m");
  for (const auto& region : {left, right}) {
    EXPECT_TRUE(cluster_.PutRegion(region)->must_save);
    cluster_.OnRegionSaved(region->meta);
  }
  const auto joined = *cluster_.PutRegion(Region(2, 2, 1));
  EXPECT_EQ(joined.removed, (std::vector{RegionId(1)}));
  EXPECT_EQ(joined.to_delete, (std::vector{RegionId(1)}));
  cluster_.OnNotDeleted(joined.to_delete);
  const auto again = *cluster_.PutRegion(Region(2, 2, 1));
  EXPECT_TRUE(again.must_save);
  EXPECT_TRUE(again.removed.empty());
  EXPECT_EQ(again.to_delete, (std::vector{RegionId(1)}));
  // A report from before was stored after the deletion.
  cluster_.OnRegionSaved(left->meta);
  EXPECT_EQ(cluster_.PutRegion(Region(2, 2, 1))->to_delete, (std::vector{RegionId(1)}));
  cluster_.OnRegionSaved(Region(2, 2, 1)->meta);
  EXPECT_TRUE(cluster_.PutRegion(Region(2, 3, 1))->to_delete.empty());
  // It was no end of the region but a split, and the new one reported first.
  auto split = std::make_shared<RegionInfo>(*left);
  split->meta.mutable_region_epoch()->set_version(4);
  EXPECT_TRUE(cluster_.PutRegion(split)->must_save);
  cluster_.OnRegionSaved(split->meta);
  cluster_.OnRegionSaved(Region(2, 3, 1)->meta, {RegionId(1)});
  EXPECT_TRUE(cluster_.PutRegion(split)->must_save);
}

}  // namespace
}  // namespace flotilla::pd
