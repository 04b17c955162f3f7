// Locks that their clients have left behind, resolved on request or by the stores themselves.
#include "store/kv/txn_api.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t kShortTtlMs = 1000;

TEST_F(TxnClusterTest, S19_ResolveLockWithoutKeysResolvesTenThousandLocksAndNoOthers) {
  Keys keys;
  for (int i = 10'000; i < 20'000; ++i) keys.push_back(Key("a" + std::to_string(i)));
  const Txn txn = Begin(keys.front());
  ASSERT_TRUE(IsOk(Do(txn.Prewrite(keys))));
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({right_}))));
  const std::string others = Key("a15000+");
  ASSERT_TRUE(IsOk(Do(Begin(others).Prewrite({others}))));
  ASSERT_TRUE(IsOk(Do(txn.Resolve(Now()), left_)));
  // It is a follower of the other region, and applies that lock later.
  EXPECT_TRUE(RunUntil([this] { return LocksOn(node(1)) == 2; }, seconds(2)));
  EXPECT_EQ(Metric(node(1), "flotilla_txn_locks_resolved_total"), 10'000);
  EXPECT_EQ(Read(keys.front()), "new");
  EXPECT_EQ(Read(keys.back()), "new");
  EXPECT_EQ(Read(others), kLocked);
  EXPECT_EQ(Read(right_), kLocked) << "it is in another region";
}

TEST_F(TxnClusterTest, ResolveLockWithoutKeysPassesOverALockThatGoesMeanwhile) {
  const Txn txn = Begin(left_);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({left_}))));
  ASSERT_TRUE(IsOk(Do(txn.Lock(Key("b")))));
  HoldApply(node(1), true);
  Send(txn.Unlock({Key("b")}));
  const auto resolve = Send(node(1), txn.Resolve(Now()), left_);
  RunFor(milliseconds(50));
  HoldApply(node(1), false);
  EXPECT_TRUE(IsOk(Await(resolve)));
  EXPECT_EQ(Read(left_), "new");
}

TEST_F(TxnClusterTest, ResolveLockWithoutKeysOrKeyspaceIdFindsTheLocksOfAnyKeyspace) {
  for (const std::string& key : {Key("a", 0), left_}) {
    const Txn txn = Begin(key);
    ASSERT_TRUE(IsOk(Do(txn.Prewrite({key}))));
    kvrpcpb::ResolveLockRequest request = txn.Resolve(0);
    Address(Leader(key), key, *request.mutable_context());
    request.mutable_context()->clear_keyspace_id();
    EXPECT_TRUE(IsOk(Do(request, key)));
    EXPECT_EQ(Read(key), kAbsent);
  }
}

TEST_F(TxnClusterTest, APessimisticPrewriteMayCarryTheActionsOfTheWholeTransaction) {
  const Txn txn = Begin(left_);
  ASSERT_TRUE(IsOk(Do(txn.Lock(left_))));
  kvrpcpb::PrewriteRequest request = txn.PessimisticPrewrite({left_, right_});
  request.mutable_mutations()->RemoveLast();
  EXPECT_TRUE(IsOk(Do(request)));
  EXPECT_TRUE(IsOk(Do(txn.Commit({left_}, Now()))));
}

TEST_F(TxnClusterTest, PessimisticRollbackWithoutKeysLeavesPrewrittenLocks) {
  const Txn txn = Begin(left_);
  for (const char* name : {"a", "b", "c"}) ASSERT_TRUE(IsOk(Do(txn.Lock(Key(name)))));
  ASSERT_TRUE(IsOk(Do(txn.PessimisticPrewrite({Key("b")}))));
  ASSERT_TRUE(IsOk(Do(txn.Unlock({}), left_)));
  EXPECT_EQ(LocksOn(node(1)), 1u);
  EXPECT_EQ(Read(Key("b")), kLocked);
}

TEST_F(TxnClusterTest, StoresCommitExpiredLocksWhosePrimaryIsCommitted) {
  // A V1 transaction too: the stores' own requests must have the client's form.
  for (const Keys& keys : {Keys{left_, right_}, Keys{"a", "z"}}) {
    const Txn txn = Begin(keys[0], kShortTtlMs);
    for (const std::string& key : keys) ASSERT_TRUE(IsOk(Do(txn.Prewrite({key}))));
    const Timestamp commit_ts = Now();
    ASSERT_TRUE(IsOk(Do(txn.Commit({keys[0]}, commit_ts))));
    ASSERT_TRUE(HasNoLocks());
    EXPECT_EQ(ValueIn(Do(Get(keys[1], commit_ts - 1))), kAbsent);
    EXPECT_EQ(ValueIn(Do(Get(keys[1], commit_ts))), "new");
  }
}

