#include "pd/schedule/patrol.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/pd/schedule/schedule_world.h"

namespace flotilla::pd {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class PatrolTest : public ::testing::Test {
 protected:
  static constexpr int kRegions = 10;

  PatrolTest() {
    for (int i = 0; i < kRegions; ++i) Report(i, 10 * kMiB);
    Step(100);
  }

  void Report(int i, uint64_t bytes) {
    const auto region = MakeNeighbour(i, kRegions);
    region->approximate_bytes = bytes;
    ASSERT_TRUE(builder_.cluster.PutRegion(region).ok());
  }
  // Returns the ids of the regions that are looked at.
  std::vector<uint64_t> Step(size_t limit = 100) {
    std::vector<uint64_t> ids;
    const Cluster::News news = builder_.cluster.TakeNews();
    builder_.cluster.WithView([&](const ClusterView& view) {
      patrol_.Follow(view, news);
      for (const RegionPtr& region : patrol_.Next(view, limit)) {
        ids.push_back(region->id().value());
        patrol_.OnChecked(region->id(), again_[ids.back()], view.now);
      }
    });
    return ids;
  }

  ClusterBuilder builder_{3};
  Patrol patrol_;
  std::map<uint64_t, std::optional<env::Instant>> again_;
};

TEST_F(PatrolTest, RegionsThatNeedNothingAreLeftAloneWhileTheyOnlyGrow) {
  EXPECT_THAT(Step(), IsEmpty());
  Report(4, 11 * kMiB);
  builder_.Beat(1);
  EXPECT_THAT(Step(), IsEmpty());
}

TEST_F(PatrolTest, ARegionThatShrinksIsLookedAtOnceWithItsNeighbours) {
  Report(4, kMiB);
  EXPECT_THAT(Step(), ElementsAre(13, 14, 15));
  EXPECT_THAT(Step(), IsEmpty());
}

TEST_F(PatrolTest, OfRegionsThatWaitForATimeOnlyTheFirstIsLookedAtUntilThen) {
  again_ = {{13, builder_.clock.Now() + seconds(2)},
            {14, builder_.clock.Now() + seconds(1)},
            {15, builder_.clock.Now() + seconds(3)}};
  Report(4, kMiB);
  Step();
  EXPECT_THAT(Step(), ElementsAre(14));
  builder_.clock.Advance(seconds(2));
  EXPECT_THAT(Step(), ElementsAre(13, 14));
}

TEST_F(PatrolTest, AChangeInTheMiddleOfARoundReachesTheRegionsBehindIt) {
  patrol_.CheckAll();
  EXPECT_THAT(Step(4), ElementsAre(10, 11, 12, 13));
  builder_.cluster.PutStore(MakeStore(4));
  EXPECT_THAT(Step(), SizeIs(6));
  EXPECT_THAT(Step(), SizeIs(kRegions));
  EXPECT_THAT(Step(), IsEmpty());
}

TEST_F(PatrolTest, AStoreThatFallsSilentCausesOneRound) {
  builder_.clock.Advance(kStoreDisconnectedAfter);
  EXPECT_THAT(Step(), SizeIs(kRegions));
  EXPECT_THAT(Step(), IsEmpty());
}

TEST_F(PatrolTest, NewSettingsOfAStoreCauseOneRound) {
  StoreSettings settings;
  settings.labels["zone"] = "b";
  builder_.cluster.PutSettings(StoreId(1), settings);
  EXPECT_THAT(Step(), SizeIs(kRegions));
  EXPECT_THAT(Step(), IsEmpty());
}

// Free space comes with the heartbeats of stores, which cause no round.
TEST(PatrolWaitTest, ARegionStaysListedWhileOnlyAFullStoreWouldSpreadItsReplicas) {
  ClusterBuilder built(4);
  built.Put(MakeRegion(1, "", "", {1, 2, 3}));
  ScheduleConfig config;
  config.replica.location_labels = {"zone"};
  built.directives = Directives(config);
  pdpb::StoreStats full;
  full.set_store_id(4);
  full.set_capacity(1000 * kMiB);
  ASSERT_TRUE(built.cluster.OnStoreHeartbeat(full).ok());
  const auto stays_listed = [&built](const std::string& zone_of_fourth) {
    for (uint64_t store = 1; store <= 4; ++store) {
      StoreSettings settings;
      settings.labels["zone"] = store == 4 ? zone_of_fourth : "a";
      built.cluster.PutSettings(StoreId(store), settings);
    }
    const RegionPtr region = built.cluster.GetRegion(RegionId(1));
    Postponed postponed;
    built.Look([&](const ScheduleView& view) {
      EXPECT_FALSE(CheckReplicas(view, *region, &postponed).has_value());
    });
    return postponed.until.has_value();
  };
  EXPECT_FALSE(stays_listed("a"));
  EXPECT_TRUE(stays_listed("b"));
}

TEST(PatrolDiagnosisTest, TheReasonForWaitingStaysUntilTheMergesAreDone) {
  ScheduleWorld world;
  for (uint64_t id = 1; id <= 3; ++id) world.AddStore(id);
  world.AddRegions(2, {1, 2, 3}, kMiB);
  world.RunFor(world.config().merge.interval / 2);
  EXPECT_THAT(world.WhyNot("merge-checker"), HasSubstr("was split or merged too recently"));
  world.RunFor(world.config().merge.interval);
  EXPECT_THAT(world.Regions(), SizeIs(1));
  EXPECT_EQ(world.WhyNot("merge-checker"), "no region needs it");
}

// Schedulers are off, because the reports of their moves would hide what the patrol misses.
class RandomEvents {
 public:
  explicit RandomEvents(uint64_t seed) : random_(seed), config_(MakeConfig()), world_(config_) {
    for (; stores_ < 3; ++stores_) world_.AddStore(stores_ + 1, {{"zone", "a"}});
    world_.AddRegions(12, {1, 2, 3});
    Direct({});
  }

