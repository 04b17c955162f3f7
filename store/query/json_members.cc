#include "store/query/json_members.h"

#include <array>

#include "absl/strings/ascii.h"
#include "common/base/utf8.h"

namespace flotilla::store {
namespace {

// The bytes that stand for themselves in a string.
constexpr std::array<bool, 256> kIsPlainInJson = [] {
  std::array<bool, 256> is_plain{};
  for (size_t c = 0x20; c < 0x80; ++c) is_plain[c] = c != '"' && c != '\\';
  return is_plain;
}();

const char* SkipSpace(const char* at) {
  while (*at <= ' ' && (*at == ' ' || *at == '\n' || *at == '\t' || *at == '\r')) ++at;
  return at;
}

const char* SkipDigits(const char* at) {
  if (!absl::ascii_isdigit(*at)) return nullptr;
  while (absl::ascii_isdigit(*at)) ++at;
  return at;
}

const char* SkipNumber(const char* at) {
  if (*at == '-') ++at;
  at = *at == '0' ? at + 1 : SkipDigits(at);
  if (at != nullptr && *at == '.') at = SkipDigits(at + 1);
  if (at == nullptr || (*at != 'e' && *at != 'E')) return at;
  return SkipDigits(at + (at[1] == '+' || at[1] == '-' ? 2 : 1));
}

const char* SkipWord(const char* at, std::string_view word) {
  for (const char c : word) {
    if (*at++ != c) return nullptr;
  }
  return at;
}

const char* SkipEscape(const char* at) {
  if (at[1] != 'u') {
    return std::string_view("\"\\/bfnrt").find(at[1]) == std::string_view::npos ? nullptr : at + 2;
  }
  for (int i = 2; i < 6; ++i) {
    if (!absl::ascii_isxdigit(at[i])) return nullptr;
  }
  return at + 6;
}

}  // namespace

bool JsonMembers::Scan(std::string_view text) {
  members_.clear();
  end_ = text.data() + text.size();
  const char* at = SkipSpace(text.data());
  is_complete_ = *at == '{';
  at = SkipValue(at, 0);
  const bool is_json = at != nullptr && SkipSpace(at) == end_;
  is_complete_ &= is_json;
  return is_json;
}

std::optional<std::string_view> JsonMembers::Find(std::string_view name) const {
  if (!is_complete_) return std::nullopt;
  for (const auto& [own_name, json] : members_) {
    if (own_name == name) return json;
  }
  return "null";
}

// NOLINTBEGIN(misc-no-recursion): kMaxDepth bounds it.
const char* JsonMembers::SkipValue(const char* at, int depth) {
  switch (*at) {
    case '"':
      return SkipString(at);
    case '{':
    case '[':
      return depth < kMaxDepth ? SkipItems(at, depth) : nullptr;
    case 't':
      return SkipWord(at, "true");
    case 'f':
      return SkipWord(at, "false");
    case 'n':
      return SkipWord(at, "null");
    default:
      return SkipNumber(at);
  }
}

const char* JsonMembers::SkipItems(const char* at, int depth) {
  const bool is_object = *at == '{';
  const char close = is_object ? '}' : ']';
  at = SkipSpace(at + 1);
  if (*at == close) return at + 1;
  while (true) {
    std::string_view name;
    if (is_object) {
      has_escape_ = false;
      const char* const behind = *at == '"' ? SkipString(at) : nullptr;
      if (behind == nullptr) return nullptr;
      if (depth == 0 && has_escape_) is_complete_ = false;
      name = {at + 1, behind - 1};
      at = SkipSpace(behind);
      if (*at != ':') return nullptr;
      at = SkipSpace(at + 1);
    }
    const char* const behind = SkipValue(at, depth + 1);
    if (behind == nullptr) return nullptr;
    if (is_object && depth == 0) members_.emplace_back(name, std::string_view(at, behind));
    at = SkipSpace(behind);
    if (*at != ',') return *at == close ? at + 1 : nullptr;
    at = SkipSpace(at + 1);
  }
}
// NOLINTEND(misc-no-recursion)

const char* JsonMembers::SkipString(const char* at) {
  for (++at; at != nullptr;) {
    while (kIsPlainInJson[static_cast<unsigned char>(*at)]) ++at;
    if (*at == '"') return at + 1;
    if (*at == '\\') {
      has_escape_ = true;
      at = SkipEscape(at);
    } else {
      const size_t length = at == end_ ? 0 : Utf8Length({at, end_});
      at = length > 1 ? at + length : nullptr;
    }
  }
  return nullptr;
}

}  // namespace flotilla::store
