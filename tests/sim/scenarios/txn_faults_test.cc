// Transactional commands while leaders change, regions split and merge, and stores die.
#include "common/base/proto_text.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST_F(TxnClusterTest, S16_RaisedMinCommitTimestampSurvivesTheLeader) {
  const Txn txn = Begin(left_);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({left_}))));
  const Timestamp commit_ts = Now();
  const Timestamp version = Now();
  ASSERT_EQ(Do(txn.CheckStatus(version)).action(), kvrpcpb::MinCommitTSPushed);
  Kill(node(1));
  EXPECT_GT(Do(txn.Commit({left_}, commit_ts)).error().commit_ts_expired().min_commit_ts(),
            version);
  EXPECT_TRUE(IsOk(Do(txn.Commit({left_}, Now()))));
}

TEST_F(TxnClusterTest, S26_CheckSecondaryLocksOfAMovedRegionIsARegionError) {
  const Txn txn = Begin(right_);
  ASSERT_TRUE(IsOk(Do(txn.AsyncPrewrite({left_}))));
  kvrpcpb::CheckSecondaryLocksRequest request = txn.CheckSecondaries({left_});
  EXPECT_TRUE(Ask(node(0), request).region_error().has_not_leader());
  EXPECT_TRUE(Ask(node(1), txn.CheckSecondaries({left_, right_})).has_region_error());
  EXPECT_TRUE(Ask(node(1), txn.CheckSecondaries({left_, ""})).has_region_error());
  Address(node(1), left_, *request.mutable_context());
  Split(Key("c"));
  EXPECT_TRUE(Ask(node(1), request).region_error().has_epoch_not_match());
  EXPECT_EQ(Do(txn.CheckSecondaries({left_})).locks_size(), 1);
}

TEST_F(TxnClusterTest, S26_CheckSecondaryLocksWhoseMarkIsNotCommittedIsARegionError) {
  const Txn txn = Begin(right_);
  Put(Key("b"), "renews the lease");
  CutOff(node(1));
  const auto late = Send(node(1), Within(300, txn.CheckSecondaries({Key("c")})));
  const auto lost = Send(node(1), txn.CheckSecondaries({left_}));
  EXPECT_TRUE(Await(late).has_region_error());
  Leader(left_, &node(1));
  ASSERT_TRUE(IsOk(Do(txn.AsyncPrewrite({left_}))));
  cluster_->HealLinks();
  EXPECT_TRUE(Await(lost).has_region_error());
}

TEST_F(TxnClusterTest, S26_DeposedLeaderDoesNotShowLocksThatWereRolledBack) {
  const Txn txn = Begin(right_);
  ASSERT_TRUE(IsOk(Do(txn.AsyncPrewrite({left_}))));
  node(1).scheduler().Pause();
  CutOff(node(1));
  Leader(left_, &node(1));
  ASSERT_TRUE(IsOk(Do(txn.Rollback({left_}))));
  ASSERT_TRUE(ViewOn(node(1), left_)->IsLedHere());
  const auto check = Send(node(1), Within(5000, txn.CheckSecondaries({left_})));
  node(1).scheduler().Resume();
  EXPECT_TRUE(Await(check).has_region_error());
}

TEST_F(TxnClusterTest, S26_FullDiskRefusesNewValuesAndLetsTransactionsEnd) {
  const Txn committed = Begin(left_);
  const Txn rolled_back = Begin(Key("b"));
  const Txn pessimistic = Begin(Key("c"));
  const Txn late = Begin(right_);
  ASSERT_TRUE(IsOk(Do(committed.Prewrite({left_, Key("e")}))));
  ASSERT_TRUE(IsOk(Do(rolled_back.Prewrite({Key("b")}))));
  ASSERT_TRUE(IsOk(Do(pessimistic.Lock(Key("c")))));
  for (const auto& store : cluster_->stores()) {
    store->disk().files.SetCapacity(store->disk().files.TotalBytes());
  }
  RunFor(seconds(3));
  EXPECT_TRUE(Ask(Leader(left_), late.Prewrite({Key("d")})).region_error().has_disk_full());
  const Timestamp commit_ts = Now();
  EXPECT_TRUE(IsOk(Do(committed.Commit({left_}, commit_ts))));
  EXPECT_TRUE(IsOk(Do(committed.Resolve(commit_ts), left_)));
  EXPECT_TRUE(IsOk(Do(rolled_back.Rollback({Key("b")}))));
  EXPECT_TRUE(IsOk(Do(pessimistic.Unlock({Key("c")}))));
  EXPECT_TRUE(IsOk(Do(late.CheckSecondaries({Key("d")}))));
  EXPECT_TRUE(HasNoLocks());
  EXPECT_EQ(Read(Key("e")), "new");
  for (const auto& store : cluster_->stores()) store->disk().Heal();
  EXPECT_TRUE(ErrorOf(Do(late.AsyncPrewrite({Key("d")}))).has_conflict()) << "the mark is there";
}

