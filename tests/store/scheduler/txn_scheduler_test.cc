#include "store/scheduler/txn_scheduler.h"

#include <gtest/gtest.h>

#include <chrono>
#include <list>

#include "tests/store/kv/direct_txns.h"

namespace flotilla::store {
namespace {

// Transaction 10 held the key for so long that the waits of 20 and 30 ended, and has released it.
class LongLockWaitTest : public ::testing::Test {
 protected:
  struct Call {
    kvrpcpb::PessimisticLockRequest request;
    kvrpcpb::PessimisticLockResponse response;
    bool is_answered = false;

    bool HasLock() const { return is_answered && response.errors().empty(); }
  };

  void SetUp() override {
    ASSERT_TRUE(Lock(10).HasLock());
    const Call& older = Lock(20);
    const Call& younger = Lock(30);
    Pass(TxnApi::kMaxLockWait + std::chrono::milliseconds(20));
    ASSERT_TRUE(older.is_answered && !older.HasLock());
    ASSERT_TRUE(younger.is_answered && !younger.HasLock());
    Unlock(10);
  }
  void TearDown() override { txns_.scheduler.Stop(); }

  const Call& Lock(txn::Timestamp start_ts) {
    Call& call = calls_.emplace_back();
    region_.FillContext(call.request.mutable_context());
    call.request.add_mutations()->set_key("k");
    call.request.mutable_mutations(0)->set_op(kvrpcpb::PessimisticLock);
    call.request.set_primary_lock("k");
    call.request.set_start_version(start_ts);
    call.request.set_for_update_ts(start_ts);
    call.request.set_wake_up_mode(kvrpcpb::WakeUpModeForceLock);
    txns_.api.KvPessimisticLock(call.request, &call.response,
                                {[&call](const absl::Status&) { call.is_answered = true; }});
    return call;
  }
  void Unlock(txn::Timestamp start_ts) {
    kvrpcpb::PessimisticRollbackRequest request;
    region_.FillContext(request.mutable_context());
    request.add_keys("k");
    request.set_start_version(start_ts);
    request.set_for_update_ts(start_ts);
    kvrpcpb::PessimisticRollbackResponse response;
    bool is_answered = false;
    txns_.api.KVPessimisticRollback(request, &response, [&](const auto&) { is_answered = true; });
    Pass(std::chrono::milliseconds(5));
    ASSERT_TRUE(is_answered);
  }
  void Pass(env::Duration time) {
    for (const env::Instant end = region_.clock.Now() + time; region_.clock.Now() < end;) {
      region_.clock.Advance(std::chrono::milliseconds(1));
      region_.published->lease.Extend(Term(6), region_.clock.Now() + std::chrono::seconds(1));
      txns_.scheduler.RunOnce();
    }
  }

  DirectRegion region_{ApiVersion::kV1Transactional};
  DirectTxns txns_{&region_};
  std::list<Call> calls_;
};

TEST_F(LongLockWaitTest, S49_TheOlderWaiterIsFirstAlthoughItReturnsLater) {
  const Call& younger = Lock(30);
  Pass(std::chrono::milliseconds(100));
  EXPECT_FALSE(younger.is_answered);
  const Call& older = Lock(20);
  Pass(std::chrono::milliseconds(50));
  EXPECT_TRUE(older.HasLock());
  EXPECT_FALSE(younger.is_answered);
  Unlock(20);
  EXPECT_TRUE(younger.HasLock());
}

TEST_F(LongLockWaitTest, AWaiterThatDoesNotReturnLosesItsPlace) {
  const Call& younger = Lock(30);
  Pass(LockWaits::kPlaceKept + 2 * TxnScheduler::kWakeDelay);
  EXPECT_TRUE(younger.HasLock());
  Pass(LockWaits::kPlaceKept);
  EXPECT_FALSE(txns_.scheduler.next_deadline().has_value());
}

}  // namespace
}  // namespace flotilla::store
