#include "client/cli/data/sql_output.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/sql/connection.h"
#include "client/toolkit/sql_json.h"
#include "common/base/bytes.h"

namespace flotilla::cli {
namespace {

// A table is printed in parts of this size, so later parts may have wider columns.
constexpr size_t kTablePartBytes = 256 << 10;

std::string CsvField(std::string_view text) {
  // Quotes tell an empty text from NULL.
  if (!text.empty() && text.find_first_of(",\"\r\n") == text.npos) return std::string(text);
  return '"' + absl::StrReplaceAll(ToAbsl(text), {{"\"", "\"\""}}) + '"';
}

std::string CellOf(sqlite3_stmt* row, int column, bool is_csv) {
  switch (sqlite3_column_type(row, column)) {
    case SQLITE_NULL:
      return is_csv ? "" : "NULL";
    case SQLITE_FLOAT:
      return sql::RealText(sqlite3_column_double(row, column));
    case SQLITE_BLOB:
      return "x'" + toolkit::ToText(sql::ColumnBytes(row, column), toolkit::ByteForm::kHex) + "'";
    default:
      return is_csv ? CsvField(sql::ColumnBytes(row, column))
                    : toolkit::ToText(sql::ColumnBytes(row, column));
  }
}

}  // namespace

void SqlOutput::Begin(sqlite3_stmt* statement) {
  std::vector<std::string> titles;
  for (int column = 0; column < sqlite3_column_count(statement); ++column) {
    const std::string name = sqlite3_column_name(statement, column);
    const std::string escaped = toolkit::ToText(name);
    columns_.push_back(IsUtf8(name) ? name : escaped);
    const int type = sqlite3_column_type(statement, column);
    const bool is_right = type == SQLITE_INTEGER || type == SQLITE_FLOAT || name.starts_with('>');
    titles.push_back(is_csv_ ? CsvField(name) : (is_right ? ">" : "") + escaped);
  }
  if (is_csv_) {
    console_->out << absl::StrJoin(titles, ",") << '\n';
  } else if (!console_->json) {
    table_.emplace(std::move(titles));
  }
}

absl::Status SqlOutput::AddRow(sqlite3_stmt* statement) {
  if (rows_++ == 0) Begin(statement);
  Json values = Json::array();
  std::vector<std::string> cells;
  for (int column = 0; column < std::ssize(columns_); ++column) {
    if (console_->json) {
      values.push_back(toolkit::JsonValueOf(statement, column));
    } else {
      unprinted_bytes_ += cells.emplace_back(CellOf(statement, column, is_csv_)).size() + 2;
    }
  }
  if (console_->json) {
    list_.Append(std::move(values));
  } else if (!table_.has_value()) {
    console_->out << absl::StrJoin(cells, ",") << '\n';
  } else {
    table_->AddRow(std::move(cells));
    if (unprinted_bytes_ >= kTablePartBytes) {
      console_->out << table_->Take();
      unprinted_bytes_ = 0;
    }
  }
  return console_->out ? absl::OkStatus() : console_->CheckOutput();
}

void SqlOutput::End(sqlite3_stmt* statement) { End(statement, Json::object()); }

void SqlOutput::End(sqlite3_stmt* statement, Json rest) {
  if (rows_ == 0) Begin(statement);
  rest["columns"] = columns_;
  if (console_->json) list_.End(std::move(rest));
  if (!table_.has_value()) return;
  console_->out << table_->Take();
  if (console_->in_is_terminal) console_->err << toolkit::Counted(rows_, "row") << '\n';
}

void SqlOutput::EndWithChanges(int64_t rows, int64_t last_insert_id) {
  if (console_->json) {
    Json json{{"rows_affected", rows}};
    if (last_insert_id != 0) json["last_insert_id"] = last_insert_id;
    console_->out << toolkit::DumpJson(std::move(json)) << '\n';
  } else if (console_->in_is_terminal && rows > 0) {
    console_->err << toolkit::Counted(rows, "row") << " changed\n";
  }
}

ExitCode SqlOutput::Fail(const absl::Status& status) {
  if (table_.has_value()) console_->out << table_->Take();
  return console_->json ? list_.Fail(status) : console_->Fail(status);
}

}  // namespace flotilla::cli
