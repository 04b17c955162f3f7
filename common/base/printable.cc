#include "common/base/printable.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "common/base/utf8.h"

namespace flotilla {

// UTF-8 sorts like the code points.
bool IsControlCharacter(std::string_view character) {
  return character < " " || (character >= "\x7f" && character <= "\xc2\x9f") ||
         (character >= "\xe2\x80\xa8" && character <= "\xe2\x80\xae") ||
         (character >= "\xe2\x81\xa6" && character <= "\xe2\x81\xa9");
}

std::string Printable(std::string_view text) {
  std::string result;
  result.reserve(text.size());
  while (!text.empty()) {
    const size_t length = Utf8Length(text);
    if (length > 0 && !IsControlCharacter(text.substr(0, length))) {
      result += text.substr(0, length);
      text.remove_prefix(length);
      continue;
    }
    const size_t name = std::string_view("\n\r\t").find(text.front());
    result += name != text.npos ? std::string{'\\', "nrt"[name]}
                                : fmt::format("\\x{:02x}", static_cast<uint8_t>(text.front()));
    text.remove_prefix(1);
  }
  return result;
}

std::string PrintableMessage(std::string_view text) {
  std::string result;
  for (const absl::string_view line : absl::StrSplit(ToAbsl(text), '\n', absl::SkipEmpty())) {
    if (!result.empty()) result += "\n  ";
    result += Printable(FromAbsl(line));
  }
  return result;
}

std::string PrintableLines(std::string_view text) {
  std::string result;
  for (size_t end = 0; (end = text.find_first_of("\n\t")) != text.npos;
       text.remove_prefix(end + 1)) {
    result += Printable(text.substr(0, end)) + text[end];
  }
  return result + Printable(text);
}

std::string ShellWord(std::string_view text) {
  const auto is_plain = [](char c) {
    return absl::ascii_isalnum(c) || std::string_view(".:,_-/@+").find(c) != std::string_view::npos;
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  if (Printable(text) == text) {
    return "'" + absl::StrReplaceAll(ToAbsl(text), {{"'", R"('\'')"}}) + "'";
  }
  // Only these quotes have escapes. Octal ones end after three digits in every shell.
  std::string word = "$'";
  for (const char c : text) {
    word += is_plain(c) ? std::string(1, c) : fmt::format("\\{:03o}", static_cast<uint8_t>(c));
  }
  return word + "'";
}

}  // namespace flotilla
