#include "client/toolkit/sql_json.h"

#include <cmath>
#include <nlohmann/json.hpp>

#include "common/sqlite/statement.h"

namespace flotilla::toolkit {

Json JsonValueOf(sqlite3_stmt* row, int column) {
  const int type = sqlite3_column_type(row, column);
  if (type == SQLITE_NULL) return nullptr;
  if (type == SQLITE_INTEGER) return sqlite3_column_int64(row, column);
  if (type == SQLITE_FLOAT && std::isfinite(sqlite3_column_double(row, column))) {
    return sqlite3_column_double(row, column);
  }
  const std::string_view bytes = sql::ColumnBytes(row, column);
  if (type != SQLITE_BLOB && IsUtf8(bytes)) return bytes;
  return {{"hex", ToText(bytes, ByteForm::kHex)}};
}

Json SummaryToJson(const client::QuerySummary& summary, ByteForm form) {
  Json json{
      {"keys", summary.keys}, {"bytes", summary.bytes}, {"received_bytes", summary.received_bytes}};
  if (summary.not_json > 0) {
    json["not_json"] = {{"count", summary.not_json}};
    AddBytes(json["not_json"], "key", summary.not_json_key, form);
  }
  return json;
}

}  // namespace flotilla::toolkit
