#include "store/heartbeat/store_heartbeat.h"

#include <gtest/gtest.h>

#include "tests/store/fake_pd.h"

namespace flotilla::store {
namespace {

using std::chrono::seconds;

TEST(StoreHeartbeatTest, ANewLeaderOfPdDoesNotWaitForTheInterval) {
  env::ManualClock clock;
  FakePd pd;
  const RegionIndex index;
  StoreHeartbeat heartbeat(StoreId(3), &index, &pd, &clock,
                           [](pdpb::StoreStats& stats) { stats.set_capacity(1000); },
                           {.interval = seconds(10)});
  heartbeat.RunOnce();
  ASSERT_EQ(pd.store_heartbeats, 1);
  clock.Advance(seconds(9));
  heartbeat.RunOnce();
  EXPECT_EQ(pd.store_heartbeats, 1);
  heartbeat.SendNow();
  heartbeat.RunOnce();
  ASSERT_EQ(pd.store_heartbeats, 2);
  EXPECT_EQ(pd.store_heartbeat.capacity(), 1000u);
  heartbeat.RunOnce();
  EXPECT_EQ(pd.store_heartbeats, 2) << "once";
  clock.Advance(seconds(10));
  heartbeat.RunOnce();
  EXPECT_EQ(pd.store_heartbeats, 3);
}

TEST(StoreHeartbeatTest, ReportsTheTrafficSinceTheLastOne) {
  env::ManualClock clock;
  FakePd pd;
  RegionIndex index;
  metapb::Region meta;
  meta.set_id(1);
  const auto peer = std::make_shared<PublishedPeer>();
  peer->traffic.CountWritten(1, 10);
  index.Put({std::make_shared<const RegionView>(RegionView{Region(meta), {}, peer})});
  StoreHeartbeat heartbeat(StoreId(3), &index, &pd, &clock, [](pdpb::StoreStats&) {}, {});
  const auto report = [&] {
    heartbeat.SendNow();
    heartbeat.RunOnce();
    return std::pair<int, int>(pd.store_heartbeat.bytes_written(), pd.store_heartbeat.bytes_read());
  };
  EXPECT_EQ(report(), std::pair(10, 0));
  EXPECT_EQ(pd.store_heartbeat.region_count(), 1u);
  EXPECT_EQ(report(), std::pair(0, 0));
  peer->traffic.CountGet("k", 7);
  EXPECT_EQ(report(), std::pair(0, 7));
  peer->traffic.CountWritten(2, 20);
  EXPECT_EQ(report(), std::pair(20, 0));
}

}  // namespace
}  // namespace flotilla::store
