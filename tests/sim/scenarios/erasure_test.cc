// The rule for erasing a range: it takes nothing that a transaction needs, and no older snapshot
// gets a short answer.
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
