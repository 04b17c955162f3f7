// What PD plans for a ring with another store or one less, and that it then does so.
#include "pd/schedule/ring_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <map>
#include <set>

#include "tests/pd/schedule/schedule_world.h"

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;

// A ring of three replicas an arc, one after the other on stores of these weights.
class PlannedRing {
 public:
  using Plan = steering::v1::GetRingPlanResponse;
  using Homes = std::map<uint64_t, std::set<uint64_t>>;  // Stores by region.

  PlannedRing(uint32_t arcs, const std::vector<double>& weights) {
    const HashRing ring{KeyspaceId(7), arcs};
    directives_.rings[ring.keyspace] = ring;
    // Merges would join the arcs, whose borders this world does not know.
    directives_.switches["merge-checker"].enabled = false;
    world.Put(directives_);
    const uint64_t stores = weights.size();
    for (uint64_t id = 1; id <= stores; ++id) {
      world.AddStore(id);
      world.SetWeights(id, 1, weights[id - 1]);
    }
    std::vector<std::string> borders = ring.Borders();
    borders.insert(borders.begin(), ring.range().start);
    borders.push_back(ring.range().end);
    for (uint64_t i = 0; i < arcs; ++i) {
      auto region = MakeRegion(100 + i, borders[i], borders[i + 1],
                               {i % stores + 1, (i + 1) % stores + 1, (i + 2) % stores + 1});
      region->approximate_bytes = 64 * kMiB;
      world.Report(region);
    }
  }

  absl::StatusOr<Plan> Ask(double added_weight, uint64_t removed, uint32_t keyspace = 7,
                           int64_t max_steps = kMaxPlanSteps) const {
    steering::v1::GetRingPlanRequest request;
    request.set_keyspace_id(keyspace);
    request.set_added_weight(added_weight);
    request.set_removed_store(removed);
    return PlanRing(world.cluster(), directives_, request, max_steps);
  }

  Homes After(const Plan& plan) const {
    Homes homes;
    for (const RegionPtr& region : world.Regions()) {
      for (const auto& peer : region->meta.peers())
        homes[region->meta.id()].insert(peer.store_id());
    }
    for (const Plan::Move& move : plan.moves()) {
      EXPECT_EQ(homes[move.region_id()].erase(move.from_store()), 1u);
      EXPECT_TRUE(homes[move.region_id()].insert(move.to_store()).second);
    }
    return homes;
  }
  std::map<uint64_t, int> HeldAfter(const Plan& plan) const {
    std::map<uint64_t, int> held;
    for (const auto& [region, stores] : After(plan)) {
      for (const uint64_t store : stores) ++held[store];
    }
    return held;
  }

  ScheduleWorld world;

 private:
  Directives directives_;
};

TEST(RingPlanTest, AnotherStoreTakesItsShareAndNothingElseMoves) {
  for (const uint64_t stores : {3, 4, 5, 9}) {
    PlannedRing ring(64, std::vector<double>(stores, 1));
    const auto plan = ring.Ask(1, 0);
    ASSERT_TRUE(plan.ok()) << plan.status();
    const double share = 1.0 / static_cast<double>(stores + 1);
    EXPECT_LE(plan->moves_size() / 192.0, share + 0.05);
    const auto held = ring.HeldAfter(*plan);
    EXPECT_EQ(held.size(), stores + 1);
    for (const auto& [store, arcs] : held) EXPECT_NEAR(arcs, 192 * share, 1.01) << store;
    for (const auto& move : plan->moves()) {
      EXPECT_EQ(move.to_store(), kPlannedStore.value()) << "between old stores";
    }
  }
}

TEST(RingPlanTest, LaggingReplicasDoNotChangeThePlan) {
  PlannedRing ring(16, {1, 1, 1});
  for (const RegionPtr& region : ring.world.Regions()) {
    auto lagging = std::make_shared<RegionInfo>(*region);
    lagging->pending_peers.push_back(region->meta.peers(2));
    ring.world.Report(lagging);
  }
  EXPECT_EQ(ring.Ask(1, 0).value().moves_size(), 12);
}

