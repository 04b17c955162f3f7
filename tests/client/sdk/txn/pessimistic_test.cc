// Pessimistic locks: waiting, conflicts, deadlocks, heartbeats.
#include "tests/client/sdk/txn/txn_fixture.h"

namespace flotilla::client::testing {
namespace {

using PessimisticTest = TxnFixture;

TEST_F(PessimisticTest, ALockingReadWaitsAndReturnsTheNewestValue) {
  Transaction holder = Begin(kPessimistic, &other_);
  Transaction txn = Begin(kPessimistic);
  ASSERT_TRUE(GetForUpdate(holder, "a").ok() && holder.Put("a", "holder").ok());
  world_.executor.PostAfter(2500ms, [&] { holder.CommitAsync({}, [](const Committed&) {}); });
  EXPECT_EQ(Text(GetForUpdate(txn, "a")), "holder");
  EXPECT_EQ(world_.Sent<kvrpcpb::PessimisticLockRequest>().back().wake_up_mode(),
            kvrpcpb::WakeUpModeForceLock);
  EXPECT_EQ(Text(Scan(txn)), "a=holder");
  ASSERT_TRUE(txn.Put("a", "waiter").ok());
  EXPECT_EQ(Commit(txn)->mode, CommitMode::kOnePhase);
  EXPECT_EQ(All(), "a=waiter");
}

TEST_F(PessimisticTest, ABatchTakesOneRequestARegionUnlessAKeyHasChanged) {
  Given({"a", "b", "n"}, "1");
  Transaction txn = Begin(kPessimistic);
  EXPECT_EQ(Text(BatchGetForUpdate(txn, {"n", "c", "b", "a"})), "a=1 b=1 n=1");
  EXPECT_EQ(Text(GetForUpdate(txn, "c")), "none");
  EXPECT_EQ(world_.TakeCalls(), "Tso PessimisticLock PessimisticLock");
  Given({"v"}, "2");
  EXPECT_EQ(Text(BatchGetForUpdate(txn, {"u", "v", "w"})), "v=2");
  ASSERT_TRUE(txn.Put("v", "3").ok() && Commit(txn).ok());
  Settle();
  EXPECT_EQ(world_.LockCount(), 0u);
  EXPECT_EQ(All(), "a=1 b=1 n=1 v=3");
}

TEST_F(PessimisticTest, AWriteThatMayRestOnTheSnapshotConflictsWithANewerOne) {
  for (const int variant : {0, 1, 2}) {
    Transaction txn = variant == 0 ? Begin(kPessimistic) : Writing({"a"}, "lost", kPessimistic);
    Given({"a"}, "newer");
    if (variant == 0) Lock(txn, {"a"}).IgnoreError();
    if (variant == 1) GetForUpdate(txn, "a").IgnoreError();
    EXPECT_TRUE(IsConflict(Commit(txn).status())) << variant;
    Settle();
    EXPECT_EQ(world_.LockCount(), 0u);
  }
}

TEST_F(PessimisticTest, Scenario18HeartbeatsKeepALockUntilTheWaiterTimesOut) {
  Transaction holder = Begin(kPessimistic, &other_);
  ASSERT_TRUE(Lock(holder, {"a", "n"}).ok());
  for (const std::chrono::milliseconds timeout : {0ms, 8000ms}) {
    Transaction txn = Begin({.mode = TxnMode::kPessimistic, .lock_wait_timeout = timeout});
    const env::Instant start = world_.clock.Now();
    const absl::Status status = BatchGetForUpdate(txn, {"b", "n"}).status();
    ASSERT_TRUE(IsLockWaitTimeout(status)) << status;
    EXPECT_EQ(TxnErrorOf(status)->other_start_ts, holder.start_ts());
    EXPECT_GE(world_.clock.Now() - start, timeout);
    EXPECT_LT(world_.clock.Now() - start, timeout + 50ms);
    Settle();
    EXPECT_EQ(world_.LockCount(), 2u);
  }
  EXPECT_TRUE(Commit(holder).ok());
  Settle();
  world_.RunFor(5s);
  EXPECT_THAT(world_.TakeCalls(), Not(HasSubstr("HeartBeat")));
}

TEST_F(PessimisticTest, TheLocksOfACrashedClientExpire) {
  Transaction crashed = Begin(kPessimistic);
  ASSERT_TRUE(Lock(crashed, {"a", "n"}).ok());
  world_.Crash(client_);
  const env::Instant start = world_.clock.Now();
  Transaction txn = Begin(kPessimistic, &other_);
  EXPECT_TRUE(GetForUpdate(txn, "n").ok());
  EXPECT_LT(world_.clock.Now() - start, 3200ms);
}

TEST_F(PessimisticTest, ADeadlockHasItsWaitChainAndReleasesTheLocks) {
  Transaction txn = Begin(kPessimistic);
  ASSERT_TRUE(Lock(txn, {"a"}).ok());
  const std::vector<LockWait> chain = {{7, txn.start_ts(), "a"}, {txn.start_ts(), 7, "n"}};
  kvrpcpb::KeyError error;
  error.mutable_deadlock()->set_lock_ts(7);
  for (const LockWait& wait : chain) {
    auto& entry = *error.mutable_deadlock()->add_wait_chain();
    entry.set_txn(wait.waiter);
    entry.set_wait_for_txn(wait.holder);
    entry.set_key(world_.cluster.codec().ToRequestKey(wait.key));
  }
  world_.Inject("PessimisticLock", {.key_error = error});
  const absl::Status status = Lock(txn, {"n"});
  ASSERT_TRUE(IsDeadlock(status) && IsRetryable(status)) << status;
  EXPECT_EQ(TxnErrorOf(status)->wait_chain, chain);
  EXPECT_EQ(TxnErrorOf(status)->key, "n");
  const auto sent = world_.Sent<kvrpcpb::PessimisticLockRequest>();
  EXPECT_TRUE(sent.at(0).is_first_lock() && !sent.at(1).is_first_lock());
  Settle();
  EXPECT_EQ(world_.LockCount(), 0u);
}

TEST_F(PessimisticTest, RollbackAndDestructionReleaseTheLocks) {
  Transaction txn = Begin(kPessimistic);
  ASSERT_TRUE(Lock(txn, {"a", "n"}).ok() && Rollback(txn).ok());
  EXPECT_EQ(world_.LockCount(), 0u);
  bool is_locked = false;
  Begin(kPessimistic).LockAsync({"a", "n"}, {}, [&](absl::Status done) { is_locked = done.ok(); });
  Settle();
  EXPECT_TRUE(is_locked);
  EXPECT_EQ(world_.LockCount(), 0u);
}

TEST_F(PessimisticTest, AWriteThatIsRefusedDuringALockingCallFailsTheCommit) {
  Transaction txn = Writing({"a"}, "1", kPessimistic);
  txn.LockAsync({"a"}, {}, [](const absl::Status&) {});
  EXPECT_TRUE(absl::IsFailedPrecondition(txn.Put("b", "1")));
  Settle();
  EXPECT_TRUE(absl::IsFailedPrecondition(Commit(txn).status()));
  EXPECT_EQ(world_.LockCount(), 0u);
}

TEST_F(PessimisticTest, Scenario42ALockThatADelayedRequestTookAgainDoesNotCount) {
  Transaction txn = Begin(kPessimistic);
  world_.Inject("PessimisticLock", {Loss::kDelayed});
  ASSERT_EQ(Text(GetForUpdate(txn, "a")), "none");
  // As after its TTL, which leaves no mark.
  const auto batch = world_.engine.NewBatch();
  batch->DeleteRange(engine::ColumnFamily::kLock, {});
  ASSERT_TRUE(world_.engine.Write(*batch).ok());
  Given({"a"}, "newer");
  world_.DeliverDelayed();
  ASSERT_EQ(world_.LockCount(), 1u);
  ASSERT_TRUE(txn.Put("a", "lost").ok());
  EXPECT_TRUE(IsLockLost(Commit(txn).status()));
  EXPECT_EQ(All(), "a=newer");
}

TEST_F(PessimisticTest, Scenario43ALockThatNamesAWrongPrimaryIsRemovedAlone) {
  Transaction txn = Begin(kPessimistic);
  ASSERT_TRUE(Lock(txn, {"a", "n"}).ok());
  kvrpcpb::KeyError error;
  error.mutable_primary_mismatch();
  world_.Inject("CheckTxnStatus", {.key_error = error});
  EXPECT_TRUE(Write({"n"}, "1", {}, &other_).ok());
  EXPECT_TRUE(History("a").lock.has_value());
}

TEST_F(PessimisticTest, APrewriteDoesNotWaitWhereItCouldDeadlock) {
  Transaction holder = Begin(kPessimistic, &other_);
  ASSERT_TRUE(Lock(holder, {"n"}).ok());
  const env::Instant start = world_.clock.Now();
  const absl::Status status = Write({"a", "n"}, "1").status();
  ASSERT_TRUE(IsConflict(status)) << status;
  EXPECT_EQ(TxnErrorOf(status)->other_start_ts, holder.start_ts());
  EXPECT_LT(world_.clock.Now() - start, 50ms);
}

TEST_F(PessimisticTest, ATransactionWhoseLockWasResolvedByForceCannotCommit) {
  for (const char* key : {"a", "n"}) {
    Transaction txn = Begin(kPessimistic);
    ASSERT_TRUE(Lock(txn, {"a", "n"}).ok());
    ASSERT_TRUE(txn.Put("a", "1").ok());
    const LockRecord lock = History(key).lock.value();
    const auto resolution = world_.Await<absl::StatusOr<LockResolution>>(
        [&](auto done) { other_.ResolveLockAsync(lock, ResolveWhen::kAlways, {}, done); });
    ASSERT_TRUE(resolution.value().is_resolved);
    EXPECT_FALSE(Commit(txn).ok()) << key;
    Settle();
    EXPECT_EQ(All(), "");
  }
}

TEST_F(PessimisticTest, ALockingReadIsHalvedUntilItsResponseFits) {
  const Names keys = {"a", "b", "c", "d"};
  Given(keys, std::string(400, 'v'));
  world_.max_answer_bytes = 1000;
  Transaction txn = Begin(kPessimistic);
  EXPECT_EQ(BatchGetForUpdate(txn, keys).value().size(), 4u);
  EXPECT_EQ(world_.Sent<kvrpcpb::PessimisticLockRequest>().size(), 3u);
}

TEST_F(PessimisticTest, ALockingReadStopsAtTheLimitOfTheBuffer) {
  Given({"a", "n", "x"}, std::string(5000, 'v'));
  Transaction txn = Begin({.mode = TxnMode::kPessimistic, .max_buffer_bytes = 4000});
  EXPECT_TRUE(absl::IsResourceExhausted(BatchGetForUpdate(txn, {"a", "n", "x"}).status()));
  EXPECT_EQ(world_.Sent<kvrpcpb::PessimisticLockRequest>().size(), 1u);
}

TEST_F(PessimisticTest, ACausalCommitAsksPdIfALockIsAboveItsStart) {
  TxnOptions options = kPessimistic;
  options.causal_consistency = true;
  for (const bool is_overwritten : {false, true}) {
    Transaction txn = Begin(options);
    if (is_overwritten) Given({"a"}, "newer");
    ASSERT_TRUE(GetForUpdate(txn, "a").ok());
    Settle();
    ASSERT_TRUE(Commit(txn).ok());
    EXPECT_EQ(world_.TakeCalls(), is_overwritten ? "Tso Prewrite" : "Prewrite");
  }
}

}  // namespace
}  // namespace flotilla::client::testing
