// Regions without locks and entries share a safe timestamp, and leave it before it could be wrong.
#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::seconds;

class QuietRegionsTest : public TxnClusterTest {
 protected:
  void SetUp() override {
    TxnClusterTest::SetUp();
    Put(left_, "old");
    ASSERT_TRUE(GetsQuiet(node(1), 1));
    RunFor(seconds(2));
  }

  static double QuietOn(StoreNode& store) { return Metric(store, "flotilla_txn_quiet_regions"); }
  bool GetsQuiet(StoreNode& store, int regions) {
    for (int second = 0; second < 6 && QuietOn(store) != regions; ++second) RunFor(seconds(1));
    return QuietOn(store) == regions;
  }
  Timestamp HighestSafeTs() {
    return std::max({SafeTs(node(0), left_), SafeTs(node(1), left_), SafeTs(node(2), left_)});
  }
  // Whether the store's replica gets to the present within the documented 4 s, without going back.
  bool KeepsUp(StoreNode& store) {
    const Timestamp present = Now();
    Timestamp last = 0;
    const auto is_there = [&] {
      const Timestamp safe_ts = SafeTs(store, left_);
      EXPECT_GE(safe_ts, last);
      last = safe_ts;
      return safe_ts >= present;
    };
    return RunUntil(is_there, seconds(4));
  }
};

TEST_F(QuietRegionsTest, AllReplicasKeepUpAndTheRegionStaysQuietThroughItsReportsToPd) {
  for (const auto& store : cluster_->stores()) EXPECT_TRUE(KeepsUp(*store));
  for (int second = 0; second < 70; ++second) {
    RunFor(seconds(1));
    ASSERT_EQ(QuietOn(node(1)), 1) << second;
  }
  for (const auto& store : cluster_->stores()) EXPECT_TRUE(KeepsUp(*store));
}

TEST_F(QuietRegionsTest, ALockHoldsBackItsRegionAndNoOther) {
  Split(Key("f"));
  MoveLeader(Key("f"), node(1));
  MoveLeader(left_, node(1));
  ASSERT_TRUE(GetsQuiet(node(1), 2));
  const Txn txn = Begin(left_);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({left_}))));
  const Timestamp commit_ts = Now();
  EXPECT_FALSE(RunUntil([&] { return HighestSafeTs() >= commit_ts; }, seconds(5)));
  EXPECT_EQ(QuietOn(node(1)), 1);
  for (const auto& store : cluster_->stores()) EXPECT_GT(SafeTs(*store, Key("f")), commit_ts);
  ASSERT_TRUE(IsOk(Do(txn.Commit({left_}, commit_ts))));
  for (const auto& store : cluster_->stores()) EXPECT_TRUE(KeepsUp(*store));
  EXPECT_TRUE(GetsQuiet(node(1), 2));
}

TEST_F(QuietRegionsTest, ACommitThatIsOnlyInMemoryHoldsItBack) {
  HoldApply(node(1), true);
  const auto prewrite = Send(Begin(left_).OnePhase({left_}));
  RunFor(seconds(2));
  const Timestamp safe_ts = HighestSafeTs();
  HoldApply(node(1), false);
  EXPECT_LT(safe_ts, Await(prewrite).one_pc_commit_ts());
}

TEST_F(QuietRegionsTest, AFollowerThatMissesAnEntryGetsNoLaterTimestamp) {
  HoldApply(node(0), true);
  const Timestamp written = Put(left_, "new");
  RunFor(seconds(8));
  // It may also have taken over the region of the store that has stalled.
  EXPECT_GE(QuietOn(node(1)), 1);
  EXPECT_LT(SafeTs(node(0), left_), written);
  HoldApply(node(0), false);
  EXPECT_TRUE(KeepsUp(node(0)));
}

// Its rounds go on and are answered, while its peer learns nothing of the election.
TEST_F(QuietRegionsTest, ADeposedLeaderLearnsOfItFromTheAnswers) {
  for (int worker = 0; worker < 4; ++worker)
    node(1).scheduler().HoldStage(absl::StrCat("raft-", worker), true);
  Leader(left_, &node(1));
  const Timestamp written = Put(left_, "new");
  RunFor(seconds(5));
  ASSERT_NE(ViewOn(node(1), left_)->peer->ready_term, 0u);
  EXPECT_GT(node(1).core().txns().guard().max_ts(), written);
  EXPECT_LT(SafeTs(node(1), left_), written);
}

TEST_F(QuietRegionsTest, AStoreThatIsCutOffHoldsNobodyBack) {
  CutOff(node(0));
  for (int round = 0; round < 3; ++round) {
    EXPECT_TRUE(KeepsUp(node(1)));
    EXPECT_TRUE(KeepsUp(node(2)));
  }
  cluster_->fabric().HealLinks();
  EXPECT_TRUE(KeepsUp(node(0)));
}

TEST_F(QuietRegionsTest, AStoreThatRestartsGetsANewRoster) {
  Restart(node(0));
  RunFor(seconds(3));
  EXPECT_TRUE(KeepsUp(node(0)));
  RunFor(seconds(3));
  EXPECT_GE(QuietOn(node(1)), 1);
  EXPECT_TRUE(KeepsUp(node(0)));
}

TEST_F(QuietRegionsTest, ANewLeaderContinuesIt) {
  const Timestamp before = HighestSafeTs();
  MoveLeader(left_, node(2));
  EXPECT_GE(HighestSafeTs(), before);
  for (const auto& store : cluster_->stores()) EXPECT_TRUE(KeepsUp(*store));
  EXPECT_TRUE(GetsQuiet(node(2), 2));
  EXPECT_EQ(QuietOn(node(1)), 0);
}

}  // namespace
}  // namespace flotilla::sim
