// Whole clusters under random faults, by seed.
//
// FLOTILLA_SEEDS=N runs N seeds, FLOTILLA_FIRST_SEED=S starts elsewhere.
#include "tests/sim/simulation.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <iterator>
#include <map>
#include <string>

#include "common/base/check.h"
#include "common/base/log.h"
#include "tests/sim/report_text.h"

namespace flotilla::sim {
namespace {

using std::chrono::seconds;

uint64_t FromEnvironment(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

Report RunSeed(uint64_t seed, Profile profile, env::Duration faulty) {
  CHECK_OK(base::SetLogLevel("error"));
  // Where a process stops itself, the last line tells the seed.
  std::cerr << "seed " << seed << "\n";
  return Simulation(Plan::Draw(seed, profile), faulty).Run();
}

TEST(SimulationTest, QuietClusterDoesWhatItIsAsked) {
  CHECK_OK(base::SetLogLevel("error"));
  Plan plan = Plan::Draw(1, Profile::kQuiet);
  // Watchers go back to their first position, which is refused once it has been collected.
  plan.pd.replica.schedule.gc.retention = seconds(600);
  const Report report = Simulation(plan, seconds(20)).Run();
  EXPECT_TRUE(report.violations.empty()) << TextOf(report);
  for (const auto& [name, tally] : report.operations) {
    EXPECT_GT(tally.done, 0u) << name;
    EXPECT_EQ(tally.unknown, 0u) << name;
    EXPECT_EQ(tally.refused, 0u) << name;
  }
}

TEST(SimulationTest, SameSeedGivesTheSameEvents) {
  for (const Profile profile : {Profile::kQuiet, Profile::kSwarm, Profile::kStorm}) {
    const Report first = RunSeed(7, profile, seconds(15));
    const Report again = RunSeed(7, profile, seconds(15));
    EXPECT_EQ(first.hash, again.hash);
    EXPECT_EQ(first.steps, again.steps);
    EXPECT_NE(RunSeed(8, profile, seconds(15)).hash, first.hash);
  }
}

TEST(SimulationTest, PromisesHoldUnderFaults) {
  const uint64_t first = FromEnvironment("FLOTILLA_FIRST_SEED", 1);
  const uint64_t seeds = FromEnvironment("FLOTILLA_SEEDS", 500);
  Summary summary;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    const Report report = RunSeed(seed, Profile::kSwarm, seconds(20));
    summary.Add(report);
    ASSERT_TRUE(report.violations.empty()) << TextOf(report);
  }
  std::cerr << summary.Text();
  // Damage that is read must be found. (By whom it is served is for the workloads to see.)
  if (seeds >= 100) {
    EXPECT_GT(summary.damage_found(), seeds / 50);
  }
  // The faults must not keep the clients from working, or the test shows nothing.
  EXPECT_GT(summary.operations(), 50 * seeds);
  EXPECT_GT(summary.faults(), 5 * seeds);
}

TEST(SimulationTest, PromisesHoldAtHardMoments) {
  const uint64_t first = FromEnvironment("FLOTILLA_FIRST_SEED", 1);
  const uint64_t seeds = 1 + FromEnvironment("FLOTILLA_SEEDS", 500) / 10;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    const Report report = RunSeed(seed, Profile::kMoments, seconds(20));
    ASSERT_TRUE(report.violations.empty()) << TextOf(report);
  }
}

// A lock request waits for a second before its client checks the holder: once, not for every key.
TEST(SimulationTest, ACrashedHolderOfManyKeysCostsOneWait) {
  CHECK_OK(base::SetLogLevel("error"));
  Cluster cluster(Plan::ForScenario(/*pd_members=*/1, /*stores=*/3));
  ASSERT_TRUE(cluster.Start().ok());
  testing::SimWorld& world = cluster.world();
  world.RunFor(seconds(15));
  testing::Tallies tallies;
  testing::SnapshotWorkload workload(
      {.clock = &world.clock(), .violations = &cluster.violations(), .tallies = &tallies},
      &cluster.transactions());
  testing::SnapshotWorkload::Writer victim{.keys = {"a", "b", "c", "d", "e"},
                                           .options = {.mode = client::TxnMode::kPessimistic,
                                                       .lock_ttl = std::chrono::milliseconds(300)}};
  testing::SnapshotWorkload::Writer successor = victim;
  client::ClientOptions options;
  options.pd_addresses = {cluster.pd().front()->host()};
  const TxnProcess first(&world, &cluster.fabric(), "first", options, env::Random(1),
                         [&](TxnProcess& process) {
                           workload.BeginWriter(process, victim, [] {});
                           // The first call locks the keys, the second is the commit.
                           process.SetLockingHook([calls = 0](TxnProcess& same) mutable {
                             if (++calls == 2) same.Crash();
                           });
                         });
  ASSERT_TRUE(world.RunUntil([&] { return first.has_crashed(); }, seconds(10)));
  const env::Instant crashed_at = world.now();
  const TxnProcess second(
      &world, &cluster.fabric(), "second", options, env::Random(2),
      [&](TxnProcess& process) { workload.BeginWriter(process, successor, [] {}); });
  ASSERT_TRUE(world.RunUntil([&] { return successor.commit_ts != 0; }, seconds(10)));
  EXPECT_GT(env::Millis(world.now() - crashed_at), 250);
  EXPECT_LT(env::Millis(world.now() - crashed_at), 1500);
}

TEST(SimulationTest, StandbysAndLogsKeepTablesAndDatabases) {
  const uint64_t first = FromEnvironment("FLOTILLA_FIRST_SEED", 1);
  const uint64_t seeds = 1 + FromEnvironment("FLOTILLA_SEEDS", 500) / 50;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    const Report report = RunSeed(seed, Profile::kRecovery, seconds(20));
    ASSERT_TRUE(report.violations.empty()) << TextOf(report);
  }
}

