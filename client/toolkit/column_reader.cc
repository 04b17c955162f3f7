#include "client/toolkit/column_reader.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "client/toolkit/csv_rows.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::toolkit {
namespace {

constexpr size_t kNoColumn = std::string::npos;

bool IsQuoted(std::string_view field) {
  return field.size() >= 2 && field.starts_with('"') && field.ends_with('"');
}

// Excel also quotes a cell with a comma or a line break. In other files such quotes are data.
bool MayBeQuotedCell(std::string_view field) {
  if (!field.starts_with('"')) return false;
  const bool is_open = std::count(field.begin(), field.end(), '"') % 2 != 0;
  return is_open || (IsQuoted(field) && field.find(',') != field.npos);
}

bool HasName(std::string_view field, std::string_view name) {
  field = TrimBlanks(field);
  if (field.starts_with('#')) field = TrimBlanks(field.substr(1));
  if (IsQuoted(field)) field = field.substr(1, field.size() - 2);
  return absl::EqualsIgnoreCase(ToAbsl(field), ToAbsl(name));
}

size_t FindColumn(const Fields& fields, std::string_view name) {
  const auto it = std::find_if(fields.begin(), fields.end(),
                               [name](const std::string& field) { return HasName(field, name); });
  return it == fields.end() ? kNoColumn : static_cast<size_t>(it - fields.begin());
}

bool NamesKeyAndValue(const Fields& fields) {
  return FindColumn(fields, "key") != kNoColumn && FindColumn(fields, "value") != kNoColumn;
}

// Nothing in a file shows whether a row such as "sku,price" or "apple,red" names the columns.
bool HasOnlyWords(const Fields& fields) {
  return std::ranges::all_of(absl::StrJoin(fields, ""), [](unsigned char c) {
    return absl::ascii_isalpha(c) || c >= 0x80 || c == ' ' || c == '_' || c == '-';
  });
}

// As in "Order #,Total" above "1001,3".
bool HasDigitsOnlyBelowFirst(const std::vector<std::string>& lines) {
  const auto has_digit = [](const std::string& line) {
    return std::ranges::any_of(line, absl::ascii_isdigit);
  };
  const auto first = std::ranges::find_if(lines, has_digit);
  return first != lines.end() && first != lines.begin() &&
         std::all_of(first, lines.end(),
                     [&](const std::string& line) { return has_digit(line) || IsBlankLine(line); });
}

// As in "sku,price_2026" above "A1,5". `fields` are those of the first line.
bool NamesColumnOfNumbers(const Fields& fields, const std::vector<std::string>& lines) {
  if (fields.size() < 2 || std::ranges::any_of(fields.front(), absl::ascii_isdigit)) return false;
  const std::string_view name = fields.back();
  const auto ends_with_number = [](std::string_view line) {
    const std::string_view last = line.substr(line.find_last_of(",;\t") + 1);
    double number = 0;
    return absl::SimpleAtod(ToAbsl(last), &number) || IsBlankLine(line);
  };
  return std::ranges::any_of(name, absl::ascii_isalpha) &&
         std::ranges::none_of(name, absl::ascii_iscntrl) && !ends_with_number(name) &&
         std::all_of(lines.begin() + 1, lines.end(), ends_with_number);
}

Fields SplitAtTabs(std::string_view line) {
  return absl::StrSplit(ToAbsl(line), absl::MaxSplits('\t', kMaxColumns));
}

// Spaces alone, or the empty columns that a spreadsheet leaves behind its last row. A key may
// consist of spaces.
bool IsEmptyTsvRow(std::string_view line) {
  return IsBlankLine(line) && (line.find('\t') == line.npos || line.front() == '\t');
}

class ColumnReader final : public RecordReader {
 public:
  ColumnReader(const RecordOptions& options, std::unique_ptr<RecordLines> lines)
      : RecordReader(options.format, std::move(lines)),
        options_(options),
        sample_(this->lines().Sample()),
        may_be_dump_(options.format == RecordFormat::kTsv && sample_.may_be_dump) {
    if (options.format == RecordFormat::kTsv) return;
    separator_ = SeparatorOf(sample_.lines);
    csv_.emplace(&this->lines(), separator_.value_or(','));
  }