TEST_F(TxnClusterTest, S34_OnePhaseCommitThatIsSentToTheNextLeaderHasOneTimestamp) {
  Put(Key("b"), "old");
  const kvrpcpb::PrewriteRequest request = Begin(left_).OnePhase({left_});
  HoldApply(node(1), true);
  const auto lost = Send(request);
  RunFor(milliseconds(50));
  const Timestamp version = Now();
  Kill(node(1));
  EXPECT_TRUE(lost->response.region_error().has_stale_command());
  ASSERT_EQ(ValueIn(Do(Get(left_, version))), "new");
  const Timestamp commit_ts = Do(request).one_pc_commit_ts();
  EXPECT_LE(commit_ts, version);
  const kvrpcpb::MvccInfo records = Records(left_);
  ASSERT_EQ(records.writes_size(), 1);
  EXPECT_EQ(records.writes(0).commit_ts(), commit_ts);
}

TEST_F(TxnClusterTest, S64_NextCommandWaitsForAnEntryWhoseDeadlineHasPassed) {
  const Txn first = Begin(left_);
  const Txn second = Begin(left_);
  HoldLogsBeside(node(1), true);
  EXPECT_TRUE(
      Ask(node(1), Within(100, first.Prewrite({left_}))).region_error().has_stale_command());
  EXPECT_TRUE(Ask(node(1), Within(100, second.Prewrite({left_}))).has_region_error());
  const auto next = Send(second.Prewrite({left_}));
  RunFor(milliseconds(300));
  EXPECT_EQ(next->answers, 0);
  HoldLogsBeside(node(1), false);
  EXPECT_EQ(ErrorOf(Await(next)).locked().lock_version(), first.start_ts);

  HoldLogsBeside(node(1), true);
  const auto commit = Ask(node(1), Within(100, first.Commit({left_}, Now())));
  EXPECT_TRUE(commit.region_error().has_undetermined_result());
  const auto rollback = Send(first.Rollback({left_}));
  RunFor(milliseconds(100));
  HoldLogsBeside(node(1), false);
  EXPECT_NE(Await(rollback).error().abort(), "");
  EXPECT_EQ(Read(left_), "new");
}

TEST_F(TxnClusterTest, S66_PrewriteBehindASplitIsRefusedWhole) {
  const Txn txn = Begin(left_);
  HoldApply(node(1), true);
  BeginSplit(Key("c"));
  RunFor(milliseconds(50));
  const auto prewrite = Send(txn.Prewrite({left_, Key("d")}));
  RunFor(milliseconds(50));
  ASSERT_EQ(prewrite->answers, 0);
  HoldApply(node(1), false);
  EXPECT_TRUE(Await(prewrite).region_error().has_epoch_not_match());
  EXPECT_EQ(LocksOn(node(1)), 0u);
  for (const std::string& key : {left_, Key("d")}) EXPECT_TRUE(IsOk(Do(txn.Prewrite({key}))));
}

