// How the coprocessor reads: ranges, versions, locks and pages.
#include "store/coprocessor/coprocessor_api.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <latch>

#include "common/env/random.h"
#include "common/env/thread_scheduler.h"
#include "store/request/read_pool.h"
#include "store/tidb/plan/plan.h"
#include "tests/store/kv/direct_txns.h"
#include "tests/store/tidb/plans.h"

namespace flotilla::store::tidb::plans {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Bounds = std::vector<std::pair<int64_t, int64_t>>;

class CoprocessorTest : public ::testing::Test {
 protected:
  void TearDown() override { txns_.scheduler.Stop(); }

  txn::Timestamp Now() {
    region_.clock.Advance(std::chrono::milliseconds(1));
    region_.published->lease.Extend(Term(6), region_.clock.Now() + std::chrono::seconds(1));
    txns_.scheduler.RunOnce();
    return txns_.pd.Now();
  }
  // TiDB uses API V1, in a cluster of V2 too.
  void Address(kvrpcpb::Context* context) const {
    region_.FillContext(context);
    context->set_api_version(kvrpcpb::V1);
  }

  // Writes `value` into the rows [first, end), and returns the start timestamp.
  txn::Timestamp Write(int64_t first, int64_t end, int64_t value, bool commits = true,
                       size_t padding = 0) {
    kvrpcpb::PrewriteRequest request;
    Address(request.mutable_context());
    request.set_start_version(Now());
    request.set_primary_lock(RowKey(first));
    request.set_try_one_pc(commits);
    for (int64_t handle = first; handle < end; ++handle) {
      kvrpcpb::Mutation& mutation = *request.add_mutations();
      mutation.set_key(RowKey(handle));
      mutation.set_value(RowOf({{1, LittleEndian(value)}}) + std::string(padding, 0));
    }
    kvrpcpb::PrewriteResponse response;
    bool is_answered = false;
    txns_.api.KvPrewrite(request, &response, {[&](const absl::Status&) { is_answered = true; }});
    while (!is_answered) Now();
    CHECK(response.errors().empty() && !response.has_region_error()) << response.DebugString();
    return request.start_version();
  }

