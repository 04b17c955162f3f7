#include "client/cli/sql/csv_numbers.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "client/toolkit/record_lines.h"

namespace flotilla::cli {
namespace {

// Groups of digits may also be apart by an apostrophe or by a space, which may be a no-break one.
std::string PatternOf(char decimal, char grouping) {
  const std::string groups =
      fmt::format(R"([1-9]\d{{0,2}}([{}'\x{{2019}} \x{{a0}}\x{{202f}}]\d{{3}})+)", grouping);
  return fmt::format(R"([+-]?((\d+|{0})([{1}]\d*)?|[{1}]\d+)([eE][+-]?\d+)?)", groups, decimal);
}

}  // namespace

CsvNumbers::CsvNumbers(char decimal, char separator)
    : decimal_(decimal),
      separator_(separator),
      with_point_(PatternOf('.', ',')),
      with_comma_(PatternOf(',', '.')) {}

std::optional<std::string> CsvNumbers::Plain(std::string_view field, char decimal) const {
  field = toolkit::TrimBlanks(field);
  if (!RE2::FullMatch({field.data(), field.size()}, decimal == ',' ? with_comma_ : with_point_)) {
    return std::nullopt;
  }
  std::string plain;
  for (const char c : field) {
    if (c == decimal) plain += '.';
    if (absl::ascii_isalnum(c) || c == '+' || c == '-') plain += c;
  }
  return plain;
}

bool CsvNumbers::IsNumber(std::string_view field) const {
  return Plain(field, '.').has_value() || Plain(field, ',').has_value();
}

FieldKind CsvNumbers::KindOf(std::string_view field) const {
  // A double holds so many decimal digits, and prints them with up to two more.
  constexpr ptrdiff_t kMaxRealDigits = 17;
  std::optional<std::string> plain = Plain(field, decimal_ == ',' ? ',' : '.');
  if (!plain.has_value()) plain = Plain(field, decimal_ == ',' ? '.' : ',');
  if (!plain.has_value() || plain->starts_with('+')) return FieldKind::kText;
  std::string_view digits = *plain;
  if (digits.starts_with('-')) digits.remove_prefix(1);
  if (digits.size() > 1 && digits[0] == '0' && digits[1] != '.') return FieldKind::kText;
  if (int64_t integer = 0; absl::SimpleAtoi(*plain, &integer)) return FieldKind::kInteger;
  // Without a point or a sign, such as 12e345, an exponent is more likely a part of a code.
  if (digits.find_first_of(".+-") == digits.npos) return FieldKind::kText;
  digits = digits.substr(0, digits.find_first_of("eE"));
  digits.remove_prefix(std::min(digits.find_first_not_of("0."), digits.size()));
  return std::ranges::count_if(digits, absl::ascii_isdigit) > kMaxRealDigits ? FieldKind::kText
                                                                             : FieldKind::kReal;
}

absl::StatusOr<std::string> CsvNumbers::Read(std::string_view field) const {
  const std::optional<std::string> plain = Plain(field, decimal_ == ',' ? ',' : '.');
  // Spreadsheets separate fields by semicolons where 1.300 is more than a thousand.
  const bool is_certain =
      decimal_ != '\0' ||
      (field.find(',') == field.npos &&
       (separator_ != ';' || Plain(field, ',').value_or(plain.value_or("")) == plain));
  if (plain.has_value() && is_certain) return *plain;
  if (decimal_ == '\0' && IsNumber(field)) {
    return absl::InvalidArgumentError(
        "depends on the decimal mark: pass --decimal , for numbers such as 1.300,5, or --decimal . "
        "for 1,300.5");
  }
  return absl::InvalidArgumentError(
      IsNumber(field) ? "has another decimal mark than --decimal names"
                      : "is not a number: correct it, leave it empty for NULL, or create the table "
                        "with TEXT for this column");
}

}  // namespace flotilla::cli
