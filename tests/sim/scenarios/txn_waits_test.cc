// Waiting for pessimistic locks, and deadlocks across stores.
#include <farmhash.h>

#include <algorithm>
#include <tuple>
#include <vector>

#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST_F(TxnClusterTest, S47_DeadlockAcrossStoresIsReportedWithItsChain) {
  const Txn a = Begin(left_);
  const Txn b = Begin(right_);
  ASSERT_TRUE(IsOk(Do(a.Lock(left_))));
  ASSERT_TRUE(IsOk(Do(b.Lock(right_))));
  kvrpcpb::PessimisticLockRequest tagged = a.Lock(right_);
  tagged.mutable_context()->set_resource_group_tag("statement of a");
  const auto first = Send(tagged);
  RunFor(milliseconds(20));
  const env::Instant closed = now();
  const kvrpcpb::Deadlock deadlock = ErrorOf(Do(b.Lock(left_))).deadlock();
  EXPECT_LT(now() - closed, milliseconds(100));
  EXPECT_EQ(deadlock.lock_ts(), a.start_ts);
  EXPECT_EQ(deadlock.lock_key(), left_);
  EXPECT_EQ(deadlock.deadlock_key(), right_);
  EXPECT_EQ(deadlock.deadlock_key_hash(), util::Fingerprint64("p", 1));
  ASSERT_EQ(deadlock.wait_chain_size(), 2);
  const auto& older = deadlock.wait_chain(0);
  const auto& newer = deadlock.wait_chain(1);
  EXPECT_EQ(std::tuple(older.txn(), older.wait_for_txn(), older.key()),
            std::tuple(a.start_ts, b.start_ts, right_));
  EXPECT_EQ(std::tuple(newer.txn(), newer.wait_for_txn(), newer.key()),
            std::tuple(b.start_ts, a.start_ts, left_));
  EXPECT_EQ(older.resource_group_tag(), "statement of a");
  EXPECT_EQ(Metric(node(1), "flotilla_txn_deadlocks_total"), 1);
  ASSERT_TRUE(IsOk(Do(b.Unlock({right_}))));
  EXPECT_TRUE(ErrorOf(Await(first)).has_conflict()) << "there is one victim";
  EXPECT_TRUE(IsOk(Do(tagged)));
}

TEST_F(TxnClusterTest, S47_DeadlockThatANewHolderCausesIsReported) {
  const Txn holder = Begin(left_);
  const Txn a = Begin(Key("b"));
  const Txn b = Begin(right_);
  ASSERT_TRUE(IsOk(Do(holder.Lock(left_))));
  ASSERT_TRUE(IsOk(Do(b.Lock(right_))));
  const auto a_left = Send(a.ForceLock(left_));
  const auto a_right = Send(a.ForceLock(right_));
  const auto b_left = Send(b.ForceLock(left_));
  RunFor(milliseconds(100));
  ASSERT_EQ(a_left->answers + a_right->answers + b_left->answers, 0);
  ASSERT_TRUE(IsOk(Do(holder.Unlock({left_}))));
  RunFor(milliseconds(100));
  EXPECT_TRUE(IsOk(Await(a_left)));
  EXPECT_EQ(ErrorOf(b_left->response).deadlock().lock_ts(), a.start_ts);
  ASSERT_EQ(b_left->response.results_size(), 1);
  EXPECT_EQ(b_left->response.results(0).type(), kvrpcpb::LockResultFailed);
}

TEST_F(TxnClusterTest, WaitThatIsOverIsNoPartOfADeadlock) {
  const Txn a = Begin(left_);
  const Txn b = Begin(right_);
  ASSERT_TRUE(IsOk(Do(a.Lock(left_))));
  ASSERT_TRUE(IsOk(Do(b.Lock(right_))));
  const auto waiting = Send(a.Lock(right_));
  RunFor(milliseconds(50));
  ASSERT_TRUE(IsOk(Do(b.Unlock({right_}))));
  ASSERT_TRUE(ErrorOf(Await(waiting)).has_conflict());
  ASSERT_TRUE(IsOk(Do(a.Lock(right_))));
  EXPECT_TRUE(ErrorOf(Do(b.Lock(left_, 200))).has_locked());
}

TEST_F(TxnClusterTest, S48_DeadlockIsFoundWithinTwoSecondsAfterTheDetectorDies) {
  const Txn a = Begin(left_);
  const Txn b = Begin(right_);
  ASSERT_TRUE(IsOk(Do(a.Lock(left_))));
  ASSERT_TRUE(IsOk(Do(b.Lock(right_))));
  std::vector calls = {Send(a.Lock(right_))};
  RunFor(milliseconds(300));
  Kill(node(0));
  const env::Instant died = now();
  calls.push_back(Send(b.Lock(left_)));
  int deadlocks = 0;
  while (deadlocks == 0 && now() < died + seconds(10)) {
    RunFor(milliseconds(1));
    for (auto& call : calls) {
      if (call->answers == 0) continue;
      deadlocks += ErrorOf(call->response).has_deadlock() ? 1 : 0;
      if (deadlocks == 0) call = Send(call->request);
    }
  }
  EXPECT_EQ(deadlocks, 1);
  EXPECT_LT(env::Millis(now() - died), 2000);
}

