// What stores and the client do for feeds, in chosen races. "Failure N" is a line of the table in
// docs/internals/feed_internals.md.
#include "client/feed/feed.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/coding.h"
#include "common/base/history_keyspace.h"
#include "tests/sim/scenarios/feed_cluster.h"

namespace flotilla::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

TEST_F(FeedTest, Failure12AMergeDuringTheFirstScanLosesNothing) {
  for (const char* name : {"a", "b", "c", "d", "p", "q", "r", "s"}) Put(Key(name), "1");
  // It reads ahead by only a few keys.
  Open({.after = Now(), .with_contents = true, .piece_bytes = 1});
  RunFor(std::chrono::milliseconds(200));
  Put(Key("d"), "2");
  BeginMerge(left_, right_);
  ASSERT_TRUE(RunUntil([&] { return IsOneRegion(left_, right_); }));
  Put(Key("s"), "3");
  Put(left_, "4");
  std::vector<std::string> events = CatchUp();
  ASSERT_EQ(events.size(), 11u);
  EXPECT_THAT(std::vector(events.begin(), events.begin() + 8),
              ::testing::Each(::testing::MatchesRegex("CURRENT . 1")));
  events.erase(events.begin(), events.begin() + 8);
  EXPECT_THAT(events, ElementsAre("PUT d 2", "PUT s 3", "PUT a 4"));
}

TEST_F(FeedTest, Failure13ResolvedNeverGoesBackAfterAMergeAndASplit) {
  Open({.after = Now()});
  EXPECT_THAT(CatchUp(), IsEmpty());
  // The merged region has the keys of both, and this one was never written in its log.
  Put(left_, "1");
  BeginMerge(left_, right_);
  ASSERT_TRUE(RunUntil([&] { return IsOneRegion(left_, right_); }));
  Put(right_, "2");
  EXPECT_THAT(CatchUp(), ElementsAre("PUT a 1", "PUT p 2"));
  Split(Key("c"));
  Put(right_, "3");
  Put(left_, "4");
  EXPECT_THAT(CatchUp(), ElementsAre("PUT p 3", "PUT a 4"));
}

TEST_F(FeedTest, Failure14ADeposedLeaderResolvesNothing) {
  const feed::v1::ReadResponse first = ReadAfter(Now());
  const auto wait = BeginWait(first, 20'000);
  CutOff(node(1));
  Leader(left_, &node(1));
  const Timestamp written = Put(left_, "new");
  const auto read = BeginRead(node(1), first.resolved(), first.bookmark());
  ASSERT_TRUE(RunUntil([&] { return read->is_done && wait->is_done; }));
  EXPECT_TRUE(read->response.has_region_error());
  EXPECT_LT(wait->response.safe_ts(), written);
}

TEST_F(FeedTest, Failure14AFollowerThatLagsResolvesOnlyWhatItHas) {
  const Timestamp before = Now();
  HoldApply(node(0), true);
  Put(left_, "late");
  const auto read = BeginRead(node(0), before);
  RunFor(std::chrono::milliseconds(100));
  HoldApply(node(0), false);
  ASSERT_TRUE(RunUntil([&] { return read->is_done; }));
  EXPECT_THAT(In(read->response), ElementsAre("PUT a late"));
}

TEST_F(FeedTest, Failure15ResolvedStaysBelowACommitThatIsUnderWay) {
  const Timestamp before = Now();
  const Txn txn = Begin(left_);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({left_}))));
  const Timestamp commit_ts = Now();
  Put(Key("b"), "later");
  const feed::v1::ReadResponse first = ReadAfter(before);
  EXPECT_THAT(In(first), IsEmpty());
  EXPECT_LT(first.resolved(), commit_ts);
  ASSERT_TRUE(IsOk(Do(txn.Commit({left_}, commit_ts))));
  EXPECT_THAT(In(ReadAfter(first.resolved(), first.bookmark())),
              ElementsAre("PUT a new", "PUT b later"));
}

TEST_F(FeedTest, Failure16AFeedBehindGcSaysSoAndOneAtItsPointHasTheDeletion) {
  const Timestamp first = Put(left_, "old");
  kvrpcpb::PrewriteRequest deletion = Begin(left_).OnePhase({left_}, "");
  deletion.mutable_mutations(0)->set_op(kvrpcpb::Del);
  const Timestamp deleted = Do(deletion).one_pc_commit_ts();
  node(1).core().txns().safe_points().RaiseGc(deleted - 1);
  EXPECT_THAT(In(ReadAfter(deleted - 1)), ElementsAre("DELETE a "));
  node(1).core().txns().safe_points().RaiseGc(deleted);
  EXPECT_THAT(ReadAfter(deleted - 1).error(), StartsWith("HistoryLost"));
  Open({.after = first});
  RunFor(std::chrono::seconds(1));
  EXPECT_TRUE(client::IsSnapshotTooOld(feed_->Take().status()));
}

