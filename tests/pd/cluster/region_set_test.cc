// What is kept of regions by store, against counting them all.
#include <gtest/gtest.h>

#include <set>

#include "common/env/random.h"
#include "pd/cluster/region_tree.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

std::set<RegionId> AsSet(const RegionSet& regions) {
  std::set<RegionId> all;
  for (size_t i = 0; i < regions.size(); ++i) all.insert(regions.at(i));
  EXPECT_EQ(all.size(), regions.size()) << "each once";
  return all;
}

TEST(StoreRegionsTest, FollowReportsOfAnyKind) {
  constexpr int kRegions = 20;
  constexpr uint64_t kStores = 5;
  env::Random random(3);
  RegionTree tree;
  std::vector<std::shared_ptr<RegionInfo>> known(kRegions);
  for (int round = 0; round < 2000; ++round) {
    const uint64_t which = random.Uniform(kRegions);
    std::vector<uint64_t> stores;
    for (uint64_t store = 1; store <= kStores; ++store) {
      if (random.Chance(0.5)) stores.push_back(store);
    }
    if (stores.empty()) stores.push_back(1);
    auto region =
        MakeRegion(which + 1, absl::StrCat("k", which + 10), absl::StrCat("k", which + 11), stores);
    if (known[which] != nullptr && random.Chance(0.5)) {
      // The same again, with other figures and perhaps another leader.
      region = std::make_shared<RegionInfo>(*known[which]);
      if (random.Chance(0.3)) region->leader = region->meta.peers(region->meta.peers_size() - 1);
    }
    region->term = static_cast<uint64_t>(round) + 10;
    region->meta.mutable_region_epoch()->set_conf_ver(static_cast<uint64_t>(round) + 1);
    if (known[which] != nullptr && random.Chance(0.5)) {
      region->meta = known[which]->meta;
      region->leader = known[which]->leader;
    }
    region->approximate_bytes = random.Uniform(1000);
    ASSERT_TRUE(tree.Put(region).ok());
    known[which] = region;
  }
  for (uint64_t store = 1; store <= kStores; ++store) {
    std::set<RegionId> led;
    std::set<RegionId> followed;
    uint64_t bytes = 0;
    for (const auto& region : known) {
      if (region == nullptr || region->PeerOn(StoreId(store)) == nullptr) continue;
      (region->leader_store() == StoreId(store) ? led : followed).insert(region->id());
      bytes += region->approximate_bytes;
    }
    EXPECT_EQ(AsSet(tree.On(StoreId(store)).led), led);
    EXPECT_EQ(AsSet(tree.On(StoreId(store)).followed), followed);
    EXPECT_EQ(tree.On(StoreId(store)).bytes, bytes);
  }
}

TEST(RegionPastTest, ARegionIsHotAfterSeveralBusyReportsAndStaysSoForSome) {
  RegionTree tree;
  const auto report = [&tree](uint64_t keys) {
    auto region = MakeRegion(1, "", "", {1, 2, 3});
    region->keys_read = keys;
    region->interval_seconds = 10;
    ASSERT_TRUE(tree.Put(region).ok());
  };
  for (int i = 0; i < kHotReports; ++i) {
    EXPECT_TRUE(tree.hot().empty());
    report(20'000);
  }
  EXPECT_EQ(tree.hot().size(), 1u);
  report(0);
  EXPECT_TRUE(tree.hot().empty());
  for (int i = 0; i < 2 * kHotReports; ++i) report(20'000);
  report(0);
  report(0);
  EXPECT_EQ(tree.hot().size(), 1u);
  EXPECT_GT(tree.On(StoreId(1)).flow.keys, 0);
  EXPECT_EQ(tree.On(StoreId(2)).flow.keys, 0);
}

}  // namespace
}  // namespace flotilla::pd
