#include "client/cli/sql/csv_import.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <fstream>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "client/cli/sql/csv_numbers.h"
#include "client/sql/draft.h"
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

// The columns up to the last one that has a value.
size_t CountUsedColumns(const std::vector<std::string>& sample, char separator) {
  std::istringstream text(absl::StrJoin(sample, "\n"));
  toolkit::RecordLines lines({}, text);
  toolkit::CsvRows rows(&lines, separator);
  size_t count = 0;
  for (auto fields = rows.Next(); fields.ok() && !fields->empty(); fields = rows.Next()) {
    DropEmptyEnd(*fields, count);
    count = std::max(count, fields->size());
  }
  return count;
}

// Types such as DATE and BOOLEAN also have numeric affinity, but people keep text in them.
FieldKind KindOfType(const std::string& type) {
  const auto has = [upper = absl::AsciiStrToUpper(type)](const char* part) {
    return absl::StrContains(upper, part);
  };
  if (type.empty()) return FieldKind::kUnknown;
  if (has("INT") && !has("POINT") && !has("INTERVAL")) return FieldKind::kInteger;
  const bool is_real = has("REAL") || has("FLOA") || has("DOUB") || has("NUMERIC") ||
                       has("NUMBER") || has("DEC") || has("MONEY");
  return is_real ? FieldKind::kReal : FieldKind::kText;
}

bool IsSameName(const std::string& a, const std::string& b) { return absl::EqualsIgnoreCase(a, b); }

// One pass over the file.
struct Pass {
  Pass(const CsvImport& import, std::istream& in) : lines({.encoding = import.encoding}, in) {}

  absl::Status Open(uint64_t skipped_lines) {
    std::vector<std::string> sample = lines.Sample().lines;
    sample.erase(sample.begin(),
                 sample.begin() + static_cast<ptrdiff_t>(std::min(skipped_lines, sample.size())));
    ASSIGN_OR_RETURN(separator, toolkit::SeparatorOf(sample));
    std::string line;
    for (bool has_line = true; has_line && lines.number() < skipped_lines;) {
      ASSIGN_OR_RETURN(has_line, lines.Next(line));
    }
    skipped_columns = CountUsedColumns({line}, separator);
    used_columns = CountUsedColumns(sample, separator);
    ASSIGN_OR_RETURN(first, rows.emplace(&lines, separator).Next());
    return first.empty() ? absl::InvalidArgumentError("it has no rows") : absl::OkStatus();
  }

  // Files that were joined repeat their header. In a single column, that may as well be a value.
  absl::Status ForEachRecord(bool has_header, absl::FunctionRef<absl::Status(Fields&)> take) {
    if (has_header && first.size() > 1 && first[1].starts_with(' ')) rows->SkipSpaces();
    for (Fields fields = first; !fields.empty();) {
      if (has_header && fields == first && (headers == 0 || first.size() > 1)) {
        ++headers;
      } else {
        RETURN_IF_ERROR(take(fields));
      }
      ASSIGN_OR_RETURN(fields, rows->Next());
    }
    return absl::OkStatus();
  }

  toolkit::RecordLines lines;
  char separator = ',';
  std::optional<toolkit::CsvRows> rows;
  Fields first;
  // In the first lines, and in the last line that was skipped.
  size_t used_columns = 0;
  size_t skipped_columns = 0;
  uint64_t headers = 0;
};

class Importer {
 public:
  // `in` must be able to seek.
  Importer(sql::Connection& connection, const CsvImport& import, std::istream& in)
      : connection_(connection), import_(import), in_(in) {}

