// ANALYZE and ADMIN CHECKSUM over pairs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "common/base/checksum.h"
#include "store/tidb/plan/plan.h"
#include "store/tidb/plan/sketches.h"
#include "tests/store/tidb/plans.h"

namespace flotilla::store::tidb::plans {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

template <typename Response>
Response ResultOf(int64_t type, const google::protobuf::Message& request, int rows,
                  const std::function<std::pair<std::string, std::string>(int)>& pair_at) {
  const auto plan = Plan::Make({.type = type, .data = request.SerializeAsString()}).value();
  for (int i = 0; i < rows; ++i) {
    const auto [key, value] = pair_at(i);
    CHECK(plan->Add(key, value) == Plan::Need::kMore);
  }
  Response response;
  CHECK(response.ParseFromString(plan->Finish().value()));
  return response;
}

tipb::AnalyzeReq OfColumns(tipb::AnalyzeType type) {
  tipb::AnalyzeReq request;
  request.set_tp(type);
  tipb::AnalyzeColumnsReq& columns = *request.mutable_col_req();
  *columns.add_columns_info() = HandleColumn();
  columns.mutable_columns_info(0)->set_pk_handle(true);
  *columns.add_columns_info() = ColumnOf(1, TypeCode::kVarchar, -45);
  columns.set_sketch_size(10'000);
  columns.set_bucket_size(4);
  return request;
}

// A quarter is null, and the rest are two strings under the collation.
tipb::AnalyzeColumnsResp AnalyzeRows(const tipb::AnalyzeReq& request, int rows) {
  const std::optional<std::string> values[] = {"a", "A", "bc", std::nullopt};
  return ResultOf<tipb::AnalyzeColumnsResp>(PlanRequest::kAnalyze, request, rows, [&](int i) {
    return std::pair(RowKey(i), RowOf({{1, values[i % 4]}}));
  });
}

TEST(AnalyzeTest, FullSamplingDescribesColumnsAndGroups) {
  tipb::AnalyzeReq request = OfColumns(tipb::TypeFullSampling);
  request.mutable_col_req()->set_sample_rate(1);
  request.mutable_col_req()->add_column_groups()->add_column_offsets(1);
  *request.mutable_col_req()->add_column_groups() = request.col_req().column_groups(0);
  request.mutable_col_req()->mutable_column_groups(1)->add_column_offsets(0);
  const tipb::RowSampleCollector result = AnalyzeRows(request, 8).row_collector();
  EXPECT_EQ(result.count(), 8);
  EXPECT_THAT(result.null_counts(), ElementsAre(0, 2, 2, 0));
  EXPECT_THAT(result.total_size(), ElementsAre(8, 14, 14, 22));
  std::vector<int> distinct;
  for (const tipb::FMSketch& sketch : result.fm_sketch()) distinct.push_back(sketch.hashset_size());
  EXPECT_THAT(distinct, ElementsAre(8, 2, 2, 8));
  ASSERT_EQ(result.samples_size(), 8);
  EXPECT_EQ(TextOfDatum(result.samples(1).row(1)), "'A'");
  EXPECT_EQ(TextOfDatum(result.samples(3).row(1)), "NULL");
}

TEST(AnalyzeTest, RowsAreSampledByRateOrByNumber) {
  tipb::AnalyzeReq request = OfColumns(tipb::TypeFullSampling);
  request.mutable_col_req()->set_sample_rate(0.1);
  EXPECT_NEAR(AnalyzeRows(request, 2000).row_collector().samples_size(), 200, 50);
  request.mutable_col_req()->set_sample_size(20);
  const tipb::RowSampleCollector result = AnalyzeRows(request, 2000).row_collector();
  EXPECT_EQ(result.samples_size(), 20);
  for (const tipb::RowSample& sample : result.samples())
    EXPECT_GT(sample.weight(), INT64_MAX / 10 * 9);
}

TEST(AnalyzeTest, Version1HasAHistogramOfTheHandleAndCollectorsOfTheRest) {
  tipb::AnalyzeReq request = OfColumns(tipb::TypeColumn);
  request.mutable_col_req()->set_sample_size(5);
  request.mutable_col_req()->set_cmsketch_depth(2);
  request.mutable_col_req()->set_cmsketch_width(1);
  const tipb::AnalyzeColumnsResp result = AnalyzeRows(request, 12);
  std::vector<int64_t> counts;
  for (const tipb::Bucket& bucket : result.pk_hist().buckets()) counts.push_back(bucket.count());
  EXPECT_THAT(counts, ElementsAre(4, 8, 12));
  EXPECT_EQ(TextOfDatum(result.pk_hist().buckets(1).lower_bound()), "4");
  ASSERT_EQ(result.collectors_size(), 1);
  EXPECT_EQ(result.collectors(0).count(), 9);
  EXPECT_EQ(result.collectors(0).null_count(), 3);
  EXPECT_EQ(result.collectors(0).samples_size(), 5);
  EXPECT_THAT(result.collectors(0).cm_sketch().rows(1).counters(), ElementsAre(9));
}

TEST(AnalyzeTest, Version1CountsDatesAndDurationsAsRowsStoreThem) {
  for (const TypeCode code : {TypeCode::kDate, TypeCode::kDuration}) {
    tipb::AnalyzeReq request = OfColumns(tipb::TypeColumn);
    *request.mutable_col_req()->mutable_columns_info(1) = ColumnOf(1, code);
    request.mutable_col_req()->set_sample_size(1);
    const auto result =
        ResultOf<tipb::AnalyzeColumnsResp>(PlanRequest::kAnalyze, request, 1, [](int i) {
          return std::pair(RowKey(i), RowOf({{1, LittleEndian(0)}}));
        });
    EXPECT_EQ(result.collectors(0).samples(0),
              std::string(code == TypeCode::kDate ? "\x09\0" : "\x08\0", 2));
  }
}

TEST(AnalyzeTest, ARowMayLackAColumnThatWasDroppedMeanwhile) {
  tipb::AnalyzeReq request = OfColumns(tipb::TypeFullSampling);
  request.mutable_col_req()->mutable_columns_info(1)->set_column_id(2);
  request.mutable_col_req()->mutable_columns_info(1)->set_flag(Type::kNotNull);
  EXPECT_THAT(AnalyzeRows(request, 4).row_collector().null_counts(), ElementsAre(0, 4));
}

TEST(AnalyzeTest, OptionsThatTidbDoesNotUseAreRefused) {
  const auto refusal = [](const tipb::AnalyzeReq& request) {
    const std::string data = request.SerializeAsString();
    return Plan::Make({.type = PlanRequest::kAnalyze, .data = data}).status().ToString();
  };
  tipb::AnalyzeReq request = OfColumns(tipb::TypeFullSampling);
  request.mutable_col_req()->add_column_groups()->add_prefix_lengths(3);
  EXPECT_THAT(refusal(request), HasSubstr("a group with prefixes"));
  request.mutable_idx_req()->set_sample_size(5);
  EXPECT_THAT(refusal(request), HasSubstr("a sample of an index"));
}

TEST(AnalyzeTest, AnIndexKeepsEqualKeysInOneBucketAndNamesTheMostFrequent) {
  tipb::AnalyzeReq request;
  tipb::AnalyzeIndexReq& index = *request.mutable_idx_req();
  index.set_num_columns(1);
  index.set_bucket_size(2);
  index.set_sketch_size(100);
  index.set_cmsketch_depth(1);
  index.set_cmsketch_width(1);
  index.set_top_n_size(1);
  index.set_version(2);
  const auto result = ResultOf<tipb::AnalyzeIndexResp>(
      PlanRequest::kAnalyze, request, 7,
      [](int i) { return std::pair(IndexKey(KeyInt(std::min(i, 3)) + KeyInt(i)), "0"); });
  EXPECT_EQ(result.hist().ndv(), 4);
  ASSERT_EQ(result.hist().buckets_size(), 2);
  const tipb::Bucket& last = result.hist().buckets(1);
  EXPECT_EQ(std::tuple(last.count(), last.repeats(), last.ndv()), std::tuple(7, 4, 2));
  EXPECT_EQ(last.upper_bound(), KeyInt(3));
  EXPECT_EQ(result.cms().top_n(0).data(), KeyInt(3));
  EXPECT_THAT(result.cms().rows(0).counters(), ElementsAre(3));
  EXPECT_EQ(result.collector().fm_sketch().hashset_size(), 4);
}

TEST(AnalyzeTest, TheSketchEstimatesManyValuesInLittleRoom) {
  DistinctSketch sketch(1000);
  for (int i = 0; i < 100'000; ++i) sketch.Add(std::to_string(i % 50'000));
  tipb::FMSketch message;
  sketch.Write(&message);
  EXPECT_LE(message.hashset_size(), 1000);
  EXPECT_NEAR(static_cast<double>((message.mask() + 1) * message.hashset_size()), 50'000, 5000);
}

TEST(AnalyzeTest, HugeSketchesAndStrayGroupsAreRefused) {
  const auto refusal = [](const tipb::AnalyzeReq& request) {
    return Plan::Make({.type = PlanRequest::kAnalyze, .data = request.SerializeAsString()})
        .status()
        .ToString();
  };
  tipb::AnalyzeReq request = OfColumns(tipb::TypeColumn);
  request.mutable_col_req()->add_column_groups()->add_column_offsets(2);
  EXPECT_THAT(refusal(request), HasSubstr("malformed group"));
  request.mutable_col_req()->set_cmsketch_depth(INT32_MAX);
  request.mutable_col_req()->set_cmsketch_width(INT32_MAX);
  EXPECT_THAT(refusal(request), HasSubstr("33554432 counters"));
}

TEST(ChecksumTest, ItIsOfKeysAndValuesUnderTheirOldPrefix) {
  tipb::ChecksumRequest request;
  const auto checksum = [&request] {
    const auto result = ResultOf<tipb::ChecksumResponse>(
        PlanRequest::kChecksum, request, 2,
        [](int i) { return std::pair("t" + std::to_string(i), "value"); });
    return std::tuple(result.checksum(), result.total_kvs(), result.total_bytes());
  };
  EXPECT_EQ(checksum(), std::tuple(Crc64(0, "t0value") ^ Crc64(0, "t1value"), 2u, 14u));
  request.mutable_rule()->set_new_prefix("t");
  request.mutable_rule()->set_old_prefix("old");
  EXPECT_EQ(checksum(), std::tuple(Crc64(0, "old0value") ^ Crc64(0, "old1value"), 2u, 18u));
}

}  // namespace

}  // namespace flotilla::store::tidb::plans