TEST_F(TxnClusterTest, S66_CommitBehindAMergeIsRefusedWhole) {
  Put(right_, "old");
  const Txn txn = Begin(right_);
  HoldApply(node(2), true);
  BeginMerge(right_, left_);
  RunFor(milliseconds(50));
  const auto prewrite = Send(txn.OnePhase({right_, Key("q")}));
  RunFor(milliseconds(50));
  HoldApply(node(2), false);
  EXPECT_TRUE(Await(prewrite).has_region_error());
  ASSERT_TRUE(RunUntil([&] { return IsOneRegion(left_, right_); }));
  // Its latches and memory locks are gone from that store.
  MoveLeader(right_, node(2));
  EXPECT_EQ(Read(right_), "old");
  EXPECT_EQ(Read(Key("q")), kAbsent);
  EXPECT_NE(Do(txn.OnePhase({right_, Key("q")})).one_pc_commit_ts(), 0u);
}

TEST_F(TxnClusterTest, S67_LeaderThatReturnsDecidesOnlyAfterItsOldEntryIsApplied) {
  const Txn first = Begin(left_);
  const Txn second = Begin(Key("b"));
  const Txn third = Begin(Key("b"));
  HoldApply(node(1), true);
  Send(first.Prewrite({left_}));
  RunFor(milliseconds(50));
  MoveLeader(left_, node(0));
  ASSERT_TRUE(IsOk(Do(second.Prewrite({Key("b")}))));
  OfferLeadership(node(0), node(1), left_);
  ASSERT_TRUE(RunUntil([&] { return ViewOn(node(1), left_)->IsLedHere(); }));
  const auto on_own_entry = Send(node(1), third.Prewrite({left_}));
  const auto on_others_entry = Send(node(1), third.Prewrite({Key("b")}));
  RunFor(milliseconds(500));
  EXPECT_EQ(on_own_entry->answers + on_others_entry->answers, 0);
  HoldApply(node(1), false);
  for (const auto& [call, holder] : {std::pair(on_own_entry, first), {on_others_entry, second}}) {
    const auto response = Await(call).has_region_error() ? Do(call->request) : call->response;
    EXPECT_EQ(ErrorOf(response).locked().lock_version(), holder.start_ts);
  }
}

TEST_F(TxnClusterTest, S67_LatchesOfOverwrittenEntriesComeFree) {
  Put(Key("b"), "renews the lease");
  CutOff(node(1));
  Keys keys;
  // More entries than the next leaders append.
  for (char name = 'c'; name < 'l'; ++name) {
    keys.push_back(Key({&name, 1}));
    Send(node(1), Within(100, Begin(keys.back()).OnePhase({keys.back()})));
  }
  Leader(left_, &node(1));
  cluster_->HealLinks();
  MoveLeader(left_, node(1));
  EXPECT_EQ(Read(keys.back()), kAbsent);
  EXPECT_TRUE(IsOk(Ask(node(1), Begin(keys.back()).Prewrite(keys))));
}

TEST_F(TxnClusterTest, DeleteRangeIsOrderedWithTheCommitsAroundIt) {
  // Such a value is stored apart from its commit record.
  const std::string value(1000, 'v');
  const Txn before = Begin(left_);
  ASSERT_TRUE(IsOk(Do(before.Prewrite({left_}, value))));
  Put(Key("k"), "outside");
  const Timestamp commit_ts = Now();
  EXPECT_TRUE(Await(Send(DeleteRange(left_, Key("k")))).has_region_error());
  HoldApply(node(1), true);
  const auto commit = Send(before.Commit({left_}, commit_ts));
  const auto early = Send(Begin(Key("b")).OnePhase({Key("b")}));
  const auto deletion = Send(DeleteRange(left_, Key("k")));
  RunFor(milliseconds(50));
  HoldApply(node(1), false);
  EXPECT_TRUE(IsOk(Await(commit)));
  EXPECT_TRUE(IsOk(Await(early)));
  EXPECT_TRUE(IsOk(Await(deletion)));
  EXPECT_TRUE(IsOk(Do(Begin(Key("c")).OnePhase({Key("c")}))));
  for (const std::string& key : {left_, Key("b")}) EXPECT_EQ(OneLineText(Records(key)), "");
  EXPECT_EQ(Read(Key("c")), "new");
  EXPECT_EQ(Read(Key("k")), "outside");
}

}  // namespace
}  // namespace flotilla::sim
