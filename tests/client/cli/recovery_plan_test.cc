#include "client/cli/recover/recovery_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

namespace flotilla::cli {
namespace {

using recovery::v1::Replica;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Its peers are 100 * id + store.
metapb::Region MakeRegion(uint64_t id, const KeyRange& range, uint64_t version,
                          const std::vector<uint64_t>& stores) {
  metapb::Region region;
  region.set_id(id);
  region.set_start_key(range.start);
  region.set_end_key(range.end);
  region.mutable_region_epoch()->set_conf_ver(5);
  region.mutable_region_epoch()->set_version(version);
  for (const uint64_t store : stores) {
    metapb::Peer* peer = region.add_peers();
    peer->set_id(100 * id + store);
    peer->set_store_id(store);
  }
  return region;
}

// Stores 3 and 4 of 5 are lost.
class RecoveryPlanTest : public ::testing::Test {
 protected:
  RecoveryPlanTest() { view_.lost = {3, 4}; }

  // As its leader, on the first of the stores, told it last.
  void KnowAtPd(const metapb::Region& region) {
    pdpb::Region known;
    *known.mutable_region() = region;
    *known.mutable_leader() = region.peers(0);
    view_.regions.push_back(known);
  }
  Replica& Hold(uint64_t store, const metapb::Region& region, uint64_t term, uint64_t index) {
    Survivor survivor{store, {}};
    *survivor.replica.mutable_region() = region;
    survivor.replica.set_peer_id(100 * region.id() + store);
    survivor.replica.set_term(term);
    survivor.replica.set_last_term(term);
    survivor.replica.set_last_index(index);
    survivor.replica.set_applied_index(index);
    view_.survivors.push_back(survivor);
    return view_.survivors.back().replica;
  }
  std::vector<RegionPlan> Plan() { return MakeRecoveryPlan(view_).regions; }
  RegionPlan OnlyOne() {
    const std::vector<RegionPlan> plan = Plan();
    EXPECT_EQ(plan.size(), 1u);
    return plan.empty() ? RegionPlan() : plan[0];
  }

