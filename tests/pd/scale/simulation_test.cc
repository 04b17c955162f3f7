// What PD promises of clusters that change, at a size that takes seconds. flotilla-pd-sim runs the
// same with thousands of stores.
#include "tests/pd/scale/simulation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::pd {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

Plan PlanOf(Scenario scenario, uint64_t stores, uint64_t regions, uint64_t changed_stores) {
  Plan plan;
  plan.scenario = scenario;
  plan.stores = stores;
  plan.regions = regions;
  plan.changed_stores = changed_stores;
  plan.schedule.store_down_after = std::chrono::minutes(2);
  return plan;
}

TEST(PdScaleTest, WhereAllIsEvenNothingMoves) {
  const Report report = Simulation(PlanOf(Scenario::kSteady, 10, 500, 0)).Run();
  EXPECT_TRUE(report.IsWell()) << report.Text();
  EXPECT_THAT(report.outcome.operators, IsEmpty()) << report.Text();
  EXPECT_EQ(report.outcome.even_after, env::Duration(0));
}

TEST(PdScaleTest, TwoStoresJoinThreeFullOnes) {
  const Report report = Simulation(PlanOf(Scenario::kJoin, 3, 300, 2)).Run();
  EXPECT_TRUE(report.IsWell()) << report.Text();
  EXPECT_TRUE(report.outcome.even_after.has_value());
  // What is due to the new stores, and hardly more.
  EXPECT_GE(report.outcome.replicas_made, 900 * 2 / 5 * 0.9) << report.Text();
  EXPECT_LE(report.outcome.replicas_made, 900 * 2 / 5 * 1.1) << report.Text();
}

TEST(PdScaleTest, AStoreDiesAndEveryRegionIsWholeAgain) {
  const Report report = Simulation(PlanOf(Scenario::kLoss, 7, 300, 1)).Run();
  EXPECT_TRUE(report.IsWell()) << report.Text();
  EXPECT_GE(report.outcome.operators.at("replace-lost-replica").done, 300 * 3 / 7u);
}

TEST(PdScaleTest, AStoreDiesAndNoTwoReplicasShareAZone) {
  Plan plan = PlanOf(Scenario::kLoss, 12, 300, 2);
  plan.zones = 3;
  plan.schedule.replica.location_labels = {"zone"};
  const Report report = Simulation(plan).Run();
  EXPECT_EQ(report.outcome.health.incomplete, 0u) << report.Text();
  EXPECT_EQ(report.outcome.health.together, 0u) << report.Text();
  EXPECT_TRUE(report.outcome.came_to_rest);
  EXPECT_EQ(report.outcome.operators_at_rest, 0u) << report.Text();
}

// Of many stores only a part is looked at for each region, and ids follow the zones.
TEST(PdScaleTest, AmongManyStoresNoTwoReplicasShareAZoneEither) {
  Plan plan = PlanOf(Scenario::kLoss, 768, 1536, 2);
  plan.zones = 3;
  plan.schedule.replica.location_labels = {"zone"};
  const Report report = Simulation(plan).Run();
  EXPECT_EQ(report.outcome.health.incomplete, 0u) << report.Text();
  EXPECT_EQ(report.outcome.health.together, 0u) << report.Text();
  EXPECT_GT(report.outcome.replicas_made, 0u);
}

TEST(PdScaleTest, RegionsSplitAndTheStoresStayEven) {
  const Report report = Simulation(PlanOf(Scenario::kGrowth, 5, 600, 0)).Run();
  EXPECT_TRUE(report.IsWell()) << report.Text();
  EXPECT_EQ(report.regions, 600u);
}

TEST(PdScaleTest, AStoreThatJoinsARingGetsItsShareAndNothingElseMoves) {
  const Report report = Simulation(PlanOf(Scenario::kRing, 5, 256, 1)).Run();
  EXPECT_TRUE(report.IsWell()) << report.Text();
  EXPECT_GT(report.outcome.replicas_made, 0u);
  EXPECT_LE(report.outcome.replicas_made, 256 * 3 * (1.0 / 6 + 0.05)) << report.Text();
  EXPECT_EQ(report.outcome.made_on_old_stores, 0u) << report.Text();
}

TEST(PdScaleTest, ArcsFollowTheWeights) {
  Plan plan = PlanOf(Scenario::kRing, 9, 512, 0);
  plan.weights = {1, 2, 3};
  const Report report = Simulation(plan).Run();
  EXPECT_TRUE(report.IsWell()) << report.Text();
  EXPECT_GT(report.outcome.replicas_made, 0u);
}

