// Reads beside commits whose timestamps the store chooses, at leaders and followers.
#include "tests/sim/scenarios/txn_cluster.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

TEST_F(TxnClusterTest, S23_ReadWaitsForAPrewriteThatHasChosenItsTimestamp) {
  const Timestamp before = Put(left_, "old");
  Put(Key("b"), "old");
  HoldApply(node(1), true);
  const auto one_phase = Send(Begin(left_).OnePhase({left_}));
  const auto async = Send(Begin(Key("b")).AsyncPrewrite({Key("b")}));
  const Timestamp version = Now();
  const auto get = Send(Get(left_, version));
  const auto get_async = Send(Get(Key("b"), version));
  const auto scan = Send(Scan(Key(""), version));
  RunFor(milliseconds(500));
  EXPECT_EQ(get->answers + get_async->answers + scan->answers, 0);
  EXPECT_EQ(ValueIn(Do(Get(left_, before))), "old") << "a read below the commit does not wait";
  EXPECT_EQ(ValueIn(Do(Get(Key("c"), version))), kAbsent) << "nor does one of another key";
  HoldApply(node(1), false);
  EXPECT_LE(Await(one_phase).one_pc_commit_ts(), version);
  EXPECT_LE(Await(async).min_commit_ts(), version);
  EXPECT_EQ(ValueIn(Await(get)), "new");
  EXPECT_EQ(ValueIn(Await(get_async)), kLocked);
  ASSERT_EQ(Await(scan).pairs_size(), 2);
  EXPECT_EQ(scan->response.pairs(0).value(), "new");
  EXPECT_TRUE(scan->response.pairs(1).error().has_locked());
}

TEST_F(TxnClusterTest, ReadThatWaitsForAPrewriteEndsAtItsDeadline) {
  Put(left_, "old");
  HoldApply(node(1), true);
  Send(Begin(left_).OnePhase({left_}));
  const auto get = Send(Within(250, Get(left_, Now())));
  const env::Instant sent = now();
  EXPECT_TRUE(Await(get).has_region_error());
  EXPECT_NEAR(env::Seconds(now() - sent), 0.26, 0.011);
}

TEST_F(TxnClusterTest, ReadThatWaitsForAPrewriteIsSentOnWhenTheLeaderStepsDown) {
  Put(left_, "old");
  CutOff(node(1));
  Send(Begin(left_).OnePhase({left_}));
  const auto get = Send(Get(left_, Now()));
  ASSERT_TRUE(RunUntil([&] { return !ViewOn(node(1), left_)->IsLedHere(); }));
  RunFor(milliseconds(200));
  EXPECT_TRUE(get->response.region_error().has_not_leader());
}

TEST_F(TxnClusterTest, S32_CommitIsAboveAReadAtTheFormerLeader) {
  HoldRounds(node(0));
  // The store has led the region before.
  MoveLeader(left_, node(0));
  Put(left_, "old");
  MoveLeader(left_, node(1));
  const Txn txn = Begin(left_);
  const Timestamp version = Now();
  ASSERT_EQ(ValueIn(Do(Get(left_, version))), "old");
  MoveLeader(left_, node(0));
  EXPECT_GT(Do(txn.AsyncPrewrite({left_})).min_commit_ts(), version);
}

TEST_F(TxnClusterTest, S32_CommitIsAboveAReadOfARegionThatWasMergedIn) {
  HoldRounds(node(1));
  Put(left_, "old");
  const Txn txn = Begin(right_);
  const Timestamp version = Now();
  ASSERT_EQ(ValueIn(Do(Get(right_, version))), kAbsent);
  const uint64_t term = ViewOn(node(1), left_)->peer->term;
  BeginMerge(right_, left_);
  ASSERT_TRUE(RunUntil([&] { return IsOneRegion(left_, right_); }));
  ASSERT_EQ(ViewOn(node(1), right_)->peer->ready_term, term);
  EXPECT_GT(Do(txn.AsyncPrewrite({right_})).min_commit_ts(), version);
}

