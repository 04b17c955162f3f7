// Reads and makes JSON values in MySQL's binary form.
#ifndef FLOTILLA_STORE_TIDB_VALUE_JSON_VIEW_H_
#define FLOTILLA_STORE_TIDB_VALUE_JSON_VIEW_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "store/tidb/value/context.h"
#include "store/tidb/value/json.h"
#include "store/tidb/value/time.h"

namespace flotilla::store::tidb {

enum class JsonType : uint8_t {
  kObject = 1,
  kArray = 3,
  // null, true or false.
  kLiteral = 4,
  kInt = 9,
  kUint = 10,
  kDouble = 11,
  kString = 12,
  // The bytes of an SQL value, such as a BLOB.
  kOpaque = 13,
  kDate = 14,
  kDatetime = 15,
  kTimestamp = 16,
  kDuration = 17,
};

// A document or a value inside one, where the type byte is apart from the other bytes.
class JsonView {
 public:
  explicit JsonView(Json json) : JsonView(json.bytes[0], json.bytes.substr(1)) {}
  JsonView(char type, std::string_view payload)
      : type_(static_cast<JsonType>(type)), payload_(payload) {}

  JsonType type() const { return type_; }
  bool is_object() const { return type_ == JsonType::kObject; }
  bool is_array() const { return type_ == JsonType::kArray; }
  bool is_null() const { return type_ == JsonType::kLiteral && payload_[0] == 0; }
  // As JSON_TYPE spells it.
  std::string_view type_name() const;
  // Its address identifies the value within a document.
  std::string_view payload() const { return payload_; }

  // Each of these REQUIRES the matching type. AsBool is false for null.
  bool AsBool() const { return payload_[0] == 1; }
  int64_t AsInt() const { return static_cast<int64_t>(AsUint()); }
  uint64_t AsUint() const;
  double AsDouble() const;
  // Of a string or an opaque value.
  std::string_view AsString() const;
  TypeCode opaque_type() const { return static_cast<TypeCode>(payload_[0]); }
  // Of a date, datetime or timestamp. The precision is 0, but the microseconds are there.
  Time AsTime() const;
  Duration AsDuration() const;

  // The number of elements or members, and 0 for a scalar.
  size_t size() const;
  // REQUIRES for both: i < size().
  JsonView operator[](size_t i) const;
  std::string_view key(size_t i) const;
  // The position of a member; none if it is missing, or if this is not an object.
  std::optional<size_t> Find(std::string_view name) const;
  // 1 for a scalar or an empty container.
  size_t Depth() const;

 private:
  JsonType type_;
  std::string_view payload_;
};

int Compare(JsonView a, JsonView b);

struct JsonMember {
  std::string_view key;
  JsonView value;
};

// These return the bytes of a Json: `Json{context.Keep(JsonOfInt(1))}`.
std::string JsonOf(JsonView value);
std::string JsonOfNull();
std::string JsonOfBool(bool value);
std::string JsonOfInt(int64_t value);
std::string JsonOfUint(uint64_t value);
std::string JsonOfDouble(double value);
std::string JsonOfString(std::string_view value);
std::string JsonOfOpaque(TypeCode type, std::string_view bytes);
// The type follows the code of `value`.
std::string JsonOfTime(Time value);
std::string JsonOfDuration(Duration value);

inline constexpr size_t kMaxJsonBytes = 128 << 20;
// TiDB's limit of Depth() for parsed and constructed documents. It is called 100 in messages.
inline constexpr size_t kMaxJsonDepth = 101;
// Some functions of TiDB do not check the depth, so stored documents may be deeper.
inline constexpr size_t kMaxStoredJsonDepth = 500;

// Beyond kMaxJsonBytes, or with a key of 64 KiB, the request fails and the result is JSON's null.
std::string JsonOfArray(Context& context, std::span<const JsonView> elements);
// Sorts the members. Of those with equal keys, the last one stays.
std::string JsonOfObject(Context& context, std::span<JsonMember> members);
// Fails the request beyond kMaxJsonBytes.
bool CheckJsonBytes(Context& context, size_t bytes);

}  // namespace flotilla::store::tidb

#endif  // FLOTILLA_STORE_TIDB_VALUE_JSON_VIEW_H_
