#include <gtest/gtest.h>

#include <map>

#include "pd/schedule/checker/checker.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

// Replicas on their way, by store.
using Adding = std::map<StoreId, int>;

std::optional<Operator> Check(ClusterBuilder& built, uint64_t region, const Adding& adding = {}) {
  built.influence = {};
  for (const auto& [store, count] : adding) {
    StoreInfluence& influence = built.influence.stores[store];
    influence.peers = influence.adding = count;
  }
  std::optional<Operator> op;
  built.Look([&](const ScheduleView& view) {
    op = CheckReplicas(view, *view.cluster.regions.Find(RegionId(region)));
  });
  return op;
}

StoreId AddTarget(const Operator& op) { return std::get<AddLearner>(op.steps.at(0)).store; }

TEST(ReplicaCheckerTest, SinglePeerGetsALearnerThatIsPromoted) {
  ClusterBuilder built(3);
  built.Put(MakeRegion(1, "", "", {1}));
  const auto op = Check(built, 1);
  ASSERT_TRUE(op.has_value());
  EXPECT_EQ(op->desc, "make-up-replica");
  ASSERT_EQ(op->steps.size(), 2u);
  EXPECT_EQ(AddTarget(*op), StoreId(2));
  EXPECT_EQ(std::get<PromoteLearner>(op->steps[1]).store, StoreId(2));
}

TEST(ReplicaCheckerTest, ThreeReplicasAreEnough) {
  ClusterBuilder built(4);
  built.Put(MakeRegion(1, "", "", {1, 2, 3}));
  EXPECT_FALSE(Check(built, 1).has_value());
}

TEST(ReplicaCheckerTest, NothingWithoutAnotherServingStore) {
  ClusterBuilder built(2);
  built.Put(MakeRegion(1, "", "", {1, 2}));
  EXPECT_FALSE(Check(built, 1).has_value());
  built.cluster.PutStore(MakeStore(3));
  EXPECT_FALSE(Check(built, 1).has_value()) << "store 3 never sent a heartbeat";
  built.Beat(3);
  EXPECT_TRUE(Check(built, 1).has_value());
}

TEST(ReplicaCheckerTest, TargetHasTheFewestPeers) {
  ClusterBuilder built(4);
  auto region = MakeRegion(1, "", "a", {1, 2});
  region->approximate_bytes = kMiB;
  built.Put(region);
  built.Put(MakeRegion(2, "a", "b", {1, 3}));
  built.Put(MakeRegion(3, "b", "c", {1, 3}));
  EXPECT_EQ(AddTarget(*Check(built, 1)), StoreId(4));
  // What is on its way counts too.
  EXPECT_EQ(AddTarget(*Check(built, 1, {{StoreId(4), 3}})), StoreId(3));
  const Adding enough = {{StoreId(4), 8}, {StoreId(3), 8}};
  EXPECT_FALSE(Check(built, 1, enough).has_value());
  auto emptied = std::make_shared<RegionInfo>(*region);
  emptied->approximate_bytes = 0;
  built.Put(emptied);
  EXPECT_TRUE(Check(built, 1, enough).has_value()) << "there is nothing to copy";
}

// The third replica of region 1 is a learner, and is waited for. Returns what is done once it has
// caught up.
std::optional<Operator> AfterLearnerCaughtUp(ClusterBuilder& built) {
  auto region = MakeRegion(1, "", "", {1, 2, 3});
  region->meta.mutable_peers(2)->set_role(metapb::Learner);
  region->pending_peers.push_back(region->meta.peers(2));
  built.Put(region);
  EXPECT_FALSE(Check(built, 1).has_value());
  auto caught_up = std::make_shared<RegionInfo>(*region);
  caught_up->pending_peers.clear();
  built.Put(caught_up);
  return Check(built, 1);
}

TEST(ReplicaCheckerTest, LearnerThatWasLeftBehindIsPromotedOnceItCaughtUp) {
  ClusterBuilder built(3);
  const auto op = AfterLearnerCaughtUp(built);
  ASSERT_TRUE(op.has_value());
  EXPECT_EQ(std::get<PromoteLearner>(op->steps.at(0)).peer, PeerId(103));
}

