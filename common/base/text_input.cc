#include "common/base/text_input.h"

#include <iconv.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <limits>
#include <sstream>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"

namespace flotilla {
namespace {

using std::string_view_literals::operator""sv;

// How files begin that are no text, and what to do with them. No dump can begin with any of these.
struct Archive {
  std::string_view start;
  std::string_view advice;
};
constexpr std::array kArchives = {
    Archive{"\x1f\x8b"sv, "it is compressed by gzip: unpack it first (gunzip -c)"},
    Archive{"PK\x03\x04"sv, "it is an Excel workbook or another ZIP archive: save it as text"},
    Archive{"\xd0\xcf\x11\xe0"sv, "it is an Excel workbook: save it as text"},
    Archive{"\x28\xb5\x2f\xfd"sv, "it is compressed by zstd: unpack it first (zstdcat)"},
    Archive{"\xfd\x37zXZ"sv, "it is compressed by xz: unpack it first (xzcat)"},
};

struct Mark {
  std::string_view bytes;
  const char* encoding;  // Null: nothing is to be converted.
};
// UTF-32 stands first: the mark of UTF-16 is the start of its own.
constexpr std::array kMarks = {
    Mark{"\xff\xfe\0\0"sv, "UTF-32LE"}, Mark{"\0\0\xfe\xff"sv, "UTF-32BE"},
    Mark{"\xef\xbb\xbf"sv, nullptr},    Mark{"\xff\xfe"sv, "UTF-16LE"},
    Mark{"\xfe\xff"sv, "UTF-16BE"},
};

// Could `head` become longer than it is by what comes next?
bool IsUndecided(std::string_view head) {
  const auto begins_so = [head](std::string_view start) {
    return head.size() < start.size() && start.starts_with(head);
  };
  return head.size() < 2 ||
         std::any_of(kArchives.begin(), kArchives.end(),
                     [&](const Archive& one) { return begins_so(one.start); }) ||
         std::any_of(kMarks.begin(), kMarks.end(),
                     [&](const Mark& one) { return begins_so(one.bytes); });
}

// UTF-16 without a mark: most characters are ASCII, and have a NUL as one of their two bytes. Other
// text has none, and binary data not only there.
const char* Utf16WithoutMark(std::string_view head) {
  constexpr size_t kLookedAt = 64;
  head = head.substr(0, kLookedAt);
  size_t nuls[] = {0, 0};
  for (size_t i = 0; i < head.size(); ++i) nuls[i % 2] += head[i] == '\0' ? 1 : 0;
  if ((nuls[0] == 0) == (nuls[1] == 0)) return nullptr;
  if ((nuls[0] + nuls[1]) * 4 <= head.size()) return nullptr;
  return nuls[0] == 0 ? "UTF-16LE" : "UTF-16BE";
}

}  // namespace

// From one encoding to UTF-8.
class TextInput::Converter {
 public:
  explicit Converter(const char* encoding) : handle_(iconv_open("UTF-8", encoding)) {}
  ~Converter() {
    if (is_known()) iconv_close(handle_);
  }
  Converter(const Converter&) = delete;
  Converter& operator=(const Converter&) = delete;

  bool is_known() const { return reinterpret_cast<intptr_t>(handle_) != -1; }

  // Takes what can be converted from the front of `in` and appends it to `out`. False: what is left
  // there is not of the encoding.
  bool Run(std::string& in, std::string& out) {
    char* next = in.data();
    size_t left = in.size();
    bool is_valid = true;
    while (left > 0) {
      std::array<char, 4096> buffer;
      char* end = buffer.data();
      size_t room = buffer.size();
      const size_t result = iconv(handle_, &next, &left, &end, &room);
      const int error = errno;
      out.append(buffer.data(), end);
      if (result != static_cast<size_t>(-1) || error == E2BIG) continue;
      // Otherwise the last character continues in the next bytes of the source.
      is_valid = error != EILSEQ;
      break;
    }
    in.erase(0, in.size() - left);
    return is_valid;
  }

