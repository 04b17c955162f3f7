#include "store/tidb/value/json_text.h"

#include <fmt/format.h>

#include <charconv>
#include <cmath>
#include <nlohmann/json.hpp>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/base/utf8.h"
#include "store/tidb/value/json_view.h"
#include "store/tidb/value/number_text.h"

namespace flotilla::store::tidb {
namespace {

constexpr int kInvalidText = 3140;
// TiDB reports deeper text as a syntax error.
constexpr int kMaxTextDepth = 10'000;
constexpr std::string_view kReplacement = "\\ufffd";

SqlError InvalidText(std::string_view reason) {
  return {kInvalidText, fmt::format("Invalid JSON text: {:.192}", reason)};
}

// The number in the escape \uXXXX at the front.
std::optional<uint16_t> EscapedUnit(std::string_view text) {
  if (text.size() < 6 || !text.starts_with("\\u")) return std::nullopt;
  uint16_t unit = 0;
  const char* end = text.data() + 6;
  if (std::from_chars(text.data() + 2, end, unit, 16).ptr != end) return std::nullopt;
  return unit;
}

bool IsSurrogate(uint16_t unit) { return unit >> 11 == 0xD800 >> 11; }

// Copies one character or escape of a string, and returns its length.
size_t CopyRepaired(std::string_view text, std::string& out) {
  size_t length = text[0] == '\\' ? 2 : Utf8Length(text);
  if (length == 0) {
    out += kReplacement;
    return 1;
  }
  if (const uint16_t unit = EscapedUnit(text).value_or(0); IsSurrogate(unit)) {
    if (unit >= 0xDC00 || EscapedUnit(text.substr(6)).value_or(0) >> 10 != 0xDC00 >> 10) {
      out += kReplacement;
      return 6;
    }
    length = 12;
  }
  out += text.substr(0, length);
  return length;
}

// Removes the differences between TiDB's parser and the library's. TiDB replaces invalid UTF-8 and
// lone surrogates, and it refuses a byte order mark and a zero byte. Its check of the syntax
// accepts numbers of any size, for which `shortens_numbers` keeps two digits of each run.
std::optional<std::string> Normalize(std::string_view text, bool shortens_numbers) {
  std::string out;
  out.reserve(text.size());
  bool is_in_string = false;
  int64_t depth = 0;
  size_t digits = 0;
  for (size_t i = 0; i < text.size();) {
    const char c = text[i];
    if (c == '"') is_in_string = !is_in_string;
    if (is_in_string && (c == '\\' || !absl::ascii_isascii(c))) {
      i += CopyRepaired(text.substr(i), out);
      continue;
    }
    if (!is_in_string) {
      depth += c == '[' || c == '{' ? 1 : c == ']' || c == '}' ? -1 : 0;
      if (depth > kMaxTextDepth || c == '\0' || !absl::ascii_isascii(c)) return std::nullopt;
    }
    digits = !is_in_string && absl::ascii_isdigit(c) ? digits + 1 : 0;
    if (!shortens_numbers || digits <= 2) out += c;
    ++i;
  }
  return out;
}

// Receives the events of the library's parser, which dictates the names.
class Builder {
 public:
  explicit Builder(Context& context) : context_(context), open_(1) {}

  bool null() { return Add(JsonOfNull()); }
  bool boolean(bool value) { return Add(JsonOfBool(value)); }
  bool number_integer(int64_t value) { return Add(JsonOfInt(value)); }
  bool number_unsigned(uint64_t value) {
    return Add(value > INT64_MAX ? JsonOfUint(value) : JsonOfInt(static_cast<int64_t>(value)));
  }
  bool number_float(double value, const std::string&) { return Add(JsonOfDouble(value)); }
  bool string(const std::string& value) { return Add(JsonOfString(value)); }
  bool key(const std::string& name) { return string(name); }
  bool binary(const nlohmann::json::binary_t&) { return false; }
  bool start_object(size_t) { return Open(); }
  bool start_array(size_t) { return Open(); }
  bool end_object() { return Close(true); }
  bool end_array() { return Close(false); }
  bool parse_error(size_t, const std::string& token, const nlohmann::json::exception&) {
    last_token_ = token;
    return false;
  }

  std::string TakeDocument() { return std::move(open_.front()); }
  const std::string& last_token() const { return last_token_; }

 private:
  bool Add(std::string_view value) {
    open_.back() += value;
    open_bytes_ += value.size();
    return CheckJsonBytes(context_, open_bytes_) && !context_.failed();
  }

  bool Open() {
    open_.emplace_back();
    return true;
  }

  bool Close(bool is_object) {
    const std::string contents = std::move(open_.back());
    open_.pop_back();
    open_bytes_ -= contents.size();
    // Each level copies the ones inside it, so those beyond the limit are not built. The
    // placeholder is still too deep, unless a duplicate key drops it.
    if (open_.size() > kMaxJsonDepth) return Add(JsonOfNull());
    std::vector<JsonView> values;
    for (std::string_view rest = contents; const std::optional<size_t> size = JsonSize(rest);) {
      values.emplace_back(Json{rest.substr(0, *size)});
      rest.remove_prefix(*size);
    }
    if (!is_object) return Add(JsonOfArray(context_, values));
    std::vector<JsonMember> members;
    for (size_t i = 0; i < values.size(); i += 2) {
      members.push_back({values[i].AsString(), values[i + 1]});
    }
    return Add(JsonOfObject(context_, members));
  }