TEST(RingPlanTest, AStoreThatLeavesGivesToTheOthers) {
  PlannedRing ring(60, {1, 1, 1, 2, 1});
  ASSERT_GT(ring.world.RunUntilQuiet(), 0);
  const auto plan = ring.Ask(0, 2);
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->moves_size(), ring.world.Peers(2));
  for (const auto& [region, stores] : ring.After(*plan)) {
    EXPECT_FALSE(stores.contains(2));
    EXPECT_EQ(stores.size(), 3u);
    EXPECT_TRUE(stores.contains(plan->leaders().at(region)));
  }
  const PlannedRing bare(60, {1, 1, 1});
  EXPECT_EQ(bare.HeldAfter(bare.Ask(0, 2).value()).at(2), 60) << "no store is left for them";
}

TEST(RingPlanTest, AReplacementGetsWhatTheOtherHad) {
  for (const int arcs : {60, 4096}) {
    const PlannedRing ring(arcs, {1, 1, 1, 1});
    const auto plan = ring.Ask(1, 4);
    ASSERT_TRUE(plan.ok()) << plan.status();
    EXPECT_EQ(plan->moves_size(), arcs * 3 / 4);
    EXPECT_EQ(ring.HeldAfter(*plan).at(kPlannedStore.value()), arcs * 3 / 4);
  }
}

TEST(RingPlanTest, TheSchedulersThenDoWhatWasPlanned) {
  for (const auto& [weight, removed] : {std::pair(1, 0), {2, 0}, {0, 2}, {1, 2}}) {
    SCOPED_TRACE(absl::StrCat("weight ", weight, ", without ", removed));
    PlannedRing ring(60, {1, 1, 1, 1, 1});
    const PlannedRing::Homes before = ring.After({});
    const auto plan = ring.Ask(weight, removed);
    ASSERT_TRUE(plan.ok()) << plan.status();
    EXPECT_EQ(ring.After({}), before) << "planning changes nothing";
    const auto held = ring.HeldAfter(*plan);
    if (weight > 0) {
      ring.world.AddStore(6);
      ring.world.SetWeights(6, 1, weight);
    }
    if (removed != 0) ring.world.SetState(removed, metapb::Offline);
    ASSERT_GT(ring.world.RunUntilQuiet(), 0);
    std::map<uint64_t, int> led;
    for (const auto& [region, store] : plan->leaders()) ++led[store];
    for (const auto& [store, arcs] : held) {
      const uint64_t real = store == kPlannedStore.value() ? 6 : store;
      EXPECT_NEAR(ring.world.Peers(real), arcs, 1) << store;
      EXPECT_NEAR(ring.world.Leaders(real), led[store], 2) << store;
    }
    int moved = 0;
    for (const auto& [region, stores] : ring.After({})) {
      for (const uint64_t store : stores) moved += !before.at(region).contains(store);
    }
    EXPECT_NEAR(moved, plan->moves_size(), 1);
  }
}

TEST(RingPlanTest, TheLargestRingIsPlannedWithinTheLimit) {
  const PlannedRing ring(kMaxArcs, {1, 1, 1});
  EXPECT_EQ(ring.Ask(1, 0).value().moves_size(), 3072);
  EXPECT_EQ(ring.Ask(100, 0).value().moves_size(), 4096);
  EXPECT_THAT(ring.Ask(1, 0, 7, 10'000).status().ToString(), HasSubstr("limit of 10000 steps"));
}

TEST(RingPlanTest, WhatCannotBePlannedIsRefused) {
  PlannedRing ring(8, {1, 1, 1});
  EXPECT_TRUE(absl::IsNotFound(ring.Ask(1, 0, /*keyspace=*/8).status()));
  EXPECT_TRUE(absl::IsNotFound(ring.Ask(0, 9).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(ring.Ask(-1, 0).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(ring.Ask(std::nan(""), 0).status()));
  ring.world.Report(MakeRegion(99, "", "", {1, 2, 3}, /*version=*/2));
  EXPECT_THAT(ring.Ask(1, 0).status().ToString(), HasSubstr("regions of their own yet"));
}

}  // namespace
}  // namespace flotilla::pd