  absl::StatusOr<std::optional<client::TimedPair>> Next() override {
    RETURN_IF_ERROR(separator_.status());
    while (true) {
      ASSIGN_OR_RETURN(Fields fields, csv_ ? csv_->Next() : NextTsvRow());
      if (fields.empty()) return std::nullopt;
      ASSIGN_OR_RETURN(const bool is_header,
                       ++rows_ == 1 ? TakeFirstRow(fields) : IsLaterHeader(fields));
      if (is_header) continue;
      absl::StatusOr<client::TimedPair> pair = ToPair(std::move(fields));
      if (!pair.ok()) return Error(FromAbsl(pair.status().message()));
      has_values_ = has_values_ || !pair->value.empty();
      return std::optional(*std::move(pair));
    }
  }

 private:
  absl::StatusOr<Fields> NextTsvRow() {
    std::string line;
    do {
      ASSIGN_OR_RETURN(const bool has_line, lines().Next(line));
      if (!has_line) return Fields();
    } while (IsEmptyTsvRow(line));
    std::string_view pair = line;
    ttl_digits_ = header_.empty() ? TakeTtlField(pair) : "";
    line.resize(pair.size());
    Fields fields = SplitAtTabs(line);
    if (fields.size() == 1) {
      return Error(
          "there is no tab between a key and a value; --format reads jsonl, csv and deb822");
    }
    const bool may_be_sheet = !header_.empty() || !sample_.is_unix_text;
    if (options_.refuses_quotes &&
        (HasSpreadsheetQuotes(line) ||
         (may_be_sheet && std::any_of(fields.begin(), fields.end(), MayBeQuotedCell)))) {
      return Error(
          "it has quotes as spreadsheets write them: pass --format csv, or --format tsv if they "
          "belong to the data");
    }
    return fields;
  }

  // True: it is the header.
  absl::StatusOr<bool> TakeFirstRow(const Fields& fields) {
    if (options_.header == HeaderRow::kAbsent) return false;
    if (options_.header == HeaderRow::kInferred) {
      if (IsAmbiguous(fields)) {
        return Error(
            "it may be a header or a record: pass --header if it names the columns, or --no-header "
            "if it is a record; if it is a title, delete it");
      }
      if (may_be_dump_ && HasOnlyWords(fields) && HasDigitsOnlyBelowFirst(sample_.lines))
        AddNote("it was read as a record, as in a dump; pass --header if it names the columns");
      if (may_be_dump_ || !NamesKeyAndValue(fields)) return false;
    }
    RETURN_IF_ERROR(TakeHeader(fields));
    return true;
  }

  // A dump has no header, and escapes a first row that names the key and the value. So that row
  // is in doubt only where the rest looks like a dump, and other words only where it does not.
  bool IsAmbiguous(const Fields& fields) const {
    if (sample_.lines.size() == 1 || !ttl_digits_.empty()) return false;
    if (NamesKeyAndValue(fields)) return may_be_dump_;
    if (may_be_dump_ || options_.form == ByteForm::kHex) return false;
    if (NamesColumnOfNumbers(fields, sample_.lines)) return true;
    const auto is_of_data = [](char c) { return absl::ascii_isdigit(c) || absl::ascii_iscntrl(c); };
    return HasOnlyWords(fields) || (std::ranges::none_of(absl::StrJoin(fields, ""), is_of_data) &&
                                    HasDigitsOnlyBelowFirst(sample_.lines));
  }

  // True: it repeats the header, as in files that were joined.
  absl::StatusOr<bool> IsLaterHeader(const Fields& fields) {
    if (options_.header == HeaderRow::kAbsent || (may_be_dump_ && header_.empty())) return false;
    if (rows_ > 2 && fields == header_) {
      AddNote("it repeats the header and was skipped");
      return true;
    }
    // Rows without a value, such as a title, do not decide what the next row is.
    const bool is_first = header_.empty() && !has_values_;
    if (!NamesKeyAndValue(fields) && !(is_first && IsAmbiguous(fields))) return false;
    return Error(
        "it may be a header or a record: delete the lines above it, or pass --no-header if all "
        "lines are records");
  }

