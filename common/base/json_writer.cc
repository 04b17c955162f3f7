#include "common/base/json_writer.h"

// Without abseil's formatting, because this file is also compiled to WebAssembly.
#include <cstdio>

namespace flotilla {

JsonWriter& JsonWriter::Key(std::string_view key) {
  Separate();
  Quote(key);
  text_.push_back(':');
  return *this;
}

JsonWriter& JsonWriter::String(std::string_view value) {
  Separate();
  Quote(value);
  return *this;
}

JsonWriter& JsonWriter::Number(uint64_t value) { return Json(std::to_string(value)); }

JsonWriter& JsonWriter::Signed(int64_t value) { return Json(std::to_string(value)); }

JsonWriter& JsonWriter::Real(double value) {
  char digits[32];
  std::snprintf(digits, sizeof(digits), "%g", value);
  return Json(digits);
}

JsonWriter& JsonWriter::Bool(bool value) { return Json(value ? "true" : "false"); }

JsonWriter& JsonWriter::Null() { return Json("null"); }

JsonWriter& JsonWriter::Json(std::string_view value) {
  Separate();
  text_ += value;
  return *this;
}

JsonWriter& JsonWriter::AddUint64(std::string_view key, uint64_t value) {
  return Key(key).Number(value).Key(std::string(key) + "_str").String(std::to_string(value));
}

JsonWriter& JsonWriter::Open(char bracket) {
  Separate();
  text_.push_back(bracket);
  return *this;
}

JsonWriter& JsonWriter::Close(char bracket) {
  text_.push_back(bracket);
  return *this;
}

void JsonWriter::Separate() {
  if (text_.empty()) return;
  const char last = text_.back();
  if (last != '{' && last != '[' && last != ':') text_.push_back(',');
}

void JsonWriter::Quote(std::string_view value) {
  text_.push_back('"');
  for (const char c : value) {
    if (c == '"' || c == '\\') {
      text_.push_back('\\');
      text_.push_back(c);
    } else if (static_cast<unsigned char>(c) < 0x20) {
      text_ += c < 0x10 ? "\\u000" : "\\u001";
      text_.push_back("0123456789abcdef"[c & 0xf]);
    } else {
      text_.push_back(c);
    }
  }
  text_.push_back('"');
}

}  // namespace flotilla
