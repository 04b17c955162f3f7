// Commits of decided transactions that wait for their region's next entry.
#include "store/scheduler/deferred_commits.h"

#include "common/base/request_sources.h"
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;

class DeferredCommitTest : public TxnClusterTest {
 protected:
  kvrpcpb::CommitRequest Decide(const std::string& key) {
    const Txn txn = Begin(key);
    kvrpcpb::CommitRequest commit = txn.Commit({key}, Do(txn.AsyncPrewrite({key})).min_commit_ts());
    commit.mutable_context()->set_request_source(kDecidedSource);
    return commit;
  }
  Call<kvrpcpb::CommitRequest> Defer(const std::string& key) {
    auto call = Send(Decide(key));
    RunFor(milliseconds(50));
    EXPECT_EQ(call->answers, 0) << "it is answered only once it is durable";
    return call;
  }
  uint64_t LastApplied() { return ViewOn(Leader(left_), left_)->peer->applying; }
};

TEST_F(DeferredCommitTest, ItSharesTheRegionsNextEntry) {
  const auto next = Begin(Key("b")).OnePhase({Key("b")});
  const auto commit = Defer(left_);
  const uint64_t before = LastApplied();
  EXPECT_TRUE(IsOk(Do(next)));
  EXPECT_EQ(commit->answers, 1);
  EXPECT_TRUE(IsOk(commit->response));
  EXPECT_EQ(LastApplied(), before + 1);
}

TEST_F(DeferredCommitTest, ItGoesAloneIfNoEntryComes) {
  const auto commit = Defer(left_);
  Put(right_, "in another region");
  EXPECT_EQ(Read(Key("b")), kAbsent);
  EXPECT_EQ(commit->answers, 0);
  RunFor(store::DeferredCommits::kMaxWait);
  EXPECT_EQ(commit->answers, 1);
  EXPECT_EQ(LocksOn(Leader(left_)), 0U);
}

TEST_F(DeferredCommitTest, ReadsOfItsKeysMeetNoLock) {
  Defer(left_);
  EXPECT_EQ(Read(left_), "new");
  Defer(Key("b"));
  const kvrpcpb::ScanResponse rows = Do(Scan(Key("b"), Now()));
  ASSERT_EQ(rows.pairs_size(), 1);
  EXPECT_EQ(rows.pairs(0).value(), "new");
  Defer(Key("c"));
  EXPECT_EQ(ValueIn(Ask(node(0), FollowerGet(Key("c"), Now()))), "new");
}

TEST_F(DeferredCommitTest, AWriterOfItsKeysMeetsNoLock) {
  Defer(left_);
  EXPECT_TRUE(IsOk(Do(Begin(left_).OnePhase({left_}, "newer"))));
  EXPECT_EQ(Read(left_), "newer");
}

TEST_F(DeferredCommitTest, ItDoesNotKeepAWaiterWaiting) {
  const kvrpcpb::CommitRequest request = Decide(left_);
  const auto waiter = Send(Begin(left_).Lock(left_));
  RunFor(milliseconds(10));
  ASSERT_EQ(waiter->answers, 0);
  Send(request);
  RunFor(milliseconds(50));
  EXPECT_EQ(waiter->answers, 1);
}

TEST_F(DeferredCommitTest, ItsClientIsSentToANewLeader) {
  const auto commit = Defer(left_);
  MoveLeader(left_, node(0));
  EXPECT_TRUE(Await(commit).has_region_error());
}

}  // namespace
}  // namespace flotilla::sim
