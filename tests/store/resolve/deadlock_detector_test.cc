#include "store/resolve/deadlock_detector.h"

#include <gtest/gtest.h>

#include <list>
#include <vector>

#include "common/base/coding.h"

namespace flotilla::store {
namespace {

// One store's waits, reported to the graph.
class DeadlockDetectorTest : public ::testing::Test {
 protected:
  using Chain = std::vector<txn::Timestamp>;

  LockWaits::Waiter& Wait(txn::Timestamp waiter, const std::string& key, txn::Timestamp holder,
                          bool holds_locks = true) {
    LockWaits::Waiter& added = waiters_.emplace_back();
    added.start_ts = waiter;
    added.holds_locks = holds_locks;
    added.until = now_ + std::chrono::seconds(1);
    kvrpcpb::LockInfo lock;
    lock.set_key(key);
    lock.set_lock_version(holder);
    waits_.Add(added, lock, now_);
    return added;
  }
  // The waiting transactions of the cycles found.
  Chain Report() {
    txnpb::DetectRequest request;
    txnpb::DetectResponse response;
    waits_.TakeChanges(now_, request);
    graph_.Update(request, now_, &response);
    Chain chain;
    for (const auto& cycle : response.cycles()) {
      for (const auto& edge : cycle.wait_chain()) chain.push_back(edge.txn());
    }
    return chain;
  }

  env::Instant now_ = env::Instant() + std::chrono::hours(1);
  std::list<LockWaits::Waiter> waiters_;
  LockWaits waits_{0};
  WaitForGraph graph_;
};

TEST_F(DeadlockDetectorTest, TheEdgeThatClosesACycleIsReportedLastAndNotAdded) {
  Wait(1, "b", 2);
  Wait(2, "c", 3);
  Wait(2, "e", 5);
  EXPECT_EQ(Report(), Chain{});
  Wait(3, "a", 1);
  EXPECT_EQ(Report(), (Chain{1, 2, 3}));
  EXPECT_EQ(graph_.size(), 3u);
}

TEST_F(DeadlockDetectorTest, AFirstLockIsNotReported) {
  Wait(1, "b", 2, /*holds_locks=*/false);
  EXPECT_FALSE(waits_.has_changes());
}

TEST_F(DeadlockDetectorTest, TheOldestWaiterIsWokenAndTheOthersWaitForIt) {
  const std::string key = EncodeMemcomparable("k");
  Wait(3, "k", 9);
  LockWaits::Waiter& oldest = Wait(2, "k", 9);
  EXPECT_EQ(Report(), Chain{});
  EXPECT_EQ(waits_.TakeFirst(key), nullptr) << "the lock is held";
  waits_.OnUnlocked(key, now_);
  EXPECT_EQ(waits_.TakeFirst(key), &oldest);
  waits_.OnLocked(key, 2, now_);
  Wait(9, "a", 3);
  EXPECT_EQ(Report(), Chain{}) << "3 no longer waits for 9";
  Wait(2, "b", 3);
  EXPECT_EQ(Report(), (Chain{3, 2}));
}

TEST_F(DeadlockDetectorTest, AnEdgeExpiresWithItsWait) {
  Wait(1, "b", 2);
  EXPECT_EQ(Report(), Chain{});
  now_ += std::chrono::seconds(3);
  Wait(2, "a", 1);
  EXPECT_EQ(Report(), Chain{});
  EXPECT_EQ(graph_.size(), 1u);
}

TEST_F(DeadlockDetectorTest, ANewDetectorIsToldEverythingAgain) {
  Wait(1, "b", 2);
  txnpb::DetectRequest lost;
  waits_.TakeChanges(now_, lost);
  waits_.ForgetReports();
  Wait(2, "a", 1);
  EXPECT_EQ(Report().size(), 2u);
}

}  // namespace
}  // namespace flotilla::store
