// Placement rules and how regions fit them: pd/schedule/placement.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pd/schedule/placement/placement_rules.h"
#include "pd/schedule/placement/region_fit.h"
#include "pd/schedule/placement/store_choice.h"
#include "tests/pd/cluster_builder.h"

namespace flotilla::pd {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

PlacementRule Rule(const std::string& group, const std::string& id, int32_t index, uint32_t count) {
  PlacementRule rule;
  rule.set_group(group);
  rule.set_id(id);
  rule.set_index(index);
  rule.set_count(count);
  return rule;
}

std::vector<std::string> IdsOf(const RuleList& rules) {
  std::vector<std::string> ids;
  for (const PlacementRule& rule : rules) ids.push_back(rule.id());
  return ids;
}

TEST(PlacementRulesTest, RangesOverlapAndOverride) {
  PlacementRule middle = Rule("pd", "middle", 1, 5);
  middle.set_override(true);
  middle.set_start_key("c");
  middle.set_end_key("f");
  PlacementRule learners = Rule("x", "learners", 0, 1);
  learners.set_role(PlacementRule::LEARNER);
  learners.set_start_key("e");
  const PlacementRules rules({DefaultRule({}), middle, learners});
  EXPECT_THAT(IdsOf(rules.At("")), ElementsAre("default"));
  EXPECT_THAT(IdsOf(rules.At("bzz")), ElementsAre("default"));
  EXPECT_THAT(IdsOf(rules.At("c")), ElementsAre("middle"));
  EXPECT_THAT(IdsOf(rules.At("e")), ElementsAre("middle", "learners"));
  EXPECT_THAT(IdsOf(rules.At("f")), ElementsAre("default", "learners"));
  EXPECT_THAT(rules.borders(), ElementsAre("c", "e", "f"));
  EXPECT_EQ(VotersOf(rules.At("e")), 5u);
  EXPECT_TRUE(rules.Check().ok()) << rules.Check();
}

TEST(PlacementRulesTest, ABadRuleIsNamedWithItsLimit) {
  const auto refusal = [](const PlacementRule& rule) {
    return std::string(CheckRule(rule).message());
  };
  EXPECT_EQ(refusal(Rule("g", "a", 0, 3)), "");
  EXPECT_THAT(refusal(Rule("g", "", 0, 3)), HasSubstr("1 to 64 bytes"));
  EXPECT_THAT(refusal(Rule("g", "a", 0, 0)), HasSubstr("g/a: count is 0, should be 1 to 9"));
  PlacementRule rule = Rule("g", "a", 0, 2);
  rule.set_role(PlacementRule::LEADER);
  EXPECT_THAT(refusal(rule), HasSubstr("count is 2, should be 1 to 1"));
  rule = Rule("g", "a", 0, 3);
  rule.set_isolation_level("zone");
  EXPECT_THAT(refusal(rule), HasSubstr("isolation_level"));
  for (int i = 0; i < 9; ++i) rule.add_location_labels("zone");
  EXPECT_THAT(refusal(rule), HasSubstr("9 location labels, should be at most 8"));
  rule = Rule("g", "a", 0, 3);
  rule.add_constraints()->set_key("disk");
  EXPECT_THAT(refusal(rule), HasSubstr("needs values"));
  rule = Rule("g", "a", 0, 3);
  rule.set_start_key("b");
  rule.set_end_key("a");
  EXPECT_THAT(refusal(rule), HasSubstr("is not after its start key"));
}

class RegionFitTest : public ::testing::Test {
 protected:
  RegionFitTest() {
    // Two hosts a zone.
    for (uint64_t id = 1; id <= 6; ++id) {
      metapb::Store store = MakeStore(id);
      for (const auto& [name, value] :
           {std::pair("zone", absl::StrCat("z", (id - 1) / 2)), {"host", absl::StrCat("h", id)}}) {
        metapb::StoreLabel* label = store.add_labels();
        label->set_key(name);
        label->set_value(value);
      }
      built_.cluster.PutStore(store);
    }
    ReplicaConfig replica;
    replica.location_labels = {"zone", "host"};
    ScheduleConfig config;
    config.replica = replica;
    built_.directives = Directives(config);
  }
  // Where another replica would go, and why not to the others.
  std::pair<uint64_t, std::string> Choose(const RegionInfo& region) {
    std::pair<uint64_t, std::string> result;
    built_.Look([&](const ScheduleView& view) {
      const RegionFit fit = FitRegion(view, region);
      const StoreChoice choice =
          PickStore(view, {region, *fit.rules[0].rule, StoresOf(view, fit.rules[0].peers)});
      result = {choice.is_ready ? choice.store->id().value() : 0, choice.refusals.ToString()};
    });
    return result;
  }