TEST_F(TxnClusterTest, S32_CommitIsAboveAReadBeforeARestart) {
  const Txn txn = Begin(left_);
  const Timestamp version = Now();
  ASSERT_EQ(ValueIn(Do(Get(left_, version))), kAbsent);
  Restart(node(1));
  HoldRounds(node(1));
  MoveLeader(left_, node(1));
  EXPECT_GT(Do(txn.OnePhase({left_})).one_pc_commit_ts(), version);
}

TEST_F(TxnClusterTest, S32_NewLeaderWithoutPdFallsBackToTwoPhases) {
  const Txn txn = Begin(left_);
  // Otherwise it would reach PD through another store.
  for (const auto& store : cluster_->stores())
    cluster_->Cut(store->host(), cluster_->pd().front()->host());
  MoveLeader(left_, node(0));
  kvrpcpb::PrewriteRequest request = txn.OnePhase({left_});
  request.set_max_commit_ts(kMaxTimestamp - 1);
  const kvrpcpb::PrewriteResponse response = Do(request);
  EXPECT_TRUE(IsOk(response));
  EXPECT_EQ(response.one_pc_commit_ts() + response.min_commit_ts(), 0u);
  EXPECT_TRUE(IsOk(Do(txn.Commit({left_}, Now()))));
}

TEST_F(TxnClusterTest, S32_AClientWithoutMaxCommitTsIsAskedToRetryInsteadOfFallingBack) {
  const Txn txn = Begin(left_);
  cluster_->Cut(node(0).host(), cluster_->pd().front()->host());
  MoveLeader(left_, node(0));
  EXPECT_TRUE(Ask(node(0), txn.AsyncPrewrite({left_})).has_region_error());
  EXPECT_EQ(LocksOn(node(0)), 0u);
  MoveLeader(left_, node(1));
  EXPECT_GT(Do(txn.AsyncPrewrite({left_})).min_commit_ts(), txn.start_ts);
}

TEST_F(TxnClusterTest, AScanWhoseEndIsBeforeItsStartIsEmpty) {
  Put(Key("b"), "value");
  kvrpcpb::ScanRequest request = Scan(Key("c"), Now());
  request.set_end_key(Key("a"));
  const kvrpcpb::ScanResponse response = Do(request, left_);
  EXPECT_TRUE(IsOk(response));
  EXPECT_EQ(response.pairs_size(), 0);
}

TEST_F(TxnClusterTest, S33_ReadOfTheNewestValueSeesAnAnsweredCommit) {
  Put(left_, "old");
  Put(left_, "one phase");
  EXPECT_EQ(ValueIn(Ask(node(1), Get(left_, kMaxTimestamp))), "one phase");
  EXPECT_EQ(ValueIn(Ask(node(0), FollowerGet(left_, kMaxTimestamp))), "one phase");
  // An async commit is answered when its locks are written, so not even the primary's is ignored.
  const Txn txn = Begin(left_);
  const Timestamp commit_ts = Do(txn.AsyncPrewrite({left_})).min_commit_ts();
  EXPECT_EQ(ValueIn(Do(Get(left_, kMaxTimestamp))), kLocked);
  ASSERT_TRUE(IsOk(Do(txn.Resolve(commit_ts), left_)));
  EXPECT_EQ(ValueIn(Do(Get(left_, kMaxTimestamp))), "new");
  const Timestamp later = Put(left_, "later");
  EXPECT_LE(later, Now()) << "such reads do not raise the max-read timestamp";
}

TEST_F(TxnClusterTest, S36_TimestampFromTheFutureIsRefusedAndChangesNothing) {
  constexpr Timestamp kYear2100 = Timestamp{4'102'444'800'000} << 18;
  const Txn txn = Begin(left_);
  const auto get = Ask(node(1), Get(left_, kYear2100));
  EXPECT_THAT(get.region_error().message(), HasSubstr("invalid max_ts update"));
  EXPECT_TRUE(Ask(node(0), FollowerGet(left_, kYear2100)).has_region_error());
  const auto status = Ask(node(1), txn.CheckStatus(kYear2100));
  EXPECT_THAT(status.region_error().message(), HasSubstr("invalid max_ts update"));
  const Timestamp commit_ts = Put(left_, "new");
  EXPECT_LE(commit_ts, Now());
}