  // Where it does not name the key or the value, they are the first of its other columns.
  absl::Status TakeHeader(const Fields& fields) {
    header_ = fields;
    key_ = FindColumn(fields, "key");
    value_ = FindColumn(fields, "value");
    ttl_ = FindColumn(fields, kTtlField);
    for (size_t i = 0; i < fields.size(); ++i) {
      if (IsUsed(i) || IsBlankLine(fields[i])) continue;
      if (key_ == kNoColumn) {
        key_ = i;
      } else if (value_ == kNoColumn) {
        value_ = i;
      }
    }
    if (key_ == kNoColumn || value_ == kNoColumn) {
      return Error("the header does not name two columns, for the key and the value");
    }
    if (csv_ && fields[std::max(key_, value_)].starts_with(' ')) csv_->SkipSpaces();
    return absl::OkStatus();
  }

  bool IsUsed(size_t column) const { return column == key_ || column == value_ || column == ttl_; }

  absl::Status CheckColumns(const Fields& fields) const {
    if (fields.size() <= std::max(key_, value_)) {
      return absl::InvalidArgumentError(
          fmt::format("there are {} fields, not a key and a value", fields.size()));
    }
    for (size_t i = 0; i < fields.size() && !options_.ignores_other_columns; ++i) {
      if (IsUsed(i) || IsBlankLine(fields[i])) continue;
      return absl::InvalidArgumentError(fmt::format(
          "there are {} fields, and field {} is neither the key nor the value; {}, or pass "
          "--ignore-extra to drop such fields",
          fields.size(), i + 1,
          csv_ ? "quote a value that contains the separator" : "write a tab in a value as \\t"));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<client::TimedPair> ToPair(Fields fields) {
    // `kv dump --literal` writes the tabs of a value as they are.
    if (fields.size() > 2 && may_be_dump_ && options_.form == ByteForm::kLiteral &&
        header_.empty() && !options_.ignores_other_columns) {
      AddNote("with --literal its further tabs are a part of the value; --ignore-extra drops them");
      fields[1] = absl::StrJoin(fields.begin() + 1, fields.end(), "\t");
      fields.resize(2);
    }
    RETURN_IF_ERROR(CheckColumns(fields));
    const ByteForm form =
        csv_ && options_.form == ByteForm::kEscaped ? ByteForm::kLiteral : options_.form;
    client::TimedPair pair;
    ASSIGN_OR_RETURN(pair.key, FromField(fields[key_], form));
    ASSIGN_OR_RETURN(pair.value, FromField(fields[value_], form));
    const std::string& ttl = ttl_ < fields.size() ? fields[ttl_] : ttl_digits_;
    if (IsBlankLine(ttl)) return pair;
    if (absl::SimpleAtoi(ttl, &pair.ttl_seconds) &&
        pair.ttl_seconds <= static_cast<uint64_t>(kMaxRecordTtlSeconds)) {
      return pair;
    }
    return absl::InvalidArgumentError(
        fmt::format("{} must be a whole number from 0 to {}", kTtlField, kMaxRecordTtlSeconds));
  }

  const RecordOptions options_;
  const LineSample& sample_;
  const bool may_be_dump_;
  absl::StatusOr<char> separator_ = '\t';
  std::optional<CsvRows> csv_;  // None: tsv.
  uint64_t rows_ = 0;
  Fields header_;  // Empty: there is none.
  size_t key_ = 0;
  size_t value_ = 1;
  size_t ttl_ = kNoColumn;
  std::string ttl_digits_;   // Of the last line's field ttl_seconds=DIGITS.
  bool has_values_ = false;  // Whether a record with a value was read.
};

}  // namespace

std::unique_ptr<RecordReader> OpenColumns(const RecordOptions& options,
                                          std::unique_ptr<RecordLines> lines) {
  return std::make_unique<ColumnReader>(options, std::move(lines));
}

bool IsTsvHeader(std::string_view line) { return NamesKeyAndValue(SplitAtTabs(line)); }

bool HasSpreadsheetQuotes(std::string_view line) {
  const size_t tab = line.find('\t');
  if (tab == line.npos) return false;
  if (IsQuoted(line.substr(0, tab))) return true;
  std::string_view value = line.substr(tab + 1);
  value = value.substr(0, value.find_last_not_of('\t') + 1);
  if (!IsQuoted(value)) return false;
  value = value.substr(1, value.size() - 2);
  bool has_inner = value.find('\t') != value.npos;
  for (size_t quote = value.find('"'); quote != value.npos; quote = value.find('"', quote + 2)) {
    if (value.substr(quote, 2) != "\"\"") return false;
    has_inner = true;
  }
  return has_inner;
}

}  // namespace flotilla::toolkit
