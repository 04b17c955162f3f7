// Splits the lines of csv into fields. Not thread-safe.
#ifndef FLOTILLA_CLIENT_TOOLKIT_CSV_ROWS_H_
#define FLOTILLA_CLIENT_TOOLKIT_CSV_ROWS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/toolkit/record_lines.h"

namespace flotilla::toolkit {

using Fields = std::vector<std::string>;

// The widest sheet of Excel. It bounds the memory of a line that consists of separators.
inline constexpr int kMaxColumns = 16'384;

// The separator that every row has; if there is none, one of the first row. InvalidArgument: every
// row has two.
absl::StatusOr<char> SeparatorOf(const std::vector<std::string>& lines);

class CsvRows {
 public:
  // `lines` must outlive it.
  CsvRows(RecordLines* lines, char separator) : lines_(lines), separator_(separator) {}

  // Spaces behind separators are no part of the fields that follow.
  void SkipSpaces() { skips_spaces_ = true; }
  // Returns the fields of the next line that is not empty; quoted fields may continue on further
  // lines. Returns no fields at the end.
  absl::StatusOr<Fields> Next();
  // The lines without a value that lay between two rows.
  uint64_t empty_rows() const { return empty_rows_; }

 private:
  void SkipToText();
  // From the opening quote up to the separator or the end of the line.
  absl::StatusOr<std::string> TakeQuoted();

  RecordLines* const lines_;
  const char separator_;
  std::string line_;
  size_t at_ = 0;  // In line_.
  uint64_t empty_rows_ = 0;
  bool is_first_ = true;
  bool skips_spaces_ = false;
};

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_CSV_ROWS_H_