  absl::StatusOr<Imported> Run() {
    RETURN_IF_ERROR(Rewind());
    numbers_.emplace(import_.decimal, pass_->separator);
    RETURN_IF_ERROR(ReadColumns());
    const bool is_new = columns_.empty();
    ASSIGN_OR_RETURN(const bool has_header, is_new ? NameColumns() : HasHeader());
    RETURN_IF_ERROR(InferKinds(has_header));
    if (is_new) RETURN_IF_ERROR(CreateTable());
    std::vector<const char*> values;
    for (size_t i = 0; i < columns_.size(); ++i) {
      values.push_back(HoldsNumbers(i) ? "CAST(? AS NUMERIC)" : "?");
    }
    const std::string text = fmt::format("INSERT INTO {} VALUES({})", sql::QuoteName(import_.table),
                                         fmt::join(values, ","));
    const char* rest = text.c_str();
    ASSIGN_OR_RETURN(const sql::Statement insert, connection_.Prepare(rest));
    RETURN_IF_ERROR(pass_->ForEachRecord(
        has_header, [&](Fields& fields) { return Insert(insert.get(), fields); }));
    AddNotes();
    return std::move(result_);
  }

 private:
  absl::Status Rewind() {
    pass_.reset();
    in_.clear();
    in_.seekg(0);
    return pass_.emplace(import_, in_).Open(import_.skipped_lines);
  }

  absl::Status Error(std::string_view what) const { return pass_->lines.Error(what); }
  bool HoldsNumbers(size_t column) const {
    return kinds_[column] == FieldKind::kInteger || kinds_[column] == FieldKind::kReal;
  }

  absl::Status ReadColumns() {
    return connection_.Execute(
        fmt::format("SELECT name, type FROM pragma_table_xinfo({}) WHERE hidden = 0",
                    sql::TextLiteral(import_.table)),
        [this](sqlite3_stmt* row) {
          columns_.emplace_back(sql::ColumnBytes(row, 0));
          kinds_.push_back(KindOfType(std::string(sql::ColumnBytes(row, 1))));
          return absl::OkStatus();
        });
  }

  Fields FirstRow(size_t least) const {
    Fields names = pass_->first;
    DropEmptyEnd(names, least);
    for (std::string& name : names) name = std::string(toolkit::TrimBlanks(name));
    return names;
  }

  absl::Status AmbiguousFirstRow() const {
    return Error(
        "it may be a header or a record: pass --header if it names the columns, --no-header if it "
        "is a record, or --skip LINES for a title");
  }

  // For a new table. True: the first row is the header.
  absl::StatusOr<bool> NameColumns() {
    Fields names = FirstRow(pass_->used_columns);
    if (import_.header == toolkit::HeaderRow::kAbsent) names.assign(pass_->used_columns, "");
    const bool is_title = names.size() > 1 && FirstRow(1).size() == 1;
    const auto is_number = [this](const std::string& name) { return numbers_->IsNumber(name); };
    if (import_.header == toolkit::HeaderRow::kInferred &&
        (is_title || std::ranges::any_of(names, is_number))) {
      return AmbiguousFirstRow();
    }
    std::set<std::string> used;
    for (std::string& name : names) {
      const std::string number = std::to_string(columns_.size() + 1);
      if (name.empty()) name = "column" + number;
      while (!used.insert(absl::AsciiStrToLower(name)).second) name += "_" + number;
      columns_.push_back(std::move(name));
    }
    kinds_.assign(columns_.size(), FieldKind::kUnknown);
    return import_.header != toolkit::HeaderRow::kAbsent;
  }

  // For a table that exists.
  absl::StatusOr<bool> HasHeader() const {
    if (import_.header == toolkit::HeaderRow::kAbsent) return false;
    const Fields names = FirstRow(1);
    bool has_name = false;
    for (size_t i = 0; i < names.size(); ++i) {
      const auto column = std::ranges::find_if(columns_, std::bind_front(IsSameName, names[i]));
      if (column == columns_.end()) continue;
      has_name = true;
      if (column - columns_.begin() == static_cast<ptrdiff_t>(i)) continue;
      return Error(fmt::format(
          "the table has these columns in another order: {}; for a record, pass --no-header",
          fmt::join(columns_, ", ")));
    }
    if (import_.header == toolkit::HeaderRow::kPresent ||
        std::ranges::equal(names, columns_, IsSameName)) {
      return true;
    }
    // The name of a column rarely begins with a digit, and a title has fewer fields than a header.
    const auto is_data = [this](const std::string& name) {
      return absl::ascii_isdigit(name[0]) || numbers_->IsNumber(name);
    };
    const bool is_header_skipped = pass_->skipped_columns >= columns_.size();
    if (!has_name && (is_header_skipped || std::ranges::any_of(names, is_data))) return false;
    return AmbiguousFirstRow();
  }

