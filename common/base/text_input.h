// Text as people's programs save it, read as UTF-8: without its byte-order mark, and decoded from
// UTF-16 (Excel, PowerShell) or from an encoding that the user names.
//
// Everything that reads a text file or a text stream of a user's reads it through this.
#ifndef FLOTILLA_COMMON_BASE_TEXT_INPUT_H_
#define FLOTILLA_COMMON_BASE_TEXT_INPUT_H_

#include <cstddef>
#include <cstdint>
#include <istream>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace flotilla {

// Not thread-safe.
class TextInput {
 public:
  struct Options {
    // As iconv names it. Empty: UTF-16 if the text begins so, else UTF-8, whose validity is left to
    // the format that is read.
    std::string encoding = {};
    // Taken from the source at a time. 1: nothing beyond what was asked for, for a source that
    // others keep reading.
    size_t chunk_bytes = 64 * 1024;
  };

  // `source` must outlive it.
  TextInput(std::istream* source, Options options);
  explicit TextInput(std::istream* source) : TextInput(source, Options()) {}
  ~TextInput();
  TextInput(const TextInput&) = delete;
  TextInput& operator=(const TextInput&) = delete;

  // The text that comes next, at least a byte of it; empty at the end, or where status() says why
  // it cannot be read. Lives until the next call.
  std::string_view Peek();
  // REQUIRES: Peek returned at least `bytes`.
  void Consume(size_t bytes) { position_ += bytes; }

  // InvalidArgument: no text (an archive, a workbook), or not of the encoding. DataLoss: the source
  // failed.
  const absl::Status& status() const { return status_; }
  // Returns the bytes consumed from the source. Read-ahead is subtracted where its size is known.
  uint64_t source_bytes() const;

 private:
  class Converter;

  // Looks at the first bytes: what is it?
  void Open();
  // False at the source's end, or when it failed.
  bool Fill();
  void Convert();

  std::istream* const source_;
  const Options options_;
  std::unique_ptr<Converter> converter_;  // Null: the source is UTF-8.
  std::string raw_;                       // Read and not converted yet.
  std::string text_;
  size_t position_ = 0;  // In text_.
  uint64_t source_bytes_ = 0;
  bool is_open_ = false;
  absl::Status status_;
};

// All of a text file. Errors name it. FailedPrecondition: it cannot be opened; InvalidArgument: it
// is a directory, is no text, or has more than `max_bytes`.
absl::StatusOr<std::string> ReadTextFile(const std::string& path, size_t max_bytes = 64 << 20);
// All that is left of a stream; the same errors, without a name.
absl::StatusOr<std::string> ReadText(std::istream* source, size_t max_bytes = 64 << 20);

// Decodes bytes that are already in memory, as ReadText does.
absl::StatusOr<std::string> DecodeText(std::string bytes);

// Without opening it: why the file at `path` cannot be read, as ReadTextFile says it.
absl::Status CheckReadable(const std::string& path);

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_TEXT_INPUT_H_
