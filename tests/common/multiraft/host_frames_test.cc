// Clusters of hosts in the simulator: hibernated groups replicate by frames.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <variant>

#include "tests/common/multiraft/hibernated_hosts.h"

namespace flotilla::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class HostFramesTest : public HostHibernationTest {
 protected:
  HostFramesTest() : HostHibernationTest(30) { max_workers_ = 3; }

  bool AreWrittenEverywhere(int version) {
    for (int region = 1; region <= regions_; ++region) {
      for (int store = 1; store <= 3; ++store) {
        const auto value = cluster_->store(store).Storage(RegionId(region)).Get(KeyOf(region));
        if (value != ValueOf(region, version)) return false;
      }
    }
    return true;
  }
};

TEST_F(HostFramesTest, FollowersApplyWithinATickAlsoWithOtherNumbersOfWorkers) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Start(seed);
    cluster_->world().RunFor(seconds(2));
    int heartbeats = 0;
    Lose([&](const net::Envelope& envelope) {
      heartbeats += std::holds_alternative<raft::Heartbeat>(envelope.message.body);
      return false;
    });
    for (int region = 1; region <= regions_; ++region)
      ASSERT_TRUE(cluster_->Put(region, KeyOf(region), ValueOf(region, 2)));
    cluster_->world().RunFor(milliseconds(130));
    EXPECT_TRUE(AreWrittenEverywhere(2)) << "seed " << seed;
    cluster_->world().RunFor(seconds(5));
    EXPECT_EQ(heartbeats, 0) << "seed " << seed;
    cluster_->network().SetFilter(nullptr);
  }
}

TEST_F(HostFramesTest, AnEntryThatIsNotAcknowledgedIsNotAppliedAnywhere) {
  Start(6);
  Lose([](const net::Envelope& envelope) {
    return !net::IsProbe(envelope) &&
           std::holds_alternative<raft::AppendResponse>(envelope.message.body);
  });
  EXPECT_FALSE(cluster_->Put(1, KeyOf(1), ValueOf(1, 2), milliseconds(900)));
  for (int store = 1; store <= 3; ++store) EXPECT_EQ(ValueOn(store), ValueOf(1, 1));
  cluster_->network().SetFilter(nullptr);
  EXPECT_TRUE(cluster_->Put(1, KeyOf(1), ValueOf(1, 3)));
}

}  // namespace
}  // namespace flotilla::testing
