// Queries of the real client library on whole stores. The simulator's workloads also run them next
// to random faults, and check them like scans.
#include <spdlog/fmt/fmt.h>

#include <optional>
#include <string>
#include <vector>

#include "tests/sim/scenarios/txn_cluster.h"
#include "tests/workload/query_scan.h"

namespace flotilla::sim {
namespace {

using client::ReadFrom;
using ::testing::HasSubstr;

class QueryTest : public TxnClusterTest {
 protected:
  static constexpr int kKeys = 200;
  // The count and the sum of the values.
  static constexpr char kTotals[] = "200 19900";

  void SetUp() override {
    TxnClusterTest::SetUp();
    client::RawClient::Pairs pairs;
    for (int i = 0; i < kKeys; ++i) pairs.push_back({NameOf(i), std::to_string(i)});
    std::optional<absl::Status> status;
    raw().BatchPutAsync(pairs, {}, [&](absl::Status put) { status = std::move(put); });
    ASSERT_TRUE(RunUntil([&] { return status.has_value(); }) && status->ok());
    query_.count = true;
    query_.sum = "value";
  }

  static std::string NameOf(int number) { return fmt::format("k{:03}", number); }
  static std::string RawKey(int number) { return std::string("r\0\0\0", 4) + NameOf(number); }
  client::RawClient& raw() { return cluster_->clients().front()->raw(); }

  void Start(uint32_t piece_keys) {
    execution_ = query::Execution::Open(query_, {.piece_keys = piece_keys}).value();
    status_.reset();
    testing::MapAsync(execution_, client::RangeSource::Of(raw().core()),
                      [this](absl::Status status) { status_ = std::move(status); });
  }
  void RunUntilRead(uint64_t keys) {
    ASSERT_TRUE(RunUntil([&] { return execution_->summary().keys >= keys; }));
    ASSERT_FALSE(status_.has_value());
  }
  // The first two columns of the first row, or the error.
  std::string Finish() {
    if (!RunUntil([&] { return status_.has_value(); }, std::chrono::minutes(2))) return "no end";
    if (!status_->ok()) return status_->ToString();
    CHECK(execution_->Next().value());
    return fmt::format("{} {}", sql::ColumnBytes(execution_->row(), 0),
                       sql::ColumnBytes(execution_->row(), 1));
  }
  static int KeysReadBy(StoreNode& store) {
    return static_cast<int>(Metric(store, "flotilla_store_query_keys_total"));
  }
  int KeysRead() { return KeysReadBy(node(0)) + KeysReadBy(node(1)) + KeysReadBy(node(2)); }