TEST_F(TxnClusterTest, StoresRollBackExpiredLocksWhosePrimaryIsLockedOrMissing) {
  const Txn locked = Begin(left_, kShortTtlMs);
  for (const std::string& key : {left_, right_}) ASSERT_TRUE(IsOk(Do(locked.Prewrite({key}))));
  const Txn missing = Begin(Key("b"), kShortTtlMs);
  ASSERT_TRUE(IsOk(Do(missing.Prewrite({Key("q")}))));
  ASSERT_TRUE(HasNoLocks());
  EXPECT_TRUE(Do(locked.Commit({left_}, Now())).error().has_txn_lock_not_found());
  EXPECT_TRUE(ErrorOf(Do(missing.Prewrite({Key("b")}))).has_conflict());
  for (const std::string& key : {left_, right_, Key("q")}) EXPECT_EQ(Read(key), kAbsent);
}

TEST_F(TxnClusterTest, StoresCommitACompleteAsyncTransactionAtItsGreatestTimestamp) {
  const Txn txn = Begin(left_, kShortTtlMs);
  const Timestamp lower = Do(txn.AsyncPrewrite({left_}, {Key("b"), right_})).min_commit_ts();
  ASSERT_TRUE(IsOk(Do(txn.AsyncPrewrite({Key("b")}))));
  ASSERT_EQ(Read(right_), kAbsent);
  const Timestamp commit_ts = Do(txn.AsyncPrewrite({right_})).min_commit_ts();
  ASSERT_GT(commit_ts, lower);
  ASSERT_TRUE(HasNoLocks());
  for (const std::string& key : {left_, Key("b"), right_}) {
    EXPECT_EQ(ValueIn(Do(Get(key, commit_ts - 1))), kAbsent);
    EXPECT_EQ(ValueIn(Do(Get(key, commit_ts))), "new");
  }
}

TEST_F(TxnClusterTest, StoresRollBackAnAsyncTransactionThatIsIncompleteOrFellBack) {
  const Txn incomplete = Begin(left_, kShortTtlMs);
  ASSERT_TRUE(IsOk(Do(incomplete.AsyncPrewrite({left_, Key("b")}, {Key("b"), right_}))));
  const Txn fell_back = Begin(Key("c"), kShortTtlMs);
  ASSERT_TRUE(IsOk(Do(fell_back.AsyncPrewrite({Key("c")}, {Key("q")}))));
  ASSERT_TRUE(IsOk(Do(fell_back.Prewrite({Key("q")}))));
  ASSERT_TRUE(HasNoLocks());
  EXPECT_TRUE(ErrorOf(Do(incomplete.AsyncPrewrite({right_}))).has_conflict());
  for (const char* name : {"a", "b", "c", "p", "q"}) EXPECT_EQ(Read(Key(name)), kAbsent);
}

TEST_F(TxnClusterTest, StoresRemoveExpiredPessimisticLocks) {
  const Txn txn = Begin(left_, kShortTtlMs);
  for (const char* name : {"a", "p", "q"}) ASSERT_TRUE(IsOk(Do(txn.Lock(Key(name)))));
  ASSERT_TRUE(IsOk(Do(Begin(Key("b"), kShortTtlMs).Lock(Key("r"))))) << "its primary is missing";
  ASSERT_TRUE(HasNoLocks());
  EXPECT_TRUE(IsOk(Do(Begin(right_).Lock(right_, -1))));
}

