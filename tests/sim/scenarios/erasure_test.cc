// The rule for erasing a range: it takes nothing that a transaction needs, and no older snapshot
// gets a short answer.
#include "tests/sim/fault/fault.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using ::testing::HasSubstr;

class ErasureTest : public TxnClusterTest {
 protected:
  kvrpcpb::DeleteRangeRequest Deletion() const { return DeleteRange(left_, Key("c")); }
};

TEST_F(ErasureTest, ItWaitsForARunningTransaction) {
  const Txn txn = Begin(right_);
  for (const std::string& key : {right_, left_}) ASSERT_TRUE(IsOk(Do(txn.Prewrite({key}))));
  EXPECT_THAT(Do(Deletion()).region_error().message(), HasSubstr("holds locks"));
  ASSERT_TRUE(IsOk(Do(txn.Commit({right_}, Now()))));
  // Its client has crashed, and the store does not wait for the lock to expire.
  EXPECT_TRUE(IsOk(Do(Deletion())));
  EXPECT_EQ(Read(left_), kAbsent);
  EXPECT_EQ(Read(right_), "new");
}

TEST_F(ErasureTest, ACommitWhosePrimaryKeyIsErasedKeepsItsOtherKeys) {
  const Txn txn = Begin(left_);
  for (const std::string& key : {left_, right_}) ASSERT_TRUE(IsOk(Do(txn.Prewrite({key}))));
  const Timestamp commit_ts = Now();
  ASSERT_TRUE(IsOk(Do(txn.Commit({left_}, commit_ts))));
  RunFor(std::chrono::seconds(1));
  Kill(node(2));
  ASSERT_TRUE(IsOk(Do(Deletion())));
  EXPECT_EQ(Read(right_), "new");
  EXPECT_TRUE(
      Ask(Leader(left_), txn.Commit({left_}, commit_ts)).region_error().has_undetermined_result());
}

TEST_F(ErasureTest, ItWaitsForALockThatOnlyADeadLeaderHasApplied) {
  for (const bool restarts : {false, true}) {
    MoveLeader(left_, node(1));
    MoveLeader(right_, node(2));
    const Txn txn = Begin(left_);
    const std::string value = restarts ? "second" : "first";
    ASSERT_TRUE(IsOk(Do(txn.Prewrite({left_}, value))));
    ASSERT_TRUE(IsOk(Do(txn.Prewrite({right_}, value))));
    // The followers learn of the commit only with the next message.
    Kill(node(2));
    ASSERT_TRUE(IsOk(Do(txn.Commit({left_}, Now()))));
    if (restarts) Restart(node(2));
    ASSERT_TRUE(IsOk(Do(Deletion())));
    EXPECT_EQ(Read(right_), value);
    if (!restarts) Restart(node(2));
  }
}

TEST_F(ErasureTest, KeysThatLookLikeThoseOfTidbGetTheSameCheck) {
  const std::string primary = Key("t\x80k");
  const Txn txn = Begin(primary);
  for (const std::string& key : {primary, left_}) ASSERT_TRUE(IsOk(Do(txn.Prewrite({key}))));
  ASSERT_TRUE(IsOk(Do(txn.Commit({primary}, Now()))));
  ASSERT_TRUE(IsOk(Do(DeleteRange(primary, Key("t\x80z")))));
  EXPECT_EQ(Read(left_), "new");
}

// A commit has its record in the erased range, and a lock that only one store has applied.
class HiddenLockTest : public ErasureTest {
 protected:
  void SetUp() override {
    ErasureTest::SetUp();
    // The stores have run for a while, and have responded to an earlier erasure.
    RunFor(std::chrono::minutes(1));
    Put(left_, "old");
    Put(right_, "old");
    ASSERT_TRUE(IsOk(Do(Deletion())));
    for (const auto& store : cluster_->stores()) ASSERT_TRUE(store->disk().engine.Flush().ok());
  }
  // The lock is written last only because a store's regions share the apply worker that is held.
  void CommitWithLockOn(StoreNode& leader) {
    const Txn txn = Begin(left_);
    ASSERT_TRUE(IsOk(Do(txn.Prewrite({left_}))));
    ASSERT_TRUE(IsOk(Do(txn.Commit({left_}, Now()))));
    for (const auto& store : cluster_->stores()) HoldApply(*store, store.get() != &leader);
    ASSERT_TRUE(IsOk(Ask(leader, txn.Prewrite({right_}))));
  }
  static void HoldStages(StoreNode& store, std::string_view prefix, bool hold) {
    for (const std::string_view name : store.scheduler().StageNames()) {
      if (name.starts_with(prefix)) store.scheduler().HoldStage(name, hold);
    }
  }
  void ExpectWholeCommitAfter(const Call<kvrpcpb::DeleteRangeRequest>& first) {
    for (const auto& store : cluster_->stores()) HoldStages(*store, "", false);
    cluster_->HealLinks();
    Await(first);
    ASSERT_TRUE(IsOk(Do(Deletion())));
    EXPECT_EQ(Read(right_), "new");
  }
};

