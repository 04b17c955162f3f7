// Writes small JSON documents, one value after the other.
//
//   JsonWriter json;
//   json.BeginObject().Key("count").Number(2).Key("names").BeginArray().String("a").EndArray();
//   json.EndObject();
#ifndef FLOTILLA_COMMON_BASE_JSON_WRITER_H_
#define FLOTILLA_COMMON_BASE_JSON_WRITER_H_

#include <cstdint>
#include <string>
#include <string_view>

namespace flotilla {

class JsonWriter {
 public:
  JsonWriter& BeginObject() { return Open('{'); }
  JsonWriter& EndObject() { return Close('}'); }
  JsonWriter& BeginArray() { return Open('['); }
  JsonWriter& EndArray() { return Close(']'); }
  JsonWriter& Key(std::string_view key);
  JsonWriter& String(std::string_view value);
  JsonWriter& Number(uint64_t value);
  JsonWriter& Signed(int64_t value);
  // REQUIRES: finite.
  JsonWriter& Real(double value);
  JsonWriter& Bool(bool value);
  JsonWriter& Null();
  // A value that is JSON already.
  JsonWriter& Json(std::string_view value);
  // The member `key` with `value`, and `key`_str with its decimal digits. For timestamps and ids
  // that can exceed 2^53, which JavaScript and jq round.
  JsonWriter& AddUint64(std::string_view key, uint64_t value);

  const std::string& text() const { return text_; }

 private:
  JsonWriter& Open(char bracket);
  JsonWriter& Close(char bracket);
  // A comma, unless the value is the first of its list or follows its key.
  void Separate();
  void Quote(std::string_view value);

  std::string text_;
};

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_JSON_WRITER_H_
