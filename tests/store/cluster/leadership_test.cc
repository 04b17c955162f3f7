// What request handlers learn about the leadership of a store's peers.
#include <gtest/gtest.h>

#include <map>
#include <vector>

#include "tests/store/store_cluster.h"

namespace flotilla::store {
namespace {

TEST(LeadershipTest, ListenersAreNotifiedWhenLeadershipIsGainedAndLost) {
  std::map<int, std::vector<uint64_t>> seen;
  StoreCluster cluster{StoreClusterOptions()};
  ASSERT_TRUE(cluster.Put("a", "value"));
  for (int i = 1; i <= 3; ++i) {
    cluster.store(i).index().WatchLeadership([&seen, i](RegionId id, Term ready) {
      EXPECT_EQ(id.value(), StoreCluster::kFirstRegion);
      seen[i].push_back(ready.value());
    });
  }
  const RegionViewPtr first = cluster.WaitForLeader("a");
  const uint64_t term = first->peer->term;
  EXPECT_EQ(first->peer->ready_term, term);
  const int from = static_cast<int>(first->self.store_id());
  const int to = from % 3 + 1;
  pdpb::RegionHeartbeatResponse transfer;
  *transfer.mutable_transfer_leader()->mutable_peer() = cluster.ViewOn(to, "a")->self;
  cluster.Instruct("a", transfer);
  ASSERT_TRUE(cluster.RunUntil([&] { return seen.size() == 2; }));
  EXPECT_EQ(seen.at(from), std::vector<uint64_t>{0});
  EXPECT_EQ(seen.at(to), std::vector<uint64_t>{term + 1});
  EXPECT_EQ(first->peer->ready_term, 0u);
  cluster.Crash(to);
  EXPECT_EQ(seen.at(to).back(), 0u);
}

}  // namespace
}  // namespace flotilla::store
