// Reads key-value records from a stream of text, one at a time, in bounded memory.
//
//   tsv     key TAB value, a line each, in the escaped form (byte_text.h) or, with --hex, in hex.
//           A key that expires has a last field such as ttl_seconds=600.
//   jsonl   {"key": ..., "value": ..., "ttl_seconds": ...}, a line each; key_hex and value_hex for
//           bytes that are not UTF-8. A value that is no string is stored as it is spelt.
//   csv     key and value as a spreadsheet saves them: between commas, semicolons or tabs, and in
//           quotes where needed. No escapes.
//   deb822  stanzas of "Field: value" lines, apart by empty lines, as in Debian's package index.
//           The key is the value of one field; the value, the whole stanza. A stanza without the
//           field is an error.
//
// In tsv and csv, a header may name the columns "key", "value" and "ttl_seconds", in any order.
// Empty columns are skipped. A first row that may be a header or a record is an error, unless
// RecordOptions::header decides.
//
// Lines end as on any system (text_lines.h), and files may be UTF-16 (common/base/text_input.h).
#ifndef FLOTILLA_CLIENT_TOOLKIT_RECORD_READER_H_
#define FLOTILLA_CLIENT_TOOLKIT_RECORD_READER_H_

#include <cstdint>
#include <istream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/sdk/data_set.h"
#include "client/toolkit/byte_text.h"

namespace flotilla::toolkit {

enum class RecordFormat { kTsv, kJsonl, kCsv, kDeb822 };

// Whether the first row of tsv or csv names the columns.
enum class HeaderRow { kInferred, kPresent, kAbsent };

class RecordLines;

// The member or column with the time to live.
inline constexpr char kTtlField[] = "ttl_seconds";

// `RecordOptions::encoding` for text that is stored as it is, whether it is UTF-8 or not.
inline constexpr char kAnyBytes[] = "bytes";

// The longest TTL that stores accept.
inline constexpr int64_t kMaxRecordTtlSeconds = int64_t{1000} * 366 * 24 * 3600;

struct RecordOptions {
  RecordFormat format = RecordFormat::kTsv;
  // With kDeb822: the field that is the key.
  std::string key_field = "Package";
  ByteForm form = ByteForm::kEscaped;
  // With kTsv: a field in a spreadsheet's quotes is an error, because the input is probably csv.
  bool refuses_quotes = false;
  // As iconv names it, or kAnyBytes; empty: UTF-8, or UTF-16 if the text begins so.
  std::string encoding = {};
  // With kJsonl: a member that a record does not have is an error.
  bool refuses_other_members = false;
  // Errors may recommend options of `kv load`, such as --encoding.
  bool offers_encodings = true;
  // With kTsv and kCsv. Unless other columns are ignored, one that is not empty is an error.
  HeaderRow header = HeaderRow::kInferred;
  bool ignores_other_columns = false;
};

// By name; nothing when there is no such format.
std::optional<RecordFormat> RecordFormatOf(const std::string& name);
std::string_view RecordFormatName(RecordFormat format);
// The format that the extension of a file's name stands for.
std::optional<RecordFormat> RecordFormatOfFile(std::string_view file_name);

// Not thread-safe.
class RecordReader {
 public:
  virtual ~RecordReader();
  // The next record; nothing at the end. InvalidArgument names the line and what is wrong with it.
  virtual absl::StatusOr<std::optional<client::TimedPair>> Next() = 0;
  // InvalidArgument about the record that came last.
  absl::Status Error(std::string_view what) const;
  // The number of the line that was read last, counted from 1.
  uint64_t line_number() const;
  // The bytes of input that were read so far.
  uint64_t bytes_read() const;
  RecordFormat format() const { return format_; }
  // How ambiguous input was read so far, for the user to check. Each names its first line.
  const std::vector<std::string>& notes() const { return notes_; }

 protected:
  RecordReader(RecordFormat format, std::unique_ptr<RecordLines> lines);
  RecordLines& lines() { return *lines_; }
  // About the line that was read last, unless an earlier line has this note.
  void AddNote(std::string_view what);

 private:
  const RecordFormat format_;
  const std::unique_ptr<RecordLines> lines_;
  std::vector<std::string> notes_;
};

// `in` must outlive the reader.
std::unique_ptr<RecordReader> OpenRecords(const RecordOptions& options, std::istream& in);
// Infers options.format from the first lines and from `file_name`, which may be empty. What
// `kv dump` wrote is recognized under any name.
std::unique_ptr<RecordReader> OpenRecordsOfAnyFormat(RecordOptions options, std::istream& in,
                                                     std::string_view file_name);

// The value and the TTL of a record of kJsonl. REQUIRES: `object` was parsed from `text`.
absl::StatusOr<std::string> ValueOfRecord(const Json& object, std::string_view text);
absl::StatusOr<uint64_t> TtlOfRecord(const Json& object);
Json RecordToJson(const client::TimedPair& pair, ByteForm form);

// The line, with its end, that a reader of `format` takes for `pair`. REQUIRES: kTsv or kJsonl.
std::string FormatRecord(RecordFormat format, const client::TimedPair& pair, ByteForm form);
// The same for the first of several records, which must not be taken for a header.
std::string FormatFirstRecord(RecordFormat format, const client::TimedPair& pair, ByteForm form);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_RECORD_READER_H_
