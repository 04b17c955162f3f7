#include "common/base/key_text.h"

#include <algorithm>
#include <array>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"

namespace flotilla {
namespace {

// What is quoted after these words is a name that an operator needs, and no key.
bool AnnouncesName(std::string_view before) {
  return std::ranges::any_of(std::array{"certificate of ", "keyspace ", "GC barrier ", "issuer "},
                             [before](const char* words) { return before.ends_with(words); });
}

// One key may have been cut within its quotes, so all from the first quote to the last is hidden,
// and to the end if one is left open.
std::string WithoutQuoted(std::string_view text) {
  size_t first = text.find('"');
  while (first != text.npos && AnnouncesName(text.substr(0, first))) {
    size_t end = first + 1;
    while (end < text.size() && text[end] != '"') end += text[end] == '\\' ? 2 : 1;
    // If the name was cut, a quote after a space may open a key.
    if (end >= text.size() || text[end - 1] == ' ') break;
    first = text.find('"', end + 1);
  }
  if (first == text.npos) return std::string(text);
  size_t last = first;
  bool is_open = false;
  for (size_t at = first; at < text.size(); at += text[at] == '\\' ? 2 : 1) {
    if (text[at] != '"') continue;
    is_open = !is_open;
    last = at;
  }
  return absl::StrCat(ToAbsl(text.substr(0, first)), "\"?\"",
                      is_open ? "" : ToAbsl(text.substr(last + 1)));
}

// Status::ToString appends each payload as [name='bytes'], with the escapes of C. That of a region
// error has keys, even if the message has none.
std::string WithoutPayloads(std::string_view text) {
  constexpr std::string_view kName = "[flotilla/";
  std::string line(text);
  for (size_t at = line.find(kName); at != line.npos; at = line.find(kName, at)) {
    at = line.find("='", at);
    if (at == line.npos) break;
    at += 2;
    size_t end = at;
    while (end < line.size() && line[end] != '\'') end += line[end] == '\\' ? 2 : 1;
    line.replace(at, end - at, "?");
  }
  return line;
}

}  // namespace

std::string QuotedKey(std::string_view key, size_t max_bytes) {
  return absl::StrCat("\"", absl::CHexEscape(ToAbsl(key.substr(0, max_bytes))),
                      key.size() > max_bytes ? "\"..." : "\"");
}

std::string KeyInHex(std::string_view key, size_t max_bytes) {
  return absl::StrCat("0x", absl::BytesToHexString(ToAbsl(key.substr(0, max_bytes))),
                      key.size() > max_bytes ? "..." : "");
}

std::string Redacted(std::string_view text) {
  std::string line = WithoutQuoted(WithoutPayloads(text));
  for (const std::string_view opening : {"0x", "'"}) {
    for (size_t at = line.find(opening); at != line.npos; at = line.find(opening, at)) {
      at += opening.size();
      const size_t end =
          std::min(line.find_first_not_of("0123456789abcdefABCDEF", at), line.size());
      const bool is_key = end > at && (opening == "0x" || line[end] == '\'');
      if (is_key) line.replace(at, end - at, "?");
    }
  }
  return line;
}

}  // namespace flotilla
