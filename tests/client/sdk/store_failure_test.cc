// What keeps the failure of a store cheap when thousands of clients notice it at once.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/client/sdk/client_harness.h"

namespace flotilla::client {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;

class StoreFailureTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(harness_.Put("k", "old").ok());
    cluster().ClearRequests();
  }
  testing::FakeCluster& cluster() { return harness_.cluster(); }

  testing::ClientHarness harness_;
};

TEST_F(StoreFailureTest, HintsToAFailedLeaderAreNotFollowedEachTime) {
  errorpb::Error stale;
  *stale.mutable_not_leader()->mutable_leader() = cluster().region_of("k").peers(0);
  cluster().StopStore(1);
  cluster().TransferLeader(1, 2);
  for (int i = 0; i < 4; ++i) cluster().AddScript(2, stale);
  const int loads = cluster().pd_calls("pdpb.PD/GetAllStores");
  EXPECT_TRUE(harness_.Put("k", "new").ok());
  EXPECT_THAT(cluster().requests(), ElementsAre("RawPut@1", "RawPut@2", "RawPut@1", "RawPut@2",
                                                "RawPut@2", "RawPut@2", "RawPut@2"));
  EXPECT_EQ(cluster().pd_calls("pdpb.PD/GetAllStores"), loads + 1);
  EXPECT_LT(harness_.elapsed(), seconds(1));
}

TEST_F(StoreFailureTest, ALeaderThatWasUnreachableTwiceIsTriedAgain) {
  testing::Script reset;
  reset.rpc_error = absl::UnavailableError("reset");
  for (int i = 0; i < 2; ++i) cluster().AddScript(1, reset);
  EXPECT_EQ(**harness_.Get("k"), "old");
  EXPECT_LT(harness_.elapsed(), seconds(2));
}

TEST_F(StoreFailureTest, AClientThatKeepsUsingARegionConnectsToItsFollowers) {
  harness_.clock().Advance(seconds(4));
  EXPECT_TRUE(harness_.Get("k").ok());
  EXPECT_THAT(harness_.connector().opened(), ElementsAre());
  for (int i = 0; i < 2; ++i) {
    harness_.clock().Advance(seconds(6));
    EXPECT_TRUE(harness_.Get("k").ok());
    EXPECT_THAT(harness_.connector().opened(), ElementsAre("store-2", "store-3"));
  }
}

}  // namespace
}  // namespace flotilla::client
