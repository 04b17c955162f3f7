#include <gtest/gtest.h>

#include "pd/schedule/scheduler/scheduler.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

TEST(LeaderEvictionTest, AFullStoreLeadsNothingThatOneWithRoomMayLead) {
  ClusterBuilder built(3);
  const auto report = [&built](uint64_t id, uint64_t available) {
    pdpb::StoreStats stats;
    stats.set_store_id(id);
    stats.set_capacity(1000);
    stats.set_available(available);
    EXPECT_TRUE(built.cluster.OnStoreHeartbeat(stats).ok());
  };
  built.Put(MakeRegion(1, "", "", {1, 2, 3}));
  env::Random random(1);
  const auto decide = [&] {
    Decision decision;
    built.Look([&](const ScheduleView& view) { decision = EvictLeaders(view, random); });
    return decision;
  };
  for (const uint64_t id : {1, 2, 3}) report(id, 0);
  EXPECT_TRUE(decide().operators.empty()) << "no other one is better";
  report(3, 500);
  ASSERT_EQ(decide().operators.size(), 1u);
  EXPECT_EQ(decide().operators[0].reason, "store 1 is full");
  EXPECT_EQ(std::get<TransferLeader>(decide().operators[0].steps[0]).to, StoreId(3));
}

}  // namespace
}  // namespace flotilla::pd
