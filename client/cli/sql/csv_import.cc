#include "client/cli/sql/csv_import.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <fstream>
#include <set>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "client/sql/literal.h"
#include "client/toolkit/csv_rows.h"
#include "client/toolkit/table.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"

namespace flotilla::cli {
namespace {

using toolkit::Fields;

// Spreadsheets leave empty columns behind the last one that is used.
void DropEmptyEnd(Fields& fields, size_t least) {
  while (fields.size() > least && toolkit::IsBlankLine(fields.back())) fields.pop_back();
}

size_t CountUsedColumns(const std::vector<std::string>& sample, char separator) {
  std::istringstream text(absl::StrJoin(sample, "\n"));
  toolkit::RecordLines lines({}, text);
  toolkit::CsvRows rows(&lines, separator);
  size_t count = 1;
  for (auto fields = rows.Next(); fields.ok() && !fields->empty(); fields = rows.Next()) {
    DropEmptyEnd(*fields, count);
    count = std::max(count, fields->size());
  }
  return count;
}

class Importer {
 public:
  Importer(sql::Connection& connection, const CsvImport& import, std::istream& in)
      : connection_(connection), import_(import), lines_({.encoding = import.encoding}, in) {}

  absl::StatusOr<Imported> Run() {
    ASSIGN_OR_RETURN(toolkit::CsvRows rows, OpenRows());
    ASSIGN_OR_RETURN(Fields fields, rows.Next());
    if (fields.empty()) return absl::InvalidArgumentError("it has no rows");
    ASSIGN_OR_RETURN(const bool is_header, TakeFirstRow(fields));
    if (is_header) {
      if (fields.size() > 1 && fields[1].starts_with(' ')) rows.SkipSpaces();
      ASSIGN_OR_RETURN(fields, rows.Next());
    }
    const std::string text = fmt::format("INSERT INTO {} VALUES({})", sql::QuoteName(import_.table),
                                         fmt::join(std::vector<char>(columns_.size(), '?'), ","));
    const char* rest = text.c_str();
    ASSIGN_OR_RETURN(const sql::Statement insert, connection_.Prepare(rest));
    while (!fields.empty()) {
      RETURN_IF_ERROR(Insert(insert.get(), fields));
      ASSIGN_OR_RETURN(fields, rows.Next());
    }
    if (rows.empty_rows() > 0) {
      result_.notes.push_back(
          fmt::format("skipped {} without any value", toolkit::Counted(rows.empty_rows(), "line")));
    }
    if (short_rows_ > 0) {
      result_.notes.push_back(
          fmt::format("NULL fills the last columns of {} with too few fields, first in line {}",
                      toolkit::Counted(short_rows_, "row"), first_short_line_));
    }
    return std::move(result_);
  }

 private:
  absl::StatusOr<toolkit::CsvRows> OpenRows() {
    std::vector<std::string> sample = lines_.Sample().lines;
    sample.erase(sample.begin(), sample.begin() + static_cast<ptrdiff_t>(std::min(
                                                      import_.skipped_lines, sample.size())));
    const std::string separators = toolkit::CommonSeparators(sample);
    if (separators.size() > 1) {
      result_.notes.push_back(
          fmt::format("every row has '{0}' and '{1}', and the first is taken as "
                      "the separator; a first line sep={1} selects the other",
                      separators[0], separators[1]));
    }
    std::string line;
    for (bool has_line = true; has_line && lines_.number() < import_.skipped_lines;) {
      ASSIGN_OR_RETURN(has_line, lines_.Next(line));
    }
    used_columns_ = CountUsedColumns(sample, separators.front());
    return toolkit::CsvRows(&lines_, separators.front());
  }