TEST_F(TxnClusterTest, StoresRemoveOnlyTheLockThatNamesAFormerPrimary) {
  const Txn failed = Begin(left_, kShortTtlMs);
  ASSERT_TRUE(IsOk(Do(failed.Lock(right_))));
  const Txn txn{failed.start_ts, Key("q"), 600'000, failed.start_ts};
  for (const std::string& key : {Key("q"), left_}) ASSERT_TRUE(IsOk(Do(txn.Prewrite({key}))));
  RunFor(seconds(6));
  EXPECT_FALSE(Records(right_).has_lock());
  const Timestamp commit_ts = Now();
  for (const std::string& key : {Key("q"), left_}) {
    EXPECT_TRUE(IsOk(Do(txn.Commit({key}, commit_ts))));
  }
}

TEST_F(TxnClusterTest, StoresLeaveATransactionWithHeartbeatsAlone) {
  const Txn txn = Begin(left_, kShortTtlMs);
  const Txn async = Begin(Key("b"), kShortTtlMs);
  for (const std::string& key : {left_, right_}) ASSERT_TRUE(IsOk(Do(txn.Prewrite({key}))));
  ASSERT_TRUE(IsOk(Do(txn.Lock(Key("q")))));
  ASSERT_TRUE(IsOk(Do(async.AsyncPrewrite({Key("b")}, {Key("r"), Key("s")}))));
  ASSERT_TRUE(IsOk(Do(async.AsyncPrewrite({Key("r")}))));
  const Timestamp commit_ts = Now();
  for (uint64_t second = 0; second < 8; ++second) {
    for (const Txn& alive : {txn, async}) {
      ASSERT_TRUE(IsOk(Do(alive.HeartBeat(second * 1000 + 2000))));
    }
    RunFor(seconds(1));
  }
  EXPECT_EQ(LocksOn(node(0)), 5u);
  EXPECT_EQ(Metric(node(2), "flotilla_txn_locks"), 3);
  EXPECT_NEAR(Metric(node(2), "flotilla_txn_oldest_lock_age_seconds"), 7.5, 0.7);
  EXPECT_TRUE(IsOk(Do(txn.Commit({left_}, commit_ts)))) << "its min_commit_ts was not raised";
  EXPECT_TRUE(IsOk(Do(async.AsyncPrewrite({Key("s")}))));
}

TEST_F(TxnClusterTest, StoresCheckMoreSecondariesThanFitIntoOneRequest) {
  Keys keys;
  for (int i = 0; i <= store::TxnApi::kMaxKeys; ++i) keys.push_back(Key("q" + std::to_string(i)));
  ASSERT_TRUE(IsOk(Do(Begin(left_, kShortTtlMs).AsyncPrewrite({left_}, keys))));
  ASSERT_TRUE(HasNoLocks());
  EXPECT_EQ(Read(left_), kAbsent);
}

class LockGraceTest : public TxnClusterTest {
 protected:
  void Adjust(Plan& plan) override { plan.pd.replica.schedule.gc = {}; }
};

TEST_F(LockGraceTest, ASlowCommitWithoutHeartbeatsSucceedsAndAnAbandonedOneIsRolledBack) {
  const Txn slow = Begin(left_, kShortTtlMs);
  const Txn abandoned = Begin(Key("b"), kShortTtlMs);
  for (const std::string& key : {Key("b"), Key("q")})
    ASSERT_TRUE(IsOk(Do(abandoned.Prewrite({key}))));
  ASSERT_TRUE(IsOk(Do(slow.Prewrite({right_}))));
  RunFor(seconds(20));
  ASSERT_TRUE(IsOk(Do(slow.Prewrite({left_})))) << "its primary comes late";
  RunFor(seconds(20));
  EXPECT_EQ(LocksOn(node(0)), 4u);
  ASSERT_TRUE(IsOk(Do(slow.Commit({left_}, Now()))));
  RunFor(seconds(3));
  EXPECT_EQ(Read(right_), "new") << "a decided transaction gets no grace";
  ASSERT_TRUE(HasNoLocks());
  EXPECT_EQ(Read(Key("q")), kAbsent);
}

TEST_F(LockGraceTest, TheGraceCountsFromTheLastHeartbeat) {
  const Txn txn = Begin(left_, kShortTtlMs);
  for (const std::string& key : {left_, right_}) ASSERT_TRUE(IsOk(Do(txn.Prewrite({key}))));
  ASSERT_TRUE(IsOk(Do(txn.HeartBeat(20'000))));
  RunFor(seconds(55));
  EXPECT_TRUE(IsOk(Do(txn.Commit({left_}, Now()))));
}

TEST_F(LockGraceTest, AnExpiredLockIsRolledBackOnceARequestWaitsForIt) {
  const Txn holder = Begin(left_, kShortTtlMs);
  for (const std::string& key : {left_, right_}) ASSERT_TRUE(IsOk(Do(holder.Prewrite({key}))));
  RunFor(seconds(5));
  ASSERT_EQ(LocksOn(node(0)), 2u);
  // Each request waits for a second, and this client resolves no locks.
  const Txn waiter = Begin(right_);
  int requests = 1;
  while (requests < 5 && !IsOk(Do(waiter.Lock(right_)))) ++requests;
  EXPECT_LT(requests, 5);
  EXPECT_TRUE(Do(holder.Commit({left_}, Now())).error().has_txn_lock_not_found());
}

class SmallEntriesTest : public TxnClusterTest {
 protected:
  void Adjust(Plan& plan) override { plan.store.core.kv.max_entry_bytes = 64 << 10; }
  static Keys LongKeys() {
    Keys keys;
    for (int i = 100; i < 300; ++i) keys.push_back(Key(std::to_string(i) + std::string(400, 'k')));
    return keys;
  }
};

TEST_F(SmallEntriesTest, StoresCommitMoreLocksThanFitIntoOneEntry) {
  const Txn txn = Begin(right_, kShortTtlMs);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({right_}))));
  for (const std::string& key : LongKeys()) ASSERT_TRUE(IsOk(Do(txn.Prewrite({key}))));
  ASSERT_TRUE(IsOk(Do(txn.Commit({right_}, Now()))));
  ASSERT_TRUE(HasNoLocks());
  EXPECT_EQ(Read(LongKeys().back()), "new");
}

TEST_F(SmallEntriesTest, StoresRemoveMorePessimisticLocksThanFitIntoOneEntry) {
  const Txn txn = Begin(right_, kShortTtlMs);
  for (const std::string& key : LongKeys()) ASSERT_TRUE(IsOk(Do(txn.Lock(key))));
  EXPECT_TRUE(HasNoLocks());
}

}  // namespace
}  // namespace flotilla::sim