  client::Query query_;
  testing::ExecutionPtr execution_;
  std::optional<absl::Status> status_;
};

TEST_F(QueryTest, FollowersShareTheWorkUnlessTheLeaderIsAskedFor) {
  Start(5);
  EXPECT_EQ(Finish(), kTotals);
  EXPECT_EQ(KeysReadBy(node(0)), 0);
  EXPECT_GT(KeysReadBy(node(1)), 0);
  EXPECT_GT(KeysReadBy(node(2)), 0);
  EXPECT_EQ(KeysRead(), kKeys);
  query_.read_from = ReadFrom::kLeader;
  Start(5);
  EXPECT_EQ(Finish(), kTotals);
  EXPECT_EQ(KeysReadBy(node(0)), kKeys);
}

TEST_F(QueryTest, EachKeyCountsOnceThroughSplitsMergesAndMoves) {
  Start(1);
  RunUntilRead(10);
  BeginSplit(RawKey(100));
  RunUntilRead(40);
  BeginSplit(RawKey(60));
  RunUntilRead(70);
  OfferLeadership(Leader(RawKey(150)), node(1), RawKey(150));
  BeginMerge(RawKey(0), RawKey(70));
  EXPECT_EQ(Finish(), kTotals);
  EXPECT_EQ(execution_->summary().keys, uint64_t{kKeys});
}

TEST_F(QueryTest, AFollowerThatDoesNotAnswerCostsOneTimeout) {
  Start(2);
  RunUntilRead(20);
  CutOff(node(1));
  const env::Instant begin = now();
  EXPECT_EQ(Finish(), kTotals);
  EXPECT_LT(now() - begin, std::chrono::seconds(9));
}

TEST_F(QueryTest, ItSurvivesTheLeader) {
  Start(2);
  RunUntilRead(20);
  Kill(node(0));
  EXPECT_EQ(Finish(), kTotals);
}

TEST_F(QueryTest, AFollowerThatLagsDoesNotMissAnAcknowledgedWrite) {
  for (const size_t follower : {1, 2}) HoldApply(node(follower), true);
  bool is_written = false;
  raw().PutAsync("late", "100", {}, [&](const absl::Status& put) { is_written = put.ok(); });
  ASSERT_TRUE(RunUntil([&] { return is_written; }));
  Start(0);
  EXPECT_EQ(Finish(), "201 20000");
}

std::shared_ptr<query::MapStream> StreamOfSingleKeys(client::RawClient& raw, size_t concurrency) {
  const client::RangeSource source = client::RangeSource::Of(raw.core());
  query::v1::MapRequest request;
  request.set_sql("SELECT 1");
  return std::make_shared<query::MapStream>(
      source, source.core->codec().ToRequestRanges({}), request,
      client::StreamOptions{.concurrency = concurrency,
                            .read_from = client::ReadFrom::kFollower,
                            .is_costly = true,
                            .piece_keys = 1});
}

TEST_F(QueryTest, AfterACancelTheStoresGetNoMoreWork) {
  auto stream = StreamOfSingleKeys(raw(), /*concurrency=*/0);
  bool has_piece = false;
  stream->Next([&](const auto& piece) { has_piece = piece.ok(); });
  ASSERT_TRUE(RunUntil([&] { return has_piece; }));
  stream->Cancel();
  RunFor(std::chrono::seconds(5));
  EXPECT_LE(KeysRead(), 2);
  stream->Next([&](const auto& piece) { has_piece = !absl::IsCancelled(piece.status()); });
  EXPECT_FALSE(has_piece);
}

TEST_F(QueryTest, AStreamThatIsNotReadHoldsAFewPieces) {
  for (int number = 10; number < kKeys; number += 10) Split(RawKey(number));
  auto stream = StreamOfSingleKeys(raw(), /*concurrency=*/0);
  stream->Next([](const auto&) {});
  RunFor(std::chrono::seconds(5));
  EXPECT_GT(KeysRead(), 2);
  EXPECT_LE(KeysRead(), 7);
  const int before = KeysRead();
  stream = StreamOfSingleKeys(raw(), /*concurrency=*/1);
  stream->Next([](const auto&) {});
  RunFor(std::chrono::seconds(5));
  EXPECT_EQ(KeysRead() - before, 2);
}

TEST_F(QueryTest, AnEmptyRangeHasACountOfZero) {
  for (const client::Range& range : {client::Range{"k", "k"}, client::Range{"x", "y"}}) {
    query_.range = range;
    Start(0);
    EXPECT_EQ(Finish(), "0 ");
  }
}

class SmallOutputQueryTest : public QueryTest {
  void Adjust(Plan& plan) override { plan.store.core.query.output_bytes = 4000; }
};

TEST_F(SmallOutputQueryTest, PiecesShrinkUntilTheirRowsFitOrHaveOneKey) {
  query_ = {};
  query_.map = "SELECT value FROM kv";
  query_.reduce = "SELECT count(*), sum(value) FROM mapped";
  Start(0);
  EXPECT_EQ(Finish(), kTotals);
  query_.map = "SELECT iif(key = 'k150', zeroblob(5000), value) AS value FROM kv";
  Start(0);
  EXPECT_THAT(Finish(), HasSubstr("piece exceed the limit of 0 MiB, at the key \"k150"));
}

class QueriesOffTest : public QueryTest {
  void Adjust(Plan& plan) override { plan.store.core.query.is_enabled = false; }
};

TEST_F(QueriesOffTest, TheErrorNamesTheOption) {
  Start(0);
  EXPECT_THAT(Finish(), HasSubstr("query.enabled is false"));
  EXPECT_EQ(KeysRead(), 0);
}

class NearQueryTest : public QueryTest {
 protected:
  void Adjust(Plan& plan) override {
    plan.client.library.zone = "store2";
    plan.client.library.request_timeout = std::chrono::seconds(5);
  }
  void ExpectResultWithin(env::Duration limit) {
    const env::Instant began = cluster_->world().now();
    Start(50);
    EXPECT_EQ(Finish(), kTotals);
    EXPECT_LT(cluster_->world().now() - began, limit);
  }
};

TEST_F(NearQueryTest, TheNearReplicaReadsAllUntilItIsSilent) {
  ExpectResultWithin(std::chrono::seconds(1));
  EXPECT_EQ(KeysReadBy(node(1)), kKeys);
  node(1).scheduler().Pause();
  ExpectResultWithin(std::chrono::seconds(2));
}

TEST_F(NearQueryTest, AReplicaWhoseLogHangsRefusesAtOnce) {
  node(1).scheduler().HoldStage("log-writer", true);
  raw().PutAsync(NameOf(0), "0", {}, [](const absl::Status&) {});
  RunFor(std::chrono::seconds(7));
  ExpectResultWithin(std::chrono::seconds(1));
}

}  // namespace
}  // namespace flotilla::sim
