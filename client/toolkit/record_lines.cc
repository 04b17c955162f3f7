#include "client/toolkit/record_lines.h"

#include <spdlog/fmt/fmt.h>

#include <utility>

#include "common/base/bytes.h"
#include "common/base/status_macros.h"

namespace flotilla::toolkit {
namespace {

constexpr size_t kSampleLines = 1000;
constexpr size_t kSampleBytes = 1 << 20;
constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

bool AreAscendingPairs(const std::vector<std::string>& lines, ByteForm form) {
  std::string previous;
  for (std::string_view line : lines) {
    TakeTtlField(line);
    const size_t tab = line.find('\t');
    if (tab == line.npos) return false;
    // Only --literal leaves the tabs of a value unescaped.
    if (form != ByteForm::kLiteral && line.rfind('\t') != tab) return false;
    absl::StatusOr<std::string> key = FromField(line.substr(0, tab), form);
    if (!key.ok() || *key <= previous || !FromField(line.substr(tab + 1), form).ok()) return false;
    previous = *std::move(key);
  }
  return true;
}

}  // namespace

std::string_view TrimBlanks(std::string_view text) { return Trimmed(text, " \t"); }

std::string_view TakeTtlField(std::string_view& line) {
  constexpr std::string_view kStart = "\tttl_seconds=";
  const size_t digits = line.find_last_not_of("0123456789") + 1;
  if (digits == line.size() || !line.substr(0, digits).ends_with(kStart) ||
      line.find('\t') == digits - kStart.size()) {
    return {};
  }
  return std::exchange(line, line.substr(0, digits - kStart.size())).substr(digits);
}

RecordLines::RecordLines(const RecordOptions& options, std::istream& in)
    : takes_any_bytes_(options.encoding == kAnyBytes),
      form_(options.form),
      offers_encodings_(options.offers_encodings),
      lines_(&in, {.encoding = takes_any_bytes_ ? "" : options.encoding}) {}

const LineSample& RecordLines::Sample() {
  if (sample_) return *sample_;
  LineSample& sample = sample_.emplace();
  uint64_t bytes = 0;
  // An error stays in lines_, and Next returns it after the lines before it.
  for (std::string line;
       sample.lines.size() < kSampleLines && bytes < kSampleBytes && lines_.Next(line);) {
    bytes += line.size() + 1;
    sample.lines.push_back(line);
  }
  sample.is_unix_text = bytes == lines_.source_bytes();
  sample.may_be_dump = sample.is_unix_text && AreAscendingPairs(sample.lines, form_);
  return sample;
}

absl::StatusOr<bool> RecordLines::Next(std::string& line) {
  ++number_;
  if (sample_ && number_ <= sample_->lines.size()) {
    line = sample_->lines[number_ - 1];
  } else if (!lines_.Next(line)) {
    RETURN_IF_ERROR(lines_.status());
    return false;
  }
  RETURN_IF_ERROR(CheckText(line));
  return true;
}

absl::Status RecordLines::Error(std::string_view what) const {
  return absl::InvalidArgumentError(fmt::format("line {}: {}", number_, what));
}

absl::Status RecordLines::CheckText(std::string& line) const {
  if (takes_any_bytes_) return absl::OkStatus();
  if (!IsUtf8(line)) {
    if (!offers_encodings_) return Error("it is not UTF-8; convert it with iconv");
    return Error(
        "it is not UTF-8; name its --encoding (older Windows programs write windows-1252), or "
        "pass --encoding bytes to store it as it is");
  }
  if (form_ == ByteForm::kLiteral) return absl::OkStatus();
  // Concatenated files each bring their own byte-order mark.
  if (line.starts_with(kByteOrderMark)) line.erase(0, kByteOrderMark.size());
  if (line.find('\0') == line.npos) return absl::OkStatus();
  if (!offers_encodings_) return Error("it has a NUL; convert it to UTF-8 with iconv");
  return Error(
      "it has a NUL, as text in UTF-16 without a byte-order mark does; name its --encoding "
      "(UTF-16LE), or pass --encoding bytes to store it as it is");
}

}  // namespace flotilla::toolkit
