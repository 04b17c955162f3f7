#include "client/toolkit/csv_rows.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::toolkit {
namespace {

bool IsEmptyCsvRow(std::string_view line) { return line.find_first_not_of(" \t,;") == line.npos; }

// Excel's way to name the separator.
bool IsSeparatorLine(std::string_view line) {
  return line.size() == 5 && absl::StartsWithIgnoreCase(ToAbsl(line), "sep=");
}

// Adds the possible separators outside of quotes to `found`, in the order of their first use.
// `is_quoted` carries over from line to line.
void AddSeparators(std::string_view line, bool& is_quoted, std::string& found) {
  for (const char c : line) {
    if (c == '"') is_quoted = !is_quoted;
    const bool is_separator = c == '\t' || c == ';' || c == ',';
    if (is_separator && !is_quoted && found.find(c) == found.npos) found += c;
  }
}

}  // namespace

absl::StatusOr<char> SeparatorOf(const std::vector<std::string>& lines) {
  std::optional<std::string> common;
  std::string row;
  bool is_quoted = false;
  for (const std::string& line : lines) {
    if (!is_quoted && IsEmptyCsvRow(line)) continue;
    if (!common && IsSeparatorLine(line)) return line[4];
    AddSeparators(line, is_quoted, row);
    if (is_quoted) continue;
    if (!common) common = row;
    const auto is_missing = [&row](char c) { return row.find(c) == row.npos; };
    // The reader reports a row without any of them.
    if (!std::all_of(common->begin(), common->end(), is_missing)) {
      std::erase_if(*common, is_missing);
    }
    row.clear();
  }
  // A quote inside a field may have left the first row open.
  if (!common) common = row;
  if (common->empty()) return ',';
  // The first cell rarely contains a tab, but later ones often contain the other two.
  if (common->size() == 1 || common->front() == '\t') return common->front();
  return absl::InvalidArgumentError(fmt::format(
      "every row has '{0}' and '{1}': name the separator in a first line sep={0} or sep={1}",
      (*common)[0], (*common)[1]));
}

absl::StatusOr<Fields> CsvRows::Next() {
  const uint64_t before = lines_->number();
  const bool follows_row = !is_first_;
  do {
    ASSIGN_OR_RETURN(const bool has_line, lines_->Next(line_));
    if (!has_line) return Fields();
  } while (IsEmptyCsvRow(line_) || (std::exchange(is_first_, false) && IsSeparatorLine(line_)));
  if (follows_row) empty_rows_ += lines_->number() - before - 1;
  Fields fields;
  for (at_ = 0; at_ <= line_.size(); ++at_) {
    if (fields.size() > kMaxColumns) {
      return lines_->Error(fmt::format("there are more than {} fields", kMaxColumns));
    }
    if (skips_spaces_) SkipToText();
    if (at_ < line_.size() && line_[at_] == '"') {
      ASSIGN_OR_RETURN(fields.emplace_back(), TakeQuoted());
      continue;
    }
    const size_t end = std::min(line_.find(separator_, at_), line_.size());
    fields.push_back(line_.substr(at_, end - at_));
    at_ = end;
  }
  return fields;
}

void CsvRows::SkipToText() {
  if (separator_ != ' ') at_ = std::min(line_.find_first_not_of(' ', at_), line_.size());
}

absl::StatusOr<std::string> CsvRows::TakeQuoted() {
  std::string field;
  const uint64_t first_line = lines_->number();
  for (++at_;;) {
    const size_t quote = line_.find('"', at_);
    field += std::string_view(line_).substr(at_, quote - at_);
    if (quote == line_.npos) {
      field += '\n';
      at_ = 0;
      ASSIGN_OR_RETURN(const bool has_line, lines_->Next(line_));
      if (has_line && field.size() <= kMaxRecordBytes) continue;
      return lines_->Error(fmt::format("unterminated quote, opened in line {}", first_line));
    }
    at_ = quote + 1;
    if (at_ == line_.size() || line_[at_] != '"') break;
    field += line_[at_++];
  }
  SkipToText();
  if (at_ == line_.size() || line_[at_] == separator_) return field;
  return lines_->Error(
      "text follows a closing quote; put the whole field in quotes, and double those inside");
}

}  // namespace flotilla::toolkit