TEST_F(TxnClusterTest, S53_FollowerReadWaitsForAPrewriteAtTheLeader) {
  Put(left_, "old");
  // So the entry is above the read index.
  HoldLogsBeside(node(1), true);
  const auto prewrite = Send(Begin(left_).AsyncPrewrite({left_}));
  const Timestamp version = Now();
  const auto get = Send(node(0), FollowerGet(left_, version));
  RunFor(milliseconds(200));
  EXPECT_EQ(get->answers, 0);
  HoldLogsBeside(node(1), false);
  EXPECT_LE(Await(prewrite).min_commit_ts(), version);
  EXPECT_EQ(ValueIn(Await(get)), kLocked);
}

TEST_F(TxnClusterTest, S53_CommitIsAboveAFollowerRead) {
  HoldRounds(node(1));
  Put(left_, "old");
  const Txn txn = Begin(left_);
  const Timestamp version = Now();
  EXPECT_EQ(ValueIn(Ask(node(0), FollowerGet(left_, version))), "old");
  EXPECT_GT(Do(txn.OnePhase({left_})).one_pc_commit_ts(), version);
}

TEST_F(TxnClusterTest, S54_StaleReadAboveTheSafeTimestampIsRefused) {
  const Timestamp written = Put(left_, "old");
  for (const auto& store : cluster_->stores()) {
    ASSERT_TRUE(RunUntil([&] { return SafeTs(*store, left_) >= written; }, seconds(3)));
    EXPECT_EQ(ValueIn(Ask(*store, StaleGet(left_, written))), "old");
    const Timestamp version = Now();
    const Timestamp max_ts = store->core().txns().guard().max_ts();
    ASSERT_LT(max_ts, version);
    const errorpb::Error error = Ask(*store, StaleGet(left_, version)).region_error();
    EXPECT_EQ(error.data_is_not_ready().safe_ts(), SafeTs(*store, left_));
    EXPECT_EQ(store->core().txns().guard().max_ts(), max_ts);
  }
}

TEST_F(TxnClusterTest, S57_ReadAtTheGcSafePointIsServedAndBelowItRefused) {
  const Timestamp first = Put(left_, "old");
  const Timestamp second = Put(left_, "new");
  node(1).core().txns().safe_points().RaiseGc(second);
  EXPECT_EQ(ValueIn(Do(Get(left_, second))), "new");
  EXPECT_THAT(Do(Get(left_, first)).error().abort(), ::testing::StartsWith("SnapshotTooOld"));
}

TEST_F(TxnClusterTest, FollowerThatLagsKeepsItsSafeTimestamp) {
  HoldApply(node(0), true);
  const Timestamp written = Put(left_, "new");
  RunFor(seconds(4));
  EXPECT_GE(SafeTs(node(2), left_), written);
  EXPECT_LT(SafeTs(node(0), left_), written);
  HoldApply(node(0), false);
  ASSERT_TRUE(RunUntil([&] { return SafeTs(node(0), left_) >= written; }, seconds(3)));
  EXPECT_EQ(ValueIn(Ask(node(0), StaleGet(left_, written))), "new");
}

TEST_F(TxnClusterTest, SafeTimestampStaysBelowACommitThatIsNotApplied) {
  Put(left_, "old");
  HoldApply(node(1), true);
  const auto prewrite = Send(Begin(left_).OnePhase({left_}));
  RunFor(seconds(3));
  const Timestamp safe_ts = SafeTs(node(1), left_);
  HoldApply(node(1), false);
  EXPECT_LT(safe_ts, Await(prewrite).one_pc_commit_ts());
}