 private:
  const iconv_t handle_;
};

TextInput::TextInput(std::istream* source, Options options)
    : source_(source), options_(std::move(options)) {}

TextInput::~TextInput() = default;

uint64_t TextInput::source_bytes() const {
  const uint64_t ahead = converter_ == nullptr ? text_.size() - position_ : 0;
  return source_bytes_ - raw_.size() - ahead;
}

bool TextInput::Fill() {
  errno = 0;
  // Waits for a byte; what came with it is taken too.
  if (source_->peek() == std::istream::traits_type::eof()) {
    if (source_->bad()) {
      status_ = absl::DataLossError(
          absl::StrCat("cannot be read to its end", errno == 0 ? "" : ": ",
                       errno == 0 ? "" : std::generic_category().message(errno)));
    }
    return false;
  }
  const size_t before = raw_.size();
  raw_.resize(before + options_.chunk_bytes);
  std::streamsize read =
      source_->readsome(raw_.data() + before, static_cast<std::streamsize>(options_.chunk_bytes));
  if (read == 0) {
    raw_[before] = static_cast<char>(source_->get());
    read = 1;
  }
  raw_.resize(before + static_cast<size_t>(read));
  source_bytes_ += static_cast<uint64_t>(read);
  return true;
}

void TextInput::Open() {
  is_open_ = true;
  while (IsUndecided(raw_) && Fill()) {
  }
  for (const Archive& archive : kArchives) {
    if (std::string_view(raw_).starts_with(archive.start)) {
      status_ = absl::InvalidArgumentError(ToAbsl(archive.advice));
      return;
    }
  }
  const char* encoding = options_.encoding.empty() ? nullptr : options_.encoding.c_str();
  const auto mark = std::find_if(kMarks.begin(), kMarks.end(), [this](const Mark& one) {
    return std::string_view(raw_).starts_with(one.bytes);
  });
  if (mark != kMarks.end()) {
    raw_.erase(0, mark->bytes.size());
    encoding = mark->encoding;
  } else if (encoding == nullptr) {
    encoding = Utf16WithoutMark(raw_);
  }
  if (encoding == nullptr) return;
  converter_ = std::make_unique<Converter>(encoding);
  if (converter_->is_known()) return;
  status_ = absl::InvalidArgumentError(absl::StrCat(
      "the encoding '", encoding, "' is not supported; iconv -l lists the supported ones"));
}

void TextInput::Convert() {
  if (converter_ == nullptr) {
    text_.swap(raw_);
  } else if (!converter_->Run(raw_, text_) && text_.empty()) {
    // What came before it is given out first.
    status_ = absl::InvalidArgumentError("the text has bytes that are invalid in its encoding");
  }
}

std::string_view TextInput::Peek() {
  if (position_ < text_.size()) return std::string_view(text_).substr(position_);
  text_.clear();
  position_ = 0;
  if (!is_open_) Open();
  while (status_.ok() && text_.empty()) {
    if (!raw_.empty()) Convert();
    if (!text_.empty() || !status_.ok() || Fill()) continue;
    if (status_.ok() && !raw_.empty()) {
      status_ = absl::InvalidArgumentError("the text ends within a character");
    }
    break;
  }
  return text_;
}

absl::StatusOr<std::string> ReadText(std::istream* source, size_t max_bytes) {
  TextInput input(source);
  std::string text;
  for (std::string_view part = input.Peek(); !part.empty(); part = input.Peek()) {
    text += part;
    input.Consume(part.size());
    if (text.size() > max_bytes) {
      return absl::InvalidArgumentError(absl::StrCat("it has more than ", max_bytes, " bytes"));
    }
  }
  if (!input.status().ok()) return input.status();
  return text;
}

absl::StatusOr<std::string> DecodeText(std::string bytes) {
  std::istringstream source(std::move(bytes));
  return ReadText(&source, std::numeric_limits<size_t>::max());
}

absl::Status CheckReadable(const std::string& path) {
  // Not by opening it, which a pipe's writer would see.
  struct stat info {};
  if (stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode)) {
    return absl::InvalidArgumentError(absl::StrCat(path, ": cannot be read: it is a directory"));
  }
  if (access(path.c_str(), R_OK) == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(path, ": cannot be read: ", std::generic_category().message(errno)));
}

absl::StatusOr<std::string> ReadTextFile(const std::string& path, size_t max_bytes) {
  if (absl::Status status = CheckReadable(path); !status.ok()) return status;
  std::ifstream file(path, std::ios::binary);
  absl::StatusOr<std::string> text = ReadText(&file, max_bytes);
  if (text.ok()) return text;
  return absl::Status(text.status().code(), absl::StrCat(path, ": ", text.status().message()));
}

}  // namespace flotilla