  // A column without a type holds numbers if most of its fields are numbers; a text that is
  // repeated counts once. The others are then refused, because "n/a" would otherwise turn numbers
  // into text.
  absl::Status InferKinds(bool has_header) {
    if (std::ranges::count(kinds_, FieldKind::kUnknown) == 0) return absl::OkStatus();
    const std::vector<FieldKind> declared = kinds_;
    std::vector<int64_t> lead_of_numbers(kinds_.size());
    Fields last_texts(kinds_.size());
    RETURN_IF_ERROR(pass_->ForEachRecord(has_header, [&](const Fields& fields) {
      for (size_t i = 0; i < std::min(fields.size(), kinds_.size()); ++i) {
        if (declared[i] != FieldKind::kUnknown || toolkit::IsBlankLine(fields[i])) continue;
        const bool is_number = numbers_->IsNumber(fields[i]);
        if (!is_number && std::exchange(last_texts[i], fields[i]) == fields[i]) continue;
        lead_of_numbers[i] += is_number ? 1 : -1;
        if (is_number) kinds_[i] = std::max(kinds_[i], numbers_->KindOf(fields[i]));
      }
      return absl::OkStatus();
    }));
    for (size_t i = 0; i < kinds_.size(); ++i) {
      if (declared[i] == FieldKind::kUnknown && lead_of_numbers[i] <= 0)
        kinds_[i] = FieldKind::kText;
    }
    return Rewind();
  }

  absl::Status CreateTable() {
    std::vector<std::string> definitions;
    for (size_t i = 0; i < columns_.size(); ++i) {
      // Unlike REAL, NUMERIC keeps all digits of the column's integers.
      const char* const type = kinds_[i] == FieldKind::kInteger ? "INTEGER"
                               : kinds_[i] == FieldKind::kReal  ? "NUMERIC"
                                                                : "TEXT";
      definitions.push_back(fmt::format("{} {}", sql::QuoteName(columns_[i]), type));
    }
    const std::string table =
        fmt::format("{}({})", sql::QuoteName(import_.table), fmt::join(definitions, ", "));
    result_.notes.push_back("created " + toolkit::ToText(table));
    return connection_.Execute("CREATE TABLE " + table);
  }

  absl::StatusOr<std::string> NumberIn(size_t column, const std::string& field) const {
    absl::StatusOr<std::string> number = numbers_->Read(field);
    if (int64_t integer = 0; number.ok() && kinds_[column] == FieldKind::kInteger &&
                             number->find_first_of(".eE") == number->npos &&
                             !absl::SimpleAtoi(*number, &integer)) {
      number =
          absl::InvalidArgumentError("needs more than 64 bits: import into a column of type TEXT");
    }
    if (number.ok()) return number;
    return Error(fmt::format("'{}' in the column {} {}", toolkit::ToText(field.substr(0, 100)),
                             toolkit::ToText(columns_[column]),
                             FromAbsl(number.status().message())));
  }