TEST(ReplicaCheckerTest, LostStoreIsReplacedAndThenLeft) {
  ClusterBuilder built(4);
  built.clock.Advance(kStoreDownAfter);
  for (const uint64_t store : {1, 2, 4}) built.Beat(store);
  built.Put(MakeRegion(1, "", "", {1, 2, 3}));
  const auto op = Check(built, 1);
  ASSERT_TRUE(op.has_value());
  EXPECT_EQ(op->desc, "replace-lost-replica");
  EXPECT_EQ(AddTarget(*op), StoreId(4));
  auto replaced = MakeRegion(1, "", "", {1, 2, 3, 4});
  built.Put(replaced);
  const auto removal = Check(built, 1);
  ASSERT_TRUE(removal.has_value());
  EXPECT_EQ(std::get<RemovePeer>(removal->steps.at(0)).store, StoreId(3));
}

TEST(ReplicaCheckerTest, SilenceOfAMinuteReplacesNothing) {
  ClusterBuilder built(4);
  built.clock.Advance(std::chrono::minutes(1));
  for (const uint64_t store : {1, 2, 4}) built.Beat(store);
  built.Put(MakeRegion(1, "", "", {1, 2, 3}));
  EXPECT_FALSE(Check(built, 1).has_value());
}

TEST(ReplicaCheckerTest, SurplusGoesButNeverTheLeader) {
  ClusterBuilder built(4);
  built.Put(MakeRegion(2, "x", "", {4, 1, 2}));
  built.Put(MakeRegion(1, "", "x", {4, 1, 2, 3}));
  const auto op = Check(built, 1);
  ASSERT_TRUE(op.has_value());
  const StoreId removed = std::get<RemovePeer>(op->steps.at(0)).store;
  EXPECT_TRUE(removed == StoreId(1) || removed == StoreId(2)) << removed;
}

TEST(ReplicaCheckerTest, RegionWithoutLeaderOrInAJointConfigurationIsLeftAlone) {
  ClusterBuilder built(3);
  auto region = MakeRegion(1, "", "m", {1});
  region->leader.Clear();
  built.Put(region);
  EXPECT_FALSE(Check(built, 1).has_value());
  auto joint = MakeRegion(2, "m", "", {1, 2});
  joint->meta.mutable_peers(1)->set_role(metapb::IncomingVoter);
  built.Put(joint);
  EXPECT_FALSE(Check(built, 2).has_value());
}

TEST(ReplicaCheckerTest, OfTooManyTheWorstGoesFirst) {
  const auto removed = [](ClusterBuilder& built) {
    return std::get<RemovePeer>(Check(built, 1)->steps.at(0)).store;
  };
  ClusterBuilder built(4);
  const auto region = MakeRegion(1, "", "", {1, 2, 3, 4});
  built.Put(region);
  built.Put(MakeRegion(2, "x", "", {2, 1}));
  const auto shrunk = std::make_shared<RegionInfo>(*region);
  shrunk->meta.set_end_key("x");
  shrunk->meta.mutable_region_epoch()->set_version(2);
  built.Put(shrunk);
  EXPECT_EQ(removed(built), StoreId(2)) << "it has the most peers";
  const auto lagging = std::make_shared<RegionInfo>(*shrunk);
  lagging->pending_peers.push_back(lagging->meta.peers(2));
  built.Put(lagging);
  EXPECT_EQ(removed(built), StoreId(3)) << "it lags behind";
  const auto down = std::make_shared<RegionInfo>(*lagging);
  *down->down_peers.emplace_back().mutable_peer() = down->meta.peers(3);
  built.Put(down);
  EXPECT_EQ(removed(built), StoreId(4)) << "its leader does not hear of it";
}