TEST_F(FeedTest, Failure17AReaderThatHasStoppedIsSentOnlyAFewPieces) {
  const Timestamp before = Now();
  for (int i = 0; i < 100; ++i) Put(Key(absl::StrCat("a", i)), std::string(1000, 'v'));
  Open({.after = before, .by_commit = false, .piece_bytes = 2000});
  RunFor(std::chrono::seconds(5));
  EXPECT_LE(Metric(node(1), "flotilla_store_feed_events_total"), 10);
  EXPECT_EQ(CatchUp().size(), 100u);
}

TEST_F(FeedTest, Failure18ALongTransactionDoesNotHoldAFeedBack) {
  Open({.after = Now()});
  const Txn txn = Begin(left_);
  ASSERT_TRUE(IsOk(Do(txn.Prewrite({left_, Key("b")}))));
  Put(Key("c"), "meanwhile");
  EXPECT_THAT(CatchUp(), ElementsAre("PUT c meanwhile"));
  // The feed has pushed its commit above what it has resolved.
  EXPECT_FALSE(IsOk(Do(txn.Commit({left_}, resolved_))));
  ASSERT_TRUE(IsOk(Do(txn.Commit({left_, Key("b")}, Now()))));
  EXPECT_THAT(CatchUp(), ElementsAre("PUT a new", "PUT b new"));
}

TEST_F(FeedTest, ARangeDeletionIsAnEventAndAGapOnlyIfItHasErasedUnreadChanges) {
  const Timestamp before = Now();
  Put(Key("b"), "erased");
  const feed::v1::ReadResponse first = ReadAfter(before);
  ASSERT_TRUE(IsOk(Do(DeleteRange(Key("b"), Key("c")))));
  Put(Key("d"), "after");
  EXPECT_THAT(In(ReadAfter(first.resolved(), first.bookmark())),
              ElementsAre("DELETE_RANGE b c", "PUT d after"));
  EXPECT_THAT(In(ReadAfter(before)), ElementsAre("GAP b c", "DELETE_RANGE b c", "PUT d after"));
}

TEST_F(FeedTest, ARangeDeletionTravelsWithASnapshot) {
  const Timestamp before = Now();
  Kill(node(0));
  ASSERT_TRUE(IsOk(Do(DeleteRange(Key("b"), Key("c")))));
  Put(left_, "1");
  for (StoreNode* const store : {&node(1), &node(2)}) {
    RunFor(std::chrono::milliseconds(100));
    ASSERT_TRUE(store->disk().engine.Flush().ok());
    store->core().host().TruncateLog(ViewOn(*store, left_)->region.id(), Index(UINT64_MAX));
  }
  RunFor(std::chrono::seconds(1));
  Restart(node(0));
  RunFor(std::chrono::seconds(5));
  MoveLeader(left_, node(0));
  EXPECT_THAT(In(ReadAfter(before)), ElementsAre("GAP b c", "DELETE_RANGE b c", "PUT a 1"));
}