TEST_F(TxnClusterTest, S49_ForceLockServesAHundredWaitersOldestFirst) {
  std::vector<Txn> txns;
  txns.reserve(100);
  for (int i = 0; i < 100; ++i) txns.push_back(Begin(left_));
  const Txn holder = Begin(left_);
  ASSERT_TRUE(IsOk(Do(holder.Prewrite({left_}))));
  std::vector<Call<kvrpcpb::PessimisticLockRequest>> calls(txns.size());
  for (size_t i = 0; i < txns.size(); ++i) {
    const size_t shuffled = (i * 37 + 11) % txns.size();
    calls[shuffled] = Send(txns[shuffled].ForceLock(left_));
  }
  RunFor(milliseconds(50));
  EXPECT_EQ(Metric(node(1), "flotilla_txn_lock_waiters"), 100);
  Timestamp commit_ts = Now();
  ASSERT_TRUE(IsOk(Do(holder.Commit({left_}, commit_ts))));
  for (size_t i = 0; i < txns.size(); ++i) {
    ASSERT_TRUE(IsOk(Await(calls[i]))) << i;
    const auto is_answered = [](const auto& call) { return call->answers != 0; };
    ASSERT_EQ(static_cast<size_t>(std::ranges::count_if(calls, is_answered)), i + 1);
    ASSERT_EQ(calls[i]->response.results(0).locked_with_conflict_ts(), commit_ts);
    txns[i].for_update_ts = commit_ts;
    kvrpcpb::PrewriteRequest prewrite = txns[i].PessimisticPrewrite({left_});
    prewrite.set_try_one_pc(true);
    commit_ts = Do(prewrite).one_pc_commit_ts();
  }
  EXPECT_EQ(Records(left_).writes_size(), 101);
}

TEST_F(TxnClusterTest, S49_ForceLockWaiterKeepsItsPlaceForAMomentAfterATimeout) {
  for (const bool comes_back : {true, false}) {
    const std::string key = Key(comes_back ? "a" : "b");
    const Txn holder = Begin(key);
    const Txn older = Begin(key);
    const Txn younger = Begin(key);
    ASSERT_TRUE(IsOk(Do(holder.Lock(key))));
    ASSERT_TRUE(ErrorOf(Do(older.ForceLock(key))).has_locked());
    const auto waiting = Send(younger.ForceLock(key));
    ASSERT_TRUE(IsOk(Do(holder.Unlock({key}))));
    RunFor(milliseconds(100));
    ASSERT_EQ(waiting->answers, 0);
    if (comes_back) {
      ASSERT_TRUE(IsOk(Do(older.ForceLock(key))));
      ASSERT_TRUE(IsOk(Do(older.Unlock({key}))));
    }
    ASSERT_TRUE(RunUntil([&] { return waiting->answers != 0; }, milliseconds(200)));
    EXPECT_TRUE(IsOk(waiting->response));
  }
}

TEST_F(TxnClusterTest, S49_NoneOfAHundredWaitersStarvesInTheNormalMode) {
  const Txn holder = Begin(left_);
  ASSERT_TRUE(IsOk(Do(holder.Prewrite({left_}))));
  std::vector<std::pair<Txn, Call<kvrpcpb::PessimisticLockRequest>>> waiting;
  for (int i = 0; i < 100; ++i) {
    const Txn txn = Begin(left_);
    waiting.emplace_back(txn, Send(txn.Lock(left_)));
  }
  const env::Instant begun = now();
  ASSERT_TRUE(IsOk(Do(holder.Commit({left_}, Now()))));
  const auto is_answered = [](const auto& waiter) { return waiter.second->answers != 0; };
  while (!waiting.empty() && now() < begun + seconds(10)) {
    ASSERT_TRUE(RunUntil([&] { return std::ranges::any_of(waiting, is_answered); }));
    const auto next = std::ranges::find_if(waiting, is_answered);
    auto& [txn, call] = *next;
    if (IsOk(call->response)) {
      ASSERT_TRUE(IsOk(Do(txn.PessimisticPrewrite({left_}))));
      ASSERT_TRUE(IsOk(Do(txn.Commit({left_}, Now()))));
      waiting.erase(next);
      continue;
    }
    ASSERT_EQ(ErrorOf(call->response).conflict().reason(), kvrpcpb::WriteConflict::PessimisticRetry)
        << call->response.ShortDebugString();
    txn.for_update_ts = Now();
    call = Send(txn.Lock(left_));
  }
  EXPECT_EQ(Records(left_).writes_size(), 101);
}

