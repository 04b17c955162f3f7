// Locks, skipping locked keys, and transactions and feeds in coroutines.
#include <future>

#include "flotilla/client/async_txn.h"
#include "flotilla/client/change_stream.h"
#include "flotilla/client/lease_lock.h"
#include "flotilla/client/txn_runner.h"
#include "tests/client/application/application.h"
#include "tests/support/await.h"

namespace flotilla::client {
namespace {

using CoordinationTest = ApplicationTest;

TEST_F(CoordinationTest, ALockHasOneHolderAndItsTokensGrow) {
  absl::StatusOr<LeaseLock> first =
      LeaseLock::Acquire(raw_, "lock", {.lease = std::chrono::minutes(5)});
  ASSERT_TRUE(first.ok() && first->IsHeld());
  const uint64_t token = first->token();
  EXPECT_THAT(LeaseLock::Acquire(raw_, "lock").status(), Fails(Code::kAborted, "-pid"));
  EXPECT_THAT(LeaseLock::Acquire(raw_, "lock", {.lease = {}}).status(),
              Fails(Code::kInvalidArgument, "lease"));
  first = absl::CancelledError("");
  LeaseLock second = Must(LeaseLock::Acquire(raw_, "lock", {.lease = std::chrono::minutes(5)}));
  EXPECT_GT(second.token(), token);
  EXPECT_TRUE(second.Release().ok());
  EXPECT_FALSE(second.IsHeld());
  EXPECT_EQ(Must(raw_.Get("lock")), std::nullopt);
}

TEST_F(CoordinationTest, ATransactionSkipsLockedKeysAndCommitsTheOthers) {
  ASSERT_TRUE(transactions_.Run([](Transaction& txn) { return txn.Put("b", "free"); }).ok());
  Transaction holder = Must(transactions_.Begin(kPessimistic));
  ASSERT_TRUE(holder.BatchGetForUpdate({"a", "c"}).ok());
  const auto work = [](Transaction& txn) {
    // The first key would have been the primary.
    for (const char* key : {"a", "b", "c"}) {
      const absl::StatusOr<TryResult> job = txn.TryGetForUpdate(key);
      if (!job.ok()) return job.status();
      EXPECT_EQ(job->is_acquired, key[0] == 'b');
      if (job->is_acquired) txn.Put(key, *job->value + " and taken").IgnoreError();
    }
    return absl::OkStatus();
  };
  ASSERT_TRUE(
      transactions_.Run(work, {.mode = TxnMode::kPessimistic, .commit_mode = CommitMode::kTwoPhase})
          .ok());
  EXPECT_EQ(Must(transactions_.Get("b")), "free and taken");
  ASSERT_TRUE(holder.Put("a", "kept").ok());
  EXPECT_TRUE(holder.Commit().ok());
  EXPECT_THAT(Must(transactions_.Begin()).TryGetForUpdate("a").status(),
              Fails(Code::kFailedPrecondition, "kPessimistic"));
}

Task<absl::Status> Increment(AsyncTransaction txn) {
  const auto value = co_await txn.Get("count");
  if (!value.ok()) co_return value.status();
  co_return txn->Put("count", std::to_string(std::stoi(value->value_or("0")) + 1));
}

TEST_F(CoordinationTest, CoroutinesRetryTheirConflicts) {
  std::vector<std::future<absl::StatusOr<CommitResult>>> runs(8);
  for (auto& run : runs) run = AsyncTxnClient(transactions_).Run(Increment).Future();
  for (auto& run : runs) EXPECT_TRUE(run.get().ok());
  EXPECT_EQ(Must(transactions_.Get("count")), "8");
}

TEST_F(CoordinationTest, AStoppedTransactionHasNoEffect) {
  Transaction holder = Must(transactions_.Begin(kPessimistic));
  ASSERT_TRUE(holder.GetForUpdate("held").ok());
  std::stop_source stop;
  std::promise<void> has_locked;
  const auto body = [&has_locked](AsyncTransaction txn) -> Task<absl::Status> {
    (co_await txn.GetForUpdate("own")).IgnoreError();
    txn->Put("own", "stopped").IgnoreError();
    has_locked.set_value();
    co_return (co_await txn.GetForUpdate("held")).status();
  };
  auto run = AsyncTxnClient(transactions_).Run(body, kPessimistic, stop.get_token()).Future();
  has_locked.get_future().wait();
  stop.request_stop();
  EXPECT_TRUE(absl::IsCancelled(run.get().status()));
  ASSERT_TRUE(holder.Rollback().ok());
  EXPECT_EQ(Must(Must(transactions_.Begin(kPessimistic)).GetForUpdate("own")), std::nullopt);
}

TEST_F(CoordinationTest, ADestroyedTransactionStopsWaitingAndFreesItsLocks) {
  TxnOptions patient = kPessimistic;
  patient.lock_wait_timeout = std::chrono::hours(1);
  Transaction holder = Must(transactions_.Begin(patient));
  ASSERT_TRUE(holder.GetForUpdate("held").ok());
  std::future<absl::StatusOr<RawClient::Value>> wait;
  {
    Transaction waiter = Must(transactions_.Begin(patient));
    ASSERT_TRUE(waiter.GetForUpdate("own").ok());
    wait = AsyncTransaction(waiter).GetForUpdate("held").Future();
  }
  EXPECT_THAT(wait.get().status(), Fails(Code::kCancelled, "destroyed"));
  EXPECT_TRUE(Must(transactions_.Begin(patient)).GetForUpdate("own").ok());
}

TEST_F(CoordinationTest, ALeaseEndsWithItsKeyspace) {
  std::promise<void> lost;
  LeaseLock lock = Must(LeaseLock::Acquire(raw_, "lock", {.lease = std::chrono::seconds(30)}));
  lock.OnLost([&lost] { lost.set_value(); });
  ASSERT_TRUE(admin_.DeleteKeyspace(options_.keyspace).ok());
  std::chrono::milliseconds last = lock.TimeLeft();
  ASSERT_TRUE(Await(std::chrono::minutes(1), [&] {
    const std::chrono::milliseconds left = lock.TimeLeft();
    if (left.count() > 0) last = left;
    return left.count() == 0;
  }));
  EXPECT_GT(last, std::chrono::seconds(2)) << "it has not simply run out";
  EXPECT_EQ(lost.get_future().wait_for(std::chrono::minutes(1)), std::future_status::ready);
}

Task<absl::StatusOr<std::string>> NextKey(ChangeStream& stream, std::stop_token stop = {}) {
  while (true) {
    const absl::StatusOr<Changes> changes = co_await stream.Next(stop);
    if (!changes.ok()) co_return changes.status();
    if (!changes->events.empty()) co_return changes->events.front().key;
  }
}

TEST_F(CoordinationTest, AStreamLosesNothingWhenAWaitIsStopped) {
  WatchOptions options;
  options.after = Must(transactions_.CurrentTimestamp());
  ChangeStream stream = Must(ChangeStream::Open(transactions_, options));
  std::stop_source stop;
  auto stopped = NextKey(stream, stop.get_token()).Future();
  stop.request_stop();
  EXPECT_TRUE(absl::IsCancelled(stopped.get().status()));
  ClientTxnRunner runner(transactions_);
  ASSERT_TRUE(runner.Run([](TxnOperations& txn) { return txn.Put("new", "1"); }, {}).ok());
  EXPECT_EQ(Must(NextKey(stream).Future().get()), "new");
  EXPECT_TRUE(
      runner.Watch(options, [](const Changes& changes) { return changes.events.empty(); }).ok());
  options.feed = "named";
  EXPECT_THAT(ChangeStream::Open(transactions_, options).status(),
              Fails(Code::kInvalidArgument, "feed"));
}

}  // namespace
}  // namespace flotilla::client
