// Coprocessor plans from any bytes, over any keys and values: datums, rows of both formats and
// index entries. A plan is refused with a reason, or it ends with a reason or a valid response.
#include <google/protobuf/text_format.h>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "store/tidb/plan/plan.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/fuzz_target.h"
#include "tidb/analyze.pb.h"
#include "tidb/select.pb.h"

namespace flotilla::fuzz {
namespace {

using store::tidb::Plan;
using store::tidb::PlanRequest;

// The handle, VARCHAR, DECIMAL, TIMESTAMP, JSON, DOUBLE, ENUM and TIME with a default.
constexpr const char* kColumns[] = {"column_id: 1 tp: 8 pk_handle: true",
                                    "column_id: 2 tp: 15 collation: -45",
                                    "column_id: 3 tp: 246 columnLen: 4 decimal: 2",
                                    "column_id: 4 tp: 7",
                                    "column_id: 5 tp: 245",
                                    "column_id: 6 tp: 5",
                                    "column_id: 7 tp: 247 elems: 'a' elems: 'b'",
                                    R"(column_id: 8 tp: 11 default_val: '\7\200\0\0\0\0\0\0\0')"};

std::string Columns(const std::string& field) {
  std::string text;
  for (const char* column : kColumns) absl::StrAppend(&text, field, " {", column, "} ");
  return text;
}

std::string Reference(int index) {
  return absl::StrCat(R"({tp: ColumnRef val: '\200\0\0\0\0\0\0\)", index, "'} ");
}

template <typename Message>
std::string Request(int64_t type, const std::string& text) {
  Message message;
  CHECK(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return std::string{static_cast<char>(type - PlanRequest::kSelect), '\0'} +
         AsPiece(message.SerializeAsString());
}

std::string Pair(const std::string& key, const std::string& value) {
  return AsPiece(absl::HexStringToBytes("748000000000000001" + key)) +
         AsPiece(absl::HexStringToBytes(value));
}

std::string TablePairs() {
  const std::string json = "03010000000d0000000401000000";
  const std::string format2 =
      absl::StrCat("800006000100", "020304050607", "08", "02000600", "0e001c00", "24002500", "6162",
                   "04028c22", "000000000042a519", json, "bff8000000000000", "01");
  const std::string format1 = absl::StrCat("080402044142", "08060604028c22", "080a0a", json,
                                           "080c05bff8000000000000", "080e0902");
  return Pair("5f728000000000000001", format2) + Pair("5f728000000000000002", format1) +
         Pair("5f728000000000000003", "00");
}

// With the handle in the key, in the value, and after restored data in both versions.
std::string IndexPairs() {
  const std::string key = "5f698000000000000001010041000000000000f9";
  const std::string restored = "80000100000002010061";
  return Pair(key + "038000000000000001", "30") + Pair(key, "0000000000000002") +
         Pair(key, "08" + restored + "0000000000000003") +
         Pair(key, "007d017f0009038000000000000004" + restored);
}

std::vector<std::string> Operators() {
  const std::string sum = "agg_func {tp: Sum field_type {tp: 246} children " + Reference(2) + "} ";
  const std::string max = "agg_func {tp: Max field_type {tp: 245} children " + Reference(4) + "} ";
  return {"tp: TypeLimit limit {limit: 2}",
          "tp: TypeSelection selection {conditions {tp: ScalarFunc sig: LTReal field_type {tp: 8} "
          "children " +
              Reference(0) + "children " + Reference(5) + "}}",
          "tp: TypeTopN topN {limit: 2 order_by {desc: true expr " + Reference(1) + "}}",
          "tp: TypeAggregation aggregation {" + sum + max + "group_by " + Reference(1) + "}",
          "tp: TypeStreamAgg aggregation {" + sum + max + "group_by " + Reference(6) + "}"};
}

// Returns why the plan was refused or has failed, or nothing.
std::string Execute(std::string_view input) {
  FuzzInput in(input);
  PlanRequest request{.type = PlanRequest::kSelect + static_cast<int64_t>(in.Below(4)),
                      .data = {},
                      .page_rows = in.Below(4),
                      .max_bytes = 1 << 20};
  request.data = in.Piece();
  request.nanoseconds = [now = std::make_shared<int64_t>()] { return *now += 10'000'000; };
  const absl::StatusOr<std::unique_ptr<Plan>> plan = Plan::Make(request);
  if (!plan.ok()) {
    CHECK(absl::IsInvalidArgument(plan.status()) && !plan.status().message().empty());
    return plan.status().ToString();
  }
  for (Plan::Need need = Plan::Need::kMore; need == Plan::Need::kMore && !in.empty();) {
    // Copies, so that a sanitizer sees reads beyond them and views that outlive them.
    const std::string key(in.Piece());
    need = (*plan)->Add(key, std::string(in.Piece()));
  }
  const absl::StatusOr<std::string> data = (*plan)->Finish();
  if (!data.ok()) {
    CHECK(!data.status().message().empty());
    return data.status().ToString();
  }
  tipb::SelectResponse response;
  CHECK(request.type != PlanRequest::kSelect || response.ParseFromString(*data));
  CHECK(!response.has_error() || response.chunks().empty());
  return response.error().msg();
}

class TidbPlanTarget final : public FuzzTarget {
 public:
  void Run(std::string_view input) override { Execute(input); }

  std::vector<std::string> Seeds() const override {
    const auto select = [](const std::string& text) {
      return Request<tipb::DAGRequest>(PlanRequest::kSelect, text);
    };
    const auto analyze = [](const std::string& text) {
      return Request<tipb::AnalyzeReq>(PlanRequest::kAnalyze, text);
    };
    const std::string table = "executors {tbl_scan {" + Columns("columns") + "}} ";
    const std::string index = absl::StrCat("executors {tp: TypeIndexScan idx_scan {columns {",
                                           kColumns[1], "} columns {", kColumns[0], "}}} ");
    const std::string sizes = "bucket_size: 2 sketch_size: 4 cmsketch_depth: 2 cmsketch_width: 4 ";
    const std::string sampling = "col_req {sample_size: 2 " + sizes + Columns("columns_info") + "}";
    std::vector<std::string> seeds = {
        select(index + "output_offsets: [0, 1]") + IndexPairs(),
        analyze("tp: TypeIndex idx_req {num_columns: 1 " + sizes + "}") + IndexPairs(),
        analyze("tp: TypeColumn " + sampling) + TablePairs(),
        analyze("tp: TypeFullSampling " + sampling) + TablePairs(),
        Request<tipb::ChecksumRequest>(PlanRequest::kChecksum, "rule {new_prefix: 't'}") +
            TablePairs()};
    for (const char* encoding : {"encode_type: TypeChunk ", "time_zone_offset: 3600 "}) {
      seeds.push_back(select(table + encoding + "output_offsets: [0, 1, 2, 3, 4, 5, 6, 7]") +
                      TablePairs());
    }
    for (const std::string& step : Operators()) {
      seeds.push_back(
          select(absl::StrCat(table, "executors {", step, "} output_offsets: [0, 1, 2]")) +
          TablePairs());
    }
    for (size_t i = 0; i < seeds.size(); ++i) {
      CHECK(Execute(seeds[i]).empty()) << "seed " << i << ": " << Execute(seeds[i]);
    }
    return seeds;
  }
};

}  // namespace

std::unique_ptr<FuzzTarget> MakeTidbPlanTarget() { return std::make_unique<TidbPlanTarget>(); }

}  // namespace flotilla::fuzz
