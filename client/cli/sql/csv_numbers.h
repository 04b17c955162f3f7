// Reads numbers as spreadsheets write them. Whether 1,300 is more than a thousand depends on the
// file's country, so only the user can decide it.
#ifndef FLOTILLA_CLIENT_CLI_SQL_CSV_NUMBERS_H_
#define FLOTILLA_CLIENT_CLI_SQL_CSV_NUMBERS_H_

#include <re2/re2.h>

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace flotilla::cli {

// A column of numbers has the last of these that one of its fields has.
enum class FieldKind { kUnknown, kInteger, kReal, kText };

class CsvNumbers {
 public:
  // `decimal` is the decimal mark that the user has named, or zero. `separator` is that of the
  // fields.
  CsvNumbers(char decimal, char separator);

  // Whether it is a number with either decimal mark.
  bool IsNumber(std::string_view field) const;
  // Digits that a number would not preserve, as in 007, +49 or a long id, are text.
  FieldKind KindOf(std::string_view field) const;
  // The number as SQL writes it. InvalidArgument says why the field is none, or is ambiguous.
  absl::StatusOr<std::string> Read(std::string_view field) const;

 private:
  // Without the marks between groups of digits, and with a decimal point.
  std::optional<std::string> Plain(std::string_view field, char decimal) const;

  const char decimal_;
  const char separator_;
  const RE2 with_point_;
  const RE2 with_comma_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_SQL_CSV_NUMBERS_H_