TEST(PdScaleTest, NewRingsHaveTheirLeadersSpreadAtOnce) {
  Plan plan = PlanOf(Scenario::kNewRings, 3, 2000, 0);
  plan.rings = 20;
  const Report report = Simulation(plan).Run();
  EXPECT_TRUE(report.IsWell()) << report.Text();
  EXPECT_GT(report.regions, 2000 + 20 * 64u);
  ASSERT_TRUE(report.outcome.leaders_even_after.has_value());
  EXPECT_LT(*report.outcome.leaders_even_after, std::chrono::seconds(5)) << report.Text();
}

// The arcs are cut where the keyspace's one region was, on three of the six stores: 1,920 replicas
// have to move, and they are empty.
TEST(PdScaleTest, NewRingsHaveTheirReplicasSpreadSoon) {
  Plan plan = PlanOf(Scenario::kNewRings, 6, 2000, 0);
  plan.rings = 20;
  // Then each operator moves one replica.
  plan.schedule.replica.partners = 0;
  const Report report = Simulation(plan).Run();
  EXPECT_TRUE(report.IsWell()) << report.Text();
  EXPECT_GE(report.outcome.operators.at("balance-ring").done, 1920u);
  ASSERT_TRUE(report.outcome.even_after.has_value());
  EXPECT_LT(*report.outcome.even_after, std::chrono::seconds(30)) << report.Text();
}

// Of 3,000 leaders 1,000 have to move.
TEST(PdScaleTest, LeadersMoveAsFastAsTheStoresElectThem) {
  const auto run = [](uint64_t transfers_a_second) {
    Plan plan = PlanOf(Scenario::kLeaders, 6, 3000, 0);
    plan.speed.transfers_a_second = transfers_a_second;
    const Report report = Simulation(plan).Run();
    EXPECT_TRUE(report.IsWell()) << report.Text();
    EXPECT_EQ(report.outcome.operators.at("balance-leader").given_up, 0u) << report.Text();
    return report.outcome.leaders_even_after.value_or(plan.longest);
  };
  EXPECT_LT(run(2000), std::chrono::seconds(5));
  // The first store has to give 1,000 leaders away.
  const env::Duration slow = run(20);
  EXPECT_GT(slow, std::chrono::seconds(40));
  EXPECT_LT(slow, std::chrono::seconds(100));
}

TEST(PdScaleTest, TheSameSeedGivesTheSameRun) {
  const auto run = [](uint64_t seed) {
    Plan plan = PlanOf(Scenario::kJoin, 4, 100, 1);
    plan.seed = seed;
    return Simulation(plan).Run();
  };
  const Report first = run(3);
  const Report second = run(3);
  EXPECT_EQ(first.outcome.worked_for, second.outcome.worked_for);
  EXPECT_EQ(first.outcome.balance.bytes.max, second.outcome.balance.bytes.max);
  EXPECT_NE(first.outcome.balance.bytes.max, run(4).outcome.balance.bytes.max);
}

TEST(PdScaleTest, ARunThatIsTooShortSaysSo) {
  Plan plan = PlanOf(Scenario::kJoin, 3, 300, 2);
  plan.longest = std::chrono::seconds(10);
  const Report report = Simulation(plan).Run();
  EXPECT_FALSE(report.IsWell());
  EXPECT_FALSE(report.outcome.came_to_rest);
  EXPECT_EQ(report.simulated, std::chrono::seconds(10));
  EXPECT_THAT(report.Text(), HasSubstr("more were under way at the end"));
  EXPECT_THAT(report.Json(), HasSubstr("\"came_to_rest\":false"));
}

TEST(PdScalePlanTest, ClustersThatCannotBeAreRefused) {
  const auto why = [](const Plan& plan) { return plan.Check().ToString(); };
  EXPECT_EQ(why(Plan()), "OK");
  EXPECT_THAT(why(PlanOf(Scenario::kJoin, 2, 100, 1)), HasSubstr("3 stores: there must be"));
  EXPECT_THAT(why(PlanOf(Scenario::kJoin, 100, 100, 1)), HasSubstr("at least 2 a store"));
  EXPECT_THAT(why(PlanOf(Scenario::kLoss, 9, 100, 2)), HasSubstr("must be of one zone"));
  Plan plan = PlanOf(Scenario::kLoss, 10, 100, 1);
  plan.zones = 3;
  EXPECT_THAT(why(plan), HasSubstr("with as many stores in each"));
  plan = Plan();
  plan.weights = {1, 0};
  EXPECT_THAT(why(plan), HasSubstr("weights must be above 0"));
}

}  // namespace
}  // namespace flotilla::pd
