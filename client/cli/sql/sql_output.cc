#include "client/cli/sql/sql_output.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/sql/connection.h"
#include "client/toolkit/sql_json.h"
#include "common/base/bytes.h"
#include "common/sqlite/text_functions.h"

namespace flotilla::cli {
namespace {

// A table is printed in parts of this size, so later parts may have wider columns.
constexpr size_t kTablePartBytes = 256 << 10;

// A spreadsheet would run it, also in quotes. A negative number is no formula.
bool MayBeFormula(std::string_view text) {
  if (text.starts_with('\t') || text.starts_with('\r')) return true;
  const std::string_view bare = Trimmed(text, " \t\r\n\v\f");
  return bare.find_first_of("=+-@") == 0 && !sql::LooksLikeNumber(text);
}

std::string CsvField(std::string_view text) {
  std::string field = (MayBeFormula(text) ? "'" : "") + std::string(text);
  // Quotes tell an empty text from NULL. Where fields end at semicolons or tabs, a formula could
  // begin behind one.
  if (!field.empty() && field.find_first_of(",;\t\"\r\n") == field.npos) return field;
  return '"' + absl::StrReplaceAll(field, {{"\"", "\"\""}}) + '"';
}

std::string TextIn(SqlMode mode, std::string_view text) {
  if (mode == SqlMode::kCsv) return CsvField(text);
  return mode == SqlMode::kTable ? toolkit::ToText(text) : std::string(text);
}

std::string CellOf(sqlite3_stmt* row, int column, SqlMode mode) {
  if (mode == SqlMode::kJson) return toolkit::DumpJson(toolkit::JsonValueOf(row, column));
  switch (sqlite3_column_type(row, column)) {
    case SQLITE_NULL:
      return mode == SqlMode::kTable ? "NULL" : "";
    case SQLITE_FLOAT:
      return sql::RealText(sqlite3_column_double(row, column));
    case SQLITE_BLOB:
      return "x'" + toolkit::ToText(sql::ColumnBytes(row, column), toolkit::ByteForm::kHex) + "'";
    default:
      return TextIn(mode, sql::ColumnBytes(row, column));
  }
}

}  // namespace

void SqlOutput::Begin(sqlite3_stmt* statement) {
  const SqlMode mode = format_.mode;
  std::vector<std::string> titles;
  for (int column = 0; column < sqlite3_column_count(statement); ++column) {
    const std::string name = sqlite3_column_name(statement, column);
    columns_.push_back(IsUtf8(name) ? name : toolkit::ToText(name));
    const int type = sqlite3_column_type(statement, column);
    const bool is_right = type == SQLITE_INTEGER || type == SQLITE_FLOAT || name.starts_with('>');
    titles.push_back((mode == SqlMode::kTable && is_right ? ">" : "") + TextIn(mode, name));
  }
  if (console_->json || mode == SqlMode::kLine || mode == SqlMode::kJson) return;
  if (mode == SqlMode::kTable) {
    table_.emplace(std::move(titles));
  } else if (format_.has_header) {
    Print(std::move(titles));
  }
}

void SqlOutput::Print(std::vector<std::string> cells) {
  std::ostream& out = console_->out;
  const SqlMode mode = format_.mode;
  if (console_->out_is_terminal) {
    for (std::string& cell : cells) cell = console_->Harmless(cell);
  }
  if (mode == SqlMode::kTable) {
    for (const std::string& cell : cells) unprinted_bytes_ += cell.size() + 2;
    table_->AddRow(std::move(cells));
    if (unprinted_bytes_ < kTablePartBytes) return;
    out << table_->Take();
    unprinted_bytes_ = 0;
  } else if (mode == SqlMode::kLine) {
    const size_t width = std::ranges::max(columns_, {}, &std::string::size).size();
    out << (rows_ == 1 ? "" : "\n");
    for (size_t i = 0; i < cells.size(); ++i) {
      out << fmt::format("{:>{}} = {}\n", console_->Harmless(columns_[i]), width, cells[i]);
    }
  } else if (mode == SqlMode::kJson) {
    for (size_t i = 0; i < cells.size(); ++i) {
      cells[i].insert(0, toolkit::DumpJson(columns_[i]) + ':');
    }
    out << (rows_ == 1 ? "[{" : ",\n{") << absl::StrJoin(cells, ",") << '}';
  } else {
    out << absl::StrJoin(cells, mode == SqlMode::kCsv    ? ","
                                : mode == SqlMode::kList ? "|"
                                                         : "\t")
        << '\n';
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
      cells.push_back(CellOf(statement, column, format_.mode));
    }
  }
  if (console_->json) {
    list_.Append(std::move(values));
  } else {
    Print(std::move(cells));
  }
  return console_->out ? absl::OkStatus() : console_->CheckOutput();
}

void SqlOutput::End(sqlite3_stmt* statement) { End(statement, Json::object()); }

void SqlOutput::End(sqlite3_stmt* statement, Json rest) {
  if (rows_ == 0) Begin(statement);
  rest["columns"] = columns_;
  if (console_->json) list_.End(std::move(rest));
  if (format_.mode == SqlMode::kJson) console_->out << (rows_ == 0 ? "[]\n" : "]\n");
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
  if (format_.mode == SqlMode::kJson && rows_ > 0) console_->out << '\n';
  return console_->json ? list_.Fail(status) : console_->Fail(status);
}

}  // namespace flotilla::cli
