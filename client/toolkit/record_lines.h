// The lines of a file of records, checked to be text, with a look ahead at the first of them from
// which the format and the header are inferred. Not thread-safe.
#ifndef FLOTILLA_CLIENT_TOOLKIT_RECORD_LINES_H_
#define FLOTILLA_CLIENT_TOOLKIT_RECORD_LINES_H_

#include <cstdint>
#include <istream>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/toolkit/record_reader.h"
#include "client/toolkit/text_lines.h"

namespace flotilla::toolkit {

// No store accepts a longer record.
inline constexpr size_t kMaxRecordBytes = 64 << 20;

inline bool IsBlankLine(std::string_view line) {
  return line.find_first_not_of(" \t") == line.npos;
}
// Without spaces and tabs at both ends.
std::string_view TrimBlanks(std::string_view text);

// If the line of tsv has a key, a value and a last field ttl_seconds=DIGITS, removes that field and
// returns the digits. Otherwise they are empty.
std::string_view TakeTtlField(std::string_view& line);

struct LineSample {
  // Up to 1,000 lines or a mebibyte.
  std::vector<std::string> lines;
  // They are UTF-8 without a byte-order mark, and each ends in LF.
  bool is_unix_text = false;
  // `kv dump` may have written them as tsv: they are also pairs in ascending key order.
  bool may_be_dump = false;
};

class RecordLines {
 public:
  // `in` must outlive it.
  RecordLines(const RecordOptions& options, std::istream& in);

  // The first lines, which Next still returns. REQUIRES: the first call precedes Next.
  const LineSample& Sample();
  // False at the end. InvalidArgument names the line.
  absl::StatusOr<bool> Next(std::string& line);

  // InvalidArgument about the line that Next returned last.
  absl::Status Error(std::string_view what) const;
  uint64_t number() const { return number_; }
  uint64_t source_bytes() const { return lines_.source_bytes(); }

 private:
  absl::Status CheckText(std::string& line) const;

  const bool takes_any_bytes_;
  const ByteForm form_;
  const bool offers_encodings_;
  TextLines lines_;
  std::optional<LineSample> sample_;
  uint64_t number_ = 0;
};

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_RECORD_LINES_H_
