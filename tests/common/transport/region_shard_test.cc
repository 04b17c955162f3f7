#include "common/net/region_shard.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace flotilla::net {
namespace {

TEST(RegionShardTest, TheRegionsOfASplitAreSpreadWhateverTheirReplicas) {
  constexpr uint64_t kRegions = 256;
  for (uint64_t replicas = 1; replicas <= 7; ++replicas) {
    for (size_t shards = 1; shards <= 16; ++shards) {
      std::vector<uint64_t> counts(shards);
      for (uint64_t i = 0; i < kRegions; ++i) {
        ++counts.at(ShardOf(RegionId(1002 + i * (replicas + 1)), shards));
      }
      EXPECT_LE(std::ranges::max(counts), kRegions / shards + 5) << replicas << " " << shards;
    }
  }
}

}  // namespace
}  // namespace flotilla::net
