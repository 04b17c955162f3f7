// When PD leaves small regions alone.
#include <gtest/gtest.h>

#include <chrono>

#include "pd/schedule/checker/checker.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

// Each attempt stops the region, so a store that cannot flush must not cause one after the other.
TEST(MergeCheckerTest, AMergeWaitsAfterACancelledOneAndAfterAnElection) {
  ClusterBuilder built(3);
  built.Put(MakeRegion(1, "", "m", {1, 2, 3}));
  built.Put(MakeRegion(2, "m", "", {1, 2, 3}));
  const auto merges_after = [&](env::Duration time) {
    built.clock.Advance(time);
    for (uint64_t store = 1; store <= 3; ++store) built.Beat(store);
    const RegionPtr source = built.cluster.GetRegion(RegionId(1));
    bool merges = false;
    built.Look(
        [&](const ScheduleView& view) { merges = CheckMerge(view, *source, nullptr).has_value(); });
    return merges;
  };
  const env::Duration interval = ScheduleConfig().merge.interval;
  ASSERT_TRUE(merges_after(interval));
  // Its preparation and its cancellation have each raised the version.
  built.Put(MakeRegion(1, "", "m", {1, 2, 3}, /*version=*/3));
  EXPECT_FALSE(merges_after(interval / 2));
  EXPECT_TRUE(merges_after(interval / 2));
  const auto elected = MakeRegion(1, "", "m", {1, 2, 3}, /*version=*/3);
  elected->leader = elected->meta.peers(1);
  ++elected->term;
  built.Put(elected);
  EXPECT_FALSE(merges_after(std::chrono::seconds(1)));
  EXPECT_TRUE(merges_after(std::chrono::seconds(2)));
}

TEST(MergeCheckerTest, NoReplicaMovesToAStoreThatIsCordonedOrOfWeightZero) {
  ClusterBuilder built(4);
  built.Put(MakeRegion(1, "", "m", {1, 2, 3}));
  built.Put(MakeRegion(2, "m", "", {1, 2, 4}));
  built.clock.Advance(ScheduleConfig().merge.interval);
  for (uint64_t store = 1; store <= 4; ++store) built.Beat(store);
  const auto merges = [&](uint64_t id, const StoreSettings& of_fourth) {
    built.cluster.PutSettings(StoreId(4), of_fourth);
    const RegionPtr source = built.cluster.GetRegion(RegionId(id));
    bool found = false;
    built.Look([&](const ScheduleView& view) { found = CheckMerge(view, *source).has_value(); });
    return found;
  };
  StoreSettings cordoned;
  cordoned.cordoned = true;
  StoreSettings weightless;
  weightless.region_weight = 0;
  EXPECT_TRUE(merges(1, {}));
  EXPECT_FALSE(merges(1, cordoned));
  EXPECT_FALSE(merges(1, weightless));
  EXPECT_TRUE(merges(2, cordoned)) << "its replica leaves that store";
}

}  // namespace
}  // namespace flotilla::pd
