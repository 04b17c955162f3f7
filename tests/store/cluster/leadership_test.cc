// What request handlers learn about the leadership of a store's peers.
#include <gtest/gtest.h>

#include "tests/store/store_cluster.h"

namespace flotilla::store {
namespace {

TEST(LeadershipTest, TheReadyTermShowsWhenLeadershipIsGainedAndLost) {
  StoreCluster cluster{StoreClusterOptions()};
  ASSERT_TRUE(cluster.Put("a", "value"));
  const RegionViewPtr first = cluster.WaitForLeader("a");
  const uint64_t term = first->peer->term;
  EXPECT_EQ(first->peer->ready_term, term);
  const int from = static_cast<int>(first->self.store_id());
  const int to = from % 3 + 1;
  pdpb::RegionHeartbeatResponse transfer;
  *transfer.mutable_transfer_leader()->mutable_peer() = cluster.ViewOn(to, "a")->self;
  cluster.Instruct("a", transfer);
  const RegionViewPtr second = cluster.ViewOn(to, "a");
  ASSERT_TRUE(cluster.RunUntil([&] { return second->peer->ready_term != 0; }));
  EXPECT_EQ(second->peer->ready_term, term + 1);
  EXPECT_EQ(first->peer->ready_term, 0u);
  cluster.Crash(to);
  EXPECT_EQ(second->peer->ready_term, 0u);
}

}  // namespace
}  // namespace flotilla::store
