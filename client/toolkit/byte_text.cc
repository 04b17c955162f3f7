#include "client/toolkit/byte_text.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "common/base/status_macros.h"

namespace flotilla::toolkit {
namespace {

bool IsHexByte(std::string_view two) {
  return two.size() == 2 && absl::ascii_isxdigit(two[0]) && absl::ascii_isxdigit(two[1]);
}

void AppendEscaped(std::string& out, char c, bool with_names) {
  constexpr std::string_view kBytes("\\\n\r\t\0", 5);
  const size_t name = with_names ? kBytes.find(c) : kBytes.npos;
  out += '\\';
  if (name != kBytes.npos) {
    out += "\\nrt0"[name];
    return;
  }
  out += 'x' + absl::BytesToHexString({&c, 1});
}

// An ASCII character that stands for itself.
bool IsPlain(char c) { return c >= 0x20 && c < 0x7f && c != '\\'; }

// `with_names`: \n rather than \x0a.
std::string Escape(std::string_view bytes, bool with_names) {
  std::string out;
  out.reserve(bytes.size());
  while (true) {
    // Most of a text is copied in long runs.
    const size_t plain =
        static_cast<size_t>(std::find_if_not(bytes.begin(), bytes.end(), IsPlain) - bytes.begin());
    out.append(bytes.substr(0, plain));
    bytes.remove_prefix(plain);
    if (bytes.empty()) return out;
    // A byte-order mark is invisible, and is dropped at the start of a file.
    const size_t length = bytes.starts_with("\xef\xbb\xbf") ? 0 : Utf8Length(bytes);
    if (length <= 1 || IsControlCharacter(bytes.substr(0, length))) {
      AppendEscaped(out, bytes.front(), with_names);
      bytes.remove_prefix(1);
    } else {
      out.append(bytes.substr(0, length));
      bytes.remove_prefix(length);
    }
  }
}

absl::StatusOr<std::string> Unescape(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\') {
      out += text[i];
      continue;
    }
    const char name = i + 1 < text.size() ? text[i + 1] : ' ';
    constexpr std::string_view kNames = "\\nrt0";
    constexpr std::string_view kBytes("\\\n\r\t\0", 5);
    if (const size_t index = kNames.find(name); index != kNames.npos) {
      out += kBytes[index];
      i += 1;
      continue;
    }
    if (name != 'x' || !IsHexByte(text.substr(i + 2, 2))) {
      return absl::InvalidArgumentError(
          fmt::format("'{}' is not an escape: use \\\\ \\n \\r \\t \\0 or \\xHH, or pass --literal",
                      text.substr(i, 4)));
    }
    out += absl::HexStringToBytes(ToAbsl(text.substr(i + 2, 2)));
    i += 3;
  }
  return out;
}

std::string ToHex(std::string_view bytes) { return absl::BytesToHexString(ToAbsl(bytes)); }

absl::StatusOr<std::string> FromHex(std::string_view text) {
  if (text.size() % 2 != 0) {
    return absl::InvalidArgumentError(
        fmt::format("hex text has an even number of digits, not {}", text.size()));
  }
  for (size_t i = 0; i < text.size(); i += 2) {
    if (IsHexByte(text.substr(i, 2))) continue;
    return absl::InvalidArgumentError(
        fmt::format("'{}' are not two hex digits", text.substr(i, 2)));
  }
  return absl::HexStringToBytes(ToAbsl(text));
}

}  // namespace

std::string ToField(std::string_view bytes, ByteForm form) {
  if (form == ByteForm::kLiteral) return std::string(bytes);
  return form == ByteForm::kHex ? ToHex(bytes) : Escape(bytes, /*with_names=*/true);
}

absl::StatusOr<std::string> FromField(std::string_view text, ByteForm form) {
  if (form == ByteForm::kLiteral) return std::string(text);
  return form == ByteForm::kHex ? FromHex(text) : Unescape(text);
}

std::string ToText(std::string_view bytes, ByteForm form) {
  std::string text = ToField(bytes, form);
  if (form != ByteForm::kEscaped || text.size() == bytes.size()) return text;
  const bool is_line = Printable(bytes) == bytes;
  if (is_line && IsJson(bytes)) return std::string(bytes);
  // No JSON has the escapes in hexadecimal digits.
  return IsJson(text) ? Escape(bytes, /*with_names=*/false) : text;
}

absl::StatusOr<std::string> FromText(std::string_view text, ByteForm form) {
  const bool has_escapes = form == ByteForm::kEscaped && text.find('\\') != text.npos;
  if (has_escapes && IsJson(text)) return std::string(text);
  return FromField(text, form);
}

void AddBytes(Json& object, std::string_view name, std::string_view bytes, ByteForm form) {
  const bool is_text = form != ByteForm::kHex && IsUtf8(bytes);
  object[std::string(name) + (is_text ? "" : "_hex")] = is_text ? std::string(bytes) : ToHex(bytes);
}

absl::StatusOr<std::string> TakeBytes(const Json& object, std::string_view name) {
  const std::string hex_name = std::string(name) + "_hex";
  const auto text = object.find(std::string(name));
  const auto hex = object.find(hex_name);
  if (text != object.end() && hex != object.end()) {
    return absl::InvalidArgumentError(
        fmt::format("\"{}\" and \"{}\" exclude each other", name, hex_name));
  }
  if (text != object.end()) return StringIn(name, *text);
  if (hex == object.end()) {
    return absl::NotFoundError(fmt::format("there is no member \"{}\" or \"{}\"", name, hex_name));
  }
  ASSIGN_OR_RETURN(const std::string digits, StringIn(hex_name, *hex));
  return FromHex(digits);
}

}  // namespace flotilla::toolkit