  static Dag Scan() { return Dag::OfTable({HandleColumn(), ColumnOf(1, TypeCode::kLongLong)}); }
  coprocessor::Request RequestOf(const Dag& dag, const Bounds& bounds = {{0, 10'000}}) {
    coprocessor::Request request;
    Address(request.mutable_context());
    request.set_tp(PlanRequest::kSelect);
    request.set_start_ts(Now());
    request.set_data(dag.message.SerializeAsString());
    for (const auto& [first, end] : bounds) {
      coprocessor::KeyRange& range = *request.add_ranges();
      range.set_start(RowKey(first));
      range.set_end(RowKey(end));
    }
    return request;
  }
  coprocessor::Response Ask(const coprocessor::Request& request) {
    coprocessor::Response response;
    bool is_answered = false;
    api_.Coprocessor(request, &response, [&](const absl::Status&) { is_answered = true; });
    while (!is_answered) Now();
    return response;
  }
  std::vector<std::string> Select(const coprocessor::Request& request) {
    const coprocessor::Response response = Ask(request);
    CHECK(!response.data().empty()) << response.DebugString();
    return RowsIn(response.data(), 2);
  }
  // Goes on after each page as TiDB does.
  std::vector<std::string> SelectInPages(coprocessor::Request request, bool is_reverse,
                                         int& pages) {
    std::vector<std::string> rows;
    while (true) {
      ++pages;
      const coprocessor::Response response = Ask(request);
      std::ranges::copy(RowsIn(response.data(), 2), std::back_inserter(rows));
      if (!response.has_range()) return rows;
      for (coprocessor::KeyRange& range : *request.mutable_ranges()) {
        if (is_reverse) range.set_end(std::min(range.end(), response.range().start()));
        if (!is_reverse) range.set_start(std::max(range.start(), response.range().end()));
      }
    }
  }

  DirectRegion region_{ApiVersion::kV2};
  DirectTxns txns_{&region_};
  CoprocessorApi api_{region_.dependencies, {}, &txns_.api, &region_.metrics};
};

TEST_F(CoprocessorTest, ColumnMinus5IsTheCommitTimestamp) {
  const txn::Timestamp first = Write(1, 3, 0), second = Write(2, 3, 0);
  const Dag dag = Dag::OfTable({ColumnOf(-5, TypeCode::kLongLong), HandleColumn()});
  const std::vector<std::string> rows = Select(RequestOf(dag));
  ASSERT_EQ(rows.size(), 2u);
  EXPECT_GT(std::stoull(rows[0]), first);
  EXPECT_LE(std::stoull(rows[0]), second);
  EXPECT_GT(std::stoull(rows[1]), second);
}

TEST_F(CoprocessorTest, PointsAndRangesAreReadInOrderAtTheVersion) {
  Write(0, 8, 1);
  const Bounds bounds = {{1, 2}, {3, 5}, {7, 8}, {9, 10}};
  const coprocessor::Request before = RequestOf(Scan(), bounds);
  Write(1, 4, 2);
  EXPECT_THAT(Select(before), ElementsAre("1 1", "3 1", "4 1", "7 1"));
  Dag reverse = Scan();
  reverse.table().set_desc(true);
  EXPECT_THAT(Select(RequestOf(reverse, bounds)), ElementsAre("7 1", "4 1", "3 2", "1 2"));
  EXPECT_EQ(Ask(before).exec_details_v2().scan_detail_v2().processed_versions(), 4u);
  EXPECT_EQ(region_.published->traffic.keys_scanned.load(), 12u);
}

TEST_F(CoprocessorTest, PagesTogetherAreTheWholeAnswer) {
  for (int64_t first = 0; first < 1500; first += 100) Write(first, first + 100, first / 100 % 3);
  int pages = 0;
  for (uint64_t seed = 0; seed < 12; ++seed) {
    env::Random random(seed);
    Bounds bounds;
    for (int64_t next = 0; next < 1500; next += static_cast<int64_t>(random.Uniform(20))) {
      const int64_t first = next;
      next += random.Chance(0.5) ? 1 : static_cast<int64_t>(random.Between(2, 200));
      bounds.emplace_back(first, next);
    }
    Dag dag = Scan().Where(Ref(1));
    dag.table().set_desc(seed % 2 == 1);
    coprocessor::Request request = RequestOf(dag, bounds);
    const std::vector<std::string> whole = Select(request);
    request.set_paging_size(random.Between(1, 200));
    EXPECT_EQ(SelectInPages(request, seed % 2 == 1, pages), whole) << "seed " << seed;
  }
  EXPECT_GT(pages, 36);
}

TEST_F(CoprocessorTest, AnAggregateThatFillsItsPageReportsWhereItStopped) {
  Write(0, 1000, 1);
  Dag dag = Scan().Aggregate({NodeOf(tipb::Count, TypeCode::kLongLong, {Ref(1)})}, {Ref(0)});
  dag.last().set_tp(tipb::TypeStreamAgg);
  coprocessor::Request request = RequestOf(dag);
  request.set_paging_size(10);
  int pages = 0;
  const std::vector<std::string> rows = SelectInPages(request, false, pages);
  EXPECT_GT(pages, 1);
  ASSERT_EQ(rows.size(), 1000u);
  EXPECT_EQ(rows.back(), "1 999");
}

TEST_F(CoprocessorTest, ALockEndsTheRequestUnlessItsFateIsKnownOrItIsNotReached) {
  Write(0, 3, 1);
  const txn::Timestamp locker = Write(2, 3, 2, /*commits=*/false);
  for (const Bounds& bounds : {Bounds{{1, 9}}, Bounds{{1, 2}, {2, 3}}}) {
    coprocessor::Request request = RequestOf(Scan(), bounds);
    const coprocessor::Response blocked = Ask(request);
    EXPECT_EQ(blocked.locked().lock_version(), locker);
    EXPECT_THAT(blocked.data(), IsEmpty());
    request.mutable_context()->add_committed_locks(locker);
    EXPECT_THAT(Select(request), ElementsAre("1 1", "2 2"));
    request.mutable_context()->add_resolved_locks(locker);
    EXPECT_THAT(Select(request), ElementsAre("1 1", "2 1"));
    request = RequestOf(Scan(), bounds);
    request.mutable_context()->set_isolation_level(kvrpcpb::RC);
    EXPECT_THAT(Select(request), ElementsAre("1 1", "2 1"));
  }
  EXPECT_THAT(Select(RequestOf(Scan().Where(Ref(0)).Limit(1))), ElementsAre("1 1"));
}

TEST_F(CoprocessorTest, ANewerVersionIsAConflictIfTheReadChecksForThem) {
  coprocessor::Request request = RequestOf(Scan());
  Write(0, 1, 1);
  request.mutable_context()->set_isolation_level(kvrpcpb::RCCheckTS);
  EXPECT_THAT(Ask(request).other_error(), HasSubstr("write conflict"));
}

TEST_F(CoprocessorTest, AReadRaisesTheMaxTimestampButAnalyzeAtTheEndOfTimeDoesNot) {
  coprocessor::Request request = RequestOf(Scan());
  Ask(request);
  const txn::Timestamp raised = txns_.guard.max_ts();
  EXPECT_GE(raised, request.start_ts());
  request.set_start_ts(txn::kMaxTimestamp);
  EXPECT_THAT(Select(request), IsEmpty());
  EXPECT_EQ(txns_.guard.max_ts(), raised);
}

TEST_F(CoprocessorTest, ErrorsOfTheRegionAreRetriedAndThoseOfTheRequestAreNot) {
  coprocessor::Request request = RequestOf(Scan());
  request.mutable_context()->set_stale_read(true);
  EXPECT_TRUE(Ask(request).region_error().has_data_is_not_ready());
  request.mutable_context()->mutable_region_epoch()->set_version(2);
  EXPECT_TRUE(Ask(request).region_error().has_epoch_not_match());
  const coprocessor::Response refused = Ask(RequestOf(Scan().Where(CallOf(tipb::Sleep, {}))));
  EXPECT_THAT(refused.other_error(), HasSubstr("function Sleep"));
  EXPECT_FALSE(refused.has_region_error());
  request = RequestOf(Scan());
  request.mutable_context()->set_api_version(kvrpcpb::V2);
  EXPECT_THAT(Ask(request).other_error(), HasSubstr("TiDB in a keyspace"));
}

TEST_F(CoprocessorTest, RangesOutOfOrderAreAnsweredInOnePage) {
  Write(0, 3, 1);
  coprocessor::Request request = RequestOf(Scan(), {{1, 9}, {0, 2}});
  request.set_paging_size(1);
  EXPECT_FALSE(Ask(request).has_range());
  EXPECT_THAT(Select(request), ElementsAre("1 1", "2 1", "0 1", "1 1"));
}

TEST_F(CoprocessorTest, ALargeRowIsNotEvaluatedOnTheCallersThread) {
  Write(0, 1, 5);
  Write(1, 2, 6, true, 1023 << 10);
  const int runs = region_.executor.runs;
  EXPECT_THAT(Select(RequestOf(Scan().Limit(1), {{0, 2}})), ElementsAre("0 5"));
  EXPECT_EQ(region_.executor.runs, runs);
  EXPECT_THAT(Select(RequestOf(Scan().Limit(1), {{1, 2}})), ElementsAre("1 6"));
  EXPECT_EQ(region_.executor.runs, runs + 1);
}

TEST_F(CoprocessorTest, AWholeRegionIsNotTriedOnTheCallersThread) {
  Write(0, 1, 5);
  const RegionViewPtr wide = region_.index.Overlapping({}).front();
  metapb::Region meta = wide->region.meta();
  meta.set_start_key(EncodeMemcomparable(RowKey(0)));
  meta.set_end_key(EncodeMemcomparable(RowKey(9)));
  region_.index.Put(
      {std::make_shared<const RegionView>(RegionView{Region(meta), wide->self, wide->peer})});
  const int runs = region_.executor.runs;
  EXPECT_THAT(Select(RequestOf(Scan(), {{0, 8}})), ElementsAre("0 5"));
  EXPECT_EQ(region_.executor.runs, runs);
  EXPECT_THAT(Select(RequestOf(Scan(), {{0, 9}})), ElementsAre("0 5"));
  EXPECT_EQ(region_.executor.runs, runs + 1);
}

TEST_F(CoprocessorTest, AZoneIsANameAndNeverAPath) {
  Dag dag = Scan();
  for (const char* name : {"Asia/Shanghai", "System", "Etc/GMT+5"}) {
    dag.message.set_time_zone_name(name);
    EXPECT_THAT(Select(RequestOf(dag)), IsEmpty()) << name;
  }
  for (const char* name : {"Asia/Nowhere", "/usr/share/zoneinfo/UTC", "Asia/../UTC"}) {
    dag.message.set_time_zone_name(name);
    EXPECT_THAT(Select(RequestOf(dag)), ElementsAre(HasSubstr("error 1298"))) << name;
  }
}

TEST_F(CoprocessorTest, InventedZonesLeaveRoomForRealOnes) {
  Dag dag = Scan();
  for (int i = 0; i < 4200; ++i) {
    dag.message.set_time_zone_name("Nowhere/" + std::to_string(i));
    Select(RequestOf(dag));
  }
  dag.message.set_time_zone_name("Europe//Oslo");
  EXPECT_THAT(Select(RequestOf(dag)), ElementsAre(HasSubstr("error 1298")));
  dag.message.set_time_zone_name("Europe/Oslo");
  EXPECT_THAT(Select(RequestOf(dag)), IsEmpty());
}

TEST_F(CoprocessorTest, PlansOnSeveralThreadsGiveTheAnswersOfOne) {
  for (int64_t value = 0; value < 6; ++value) Write(500 * value, 500 * (value + 1), value);
  const tipb::Expr count = NodeOf(tipb::Count, TypeCode::kLongLong, {Ref(0)});
  const Dag dags[] = {Scan().Where(CallOf(tipb::GTInt, {Ref(1), Number(3)})),
                      Scan().Top(5, Ref(0), true), Scan().Aggregate({count}, {Ref(1)})};
  const size_t row_counts[] = {1000, 5, 6};
  std::vector<coprocessor::Request> requests;
  std::vector<std::vector<std::string>> expected;
  for (size_t i = 0; i < 12; ++i) {
    requests.push_back(RequestOf(dags[i % std::size(dags)]));
    // A large page is not tried on the caller's thread.
    requests.back().set_paging_size(10'000);
    expected.push_back(Select(requests.back()));
    ASSERT_EQ(expected.back().size(), row_counts[i % std::size(dags)]);
  }
  ReadPool pool({.keys = {}, .scans = {}, .plans = {2, 2}}, &region_.clock, &region_.in_flight,
                &region_.metrics);
  metrics::Registry metrics;
  CoprocessorApi api(region_.dependencies, {}, &txns_.api, &metrics, pool.plans());
  std::vector<coprocessor::Response> responses(requests.size());
  std::latch unanswered(std::ssize(requests));
  env::ThreadScheduler threads(&region_.clock);
  pool.AddStages(threads);
  for (size_t i = 0; i < requests.size(); ++i) {
    api.Coprocessor(requests[i], &responses[i],
                    [&](const absl::Status&) { unanswered.count_down(); });
  }
  ASSERT_THAT(region_.metrics.ToText(), HasSubstr("flotilla_store_plans 12"));
  threads.Start();
  unanswered.wait();
  threads.Stop();
  for (size_t i = 0; i < requests.size(); ++i) {
    EXPECT_EQ(RowsIn(responses[i].data(), 2), expected[i]) << i;
  }
}

}  // namespace
}  // namespace flotilla::store::tidb::plans