// One rule had no store for its learner, and so no lost voter was replaced.
TEST(ReplicaCheckerTest, WhatOneRuleWaitsForKeepsNothingFromTheOthers) {
  ClusterBuilder built(4);
  built.directives = Directives({}, {MakeHomelessRule()});
  built.Put(MakeRegion(1, "", "", {1, 2, 3}));
  Postponed postponed;
  built.Look([&](const ScheduleView& view) {
    EXPECT_FALSE(
        CheckReplicas(view, *view.cluster.regions.Find(RegionId(1)), &postponed).has_value());
  });
  EXPECT_NE(postponed.blocker.find("no store for a replica"), std::string::npos)
      << postponed.blocker;
  built.clock.Advance(kStoreDownAfter);
  for (const uint64_t store : {1, 2, 4}) built.Beat(store);
  const auto op = Check(built, 1);
  ASSERT_TRUE(op.has_value());
  EXPECT_EQ(op->desc, "replace-lost-replica");
  EXPECT_EQ(AddTarget(*op), StoreId(4));
}

TEST(ReplicaCheckerTest, WithoutALeaderARepairIsPostponedAndNoLeaderIsMoved) {
  ClusterBuilder built(3);
  PlacementRule leader = DefaultRule({});
  leader.set_role(PlacementRule::LEADER);
  leader.set_count(1);
  built.directives = Directives({}, {leader});
  for (const auto& region : {MakeRegion(1, "", "m", {1}), MakeRegion(2, "m", "", {1, 2})}) {
    region->leader.Clear();
    Postponed postponed;
    built.Look([&](const ScheduleView& view) {
      EXPECT_FALSE(CheckReplicas(view, *region, &postponed).has_value());
    });
    const bool has_surplus = region->meta.peers_size() > 1;
    EXPECT_EQ(postponed.desc, has_surplus ? "remove-extra-replica" : "");
    EXPECT_EQ(postponed.blocker, has_surplus ? "region 2: PD knows no leader of region 2" : "");
  }
}

TEST(ReplicaCheckerTest, NothingIsDrainedWhileAVoterIsBeingMade) {
  ClusterBuilder built(5);
  metapb::Store removed = MakeStore(2);
  removed.set_state(metapb::Offline);
  built.cluster.PutStore(removed);
  EXPECT_EQ(AfterLearnerCaughtUp(built)->desc, "promote-learner");
}

TEST(ReplicaCheckerTest, WhatIsLostComesBeforeWhatIsDrained) {
  ClusterBuilder built(5);
  metapb::Store removed = MakeStore(2);
  removed.set_state(metapb::Offline);
  built.cluster.PutStore(removed);
  built.Put(MakeRegion(1, "", "", {1, 2, 3}));
  EXPECT_EQ(Check(built, 1)->desc, "drain-replica");
  built.clock.Advance(kStoreDownAfter);
  for (const uint64_t store : {1, 2, 4, 5}) built.Beat(store);
  const auto op = Check(built, 1);
  ASSERT_TRUE(op.has_value());
  EXPECT_EQ(op->desc, "replace-lost-replica");
  EXPECT_EQ(std::get<RemovePeer>(op->steps.back()).store, StoreId(3));
}

// A cordoned store keeps what it has, also where a rule names who may lead.
TEST(ReplicaCheckerTest, OnlyThePlacementRulesMoveALeader) {
  ClusterBuilder built(3);
  PlacementRule leader = DefaultRule({});
  leader.set_role(PlacementRule::LEADER);
  leader.set_count(1);
  PlacementRule followers = DefaultRule({});
  followers.set_id("followers");
  followers.set_role(PlacementRule::FOLLOWER);
  followers.set_count(2);
  built.directives = Directives({}, {leader, followers});
  built.Put(MakeRegion(1, "", "", {1, 2, 3}));
  StoreSettings settings;
  settings.cordoned = true;
  built.cluster.PutSettings(StoreId(1), settings);
  EXPECT_FALSE(Check(built, 1).has_value());
  auto* constraint = leader.add_constraints();
  constraint->set_key("zone");
  constraint->add_values("west");
  built.directives = Directives({}, {leader, followers});
  settings.cordoned = false;
  settings.labels["zone"] = "west";
  built.cluster.PutSettings(StoreId(2), settings);
  const auto op = Check(built, 1);
  ASSERT_TRUE(op.has_value());
  EXPECT_EQ(std::get<TransferLeader>(op->steps.at(0)).to, StoreId(2));
}

}  // namespace
}  // namespace flotilla::pd