TEST(SimulationTest, FaultsMeetWritesOnTheFastPath) {
  const uint64_t first = FromEnvironment("FLOTILLA_FIRST_SEED", 1);
  const uint64_t seeds = 1 + FromEnvironment("FLOTILLA_SEEDS", 500) / 10;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    const Report report = RunSeed(seed, Profile::kParked, seconds(20));
    ASSERT_TRUE(report.violations.empty()) << TextOf(report);
  }
}

TEST(SimulationTest, TransactionsAreAtomicAndIsolated) {
  const uint64_t first = FromEnvironment("FLOTILLA_FIRST_SEED", 1);
  const uint64_t seeds = 1 + FromEnvironment("FLOTILLA_SEEDS", 500) / 16;
  std::map<std::string, uint64_t> done;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    const Report report = RunSeed(seed, Profile::kTransactions, seconds(20));
    ASSERT_TRUE(report.violations.empty()) << TextOf(report);
    for (const auto& [name, tally] : report.operations) done[name] += tally.done;
  }
  if (seeds < 10) return;
  // Otherwise the test shows nothing.
  for (const char* name :
       {"txn two-phase", "txn async", "txn one-phase", "txn locking read", "txn scan", "txn newest",
        "txn follower read", "txn stale read", "txn conflict", "txn client crash"}) {
    EXPECT_GT(done[name], seeds) << name;
  }
  EXPECT_GT(done["txn crash probe"], seeds / 5);
}

TEST(SimulationTest, EveryRegionServesDuringAnyLastingFault) {
  const uint64_t first = FromEnvironment("FLOTILLA_FIRST_SEED", 1);
  const uint64_t seeds = 2 * LastingFaults().size() * FromEnvironment("FLOTILLA_SEEDS", 500) / 100;
  for (uint64_t seed = first; seed <= first + seeds; ++seed) {
    const Report report = RunSeed(seed, Profile::kLasting, seconds(20));
    ASSERT_TRUE(report.violations.empty()) << TextOf(report);
  }
}

}  // namespace
}  // namespace flotilla::sim