TEST_F(TxnClusterTest, S55_DeposedLeaderPublishesNoSafeTimestamp) {
  Put(left_, "old");
  // Without ticks it does not step down.
  node(1).scheduler().HoldStage("raft-ticker", true);
  CutOff(node(1));
  StoreNode& leader = Leader(left_, &node(1));
  const Timestamp written = Put(left_, "new");
  RunFor(seconds(3));
  EXPECT_LT(SafeTs(node(1), left_), written);
  // Now the others answer its calls, though no Raft message passes.
  cluster_->fabric().HealLinks();
  RunFor(seconds(4));
  ASSERT_NE(ViewOn(node(1), left_)->peer->ready_term, 0u);
  EXPECT_GT(node(1).core().txns().guard().max_ts(), written);
  EXPECT_TRUE(Ask(node(1), StaleGet(left_, written)).region_error().has_data_is_not_ready());
  EXPECT_EQ(ValueIn(Ask(leader, StaleGet(left_, written))), "new");
}

TEST_F(TxnClusterTest, S56_SafeTimestampOfAJoinedRegionIsBelowTheLocksOfItsSource) {
  const Txn txn = Begin(right_);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({right_}))));
  const Timestamp commit_ts = Now();
  RunFor(seconds(3));
  ASSERT_GT(SafeTs(node(0), left_), commit_ts);
  BeginMerge(right_, left_);
  const auto is_too_high = [&] {
    return std::max({SafeTs(node(0), right_), SafeTs(node(1), right_), SafeTs(node(2), right_)}) >=
           commit_ts;
  };
  EXPECT_FALSE(RunUntil(is_too_high, seconds(4)));
  ASSERT_TRUE(IsOneRegion(left_, right_));
  EXPECT_EQ(SafeTs(node(0), right_), txn.start_ts - 1);
  ASSERT_TRUE(IsOk(Do(txn.Commit({right_}, commit_ts))));
  ASSERT_TRUE(RunUntil([&] { return SafeTs(node(0), right_) >= commit_ts; }, seconds(3)));
  EXPECT_EQ(ValueIn(Ask(node(0), StaleGet(right_, commit_ts))), "new");
}

TEST_F(TxnClusterTest, FollowersOfAHibernatedRegionServeStaleReadsAndStayHibernated) {
  Put(left_, "old");
  const auto all_hibernated = [&] {
    return std::ranges::all_of(cluster_->stores(), [](const auto& store) {
      return Metric(*store, "flotilla_raft_groups_resting") == 3;
    });
  };
  for (int second = 0; second < 60 && !all_hibernated(); ++second) RunFor(seconds(1));
  for (int round = 0; round < 3; ++round) {
    ASSERT_TRUE(all_hibernated());
    const Timestamp version = Now();
    RunFor(milliseconds(2100));
    for (const auto& store : cluster_->stores()) {
      EXPECT_EQ(ValueIn(Ask(*store, StaleGet(left_, version))), "old");
    }
  }
  EXPECT_TRUE(all_hibernated());
}

TEST_F(TxnClusterTest, StoreSafeTimestampIsTheLeastOfTheRegionsInTheRange) {
  const auto safe_ts = [this](const std::string& start, const std::string& end) {
    kvrpcpb::StoreSafeTSRequest request;
    request.mutable_key_range()->set_start_key(start);
    request.mutable_key_range()->set_end_key(end);
    kvrpcpb::StoreSafeTSResponse response;
    node(0).core().txns().api().GetStoreSafeTS(request, &response, [](const absl::Status&) {});
    return response.safe_ts();
  };
  EXPECT_EQ(safe_ts("", ""), 0u) << "not known so soon after a split";
  const Txn txn = Begin(right_);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({right_}))));
  ASSERT_TRUE(IsOk(Do(Begin(left_).Lock(left_))));
  const Timestamp locked = Now();
  RunFor(seconds(3));
  EXPECT_EQ(safe_ts("", ""), txn.start_ts - 1);
  EXPECT_GT(safe_ts(Key(""), Key("m")), locked) << "pessimistic locks do not hold it back";
}

}  // namespace
}  // namespace flotilla::sim
