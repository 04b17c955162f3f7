// The simulator's own nodes, clients and checks must not blame the product for correct behaviour.
#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "common/base/history_keyspace.h"
#include "tests/sim/check/settled.h"
#include "tests/sim/erasure_clients.h"
#include "tests/sim/feed_clients.h"
#include "tests/sim/mirror_clients.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

class FalseAlarmsTest : public TxnClusterTest {
 protected:
  void Adjust(Plan& plan) override {
    plan.txn.mirror_chance = plan.txn.erasures_chance = plan.txn.tables_chance = 0;
    plan.txn.history_chance = 0;
  }
  // Replaces the crashed processes of `clients` meanwhile, as a simulation does.
  template <typename Clients>
  bool RunClientsUntil(Clients& clients, const std::function<bool()>& done) {
    const env::Instant end = now() + std::chrono::minutes(2);
    while (!done() && now() < end) {
      RunFor(std::chrono::milliseconds(10));
      clients.Look();
    }
    return done();
  }
  const std::vector<std::string>& violations() { return cluster_->violations().all(); }

  testing::Tallies tallies_;
};

// The split first asks PD for the key groups of the keyspace, and then for ids.
TEST_F(FalseAlarmsTest, AStoreCanBeKilledWhileASplitWaitsForPd) {
  const std::string key = Key("k", /*keyspace=*/2);
  StoreNode& leader = Leader(key);
  cluster_->Cut(cluster_->pd().front()->host(), leader.host());
  BeginSplit(key);
  RunFor(std::chrono::milliseconds(100));
  Kill(leader);
  cluster_->HealLinks();
  Restart(leader);
  EXPECT_TRUE(IsOneRegion(key, right_));
  Put(right_, "v");
}

TEST_F(FalseAlarmsTest, AFollowerThatLacksOnlyAnEntryWithoutDataHasSettled) {
  ASSERT_TRUE(RunUntil([&] { return WhatIsUnsettled(*cluster_).empty(); }));
  const AppliedIndexes earlier = AppliedByLeaders(*cluster_);
  HoldApply(node(0), true);
  // The new leader appends an empty entry.
  MoveLeader(left_, node(2));
  RunFor(std::chrono::milliseconds(500));
  EXPECT_THAT(WhatIsUnsettled(*cluster_), ::testing::HasSubstr("has applied"));
  EXPECT_EQ(WhatIsUnsettled(*cluster_, earlier), "");
  Put(left_, "v");
  EXPECT_THAT(WhatIsUnsettled(*cluster_, earlier), ::testing::HasSubstr("has applied"));
}

// For the checker, another client's write is the same as an undetermined one of its own clients.
TEST_F(FalseAlarmsTest, ARawWriteMayTakeEffectAfterTheLastScanOfTheFeeds) {
  int writes = 0;
  ClientNode late(&cluster_->world(), &cluster_->fabric(), "late",
                  {LibraryOptions(), 0, KeyspaceId(kHistoryBit + 1)}, env::Random(1));
  ASSERT_TRUE(late.Connect().ok());
  FeedClients feeds(cluster_.get(), &tallies_);
  feeds.Finish();
  for (int i = 0; i < 200; ++i) {
    late.raw().PutAsync("h00", "late" + std::to_string(i), {},
                        [&writes](const absl::Status& status) { writes += status.ok() ? 1 : 0; });
    RunFor(std::chrono::milliseconds(10));
  }
  ASSERT_TRUE(RunClientsUntil(feeds, [&] { return feeds.WhoIsBusy().empty(); }))
      << feeds.WhoIsBusy();
  EXPECT_EQ(writes, 200);
  feeds.Check();
  EXPECT_THAT(violations(), ::testing::IsEmpty());
}

// Each change exceeds the batch that is drawn for the mirror, which then copies 120 a second.
TEST_F(FalseAlarmsTest, AMirrorWithTinyBatchesCatchesUpWithALongBacklog) {
  constexpr int kRounds = 130;
  constexpr int kWritesOfRound = 100;
  ClientNode writer(&cluster_->world(), &cluster_->fabric(), "writer",
                    {LibraryOptions(), 0, KeyspaceId(0)}, env::Random(1));
  ASSERT_TRUE(writer.Connect().ok());
  MirrorClients mirror(cluster_.get(), &tallies_, LibraryOptions(), /*promotion_chance=*/0);
  ASSERT_TRUE(RunClientsUntil(
      mirror, [&] { return !mirror.WhoIsBusy().starts_with("the standby stays at 0;"); }));
  int writes = 0;
  for (int round = 1; round <= kRounds; ++round) {
    for (int i = 0; i < kWritesOfRound; ++i) {
      writer.raw().PutAsync("k" + std::to_string(i), std::string(3200, 'v'), {},
                            [&writes](const absl::Status& status) { writes += status.ok(); });
    }
    ASSERT_TRUE(RunUntil([&] { return writes == round * kWritesOfRound; }));
    // A new process copies the changes of its first two seconds at once.
    RunFor(std::chrono::milliseconds(100));
  }
  const env::Instant healed = now();
  mirror.Finish();
  ASSERT_TRUE(RunClientsUntil(mirror, [&] { return mirror.WhoIsBusy().empty(); }));
  EXPECT_LT(env::Seconds(now() - healed), 60);
  EXPECT_THAT(violations(), ::testing::IsEmpty());
}

// For the operator, another client's deletion is the same as its own with an unknown outcome.
TEST_F(FalseAlarmsTest, TheBackupOfADeletedKeyspaceIsNotRestoredIntoItsSuccessor) {
  ErasureClients erasures(cluster_.get(), &tallies_, LibraryOptions());
  const auto is_restoring = [&] {
    return std::ranges::any_of(cluster_->Led(),
                               [](const auto& view) { return view->region.is_fenced(); });
  };
  for (int deletion = 0; deletion < 3; ++deletion) {
    ASSERT_TRUE(RunClientsUntil(erasures, is_restoring));
    DeleteKeyspaceInPd(ErasureClients::kKeyspace);
    const uint64_t restores = tallies_["restored prefix"].done;
    ASSERT_TRUE(RunClientsUntil(erasures, [&] {
      return tallies_["restored prefix"].done > restores + 1 && !is_restoring();
    }));
  }
  erasures.Finish();
  ASSERT_TRUE(RunClientsUntil(erasures, [&] { return erasures.WhoIsBusy().empty(); }));
  erasures.Check();
  EXPECT_THAT(violations(), ::testing::IsEmpty());
}

}  // namespace
}  // namespace flotilla::sim
