#include "common/http/url.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include "absl/strings/ascii.h"
#include "spdlog/fmt/fmt.h"

namespace flotilla::http {
namespace {

// The byte for which the % at `at` stands.
std::optional<char> EscapedByte(std::string_view text, size_t at) {
  const std::string_view digits = text.substr(at + 1, 2);
  unsigned char byte = 0;
  const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), byte, 16);
  if (parsed.ptr - digits.data() != 2) return std::nullopt;
  return static_cast<char>(byte);
}

}  // namespace

const std::string* FindParameter(const Parameters& parameters, std::string_view name) {
  for (const auto& [key, value] : parameters) {
    if (key == name) return &value;
  }
  return nullptr;
}

absl::Status CheckEscapes(std::string_view text) {
  for (size_t i = text.find('%'); i != text.npos; i = text.find('%', i + 1)) {
    if (EscapedByte(text, i).has_value()) continue;
    return absl::InvalidArgumentError(
        "a % in the URL is not followed by two hexadecimal digits: write % itself as %25");
  }
  return absl::OkStatus();
}

std::string PercentDecode(std::string_view text, bool plus_is_space) {
  std::string bytes;
  bytes.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    const std::optional<char> escaped = text[i] == '%' ? EscapedByte(text, i) : std::nullopt;
    bytes += escaped.value_or(plus_is_space && text[i] == '+' ? ' ' : text[i]);
    if (escaped.has_value()) i += 2;
  }
  return bytes;
}

std::string PercentEncode(std::string_view text, std::string_view kept) {
  std::string encoded;
  for (const char c : text) {
    const bool is_plain = absl::ascii_isalnum(c) || c == '-' || c == '.' || c == '_' || c == '~' ||
                          kept.find(c) != kept.npos;
    encoded += is_plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<uint8_t>(c));
  }
  return encoded;
}

Parameters ParseQuery(std::string_view query) {
  Parameters parameters;
  while (!query.empty()) {
    const std::string_view part = query.substr(0, query.find('&'));
    query.remove_prefix(std::min(part.size() + 1, query.size()));
    if (part.empty()) continue;
    const std::string_view name = part.substr(0, part.find('='));
    const std::string_view value = part.substr(std::min(name.size() + 1, part.size()));
    parameters.emplace_back(PercentDecode(name, /*plus_is_space=*/true),
                            PercentDecode(value, /*plus_is_space=*/true));
  }
  return parameters;
}

}  // namespace flotilla::http