  // True: it is the header.
  absl::StatusOr<bool> TakeFirstRow(const Fields& fields) {
    RETURN_IF_ERROR(
        connection_.Execute(fmt::format("SELECT name FROM pragma_table_xinfo({}) WHERE hidden = 0",
                                        sql::TextLiteral(import_.table)),
                            [this](sqlite3_stmt* row) {
                              columns_.emplace_back(sql::ColumnBytes(row, 0));
                              return absl::OkStatus();
                            }));
    Fields names = fields;
    DropEmptyEnd(names, columns_.empty() ? used_columns_ : 1);
    for (std::string& name : names) name = std::string(toolkit::TrimBlanks(name));
    if (columns_.empty()) {
      RETURN_IF_ERROR(CreateTable(names));
      return true;
    }
    const auto is_same = [](const auto& a, const auto& b) { return absl::EqualsIgnoreCase(a, b); };
    if (std::ranges::equal(names, columns_, is_same)) {
      result_.notes.emplace_back("the first row has the names of the columns, and was skipped");
      return true;
    }
    if (std::ranges::is_permutation(names, columns_, is_same)) {
      return lines_.Error(fmt::format("the table has these columns in another order: {}",
                                      fmt::join(columns_, ", ")));
    }
    return false;
  }

  absl::Status CreateTable(const Fields& names) {
    std::set<std::string> used;
    std::vector<std::string> definitions;
    for (std::string name : names) {
      const std::string number = std::to_string(columns_.size() + 1);
      if (name.empty()) name = "column" + number;
      while (!used.insert(absl::AsciiStrToLower(name)).second) name += "_" + number;
      definitions.push_back(sql::QuoteName(name) + " TEXT");
      columns_.push_back(std::move(name));
    }
    const std::string table =
        fmt::format("{}({})", sql::QuoteName(import_.table), fmt::join(definitions, ", "));
    result_.notes.push_back(fmt::format(
        "created {}; for numbers, create the table before you import", toolkit::ToText(table)));
    return connection_.Execute("CREATE TABLE " + table);
  }

  absl::Status Insert(sqlite3_stmt* insert, Fields& fields) {
    DropEmptyEnd(fields, columns_.size());
    if (fields.size() > columns_.size()) {
      return lines_.Error(fmt::format(
          "there are {} fields for {}; quote a value that contains the separator, name the "
          "separator in a first line sep=;, or pass --skip for lines above the header",
          fields.size(), toolkit::Counted(columns_.size(), "column")));
    }
    if (fields.size() < columns_.size() && short_rows_++ == 0) first_short_line_ = lines_.number();
    for (size_t i = 0; i < fields.size(); ++i) {
      const int code = sqlite3_bind_text64(insert, static_cast<int>(i + 1), fields[i].data(),
                                           fields[i].size(), SQLITE_STATIC, SQLITE_UTF8);
      if (code != SQLITE_OK) return connection_.LastError();
    }
    const absl::Status status = connection_.Step(insert).status();
    sqlite3_reset(insert);
    sqlite3_clear_bindings(insert);
    ++result_.rows;
    return status.ok() ? status
                       : errors::Reworded(
                             status, FromAbsl(lines_.Error(FromAbsl(status.message())).message()));
  }

  sql::Connection& connection_;
  const CsvImport& import_;
  toolkit::RecordLines lines_;
  Fields columns_;
  // In the first lines.
  size_t used_columns_ = 1;
  uint64_t short_rows_ = 0;
  uint64_t first_short_line_ = 0;
  Imported result_;
};

}  // namespace

absl::StatusOr<Imported> ImportCsv(sql::Connection& connection, const CsvImport& import) {
  RETURN_IF_ERROR(CheckReadable(import.path));
  std::ifstream in(import.path, std::ios::binary);
  const bool is_nested = connection.is_in_transaction();
  RETURN_IF_ERROR(connection.Execute(is_nested ? "SAVEPOINT import" : "BEGIN"));
  // This takes the writer's lock before the first read. BEGIN IMMEDIATE would also take those of
  // attached files, and then fail to commit.
  const absl::Status locked = connection.Execute("PRAGMA main.incremental_vacuum(1)");
  absl::StatusOr<Imported> result = locked.ok() ? Importer(connection, import, in).Run() : locked;
  const absl::Status status =
      result.ok() ? connection.Execute(is_nested ? "RELEASE import" : "COMMIT") : result.status();
  if (status.ok()) return result;
  // Some errors have ended the transaction already.
  connection.Execute(is_nested ? "ROLLBACK TO import; RELEASE import" : "ROLLBACK").IgnoreError();
  if (client::IsUndetermined(status)) return status;
  return errors::Reworded(
      status, fmt::format("{}: {}; nothing was imported", import.path, FromAbsl(status.message())));
}

}  // namespace flotilla::cli
