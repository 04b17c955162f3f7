// Placement in uneven clusters. Every run checks isolation and free space at each move.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/pd/scale/uneven_run.h"

namespace flotilla::pd {
namespace {

using std::chrono::seconds;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using PlannedEvent = UnevenPlan::Event;

UnevenPlan ZonesWith(const std::vector<int>& zones, size_t regions) {
  UnevenPlan plan = UnevenPlan::OfZones(zones);
  plan.LayOut(regions);
  return plan;
}

void FillDisk(UnevenPlan& plan, uint64_t store, uint64_t percent) {
  uint64_t bytes = 0;
  for (const auto& region : plan.regions)
    bytes += std::ranges::count(region.stores, store) * region.bytes;
  plan.stores[store - 1].capacity = bytes * 100 / percent;
}

void ExpectRest(UnevenRun& run) {
  EXPECT_EQ(run.RunToRest(), absl::OkStatus());
  EXPECT_EQ(run.check().CheckCopies(), absl::OkStatus());
}

std::string NotesOf(UnevenRun& run) {
  std::string text;
  for (const auto& note : run.coordinator().log().backlog().notes) text += note.text() + "\n";
  return text;
}

int CountRegionsWithDead(const Fleet& fleet, int voters) {
  return static_cast<int>(std::ranges::count_if(fleet.regions(), [&](const Fleet::Region& region) {
    return voters == std::ranges::count_if(region.region().peers(), [&](const metapb::Peer& peer) {
             return peer.role() == metapb::Voter && !fleet.IsAlive(peer.store_id());
           });
  }));
}

TEST(UnevenTest, DrawnClustersComeToRest) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    UnevenRun run(UnevenPlan::Draw(seed));
    ExpectRest(run);
  }
}

// One store of its region cannot be drained, and the learner of a cancelled move is on another.
TEST(UnevenTest, ABlockedDrainDoesNotKeepALearnerOnAnotherDrainedStore) {
  UnevenRun run(UnevenPlan::Draw(1374));
  ExpectRest(run);
}

TEST(UnevenTest, NewStoresFillAlthoughTheFullestCannotGiveToThem) {
  UnevenPlan plan = ZonesWith({8, 9, 9}, 720);
  for (int i = 0; i < 3; ++i) plan.Join(0, {.zone = 2});
  UnevenRun run(plan);
  ASSERT_EQ(run.RunFor(seconds(20)), absl::OkStatus());
  EXPECT_THAT(
      NotesOf(run),
      ContainsRegex("filling stores 27, 28, 29: [1-9][0-9] % done, about [1-3][0-9] s left"));
  ExpectRest(run);
  EXPECT_NEAR(run.check().copies(), 180, 20);
  EXPECT_EQ(NotesOf(run), "");
}

TEST(UnevenTest, ADrainWaitsForTheStoresOfItsZone) {
  UnevenPlan plan = ZonesWith({3, 3, 3}, 600);
  plan.events = {{0, PlannedEvent::kDrain, 1}};
  UnevenRun run(plan);
  ASSERT_EQ(run.RunFor(seconds(30)), absl::OkStatus());
  EXPECT_THAT(NotesOf(run), ContainsRegex("drain of store 1 has [0-9]+ replicas to go: [345][0-9] "
                                          "% done, about [2-5][0-9] s left"));
  ExpectRest(run);
  EXPECT_EQ(run.fleet().BytesOn(1), 0u);
}

TEST(UnevenTest, ADrainStopsAndSaysSoIfItsZoneIsFull) {
  UnevenPlan plan = ZonesWith({2, 2, 2}, 100);
  FillDisk(plan, 2, 70);
  plan.events = {{0, PlannedEvent::kDrain, 1}};
  UnevenRun run(plan);
  ExpectRest(run);
  EXPECT_THAT(NotesOf(run),
              ContainsRegex("drain of store 1 cannot go on: .*1 is nearly full, 2 are too close"));
}

TEST(UnevenTest, AStoreOfWeightZeroIsReportedAsADrain) {
  for (const int stores_of_its_zone : {1, 2}) {
    UnevenPlan plan = ZonesWith({stores_of_its_zone, 2, 2}, 200);
    plan.stores[0].weight = 0;
    UnevenRun run(plan);
    ASSERT_EQ(run.RunFor(seconds(20)), absl::OkStatus());
    EXPECT_THAT(NotesOf(run),
                ContainsRegex(stores_of_its_zone == 1
                                  ? "drain of store 1 cannot go on: .*2 are too close"
                                  : "^the drain of store 1 has [0-9]+ replicas to go[^\n]*\n$"));
  }
}

