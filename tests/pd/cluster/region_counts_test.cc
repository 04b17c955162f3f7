// The figures that the tree keeps up to date must equal those of a fresh count.
#include <gtest/gtest.h>

#include "common/env/random.h"
#include "pd/cluster/region_tree.h"

namespace flotilla::pd {
namespace {

TEST(RegionCountsTest, FollowSplitsMergesAndMoves) {
  const HashRing ring{KeyspaceId(1), 4};
  std::vector<std::string> keys = {"", ring.range().start};
  for (const std::string& border : ring.Borders()) keys.insert(keys.end(), {border, border + "a"});
  keys.emplace_back();
  env::Random random(1);
  RegionTree tree;
  int complete = 0;
  for (uint64_t version = 1; version < 2000; ++version) {
    auto region = std::make_shared<RegionInfo>();
    const size_t first = random.Uniform(keys.size() - 1);
    region->meta.set_id(1 + first);
    region->meta.set_start_key(keys[first]);
    region->meta.set_end_key(keys[std::min(first + 1 + random.Chance(0.2), keys.size() - 1)]);
    region->meta.mutable_region_epoch()->set_version(version);
    for (const uint64_t zone : {1, 3, 5}) {
      metapb::Peer& peer = *region->meta.add_peers();
      peer.set_id(zone);
      peer.set_store_id(zone + random.Uniform(2));
      if (random.Chance(0.5)) region->leader = peer;
      if (random.Chance(0.2)) region->pending_peers.push_back(peer);
    }
    ASSERT_TRUE(tree.Put(region).ok());
    RegionTree fresh;
    std::string covered;
    bool has_gap = false;
    for (const RegionPtr& one : tree.Scan({}, 0)) {
      ASSERT_TRUE(fresh.Put(one).ok());
      has_gap |= std::exchange(covered, one->end()) != one->start();
    }
    ASSERT_EQ(tree.IsComplete(), !has_gap && covered.empty());
    complete += tree.IsComplete();
    ASSERT_EQ(tree.CensusOf(ring).IsCut(), fresh.CensusOf(ring).IsCut());
    const StoreId store(random.Between(1, 6));
    ASSERT_EQ(tree.On(store).partners, fresh.On(store).partners);
    ASSERT_EQ(tree.On(store).lagging, fresh.On(store).lagging);
    ASSERT_EQ(tree.CensusOf(ring).On(store).arcs, fresh.CensusOf(ring).On(store).arcs);
    ASSERT_EQ(tree.CensusOf(ring).On(store).led_arcs, fresh.CensusOf(ring).On(store).led_arcs);
  }
  EXPECT_GT(complete, 100);
}

}  // namespace
}  // namespace flotilla::pd
