// The binary form of JSON: its checks, accessors, order and constructors.
#include "store/tidb/value/json.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>

#include "common/base/coding.h"
#include "store/tidb/value/decimal.h"
#include "store/tidb/value/json_view.h"

namespace flotilla::store::tidb {
namespace {

static_assert(std::endian::native == std::endian::little);

// A container begins with its count and its size. An entry for each key and each value follows.
constexpr size_t kHeaderBytes = 8;
constexpr size_t kKeyEntryBytes = 6;
constexpr size_t kValueEntryBytes = 5;
constexpr int kKeyTooLong = 8129;

template <typename T>
T Load(std::string_view bytes, size_t offset) {
  T value;
  std::memcpy(&value, bytes.data() + offset, sizeof value);
  return value;
}

template <typename T>
void Append(std::string& out, T value) {
  out.append(reinterpret_cast<const char*>(&value), sizeof value);
}

template <typename... Fields>
std::string Encode(JsonType type, Fields... fields) {
  std::string bytes(1, static_cast<char>(type));
  (Append(bytes, fields), ...);
  return bytes;
}

std::optional<size_t> PayloadSize(char type, std::string_view in) {
  const auto within = [in](size_t size) {
    return size <= in.size() ? std::optional(size) : std::nullopt;
  };
  switch (static_cast<JsonType>(type)) {
    case JsonType::kObject:
    case JsonType::kArray:
      if (in.size() < kHeaderBytes || Load<uint32_t>(in, 4) < kHeaderBytes) return std::nullopt;
      return within(Load<uint32_t>(in, 4));
    case JsonType::kLiteral:
      return within(1);
    case JsonType::kInt:
    case JsonType::kUint:
    case JsonType::kDouble:
    case JsonType::kDate:
    case JsonType::kDatetime:
    case JsonType::kTimestamp:
      return within(8);
    case JsonType::kDuration:
      return within(12);
    case JsonType::kString:
    case JsonType::kOpaque: {
      const bool has_code = static_cast<JsonType>(type) == JsonType::kOpaque && !in.empty();
      std::string_view rest = in.substr(has_code ? 1 : 0);
      std::string_view text;
      if (!GetLengthPrefixed(rest, text)) return std::nullopt;
      return in.size() - rest.size();
    }
  }
  return std::nullopt;
}

size_t ValueEntryOffset(JsonView container, size_t i) {
  return kHeaderBytes + (container.is_object() ? container.size() * kKeyEntryBytes : 0) +
         i * kValueEntryBytes;
}

// Keys and values must follow each other without overlap. So each byte belongs to one value, and
// every walk over a document is linear in its size.
bool IsWellFormed(JsonView value, size_t depth) {
  const std::string_view in = value.payload();
  if (depth > kMaxStoredJsonDepth) return false;
  if (value.type() == JsonType::kLiteral) return static_cast<uint8_t>(in[0]) <= 2;
  if (!value.is_object() && !value.is_array()) return true;
  const size_t count = value.size();
  size_t end = ValueEntryOffset(value, count);
  if (end > in.size()) return false;
  for (size_t i = 0; i < count && value.is_object(); ++i) {
    const size_t entry = kHeaderBytes + i * kKeyEntryBytes;
    if (Load<uint32_t>(in, entry) < end) return false;
    end = size_t{Load<uint32_t>(in, entry)} + Load<uint16_t>(in, entry + 4);
    if (end > in.size() || (i > 0 && value.key(i - 1) >= value.key(i))) return false;
  }
  for (size_t i = 0; i < count; ++i) {
    const size_t entry = ValueEntryOffset(value, i);
    if (static_cast<JsonType>(in[entry]) != JsonType::kLiteral) {
      const size_t offset = Load<uint32_t>(in, entry + 1);
      if (offset < end || offset > in.size()) return false;
      const std::optional<size_t> size = PayloadSize(in[entry], in.substr(offset));
      if (!size.has_value()) return false;
      end = offset + *size;
    }
    if (!IsWellFormed(value[i], depth + 1)) return false;
  }
  return true;
}

// Values of different ranks compare by their ranks alone.
struct TypeClass {
  int rank = 0;
  std::string_view name;
};

TypeClass ClassOf(JsonView value) {
  switch (value.type()) {
    case JsonType::kLiteral:
      return value.is_null() ? TypeClass{0, "NULL"} : TypeClass{5, "BOOLEAN"};
    case JsonType::kInt:
      return {1, "INTEGER"};
    case JsonType::kUint:
      return {1, "UNSIGNED INTEGER"};
    case JsonType::kDouble:
      return {1, "DOUBLE"};
    case JsonType::kString:
      return {2, "STRING"};
    case JsonType::kObject:
      return {3, "OBJECT"};
    case JsonType::kArray:
      return {4, "ARRAY"};
    case JsonType::kDate:
      return {6, "DATE"};
    case JsonType::kDuration:
      return {7, "TIME"};
    case JsonType::kDatetime:
    case JsonType::kTimestamp:
      return {8, "DATETIME"};
    case JsonType::kOpaque:
      break;
  }
  const TypeCode code = value.opaque_type();
  if (code == TypeCode::kVarchar || (code >= TypeCode::kTinyBlob && code <= TypeCode::kChar)) {
    return {11, "BLOB"};
  }
  return code == TypeCode::kBit ? TypeClass{10, "BIT"} : TypeClass{9, "OPAQUE"};
}

template <typename T>
int Order(T a, T b) {
  return static_cast<int>(a > b) - static_cast<int>(a < b);
}

Int128 IntegerOf(JsonView value) {
  return value.type() == JsonType::kInt ? Int128{value.AsInt()} : Int128{value.AsUint()};
}

// For TiDB, a double equals an integer that is less than 1e-8 away.
int CompareNumbers(JsonView a, JsonView b) {
  if (a.type() != JsonType::kDouble) {
    return b.type() == JsonType::kDouble ? -CompareNumbers(b, a)
                                         : Order(IntegerOf(a), IntegerOf(b));
  }
  if (b.type() == JsonType::kDouble) return Order(a.AsDouble(), b.AsDouble());
  const double difference = a.AsDouble() - static_cast<double>(IntegerOf(b));
  return std::fabs(difference) < 1e-8 ? 0 : Order(difference, 0.0);
}

int CompareContainers(JsonView a, JsonView b) {
  if (a.is_object() && a.size() != b.size()) return Order(a.size(), b.size());
  for (size_t i = 0; i < std::min(a.size(), b.size()); ++i) {
    if (const int order = a.is_object() ? a.key(i).compare(b.key(i)) : 0) return order;
    if (const int order = Compare(a[i], b[i])) return order;
  }
  return Order(a.size(), b.size());
}

// `keys` is empty for an array.
std::string EncodeContainer(Context& context, JsonType type, std::span<const std::string_view> keys,
                            std::span<const JsonView> values) {
  const auto stored = [](JsonView value) {
    return value.type() == JsonType::kLiteral ? std::string_view() : value.payload();
  };
  size_t offset = kHeaderBytes + keys.size() * kKeyEntryBytes + values.size() * kValueEntryBytes;
  size_t size = offset;
  for (const std::string_view key : keys) {
    if (key.size() > UINT16_MAX) {
      context.Fail(
          {kKeyTooLong, "TiDB does not yet support JSON objects with the key length >= 65536"});
      return JsonOfNull();
    }
    size += key.size();
  }
  for (const JsonView value : values) size += stored(value).size();
  if (!CheckJsonBytes(context, size)) return JsonOfNull();
  std::string out = Encode(type, static_cast<uint32_t>(values.size()), static_cast<uint32_t>(size));
  out.reserve(1 + size);
  for (const std::string_view key : keys) {
    Append(out, static_cast<uint32_t>(offset));
    Append(out, static_cast<uint16_t>(key.size()));
    offset += key.size();
  }
  for (const JsonView value : values) {
    Append(out, value.type());
    Append(out, static_cast<uint32_t>(stored(value).empty() ? value.payload()[0] : offset));
    offset += stored(value).size();
  }
  for (const std::string_view key : keys) out += key;
  for (const JsonView value : values) out += stored(value);
  return out;
}

}  // namespace

std::optional<size_t> JsonSize(std::string_view bytes) {
  if (bytes.empty()) return std::nullopt;
  const std::optional<size_t> size = PayloadSize(bytes[0], bytes.substr(1));
  return size.has_value() ? std::optional(1 + *size) : std::nullopt;
}

bool IsWellFormed(Json json) {
  return JsonSize(json.bytes) == json.bytes.size() && IsWellFormed(JsonView(json), 1);
}

std::string_view JsonView::type_name() const { return ClassOf(*this).name; }

uint64_t JsonView::AsUint() const { return Load<uint64_t>(payload_, 0); }

double JsonView::AsDouble() const { return Load<double>(payload_, 0); }

std::string_view JsonView::AsString() const {
  std::string_view in = payload_.substr(type_ == JsonType::kOpaque ? 1 : 0);
  std::string_view text;
  return GetLengthPrefixed(in, text) ? text : std::string_view();
}

Time JsonView::AsTime() const {
  const TypeCode code = type_ == JsonType::kDate       ? TypeCode::kDate
                        : type_ == JsonType::kDatetime ? TypeCode::kDatetime
                                                       : TypeCode::kTimestamp;
  return Time(std::bit_cast<Time>(AsUint()).fields(), code, 0);
}

Duration JsonView::AsDuration() const {
  return {AsInt(), std::clamp(Load<int32_t>(payload_, 8), 0, kMaxPrecision)};
}

size_t JsonView::size() const {
  return is_object() || is_array() ? Load<uint32_t>(payload_, 0) : 0;
}

JsonView JsonView::operator[](size_t i) const {
  const size_t entry = ValueEntryOffset(*this, i);
  const char type = payload_[entry];
  const bool is_inline = static_cast<JsonType>(type) == JsonType::kLiteral;
  const std::string_view rest =
      payload_.substr(is_inline ? entry + 1 : Load<uint32_t>(payload_, entry + 1));
  return {type, rest.substr(0, PayloadSize(type, rest).value_or(0))};
}

std::string_view JsonView::key(size_t i) const {
  const size_t entry = kHeaderBytes + i * kKeyEntryBytes;
  return payload_.substr(Load<uint32_t>(payload_, entry), Load<uint16_t>(payload_, entry + 4));
}

std::optional<size_t> JsonView::Find(std::string_view name) const {
  for (size_t low = 0, high = is_object() ? size() : 0; low < high;) {
    const size_t middle = (low + high) / 2;
    const int order = key(middle).compare(name);
    if (order == 0) return middle;
    order < 0 ? low = middle + 1 : high = middle;
  }
  return std::nullopt;
}

size_t JsonView::Depth() const {
  size_t deepest = 0;
  for (size_t i = 0; i < size(); ++i) deepest = std::max(deepest, (*this)[i].Depth());
  return 1 + deepest;
}

int Compare(JsonView a, JsonView b) {
  if (const int order = Order(ClassOf(a).rank, ClassOf(b).rank)) return order;
  switch (a.type()) {
    case JsonType::kLiteral:
      return Order(a.AsBool(), b.AsBool());
    case JsonType::kInt:
    case JsonType::kUint:
    case JsonType::kDouble:
      return CompareNumbers(a, b);
    case JsonType::kString:
    case JsonType::kOpaque:
      return a.AsString().compare(b.AsString());
    case JsonType::kDate:
    case JsonType::kDatetime:
    case JsonType::kTimestamp:
      return Compare(a.AsTime(), b.AsTime());
    case JsonType::kDuration:
      return Order(a.AsInt(), b.AsInt());
    case JsonType::kObject:
    case JsonType::kArray:
      break;
  }
  return CompareContainers(a, b);
}

int Compare(Json a, Json b) { return Compare(JsonView(a), JsonView(b)); }

bool IsZero(Json json) { return Compare(json, Json{JsonOfUint(0)}) == 0; }

std::string JsonOf(JsonView value) { return Encode(value.type()).append(value.payload()); }

std::string JsonOfNull() { return Encode(JsonType::kLiteral, '\0'); }

std::string JsonOfBool(bool value) { return Encode(JsonType::kLiteral, value ? '\1' : '\2'); }

std::string JsonOfInt(int64_t value) { return Encode(JsonType::kInt, value); }

std::string JsonOfUint(uint64_t value) { return Encode(JsonType::kUint, value); }

std::string JsonOfDouble(double value) { return Encode(JsonType::kDouble, value); }

std::string JsonOfString(std::string_view value) {
  std::string out = Encode(JsonType::kString);
  PutLengthPrefixed(out, value);
  return out;
}

std::string JsonOfOpaque(TypeCode type, std::string_view bytes) {
  std::string out = Encode(JsonType::kOpaque, type);
  PutLengthPrefixed(out, bytes);
  return out;
}

// The low four bits, which hold the type and the precision in chunks, are zero here.
std::string JsonOfTime(Time value) {
  const JsonType type = value.code() == TypeCode::kDate       ? JsonType::kDate
                        : value.code() == TypeCode::kDatetime ? JsonType::kDatetime
                                                              : JsonType::kTimestamp;
  return Encode(type, value.bits() >> 4 << 4);
}

std::string JsonOfDuration(Duration value) {
  return Encode(JsonType::kDuration, value.nanoseconds, int32_t{value.precision});
}

std::string JsonOfArray(Context& context, std::span<const JsonView> elements) {
  return EncodeContainer(context, JsonType::kArray, {}, elements);
}

std::string JsonOfObject(Context& context, std::span<JsonMember> members) {
  std::ranges::stable_sort(members, {}, &JsonMember::key);
  std::vector<std::string_view> keys;
  std::vector<JsonView> values;
  for (size_t i = 0; i < members.size(); ++i) {
    if (i + 1 < members.size() && members[i + 1].key == members[i].key) continue;
    keys.push_back(members[i].key);
    values.push_back(members[i].value);
  }
  return EncodeContainer(context, JsonType::kObject, keys, values);
}

bool CheckJsonBytes(Context& context, size_t bytes) {
  if (bytes <= kMaxJsonBytes) return true;
  context.Fail({SqlError::kOther,
                fmt::format("a JSON value exceeds the limit of {} MiB", kMaxJsonBytes >> 20)});
  return false;
}

}  // namespace flotilla::store::tidb
