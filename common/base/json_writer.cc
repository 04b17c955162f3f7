#include "common/base/json_writer.h"

#include "absl/strings/str_format.h"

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

JsonWriter& JsonWriter::Real(double value) { return Json(absl::StrFormat("%g", value)); }

JsonWriter& JsonWriter::Bool(bool value) { return Json(value ? "true" : "false"); }

JsonWriter& JsonWriter::Null() { return Json("null"); }

JsonWriter& JsonWriter::Json(std::string_view value) {
  Separate();
  text_ += value;
  return *this;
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
      absl::StrAppendFormat(&text_, "\\u%04x", static_cast<int>(c));
    } else {
      text_.push_back(c);
    }
  }
  text_.push_back('"');
}

}  // namespace flotilla