  RecoveryView view_;
};

TEST_F(RecoveryPlanTest, RegionsWithAMajorityAreLeftAlone) {
  KnowAtPd(MakeRegion(1, {"", "m"}, 1, {1, 2, 3}));
  KnowAtPd(MakeRegion(2, {"m", ""}, 1, {1, 2, 5}));
  EXPECT_THAT(RangesInDoubt(view_.regions, view_.lost), IsEmpty());
  const RecoveryPlan plan = MakeRecoveryPlan(view_);
  EXPECT_THAT(plan.regions, IsEmpty());
  EXPECT_EQ(plan.sound, 2u);
}

TEST_F(RecoveryPlanTest, TheFurthestLogGoesOn) {
  const metapb::Region region = MakeRegion(1, {}, 4, {1, 2, 3, 4, 5});
  view_.lost = {3, 4, 5};
  KnowAtPd(region);
  EXPECT_THAT(RangesInDoubt(view_.regions, view_.lost), ElementsAre(KeyRange{}));
  Hold(1, region, 7, 200);
  Hold(2, region, 8, 150).set_term(9);
  const RegionPlan plan = OnlyOne();
  EXPECT_EQ(plan.step, RecoveryStep::kRevive);
  EXPECT_EQ(plan.survivors[0].store, 2u) << "a later term counts more than a longer log";
  EXPECT_EQ(plan.survivors[1].store, 1u);
  EXPECT_THAT(plan.lost_stores, ElementsAre(3, 4, 5));
  EXPECT_EQ(plan.revival.peer_id(), 102u);
  EXPECT_EQ(plan.revival.known_term(), 9u);
  EXPECT_EQ(plan.revival.known_epoch().version(), 4u);
  EXPECT_EQ(plan.loss, PossibleLoss::kLatest);
}

TEST_F(RecoveryPlanTest, OfEqualLogsAVoterGoesOn) {
  metapb::Region region = MakeRegion(1, {}, 4, {1, 2, 3, 4});
  region.mutable_peers(0)->set_role(metapb::Learner);
  KnowAtPd(region);
  Hold(1, region, 7, 200);
  Hold(2, region, 7, 200);
  EXPECT_EQ(OnlyOne().survivors[0].store, 2u);
  view_.survivors[0].replica.set_last_index(201);
  EXPECT_EQ(OnlyOne().survivors[0].store, 1u) << "but a learner may know more";
}

TEST_F(RecoveryPlanTest, WhatMayBeLost) {
  const metapb::Region region = MakeRegion(1, {}, 4, {1, 3, 4});
  metapb::Region later = region;
  later.mutable_region_epoch()->set_conf_ver(6);
  KnowAtPd(later);
  Hold(1, region, 7, 200);
  EXPECT_EQ(OnlyOne().loss, PossibleLoss::kSome);
  view_.survivors[0].replica.set_applied_index(199);
  EXPECT_EQ(OnlyOne().loss, PossibleLoss::kLatest) << "the change may be in its log";
  view_.survivors[0].replica.set_led_last(true);
  EXPECT_EQ(OnlyOne().loss, PossibleLoss::kNothing);
  EXPECT_EQ(OnlyOne().revival.known_epoch().conf_ver(), 6u);
}

TEST_F(RecoveryPlanTest, AStoreThatMayKnowMoreIsWaitedFor) {
  const metapb::Region region = MakeRegion(1, {}, 4, {1, 2, 3, 4});
  KnowAtPd(region);
  Hold(1, region, 7, 200);
  view_.silent = {2};
  EXPECT_EQ(OnlyOne().step, RecoveryStep::kWait);
  EXPECT_THAT(OnlyOne().reason, HasSubstr("store 2 does not answer"));
  view_.silent = {5};
  EXPECT_EQ(OnlyOne().step, RecoveryStep::kRevive) << "it is no member";
}

TEST_F(RecoveryPlanTest, NothingIsCalledEmptyWhileAStoreIsSilent) {
  KnowAtPd(MakeRegion(1, {}, 4, {3, 4}));
  EXPECT_EQ(OnlyOne().step, RecoveryStep::kCreate);
  EXPECT_EQ(OnlyOne().region_id, 1u);
  EXPECT_EQ(OnlyOne().version, 5u);
  EXPECT_EQ(OnlyOne().loss, PossibleLoss::kEverything);
  view_.silent = {5};
  EXPECT_EQ(OnlyOne().step, RecoveryStep::kWait);
}

TEST_F(RecoveryPlanTest, KeysOfWhichPdKnowsNoRegionAreNotForgotten) {
  KnowAtPd(MakeRegion(1, {"", "c"}, 4, {1, 2, 5}));
  KnowAtPd(MakeRegion(2, {"m", ""}, 4, {1, 2, 5}));
  EXPECT_THAT(RangesInDoubt(view_.regions, view_.lost), ElementsAre(KeyRange{"c", "m"}));
  EXPECT_EQ(OnlyOne().step, RecoveryStep::kCreate);
  EXPECT_EQ(OnlyOne().region_id, 0u);
  EXPECT_EQ(OnlyOne().range, (KeyRange{"c", "m"}));
  // A region that PD has only not heard of yet.
  Hold(1, MakeRegion(3, {"c", "m"}, 5, {1, 2, 5}), 6, 8);
  EXPECT_EQ(OnlyOne().step, RecoveryStep::kAwaitLeader);
}

// PD knows both halves, and what is left is from before the split.
TEST_F(RecoveryPlanTest, ASplitThatNobodyLeftKnowsIsUndone) {
  KnowAtPd(MakeRegion(2, {"", "m"}, 6, {1, 3, 4}));
  KnowAtPd(MakeRegion(1, {"m", ""}, 6, {1, 3, 4}));
  Hold(1, MakeRegion(1, {}, 5, {1, 3, 4}), 7, 200);
  const RegionPlan plan = OnlyOne();
  EXPECT_EQ(plan.region_id, 1u);
  EXPECT_EQ(plan.range, KeyRange());
  EXPECT_EQ(plan.revival.known_epoch().version(), 6u);
  EXPECT_EQ(plan.loss, PossibleLoss::kSome);
}

// The left half has moved to other stores since, and has the newer keys.
TEST_F(RecoveryPlanTest, KeysOfNewerRegionsStayThere) {
  KnowAtPd(MakeRegion(2, {"", "m"}, 6, {1, 2, 5}));
  KnowAtPd(MakeRegion(1, {"m", ""}, 6, {3, 4, 1}));
  Hold(1, MakeRegion(1, {}, 5, {1, 3, 4}), 7, 200);
  EXPECT_EQ(OnlyOne().range, (KeyRange{"m", ""}));
  EXPECT_EQ(OnlyOne().revival.range().start_key(), "m");
}

TEST_F(RecoveryPlanTest, WhatWasMergedAwayIsNotRevived) {
  KnowAtPd(MakeRegion(1, {}, 9, {1, 2, 5}));
  view_.regions[0].clear_leader();  // So that everybody is asked.
  Hold(1, MakeRegion(1, {}, 9, {1, 2, 5}), 7, 200);
  Hold(2, MakeRegion(2, {"", "m"}, 7, {2, 3, 4}), 7, 200);
  EXPECT_EQ(OnlyOne().step, RecoveryStep::kAwaitLeader);
  EXPECT_EQ(OnlyOne().region_id, 1u);
}

TEST_F(RecoveryPlanTest, TheTargetOfAMergeComesFirst) {
  const metapb::Region source = MakeRegion(1, {"", "m"}, 7, {1, 3, 4});
  const metapb::Region target = MakeRegion(2, {"m", ""}, 6, {1, 3, 4});
  KnowAtPd(source);
  KnowAtPd(target);
  Hold(1, source, 7, 200).set_merges_into(2);
  Hold(1, target, 7, 100);
  std::vector<RegionPlan> plan = Plan();
  ASSERT_EQ(plan.size(), 2u);
  EXPECT_EQ(plan[0].step, RecoveryStep::kWait);
  EXPECT_THAT(plan[0].reason, HasSubstr("region 2, which must be recovered first"));
  EXPECT_EQ(plan[1].step, RecoveryStep::kRevive);
  // The target is whole again.
  *view_.survivors[1].replica.mutable_region() = MakeRegion(2, {"m", ""}, 8, {1});
  plan = Plan();
  EXPECT_EQ(plan[0].step, RecoveryStep::kRevive);
  EXPECT_EQ(plan[1].step, RecoveryStep::kAwaitLeader);
}

TEST_F(RecoveryPlanTest, AChangeOfMembersNeedsBothMajorities) {
  metapb::Region region = MakeRegion(1, {}, 4, {1, 2, 3, 4, 5});
  region.mutable_peers(2)->set_role(metapb::DemotingVoter);
  region.mutable_peers(3)->set_role(metapb::DemotingVoter);
  region.mutable_peers(4)->set_role(metapb::IncomingVoter);
  EXPECT_FALSE(HasMajorityWithout(region, {3, 4})) << "two of the four that voted before";
  EXPECT_TRUE(HasMajorityWithout(region, {3}));
  EXPECT_FALSE(HasMajorityWithout(region, {2, 5}));
}

}  // namespace
}  // namespace flotilla::cli
