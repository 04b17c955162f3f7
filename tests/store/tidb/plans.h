// Writes TiDB's keys, rows and plans as TiDB does, and reads responses as text.
#ifndef FLOTILLA_TESTS_STORE_TIDB_PLANS_H_
#define FLOTILLA_TESTS_STORE_TIDB_PLANS_H_

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "store/tidb/codec/datum.h"
#include "tidb/select.pb.h"

namespace flotilla::store::tidb::plans {

inline std::string Ordered(int64_t number) {
  std::string bytes;
  PutBigEndian64(bytes, static_cast<uint64_t>(number) ^ uint64_t{1} << 63);
  return bytes;
}
// As datums in keys.
inline std::string KeyInt(int64_t number) { return "\x03" + Ordered(number); }
inline std::string KeyText(std::string_view text) { return "\x01" + EncodeMemcomparable(text); }

inline constexpr int64_t kTable = 7;
inline std::string RowKey(std::string_view handle) {
  return "t" + Ordered(kTable) + "_r" + std::string(handle);
}
inline std::string RowKey(int64_t handle) { return RowKey(Ordered(handle)); }
inline std::string IndexKey(std::string_view datums) {
  return "t" + Ordered(kTable) + "_i" + Ordered(1) + std::string(datums);
}

inline std::string LittleEndian(uint64_t number, size_t bytes = 8) {
  return {reinterpret_cast<const char*>(&number), bytes};
}

// Of format 2, by column id. None is null.
inline std::string RowOf(const std::map<uint32_t, std::optional<std::string>>& columns) {
  const bool is_large = !columns.empty() && columns.rbegin()->first > 255;
  std::string ids;
  std::string null_ids;
  std::string ends;
  std::string data;
  size_t nulls = 0;
  for (const auto& [id, value] : columns) {
    (value.has_value() ? ids : null_ids) += LittleEndian(id, is_large ? 4 : 1);
    nulls += value.has_value() ? 0 : 1;
    if (value.has_value()) ends += LittleEndian((data += *value).size(), is_large ? 4 : 2);
  }
  return "\x80" + LittleEndian(is_large, 1) + LittleEndian(columns.size() - nulls, 2) +
         LittleEndian(nulls, 2) + ids + null_ids + ends + data;
}

inline tipb::ColumnInfo ColumnOf(int64_t id, TypeCode code, int collation = -63) {
  tipb::ColumnInfo column;
  column.set_column_id(id);
  column.set_tp(static_cast<int>(code));
  column.set_collation(collation);
  return column;
}
inline tipb::ColumnInfo HandleColumn() { return ColumnOf(-1, TypeCode::kLongLong); }

inline tipb::Expr NodeOf(tipb::ExprType node, TypeCode code,
                         const std::vector<tipb::Expr>& children = {}) {
  tipb::Expr expression;
  expression.set_tp(node);
  expression.mutable_field_type()->set_tp(static_cast<int>(code));
  expression.mutable_children()->Add(children.begin(), children.end());
  return expression;
}
inline tipb::Expr Ref(int64_t index) {
  tipb::Expr expression;
  expression.set_tp(tipb::ColumnRef);
  expression.set_val(Ordered(index));
  return expression;
}
inline tipb::Expr Number(int64_t value) {
  tipb::Expr expression = NodeOf(tipb::Int64, TypeCode::kLongLong);
  expression.set_val(Ordered(value));
  return expression;
}
inline tipb::Expr CallOf(tipb::ScalarFuncSig signature, const std::vector<tipb::Expr>& arguments,
                         TypeCode code = TypeCode::kLongLong) {
  tipb::Expr expression = NodeOf(tipb::ScalarFunc, code, arguments);
  expression.set_sig(signature);
  return expression;
}

// Builds a plan step by step. Its output is all columns of the last step.
class Dag {
 public:
  static Dag OfTable(const std::vector<tipb::ColumnInfo>& columns) {
    Dag dag;
    auto& scan = *dag.Add(tipb::TypeTableScan, columns.size()).mutable_tbl_scan();
    scan.mutable_columns()->Add(columns.begin(), columns.end());
    return dag;
  }
  static Dag OfIndex(const std::vector<tipb::ColumnInfo>& columns) {
    Dag dag;
    auto& scan = *dag.Add(tipb::TypeIndexScan, columns.size()).mutable_idx_scan();
    scan.mutable_columns()->Add(columns.begin(), columns.end());
    return dag;
  }