TEST(UnevenTest, RepairsAfterTheLossOfAZoneLeaveATenthFree) {
  UnevenPlan plan = ZonesWith({3, 3, 3}, 270);
  plan.has_late_statistics = true;
  for (uint64_t id = 1; id <= 9; ++id) FillDisk(plan, id, 72);
  for (uint64_t id = 1; id <= 3; ++id) plan.events.push_back({0, PlannedEvent::kLoss, id});
  UnevenRun run(plan);
  ExpectRest(run);
  EXPECT_THAT(NotesOf(run),
              ContainsRegex("repair of stores 1, 2, 3 cannot go on: .*4 are nearly full"));
}

TEST(UnevenTest, SmallDisksAreRelievedOnce) {
  UnevenPlan plan = ZonesWith({4, 4, 4}, 600);
  plan.has_late_statistics = true;
  for (uint64_t id = 1; id <= 12; id += 2) FillDisk(plan, id, 89);
  UnevenRun run(plan);
  ExpectRest(run);
  EXPECT_EQ(run.check().futile_copies(), 0);
  EXPECT_NEAR(
      static_cast<double>(run.fleet().BytesOn(1)) / static_cast<double>(plan.StoreAt(1).capacity),
      0.84, 0.01);
}

TEST(UnevenTest, AStoreThatCannotGetItsShareIsNamed) {
  UnevenPlan plan = ZonesWith({1, 1, 1}, 100);
  plan.Join(0, {.capacity = kGiB});
  UnevenRun run(plan);
  ExpectRest(run);
  EXPECT_THAT(NotesOf(run),
              ContainsRegex("store 4 has 1[0-9] % of its share .*: it is nearly full"));
}

TEST(UnevenTest, TheMostEndangeredRegionsAreRepairedFirstAndWithoutThePatrol) {
  UnevenPlan plan = UnevenPlan::OfZones({4, 4, 4, 4, 4});
  plan.schedule.replica.max_replicas = 5;
  plan.schedule.patrol_batch = 1;
  plan.LayOut(2000);
  plan.events = {{0, PlannedEvent::kLoss, 1}, {0, PlannedEvent::kLoss, 5}};
  UnevenRun run(plan);
  ASSERT_EQ(run.RunFor(seconds(1)), absl::OkStatus());
  ASSERT_GT(CountRegionsWithDead(run.fleet(), 2), 80);
  ASSERT_EQ(run.RunFor(seconds(85)), absl::OkStatus());
  EXPECT_EQ(CountRegionsWithDead(run.fleet(), 2), 0);
  EXPECT_GT(CountRegionsWithDead(run.fleet(), 1), 400);
  EXPECT_THAT(NotesOf(run), HasSubstr("the repair of stores 1, 5 has"));
}

TEST(UnevenTest, GrowthIsAsFastAsTheNewStoresCanReceive) {
  UnevenPlan plan = ZonesWith({30, 30, 30}, 4000);
  for (uint64_t i = 0; i < 30; ++i) plan.Join(0, {.zone = i % 3});
  UnevenRun run(plan);
  ASSERT_EQ(run.RunFor(seconds(20)), absl::OkStatus());
  const int before = run.check().copies();
  ASSERT_EQ(run.RunFor(seconds(30)), absl::OkStatus());
  // Each receives 100 MiB a second, and regions have 64 on average.
  EXPECT_GT(run.check().copies() - before, 0.8 * 30 * 30 * 100 / 64);
}

TEST(UnevenTest, AClusterThatGrowsKeepsFewPartners) {
  UnevenPlan plan = ZonesWith({1, 1, 1}, 1000);
  for (uint64_t i = 0; i < 96; ++i) plan.Join(0, {.zone = i % 3});
  UnevenRun run(plan);
  ExpectRest(run);
  EXPECT_LT(run.check().CountPairs(), 99 * 98 / 2 / 10u);
}

TEST(UnevenTest, AnOldClusterGetsFewPartnersOnlyOnRequest) {
  UnevenPlan plan = ZonesWith({8, 8, 8}, 400);
  UnevenRun unasked(plan);
  ExpectRest(unasked);
  EXPECT_LT(unasked.check().copies(), 20);
  EXPECT_GT(unasked.check().CountPairs(), 180u);
  plan.resumed = {"reduce-partners"};
  UnevenRun asked(plan);
  EXPECT_EQ(asked.RunToRest(), absl::OkStatus());
  EXPECT_LT(asked.check().CountPairs(), 70u);
}

TEST(UnevenTest, ADrainGoesOnWithoutATargetThatHasFailed) {
  UnevenPlan plan = ZonesWith({3, 1, 1}, 120);
  plan.schedule.store_down_after = std::chrono::hours(1);
  plan.events = {{0, PlannedEvent::kLoss, 2}, {0, PlannedEvent::kDrain, 1}};
  UnevenRun run(plan);
  ASSERT_EQ(run.RunFor(seconds(90)), absl::OkStatus());
  EXPECT_EQ(run.fleet().BytesOn(1), 0u);
}

}  // namespace
}  // namespace flotilla::pd