  Context& context_;
  // For the document and each open container, the encoded keys and values so far.
  std::vector<std::string> open_;
  size_t open_bytes_ = 0;
  std::string last_token_;
};

void AppendQuoted(std::string_view text, std::string& out) {
  constexpr std::string_view kEscaped = "\"\\\n\r\t";
  out += '"';
  while (!text.empty()) {
    const size_t length = Utf8Length(text);
    const std::string_view character = text.substr(0, std::max<size_t>(length, 1));
    if (length == 0) {
      out += kReplacement;
    } else if (const size_t i = kEscaped.find(text[0]); i != std::string_view::npos) {
      out += {'\\', "\"\\nrt"[i]};
    } else if (static_cast<uint8_t>(text[0]) < ' ') {
      out += fmt::format("\\u{:04x}", static_cast<int>(text[0]));
    } else if (character == "\u2028" || character == "\u2029") {
      out += character == "\u2028" ? "\\u2028" : "\\u2029";
    } else {
      out += character;
    }
    text.remove_prefix(character.size());
  }
  out += '"';
}

// The shortest digits, with an exponent only below 1e-6 and from 1e21.
std::string DoubleText(double value) {
  if (value == 0 || (std::fabs(value) >= 1e-6 && std::fabs(value) < 1e21)) return FormatReal(value);
  std::string text = fmt::to_string(value);
  if (const size_t padding = text.find("e-0"); padding != std::string::npos) {
    text.erase(padding + 2, 1);
  }
  return text;
}

// False: it holds a double that is not finite.
bool AppendText(JsonView value, std::string& out) {
  switch (value.type()) {
    case JsonType::kObject:
    case JsonType::kArray:
      out += value.is_object() ? '{' : '[';
      for (size_t i = 0; i < value.size(); ++i) {
        if (i > 0) out += ", ";
        if (value.is_object()) {
          AppendQuoted(value.key(i), out);
          out += ": ";
        }
        if (!AppendText(value[i], out)) return false;
      }
      out += value.is_object() ? '}' : ']';
      break;
    case JsonType::kLiteral:
      out += value.is_null() ? "null" : value.AsBool() ? "true" : "false";
      break;
    case JsonType::kInt:
      out += fmt::to_string(value.AsInt());
      break;
    case JsonType::kUint:
      out += fmt::to_string(value.AsUint());
      break;
    case JsonType::kDouble:
      if (!std::isfinite(value.AsDouble())) return false;
      out += DoubleText(value.AsDouble());
      break;
    case JsonType::kString:
      AppendQuoted(value.AsString(), out);
      break;
    case JsonType::kOpaque: {
      const std::string_view bytes = value.AsString();
      out += fmt::format("\"base64:type{}:{}\"", static_cast<int>(value.opaque_type()),
                         absl::Base64Escape({bytes.data(), bytes.size()}));
      break;
    }
    case JsonType::kDate:
    case JsonType::kDatetime:
    case JsonType::kTimestamp:
      AppendQuoted(ToString(Time(value.AsTime().fields(), value.AsTime().code(), kMaxPrecision)),
                   out);
      break;
    case JsonType::kDuration:
      AppendQuoted(ToString(Duration{value.AsInt(), kMaxPrecision}), out);
      break;
  }
  return true;
}

void AppendUtf8(uint16_t unit, std::string& out) {
  const int tail = unit < 0x80 ? 0 : unit < 0x800 ? 1 : 2;
  constexpr int kLeads[] = {0, 0xC0, 0xE0};
  out += static_cast<char>(kLeads[tail] | unit >> (6 * tail));
  for (int i = tail - 1; i >= 0; --i) out += static_cast<char>(0x80 | (unit >> (6 * i) & 0x3F));
}

}  // namespace

std::string ToString(Json json) {
  std::string text;
  if (!AppendText(JsonView(json), text)) text.clear();
  return text;
}

SqlError JsonSyntaxError() {
  return InvalidText("The document root must not be followed by other values.");
}

bool IsJsonText(std::string_view text) {
  const std::optional<std::string> normal = Normalize(text, true);
  return normal.has_value() && nlohmann::json::accept(*normal);
}

std::optional<Json> ParseJson(Context& context, std::string_view text) {
  const std::optional<std::string> normal = Normalize(text, false);
  Builder builder(context);
  if (normal.has_value() && nlohmann::json::sax_parse(*normal, &builder)) {
    const Json json{context.Keep(builder.TakeDocument())};
    if (JsonView(json).Depth() <= kMaxJsonDepth) return json;
    context.Fail(InvalidText("[json:3157]The JSON document exceeds the maximum depth."));
  } else if (text.empty()) {
    context.Fail(InvalidText("The document is empty"));
  } else if (!IsJsonText(text)) {
    context.Fail(JsonSyntaxError());
  } else {
    context.Fail(InvalidText(fmt::format("strconv.ParseFloat: parsing \"{}\": value out of range",
                                         builder.last_token())));
  }
  return std::nullopt;
}

std::optional<std::string> UnquoteJson(std::string_view text) {
  if (text.size() < 2 || text.front() != '"' || text.back() != '"') return std::string(text);
  text = text.substr(1, text.size() - 2);
  std::string out;
  for (size_t slash = 0; (slash = text.find('\\')) != std::string_view::npos;) {
    out += text.substr(0, slash);
    text.remove_prefix(slash);
    if (text.size() < 2) return std::nullopt;
    if (text[1] == 'u') {
      const std::optional<uint16_t> unit = EscapedUnit(text);
      if (!unit.has_value() || IsSurrogate(*unit)) return std::nullopt;
      AppendUtf8(*unit, out);
    } else {
      const size_t control = std::string_view("bfnrt").find(text[1]);
      out += control == std::string_view::npos ? text[1] : "\b\f\n\r\t"[control];
    }
    text.remove_prefix(text[1] == 'u' ? 6 : 2);
  }
  out += text;
  return out;
}

}  // namespace flotilla::store::tidb