  absl::Status Insert(sqlite3_stmt* insert, Fields& fields) {
    DropEmptyEnd(fields, columns_.size());
    // Some programs leave out empty fields at the end, but a line without a separator is no row.
    if (fields.size() > columns_.size() || (fields.size() == 1 && columns_.size() > 1)) {
      return Error(
          fmt::format("there {} {} for {}; quote a value that contains the separator, name the "
                      "separator in a first line sep=;, or pass --skip for lines above the header",
                      fields.size() == 1 ? "is" : "are", toolkit::Counted(fields.size(), "field"),
                      toolkit::Counted(columns_.size(), "column")));
    }
    if (fields.size() < columns_.size() && short_rows_++ == 0)
      first_short_line_ = pass_->lines.number();
    for (size_t i = 0; i < fields.size(); ++i) {
      if (HoldsNumbers(i)) {
        if (toolkit::IsBlankLine(fields[i])) continue;
        ASSIGN_OR_RETURN(fields[i], NumberIn(i, fields[i]));
      }
      const int code = sqlite3_bind_text64(insert, static_cast<int>(i + 1), fields[i].data(),
                                           fields[i].size(), SQLITE_STATIC, SQLITE_UTF8);
      if (code != SQLITE_OK) return connection_.LastError();
    }
    const absl::Status status = connection_.Step(insert).status();
    sqlite3_reset(insert);
    sqlite3_clear_bindings(insert);
    ++result_.rows;
    return status.ok()
               ? status
               : errors::Reworded(status, FromAbsl(Error(FromAbsl(status.message())).message()));
  }

  void AddNotes() {
    if (pass_->headers > 1) {
      result_.notes.push_back(fmt::format("skipped {} of the header",
                                          toolkit::Counted(pass_->headers - 1, "repetition")));
    }
    if (pass_->rows->empty_rows() > 0) {
      result_.notes.push_back(fmt::format("skipped {} without any value",
                                          toolkit::Counted(pass_->rows->empty_rows(), "line")));
    }
    if (short_rows_ > 0) {
      result_.notes.push_back(
          fmt::format("NULL fills the last columns of {} with too few fields, first in line {}",
                      toolkit::Counted(short_rows_, "row"), first_short_line_));
    }
  }

  sql::Connection& connection_;
  const CsvImport& import_;
  std::istream& in_;
  std::optional<Pass> pass_;
  std::optional<CsvNumbers> numbers_;
  Fields columns_;
  std::vector<FieldKind> kinds_;
  uint64_t short_rows_ = 0;
  uint64_t first_short_line_ = 0;
  Imported result_;
};

// The input may be read twice, so that of a pipe is kept in memory.
absl::StatusOr<std::unique_ptr<std::istream>> OpenSeekable(const std::string& path) {
  RETURN_IF_ERROR(CheckReadable(path));
  auto file = std::make_unique<std::ifstream>(path, std::ios::binary);
  if (file->seekg(0)) return file;
  file->clear();
  std::string text;
  for (std::string part(64 * kKiB, '\0'); *file && text.size() <= sql::Draft::kMaxChangedBytes;) {
    file->read(part.data(), std::ssize(part));
    text.append(part, 0, static_cast<size_t>(file->gcount()));
  }
  if (file->eof()) return std::make_unique<std::istringstream>(std::move(text));
  return absl::FailedPreconditionError(
      fmt::format("{} cannot be read, or has more than the {} MiB of a transaction", path,
                  sql::Draft::kMaxChangedBytes / kMiB));
}

}  // namespace

absl::StatusOr<Imported> ImportCsv(sql::Connection& connection, const CsvImport& import) {
  ASSIGN_OR_RETURN(const std::unique_ptr<std::istream> in, OpenSeekable(import.path));
  const bool is_nested = connection.is_in_transaction();
  RETURN_IF_ERROR(connection.Execute(is_nested ? "SAVEPOINT import" : "BEGIN"));
  // This takes the writer's lock before the first read. BEGIN IMMEDIATE would also take those of
  // attached files, and then fail to commit.
  const absl::Status locked = connection.Execute("PRAGMA main.incremental_vacuum(1)");
  absl::StatusOr<Imported> result = locked.ok() ? Importer(connection, import, *in).Run() : locked;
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