TEST_F(TxnClusterTest, OthersAreWokenSoonIfTheFirstWaiterDoesNotComeBack) {
  const Txn holder = Begin(left_);
  ASSERT_TRUE(IsOk(Do(holder.Prewrite({left_}))));
  const auto first = Send(Begin(left_).Lock(left_));
  const auto second = Send(Begin(left_).Lock(left_));
  const Timestamp commit_ts = Now();
  ASSERT_TRUE(IsOk(Do(holder.Commit({left_}, commit_ts))));
  const kvrpcpb::WriteConflict conflict = ErrorOf(Await(first)).conflict();
  EXPECT_EQ(conflict.conflict_ts(), holder.start_ts);
  EXPECT_EQ(conflict.conflict_commit_ts(), commit_ts);
  const env::Instant woken = now();
  EXPECT_TRUE(ErrorOf(Await(second)).has_conflict());
  EXPECT_NEAR(env::Seconds(now() - woken), 0.025, 0.006);
}

TEST_F(TxnClusterTest, S50_WaitThatIsRequestedTwiceIsAnsweredOnceEach) {
  for (const bool forces : {false, true}) {
    const Txn holder = Begin(left_);
    const Txn txn = Begin(left_);
    ASSERT_TRUE(IsOk(Do(holder.Lock(left_))));
    const auto request = forces ? txn.ForceLock(left_) : txn.Lock(left_);
    const std::vector calls = {Send(request), Send(request)};
    RunFor(milliseconds(50));
    ASSERT_TRUE(IsOk(Do(holder.Unlock({left_}))));
    for (const env::Duration time : {milliseconds(50), milliseconds(1500)}) {
      RunFor(time);
      for (const auto& call : calls) {
        EXPECT_EQ(call->answers, 1);
        EXPECT_TRUE(forces ? IsOk(call->response) : !IsOk(call->response));
        EXPECT_EQ(ErrorOf(call->response).has_conflict(), !forces);
      }
    }
    ASSERT_TRUE(IsOk(Do(txn.Unlock({left_}))));
  }
}

TEST_F(TxnClusterTest, LockWaitEndsAtItsTimeoutAndAfterASecondAtTheLatest) {
  const Txn holder = Begin(left_);
  ASSERT_TRUE(IsOk(Do(holder.Lock(left_))));
  const Txn txn = Begin(left_);
  for (const auto& [asked_ms, waited_ms] :
       {std::pair(-1, 0), {200, 200}, {0, 1000}, {50'000, 1000}}) {
    const env::Instant sent = now();
    const kvrpcpb::LockInfo lock = ErrorOf(Do(txn.Lock(left_, asked_ms))).locked();
    EXPECT_GE(now() - sent, milliseconds(waited_ms));
    EXPECT_LE(now() - sent, milliseconds(waited_ms + 15));
    EXPECT_EQ(lock.lock_version(), holder.start_ts);
    EXPECT_EQ(lock.duration_to_last_update_ms(), 0u) << "the holder has not changed";
  }
}

TEST_F(TxnClusterTest, TimeoutTellsHowLongAgoTheLockChangedHands) {
  const Txn holder = Begin(left_);
  const Txn heir = Begin(left_);
  ASSERT_TRUE(IsOk(Do(holder.Lock(left_))));
  const auto first = Send(heir.ForceLock(left_));
  const auto second = Send(Begin(left_).ForceLock(left_));
  RunFor(milliseconds(800));
  ASSERT_TRUE(IsOk(Do(holder.Unlock({left_}))));
  EXPECT_TRUE(IsOk(Await(first)));
  const kvrpcpb::LockInfo lock = ErrorOf(Await(second)).locked();
  EXPECT_EQ(lock.lock_version(), heir.start_ts);
  EXPECT_NEAR(static_cast<double>(lock.duration_to_last_update_ms()), 200, 15);
}

TEST_F(TxnClusterTest, WaitersAreSentOnWhenTheirRegionChanges) {
  ASSERT_TRUE(IsOk(Do(Begin(left_).Lock(left_))));
  const Txn txn = Begin(left_);
  auto waiting = Send(txn.Lock(left_));
  Split(Key("c"));
  RunFor(milliseconds(20));
  EXPECT_TRUE(waiting->response.region_error().has_epoch_not_match());
  MoveLeader(left_, node(1));
  waiting = Send(txn.Lock(left_));
  RunFor(milliseconds(20));
  MoveLeader(left_, node(0));
  RunFor(milliseconds(20));
  EXPECT_TRUE(waiting->response.region_error().has_not_leader());
}

TEST_F(TxnClusterTest, StoreThatStopsAnswersAllThatWait) {
  ASSERT_TRUE(IsOk(Do(Begin(left_).Lock(left_))));
  const auto for_lock = Send(Begin(left_).Lock(left_));
  Put(Key("b"), "old");
  HoldApply(node(1), true);
  const auto for_apply = Send(Begin(Key("b")).OnePhase({Key("b")}));
  const auto for_latch = Send(Begin(Key("b")).Prewrite({Key("b")}));
  const auto for_commit = Send(Get(Key("b"), Now()));
  RunFor(milliseconds(50));
  Kill(node(1));
  EXPECT_TRUE(for_lock->response.has_region_error());
  EXPECT_TRUE(for_apply->response.has_region_error());
  EXPECT_TRUE(for_latch->response.has_region_error());
  EXPECT_TRUE(for_commit->response.has_region_error());
}

}  // namespace
}  // namespace flotilla::sim