TEST_F(FeedTest, AWaitEndsOnlyWithAWriteToItsRangeOrQuietly) {
  const feed::v1::ReadResponse first = ReadAfter(Now());
  const auto quiet = BeginWait(first, 3000);
  const Timestamp elsewhere = Put(Key("d"), "elsewhere");
  RunFor(std::chrono::milliseconds(2500));
  EXPECT_FALSE(quiet->is_done);
  ASSERT_TRUE(RunUntil([&] { return quiet->is_done; }));
  EXPECT_TRUE(quiet->response.is_quiet());
  EXPECT_GT(quiet->response.safe_ts(), elsewhere);
  const auto woken = BeginWait(first, 20'000);
  RunFor(std::chrono::milliseconds(100));
  EXPECT_EQ(Metric(node(1), "flotilla_store_feed_waiters"), 1);
  Put(left_, "here");
  EXPECT_TRUE(RunUntil([&] { return woken->is_done; }, std::chrono::milliseconds(10)));
  EXPECT_FALSE(woken->response.is_quiet());
  // The write has preceded this one.
  const auto late = BeginWait(first, 20'000);
  EXPECT_TRUE(RunUntil([&] { return late->is_done; }, std::chrono::milliseconds(10)));
  const auto drained = BeginWait(ReadAfter(Now()), 20'000);
  node(1).core().txns().feeds().CutWaitsShort();
  EXPECT_TRUE(RunUntil([&] { return drained->is_done; }, std::chrono::milliseconds(100)));
  RunFor(std::chrono::seconds(80));
  EXPECT_EQ(Metric(node(1), "flotilla_store_feed_bytes"), 0);
}

TEST_F(FeedTest, ADestroyedRangeIsOneEventUnlessPdComesTooLate) {
  const auto destroy = [this](StoreNode& store) {
    kvrpcpb::Context context;
    Address(store, left_, context);
    context.set_max_execution_duration_ms(500);
    std::optional<absl::Status> status;
    store.core().txns().destroyer().Destroy(
        context, {{EncodeMemcomparable(Key("a")), EncodeMemcomparable(Key("b"))}},
        [&](const absl::Status& outcome) { status = outcome; });
    CHECK(RunUntil([&] { return status.has_value(); }));
    return status == absl::OkStatus();
  };
  const Timestamp written = Put(left_, "old");
  cluster_->pd().front()->scheduler().Pause();
  EXPECT_FALSE(destroy(node(1)));
  cluster_->pd().front()->scheduler().Resume();
  EXPECT_EQ(Read(left_), "old");
  for (const auto& store : cluster_->stores()) EXPECT_TRUE(destroy(*store));
  EXPECT_THAT(In(ReadAfter(written)), ElementsAre("GAP a b", "DELETE_RANGE a b"));
}

TEST_F(FeedTest, OldValuesMakeNoWriteTooLarge) {
  client::RawClient& raw = RawClient(kHistoryBit + 1);
  std::optional<absl::Status> status;
  const auto note = [&status](const absl::Status& outcome) { status = outcome; };
  const auto outcome = [&] {
    CHECK(RunUntil([&] { return status.has_value(); }));
    return std::exchange(status, std::nullopt).value_or(absl::OkStatus()).ToString();
  };
  const std::vector<std::string> keys = {"a", "b", "c"};
  for (const std::string& key : keys) {
    raw.PutAsync(key, std::string(3 << 20, 'v'), {}, note);
    EXPECT_EQ(outcome(), "OK");
  }
  const feed::Options options{.after = Now(), .with_old_values = true};
  raw.BatchDeleteAsync(keys, {}, note);
  EXPECT_EQ(outcome(), "OK");
  feed_ = feed::Feed::Open(client::RangeSource::Of(raw.core()), options).value();
  const auto has_all = [&] {
    TakeBatch();
    return events_.size() >= keys.size();
  };
  EXPECT_TRUE(RunUntil(has_all, std::chrono::seconds(1)));
  feed_->Cancel();
  ASSERT_THAT(TextsOf(events_, 0), ElementsAre("DELETE a ", "DELETE b ", "DELETE c "));
  EXPECT_EQ(events_[2].old_value().size(), 3u << 20);
}

TEST_F(FeedTest, RawKeysWithoutHistoryHaveNoFeed) {
  const auto feed = feed::Feed::Open(client::RangeSource::Of(RawClient(1).core()), {});
  RunFor(std::chrono::seconds(1));
  EXPECT_THAT(feed.value()->Take().status().ToString(), HasSubstr("--history"));
}

class RawHistoryTest : public FeedTest {
  void Adjust(Plan& plan) override {
    plan.pd.replica.schedule.gc.retention = std::chrono::seconds(20);
    plan.pd.replica.schedule.gc.reader_limit = std::chrono::seconds(0);
    plan.store.core.heartbeat_interval = std::chrono::seconds(1);
  }
};

TEST_F(RawHistoryTest, ABatchHasOneTimestampAndGcRemovesOnlyItsHistory) {
  client::RawClient& raw = RawClient(kHistoryBit + 1);
  const Timestamp before = Now();
  raw.BatchPutAsync({{"a", "1"}, {"b", "2"}}, {}, [](const absl::Status& put) { CHECK_OK(put); });
  feed_ = feed::Feed::Open(client::RangeSource::Of(raw.core()), {.after = before}).value();
  RunFor(std::chrono::seconds(1));
  TakeBatch();
  ASSERT_THAT(TextsOf(events_, 0), ElementsAre("PUT a 1", "PUT b 2"));
  EXPECT_EQ(events_[0].timestamp(), events_[1].timestamp());
  feed_->Cancel();
  const auto has = [this](engine::ColumnFamily family) {
    const auto records = node(0).disk().engine.NewIterator(family);
    records->SeekToFirst();
    return records->Valid();
  };
  EXPECT_TRUE(has(engine::ColumnFamily::kWrite));
  EXPECT_TRUE(
      RunUntil([&] { return !has(engine::ColumnFamily::kWrite); }, std::chrono::minutes(3)));
  EXPECT_TRUE(has(engine::ColumnFamily::kDefault));
}

}  // namespace
}  // namespace flotilla::sim