  tipb::TableScan& table() { return *message.mutable_executors(0)->mutable_tbl_scan(); }
  tipb::IndexScan& index() { return *message.mutable_executors(0)->mutable_idx_scan(); }
  tipb::Executor& last() { return *message.mutable_executors()->rbegin(); }

  Dag& Where(const tipb::Expr& condition) {
    *Add(tipb::TypeSelection, width()).mutable_selection()->add_conditions() = condition;
    return *this;
  }
  Dag& Limit(uint64_t rows) {
    Add(tipb::TypeLimit, width()).mutable_limit()->set_limit(rows);
    return *this;
  }
  Dag& Top(uint64_t rows, const tipb::Expr& order, bool is_descending = false) {
    tipb::TopN& top = *Add(tipb::TypeTopN, width()).mutable_topn();
    top.set_limit(rows);
    *top.add_order_by()->mutable_expr() = order;
    top.mutable_order_by(0)->set_desc(is_descending);
    return *this;
  }
  Dag& Project(const std::vector<tipb::Expr>& results) {
    auto& projection = *Add(tipb::TypeProjection, results.size()).mutable_projection();
    projection.mutable_exprs()->Add(results.begin(), results.end());
    return *this;
  }
  Dag& Aggregate(const std::vector<tipb::Expr>& functions, const std::vector<tipb::Expr>& by = {}) {
    auto& aggregation =
        *Add(tipb::TypeAggregation, functions.size() + by.size()).mutable_aggregation();
    aggregation.mutable_agg_func()->Add(functions.begin(), functions.end());
    aggregation.mutable_group_by()->Add(by.begin(), by.end());
    return *this;
  }
  size_t width() const { return message.output_offsets_size(); }

  tipb::DAGRequest message;

 private:
  tipb::Executor& Add(tipb::ExecType type, size_t width) {
    message.clear_output_offsets();
    for (uint32_t i = 0; i < width; ++i) message.add_output_offsets(i);
    message.add_executors()->set_tp(type);
    return last();
  }
};

// Integers, strings, decimals and null.
inline std::string TextOfDatum(std::string_view datum) {
  if (const std::optional<int64_t> number = IntOfDatum(datum)) return std::to_string(*number);
  const char flag = datum[0];
  datum.remove_prefix(1);
  if (flag == 0) return "NULL";
  if (flag == 6) return ToString(Decimal::TakeBinary(datum).value());
  uint64_t length = 0;
  CHECK(flag == 2 && GetVarint64(datum, length));
  return fmt::format("'{}'", datum);
}

// The rows of the default encoding, each as "1 'a' NULL"; or one "error CODE: TEXT".
inline std::vector<std::string> RowsIn(const std::string& data, size_t width) {
  tipb::SelectResponse response;
  CHECK(response.ParseFromString(data));
  if (response.has_error()) {
    return {fmt::format("error {}: {}", response.error().code(), response.error().msg())};
  }
  std::vector<std::string> rows;
  for (const tipb::Chunk& chunk : response.chunks()) {
    for (std::string_view rest = chunk.rows_data(); !rest.empty();) {
      std::vector<std::string> values(width);
      for (std::string& value : values) value = TextOfDatum(TakeDatum(rest).value());
      rows.push_back(fmt::to_string(fmt::join(values, " ")));
    }
  }
  return rows;
}

}  // namespace flotilla::store::tidb::plans

#endif  // FLOTILLA_TESTS_STORE_TIDB_PLANS_H_