  ClusterBuilder built_{6};
};

TEST_F(RegionFitTest, TheClosestReplicaIsTheOneTooMany) {
  // 1 and 2 share a zone; 1 leads.
  const auto region = MakeRegion(1, "", "", {1, 2, 3, 5});
  built_.Look([&](const ScheduleView& view) {
    const RegionFit fit = FitRegion(view, *region);
    EXPECT_EQ(fit.rules[0].peers.size(), 3u);
    ASSERT_EQ(fit.orphans.size(), 1u);
    EXPECT_EQ(fit.orphans[0]->store_id(), 2u);
  });
}

TEST_F(RegionFitTest, AnotherZoneIsBetterThanAnEmptyStore) {
  // Store 4, in a zone that has a replica, is empty; 5 and 6 are not.
  built_.Put(MakeRegion(2, "x", "y", {5, 6}));
  EXPECT_EQ(Choose(*MakeRegion(1, "", "x", {1, 3})).first, 5u);
  built_.Put(MakeRegion(3, "y", "", {5}));
  EXPECT_EQ(Choose(*MakeRegion(1, "", "x", {1, 3})).first, 6u);
}

TEST_F(RegionFitTest, IsolationIsKeptEvenIfAReplicaIsMissing) {
  PlacementRule rule = DefaultRule(built_.directives.config.replica);
  rule.set_count(4);
  rule.set_isolation_level("zone");
  built_.directives.rules = PlacementRules({rule});
  const auto [store, why] = Choose(*MakeRegion(1, "", "", {1, 3, 5}));
  EXPECT_EQ(store, 0u);
  EXPECT_EQ(why, "3 are holding a replica already, 3 are too close to another replica");
}

TEST_F(RegionFitTest, ConstraintsAndCordonsExclude) {
  PlacementRule rule = DefaultRule(built_.directives.config.replica);
  auto* constraint = rule.add_constraints();
  constraint->set_key("zone");
  constraint->set_op(steering::v1::LabelConstraint::NOT_IN);
  constraint->add_values("z2");
  built_.directives.rules = PlacementRules({rule});
  StoreSettings cordon;
  cordon.cordoned = true;
  built_.cluster.PutSettings(StoreId(4), cordon);
  const auto [store, why] = Choose(*MakeRegion(1, "", "", {1, 2, 3}));
  EXPECT_EQ(store, 0u);
  EXPECT_EQ(why,
            "1 is cordoned, 2 are excluded by the placement rule, 3 are holding a replica already");
}

TEST_F(RegionFitTest, OnlyTheChosenOneMayLead) {
  PlacementRule leader = Rule("a", "leader", 0, 1);
  leader.set_role(PlacementRule::LEADER);
  auto* constraint = leader.add_constraints();
  constraint->set_key("host");
  constraint->add_values("h3");
  PlacementRule followers = Rule("a", "followers", 1, 2);
  followers.set_role(PlacementRule::FOLLOWER);
  built_.directives.rules = PlacementRules({leader, followers});
  const auto region = MakeRegion(1, "", "", {1, 3, 5});
  built_.Look([&](const ScheduleView& view) {
    EXPECT_FALSE(MayLead(view, *region, region->meta.peers(0)));
    EXPECT_TRUE(MayLead(view, *region, region->meta.peers(1)));
    EXPECT_TRUE(FitRegion(view, *region).orphans.empty());
  });
}

TEST_F(RegionFitTest, EveryReplicaThatBreaksARuleIsNamed) {
  const auto violations = [this](const RegionPtr& region) {
    std::vector<std::string> found;
    built_.Look([&](const ScheduleView& view) { found = ViolationsOf(view, *region); });
    return found;
  };
  EXPECT_THAT(violations(MakeRegion(1, "", "", {1, 2})), ElementsAre());
  PlacementRule rule = DefaultRule(built_.directives.config.replica);
  rule.set_isolation_level("zone");
  rule.add_constraints()->set_key("host");
  for (const char* host : {"h1", "h2", "h3", "h5"}) rule.mutable_constraints(0)->add_values(host);
  built_.directives.rules = PlacementRules({rule});
  EXPECT_THAT(violations(MakeRegion(1, "", "", {1, 3, 5})), ElementsAre());
  EXPECT_THAT(violations(MakeRegion(1, "", "", {1, 3, 6})),
              ElementsAre(HasSubstr("store 6, which no placement rule allows"),
                          HasSubstr("2 of the 3 replicas")));
  EXPECT_THAT(violations(MakeRegion(1, "", "", {1, 2, 3})),
              ElementsAre(HasSubstr("shares its zone")));
}

TEST_F(RegionFitTest, WhoTakesAnyStoreLeavesTheRareOneToOthers) {
  const PlacementRule any = Rule("a", "any", 0, 2);
  PlacementRule rare = Rule("b", "rare", 0, 1);
  rare.add_constraints()->set_key("host");
  rare.mutable_constraints(0)->add_values("h1");
  built_.directives.rules = PlacementRules({any, rare});
  const auto region = MakeRegion(1, "", "", {1, 3, 5});
  built_.Look([&](const ScheduleView& view) {
    const RegionFit fit = FitRegion(view, *region);
    EXPECT_TRUE(fit.orphans.empty());
    for (const RuleFit& one : fit.rules) EXPECT_EQ(one.peers.size(), one.rule->count());
  });
}

}  // namespace
}  // namespace flotilla::pd