  ScheduleWorld& world() { return world_; }

  void Happen() {
    const uint64_t store = random_.Between(1, stores_);
    const std::vector<RegionPtr> regions = world_.Regions();
    const auto region = std::make_shared<RegionInfo>(*regions[random_.Uniform(regions.size())]);
    switch (random_.Uniform(9)) {
      case 0:
        return world_.AddStore(++stores_, {{"zone", std::string(1, "abc"[random_.Uniform(3)])}});
      case 1:
        world_.Revive(dead_);
        return world_.Kill(dead_ = store);
      case 2:
        return random_.Uniform(2) == 0 ? world_.Cordon(store) : world_.SetWeights(store, 1, 1);
      case 3:
        config_.replica.max_replicas = static_cast<uint32_t>(random_.Between(2, 4));
        return Direct({});
      case 4:
        return Direct(AllCheckers()[random_.Uniform(AllCheckers().size())].name);
      case 5:
        border_ = region->start() + "5";
        return world_.coordinator().splits().AddBorders({border_});
      case 6:
        return world_.coordinator().splits().RemoveBorders({border_});
      default:
        region->approximate_bytes = random_.Between(1, 4) * 15 * kMiB;
        region->approximate_keys = 1;
        return world_.Report(region);
    }
  }

 private:
  static ScheduleConfig MakeConfig() {
    ScheduleConfig config;
    config.replica.location_labels = {"zone"};
    config.store_down_after = seconds(60);
    config.merge.interval = seconds(90);
    return config;
  }

  void Direct(std::string_view paused) {
    Directives directives(config_);
    for (const Scheduler& scheduler : AllSchedulers())
      directives.switches[std::string(scheduler.name)].enabled = false;
    world_.cluster().WithView([&](const ClusterView& view) {
      directives.switches[std::string(paused)].paused_until_ms = view.wall_ms + 400'000;
    });
    world_.Put(std::move(directives));
  }

  env::Random random_;
  ScheduleConfig config_;
  ScheduleWorld world_;
  uint64_t stores_ = 0;
  uint64_t dead_ = 1;
  std::string border_ = "k";
};

// The plan comes from a survey of all regions.
TEST(PatrolPropertyTest, AtRestNoRegionHasAnythingLeftToDo) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    RandomEvents events(seed);
    for (int event = 0; event < 25; ++event) {
      events.Happen();
      events.world().RunFor(seconds(300));
      if (events.world().operators().running_count() > 0) continue;
      const steering::v1::OperatorPlan plan = events.world().coordinator().Plan();
      for (const steering::v1::PlannedOperator& planned : plan.operators()) {
        ASSERT_NE(planned.blocker(), "")
            << "seed " << seed << ", event " << event << ": " << planned.ShortDebugString();
      }
    }
  }
}

}  // namespace
}  // namespace flotilla::pd
