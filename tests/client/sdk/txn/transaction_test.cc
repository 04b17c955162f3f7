// What the calls of a transaction mean, and which requests they cost, without faults.
#include "client/sdk/txn/write_buffer.h"
#include "flotilla/client/scan_iterator.h"
#include "tests/client/sdk/txn/txn_fixture.h"

namespace flotilla::client::testing {
namespace {

class TxnApiTest : public TxnFixture, public ::testing::WithParamInterface<bool> {
 protected:
  TxnApiTest() : TxnFixture(GetParam() ? KeyCodec::TxnV2(KeyspaceId(7)) : KeyCodec::TxnV1()) {}
};
INSTANTIATE_TEST_SUITE_P(IsV2, TxnApiTest, ::testing::Bool());

TEST_P(TxnApiTest, ReadsItsSnapshotAndItsOwnWrites) {
  Given({"a", "b", "n", "u"}, "old");
  Transaction txn = Writing({"c", "n"}, "own");
  Given({"a", "d"}, "later");
  ASSERT_TRUE(txn.Delete("b").ok());
  ASSERT_TRUE(txn.Put("z", "").ok());
  EXPECT_EQ(Text(Get(txn, "a")), "old");
  EXPECT_EQ(Text(Get(txn, "b")), "none");
  EXPECT_EQ(Text(BatchGet(txn, {"u", "n", "d", "b", "a", "u"})), "a=old n=own u=old");
  EXPECT_EQ(Text(Scan(txn)), "a=old c=own n=own u=old z=");
  EXPECT_EQ(Text(Scan(txn, {}, {.reverse = true})), "z= u=old n=own c=own a=old");
  EXPECT_EQ(Text(Scan(txn, {"b", "u"}, {.key_only = true})), "c= n=");
  EXPECT_EQ(All(), "a=later b=old d=later n=old u=old");
  ASSERT_TRUE(Commit(txn).ok());
  EXPECT_EQ(All(), "a=later c=own d=later n=own u=old z=");
}

TEST_P(TxnApiTest, ScansEqualAModelForAnyRangeLimitAndPageSize) {
  TxnClient& client = world_.AddClient({.tls = {}, .scan_page_rows = 3});
  env::Random random(5);
  const auto any_key = [&] { return std::string(1, static_cast<char>('a' + random.Uniform(26))); };
  std::map<std::string, std::string> model;
  for (int i = 0; i < 20; ++i) Given({model.emplace(any_key(), "old").first->first}, "old");
  Transaction txn = Begin({}, &client);
  for (int round = 0; round < 100; ++round) {
    const std::string key = any_key();
    const bool deletes = random.Uniform(2) == 0;
    ASSERT_TRUE((deletes ? txn.Delete(key) : txn.Put(key, model[key] = "own")).ok());
    if (deletes) model.erase(key);
    Range range{round % 3 == 0 ? "" : any_key(), round % 4 == 0 ? "" : any_key()};
    if (!range.end.empty() && range.start > range.end) std::swap(range.start, range.end);
    const ScanOptions options{.limit = random.Uniform(8), .reverse = random.Uniform(2) == 0};
    RawClient::Pairs rows;
    for (const auto& [name, value] : model) {
      if (KeyRange{range.start, range.end}.Contains(name)) rows.push_back({name, value});
    }
    if (options.reverse) std::reverse(rows.begin(), rows.end());
    if (options.limit > 0 && rows.size() > options.limit) rows.resize(options.limit);
    ASSERT_EQ(Text(Scan(txn, range, options)), Text(rows)) << round;
  }
}

TEST_P(TxnApiTest, AConflictNamesTheKeyAndTheOtherTransaction) {
  Transaction txn = Writing({"a", "n"}, "loser");
  const CommitResult winner = Given({"n"}, "winner");
  const absl::Status status = Commit(txn).status();
  ASSERT_TRUE(IsConflict(status)) << status;
  const TxnError error = *TxnErrorOf(status);
  EXPECT_EQ(error.key, "n");
  EXPECT_EQ(error.start_ts, txn.start_ts());
  EXPECT_EQ(error.other_start_ts, winner.start_ts);
  EXPECT_EQ(error.other_commit_ts, winner.commit_ts);
  EXPECT_THAT(status.ToString(),
              HasSubstr("key \"n\": transaction " + std::to_string(winner.start_ts)));
  Settle();
  EXPECT_EQ(world_.LockCount(), 0u);
  EXPECT_EQ(All(), "n=winner");
}

TEST_P(TxnApiTest, DeleteRangeCrossesRegionsAndKeepsItsBounds) {
  Given({"a", "b", "n", "u", "v"}, "1");
  EXPECT_TRUE(
      world_.Await<absl::Status>([&](auto done) {
              client_.DeleteRangeAsync({"b", "v"}, {}, done);
            })
          .ok());
  EXPECT_EQ(All(), "a=1 v=1");
}

using TxnTest = TxnFixture;

TEST_F(TxnTest, TheModeFollowsFromTheKeysAndCostsNoExtraRequest) {
  struct Case {
    Names keys;
    TxnOptions options;
    CommitMode mode;
    std::string calls;
  };
  const std::string large(3000, 'k');
  const Case cases[] = {
      {{"a", "b"}, {}, CommitMode::kOnePhase, "Tso Tso Prewrite"},
      {{"a", "b"}, {.causal_consistency = true}, CommitMode::kOnePhase, "Tso Prewrite"},
      {{"a", "n"}, {}, CommitMode::kAsync, "Tso Tso Prewrite Prewrite Commit Commit"},
      {{"a"}, {.commit_mode = CommitMode::kAsync}, CommitMode::kAsync, "Tso Tso Prewrite Commit"},
      {{"a", "b"}, kTwoPhase, CommitMode::kTwoPhase, "Tso Prewrite Tso Commit"},
      {{"a", "n"},
       {.commit_mode = CommitMode::kOnePhase},
       CommitMode::kTwoPhase,
       "Tso Tso Prewrite Prewrite Tso Commit Commit"},
      {{"a" + large, "n" + large},
       {},
       CommitMode::kTwoPhase,
       "Tso Tso Prewrite Prewrite Tso Commit Commit"},
      {{}, {}, CommitMode::kAuto, "Tso"}};
  for (const Case& test : cases) {
    const CommitResult result = Write(test.keys, "1", test.options).value();
    world_.RunFor(50ms);
    EXPECT_EQ(result.mode, test.mode) << test.calls;
    EXPECT_EQ(world_.TakeCalls(), test.calls);
    EXPECT_EQ(world_.LockCount(), 0u);
    for (const std::string& key : test.keys) {
      EXPECT_EQ(History(key).versions.at(0).commit_ts, result.commit_ts);
    }
    Settle();
  }
  EXPECT_THAT(client_.MetricsText(), HasSubstr("txn_commits_total{mode=\"async\"} 2"));
}

TEST_F(TxnTest, ACommitIsOrderedAfterEarlierOnesUnlessItIsCausal) {
  Transaction causal = Writing({"a"}, "1", {.causal_consistency = true});
  Transaction strict = Writing({"b"}, "1");
  world_.RunFor(10ms);
  const Timestamp before = world_.NextTimestamp();
  EXPECT_LT(Commit(causal)->commit_ts, before);
  EXPECT_GT(Commit(strict)->commit_ts, before);
}

TEST_F(TxnTest, LockPreventsWriteSkew) {
  for (const bool locks : {false, true}) {
    Transaction first = Writing({"a"}, "1");
    Transaction second = Writing({"b"}, "1");
    ASSERT_TRUE((locks ? GetForUpdate(second, "a") : Get(second, "a")).ok());
    ASSERT_TRUE(Commit(first).ok());
    EXPECT_EQ(IsConflict(Commit(second).status()), locks);
  }
}

TEST_F(TxnTest, InsertFailsOnAnExistingKeyInBothModes) {
  Given({"a"}, "old");
  for (const TxnOptions& options : {TxnOptions(), kPessimistic}) {
    for (const int variant : {0, 1, 2}) {
      Transaction txn = Begin(options);
      if (variant == 1) Lock(txn, {"a"}).IgnoreError();
      ASSERT_TRUE(txn.Insert("a", "new").ok());
      if (variant == 2) txn.Delete("a").IgnoreError();
      const absl::Status status = Commit(txn).status();
      ASSERT_TRUE(absl::IsAlreadyExists(status)) << variant << status;
      EXPECT_EQ(TxnErrorOf(status)->key, "a");
      Settle();
    }
  }
  Transaction txn = Begin();
  ASSERT_TRUE(txn.Delete("a").ok() && txn.Insert("a", "new").ok() && txn.Insert("b", "new").ok());
  ASSERT_TRUE(Commit(txn).ok());
  EXPECT_EQ(All(), "a=new b=new");
  Transaction twice = Writing({"c"}, "1");
  EXPECT_TRUE(absl::IsAlreadyExists(twice.Insert("c", "2")));
}

TEST_F(TxnTest, SavepointsNestAndCanBeUsedAgain) {
  Given({"c"}, "old");
  Transaction txn = Writing({"a"}, "1");
  const Savepoint outer = txn.SetSavepoint().value();
  ASSERT_TRUE(txn.Put("a", "2").ok() && txn.Put("b", "2").ok());
  const Savepoint inner = txn.SetSavepoint().value();
  ASSERT_TRUE(txn.Put("b", "3").ok() && txn.Put("b", "4").ok() && txn.Delete("c").ok());
  ASSERT_TRUE(txn.RollbackTo(inner).ok());
  EXPECT_EQ(Text(Scan(txn)), "a=2 b=2 c=old");
  ASSERT_TRUE(txn.Delete("b").ok() && txn.RollbackTo(outer).ok());
  ASSERT_TRUE(txn.Put("a", "5").ok() && txn.RollbackTo(outer).ok());
  ASSERT_TRUE(Commit(txn).ok());
  EXPECT_EQ(All(), "a=1 c=old");

  Transaction undone = Begin();
  const Savepoint first = undone.SetSavepoint().value();
  const Savepoint second = undone.SetSavepoint().value();
  ASSERT_TRUE(undone.RollbackTo(first).ok());
  EXPECT_TRUE(absl::IsInvalidArgument(undone.RollbackTo(second)));
}

TEST_F(TxnTest, AFailedWriteFailsTheCommit) {
  Transaction full = Begin({.max_buffer_bytes = 1500});
  const Savepoint start = full.SetSavepoint().value();
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(full.Put("a", std::string(1000, 'x')).ok()) << "overwritten bytes do not count";
    if (i % 2 == 0) full.RollbackTo(start).IgnoreError();
  }
  const absl::Status status = full.Put("b", std::string(1000, 'x'));
  EXPECT_TRUE(absl::IsResourceExhausted(status));
  EXPECT_THAT(status.ToString(), HasSubstr("the limit is 1500"));
  EXPECT_EQ(Commit(full).status(), status);
  for (const std::string& key : {std::string(), std::string(kMaxKeyBytes + 1, 'k')}) {
    Transaction txn = Writing({"a"}, "1");
    EXPECT_TRUE(absl::IsInvalidArgument(txn.Put(key, "1")));
    EXPECT_TRUE(absl::IsInvalidArgument(Commit(txn).status()));
  }
  EXPECT_EQ(All(), "");
}

TEST_F(TxnTest, ItEndsOnce) {
  Transaction txn = Writing({"a"}, "1");
  txn.CommitAsync({}, [](const Committed&) {});
  EXPECT_TRUE(absl::IsFailedPrecondition(txn.Put("b", "1")));
  EXPECT_TRUE(absl::IsFailedPrecondition(Rollback(txn)));
  Settle();
  EXPECT_EQ(Commit(txn)->mode, CommitMode::kOnePhase);
  EXPECT_TRUE(absl::IsFailedPrecondition(Rollback(txn)));
  EXPECT_EQ(world_.TakeCalls(), "");
  Transaction dropped = Writing({"b"}, "1");
  EXPECT_TRUE(Rollback(dropped).ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(Commit(dropped).status()));
  EXPECT_EQ(All(), "a=1");
}

TEST_F(TxnTest, ALargeTransactionIsSentInBoundedRequestsAndReadInPages) {
  TxnClient& client = world_.AddClient({.tls = {}, .batch_keys = 20, .batch_parallel = 4});
  Names keys;
  for (int i = 0; i < 600; ++i) keys.push_back("k" + std::to_string(i));
  EXPECT_EQ(Write(keys, "1", {}, &client)->mode, CommitMode::kTwoPhase);
  EXPECT_EQ(world_.Sent<kvrpcpb::PrewriteRequest>().size(), 30u);
  world_.RunFor(100ms);
  EXPECT_EQ(world_.max_in_flight, 4);
  EXPECT_EQ(world_.LockCount(), 0u);
  const Snapshot snapshot = Open().value();
  world_.max_answer_bytes = 1000;
  EXPECT_EQ(BatchGet(snapshot, keys)->size(), keys.size());
  ScanPager pager(snapshot, {}, {.max_bytes = 1000});
  size_t rows = 0;
  for (size_t page = 1; page > 0; rows += page) {
    page = world_.Await<Rows>([&](auto done) { pager.NextPageAsync(done); }).value().size();
    EXPECT_LT(page, 300u);
  }
  EXPECT_EQ(rows, keys.size());
}

TEST_F(TxnTest, RunRetriesConflictsOnlyAndWithinItsLimits) {
  const auto run = [&](const TxnOptions& options, int conflicts, const absl::Status& result) {
    auto body = [&, conflicts](Transaction& txn, TxnClient::StatusCallback done) mutable {
      EXPECT_TRUE(txn.Put("a", "run").ok());
      if (conflicts-- <= 0) return std::move(done)(result);
      other_.RunAsync([](Transaction& rival, auto end) { std::move(end)(rival.Put("a", "rival")); },
                      {},
                      [done = std::move(done)](const Committed& rival) mutable {
                        std::move(done)(rival.status());
                      });
    };
    return world_.Await<Committed>([&](auto done) { client_.RunAsync(body, options, done); });
  };
  EXPECT_EQ(run({}, 0, absl::AbortedError("mine")).status(), absl::AbortedError("mine"));
  EXPECT_EQ(All(), "");
  EXPECT_TRUE(IsConflict(run({.max_attempts = 3}, 3, absl::OkStatus()).status()));
  EXPECT_TRUE(IsConflict(run({.retry_timeout = 100ms}, 1000, absl::OkStatus()).status()));
  EXPECT_EQ(run({.max_attempts = 3}, 2, absl::OkStatus())->attempts, 3u);
  EXPECT_EQ(All(), "a=run");
}

TEST(WriteBufferTest, AWriteThatDoesNotFitLeavesTheEarlierOne) {
  for (const bool has_savepoint : {false, true}) {
    txn::WriteBuffer buffer(1000);
    ASSERT_TRUE(buffer.Set("k", "earlier", false).ok());
    if (has_savepoint) buffer.SetSavepoint().value();
    EXPECT_FALSE(buffer.Set("k", std::string(1000, 'v'), false).ok());
    ASSERT_NE(buffer.Find("k"), nullptr);
    EXPECT_EQ(*buffer.Find("k"), "earlier");
  }
}

}  // namespace
}  // namespace flotilla::client::testing