TEST_F(HiddenLockTest, ADeposedLeaderDoesNotStandInForItsSilentSuccessor) {
  HoldStages(node(2), "raft-", true);
  Leader(right_, &node(2));
  MoveLeader(right_, node(0));
  CommitWithLockOn(node(0));
  ASSERT_NE(ViewOn(node(2), right_)->peer->ready_term.load(), 0u);
  cluster_->fabric().Cut(node(1).host(), node(0).host());
  const auto deletion = Send(Deletion());
  RunFor(std::chrono::seconds(3));
  ExpectWholeCommitAfter(deletion);
}

TEST_F(HiddenLockTest, AStoreMayReplayItsLogForAnyTime) {
  CommitWithLockOn(node(2));
  // A crash alone may keep some writes that were not flushed.
  engine::MemoryKvEngine flushed(&node(2).disk().files);
  flushed.CopyFlushed(node(2).disk().engine);
  Kill(node(2));
  node(2).disk().engine.CopyFlushed(flushed);
  Restart(node(2));
  HoldApply(node(2), true);
  RunFor(std::chrono::minutes(1));
  ASSERT_EQ(LocksOn(node(2)), 0u);
  const auto deletion = Send(Deletion());
  RunFor(std::chrono::seconds(3));
  ExpectWholeCommitAfter(deletion);
}

TEST_F(HiddenLockTest, ALockMayMoveToAStoreThatHasRespondedAlready) {
  CommitWithLockOn(node(2));
  HoldStages(node(2), "read-", true);
  const auto deletion = Send(Deletion());
  RunFor(std::chrono::milliseconds(20));
  for (const auto& store : cluster_->stores()) HoldApply(*store, false);
  MoveLeader(right_, node(0));
  pdpb::RegionHeartbeatResponse removal;
  removal.mutable_change_peer()->set_change_type(eraftpb::RemoveNode);
  *removal.mutable_change_peer()->mutable_peer() = ViewOn(node(2), right_)->self;
  RunFor(std::chrono::milliseconds(20));
  Instruct(*cluster_, *ViewOn(node(0), right_), removal);
  ASSERT_TRUE(RunUntil([&] { return ViewOn(node(2), right_) == nullptr; }));
  ASSERT_EQ(deletion->answers, 0);
  ExpectWholeCommitAfter(deletion);
}

TEST_F(ErasureTest, ItWakesNoOtherRegionEvenIfAStoreDoesNotRespond) {
  const auto rounds = [this] {
    return Metric(node(2), R"(flotilla_raft_reads_total{by="index"})");
  };
  Restart(node(0));
  for (const bool is_silent : {false, true}) {
    RunFor(std::chrono::minutes(1));
    Put(left_, "old");
    const double before = rounds();
    if (is_silent) cluster_->fabric().Cut(node(1).host(), node(0).host());
    EXPECT_TRUE(IsOk(Ask(node(1), Deletion())));
    EXPECT_EQ(rounds(), before);
  }
}

TEST_F(ErasureTest, AnAsyncCommitWhoseSecondaryKeyIsErasedKeepsItsPrimary) {
  const Txn txn = Begin(right_, /*ttl_ms=*/1000);
  const Timestamp first = Do(txn.AsyncPrewrite({right_}, {left_})).min_commit_ts();
  const Timestamp second = Do(txn.AsyncPrewrite({left_})).min_commit_ts();
  ASSERT_TRUE(IsOk(Do(txn.Commit({left_}, std::max(first, second)))));
  ASSERT_TRUE(IsOk(Do(Deletion())));
  EXPECT_EQ(Read(right_), "new");
}

TEST_F(ErasureTest, OlderTransactionsFailOnEveryReplicaAlsoAfterARestart) {
  Put(left_, "old");
  Put(Key("d"), "beside");
  const Txn older = Begin(left_);
  ASSERT_TRUE(IsOk(Do(Deletion())));
  for (const auto& store : cluster_->stores()) {
    MoveLeader(left_, *store);
    EXPECT_THAT(ValueIn(Do(Get(left_, older.start_ts))), HasSubstr("Replaced"));
    EXPECT_THAT(Do(Scan(Key(""), older.start_ts)).error().abort(), HasSubstr("Replaced"));
    EXPECT_EQ(ValueIn(Do(Get(Key("d"), older.start_ts))), "beside");
    EXPECT_TRUE(ErrorOf(Do(older.OnePhase({left_}))).has_conflict());
    EXPECT_THAT(ErrorOf(Do(older.Lock(left_))).abort(), HasSubstr("Replaced"));
    EXPECT_EQ(Read(left_), kAbsent);
    // Without a flush, the replay of the log would raise the safe point.
    for (const auto& each : cluster_->stores()) {
      ASSERT_TRUE(each->disk().engine.Flush().ok());
      Restart(*each);
    }
  }
}

}  // namespace
}  // namespace flotilla::sim
