#include "client/toolkit/tidb_keys.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "common/base/coding.h"

namespace flotilla::toolkit {
namespace {

constexpr uint64_t kSignBit = uint64_t{1} << 63;
// Ids of tables and indexes are below this. The bits above mark the temporary twin of an index.
constexpr int64_t kSchemaIdLimit = int64_t{1} << 48;
constexpr int64_t kTemporaryIndexMark = 0x7fff;

// The first byte of a value in a key.
enum class DatumFlag : char {
  kNull = 0,
  kBytes = 1,
  kSigned = 3,
  kUnsigned = 4,
  kDouble = 5,
  kDecimal = 6,
  kNanoseconds = 7,
};

bool TakeLiteral(std::string_view& in, std::string_view literal) {
  if (!in.starts_with(literal)) return false;
  in.remove_prefix(literal.size());
  return true;
}

std::optional<int64_t> TakeOrderedInteger(std::string_view& in) {
  uint64_t bits = 0;
  if (!GetBigEndian64(in, bits)) return std::nullopt;
  return static_cast<int64_t>(bits ^ kSignBit);
}

std::optional<std::string> TakeQuotedBytes(std::string_view& in) {
  std::string bytes;
  if (!GetMemcomparable(in, bytes)) return std::nullopt;
  return "'" + absl::StrReplaceAll(ToField(bytes, ByteForm::kEscaped), {{"'", "''"}}) + "'";
}

// MySQL's binary form: groups of nine digits, counted outwards from the point.
std::optional<std::string> TakeDecimalText(std::string_view& in) {
  constexpr int kGroup = 9;
  constexpr size_t kBytesOfDigits[kGroup + 1] = {0, 1, 1, 2, 2, 3, 3, 4, 4, 4};
  if (in.size() < 3) return std::nullopt;
  const int scale = static_cast<uint8_t>(in[1]);
  const int whole = static_cast<uint8_t>(in[0]) - scale;
  if (whole < 0 || whole + scale == 0) return std::nullopt;
  in.remove_prefix(2);
  const bool is_negative = (in[0] & 0x80) == 0;
  std::string digits;
  for (int done = 0; done < whole + scale;) {
    const int count =
        done < whole ? (whole - done - 1) % kGroup + 1 : std::min(kGroup, whole + scale - done);
    const size_t size = kBytesOfDigits[count];
    if (in.size() < size) return std::nullopt;
    uint32_t group = 0;
    for (size_t i = 0; i < size; ++i) {
      const uint32_t flipped = (is_negative ? 0xffU : 0U) ^ (done == 0 && i == 0 ? 0x80U : 0U);
      group = group << 8 | (static_cast<uint8_t>(in[i]) ^ flipped);
    }
    in.remove_prefix(size);
    digits += fmt::format("{:0{}}", group, count);
    done += count;
    if (std::ssize(digits) != done) return std::nullopt;
  }
  std::string text = "0" + digits.substr(0, whole);
  text.erase(0, std::min(text.find_first_not_of('0'), text.size() - 1));
  return (is_negative ? "-" : "") + text + (scale > 0 ? "." + digits.substr(whole) : "");
}

std::string NanosecondsText(int64_t nanoseconds) {
  const auto bits = static_cast<uint64_t>(nanoseconds);
  const uint64_t micros = (nanoseconds < 0 ? 0 - bits : bits) / 1000;
  const uint64_t seconds = micros / 1'000'000;
  return fmt::format("'{}{:02}:{:02}:{:02}{}'", nanoseconds < 0 ? "-" : "", seconds / 3600,
                     seconds / 60 % 60, seconds % 60,
                     micros % 1'000'000 == 0 ? "" : fmt::format(".{:06}", micros % 1'000'000));
}

// `in` is not empty. After a failure it is undefined how much of it was taken.
std::optional<std::string> TakeDatumText(std::string_view& in) {
  const auto flag = static_cast<DatumFlag>(in[0]);
  in.remove_prefix(1);
  if (flag == DatumFlag::kNull) return "NULL";
  if (flag == DatumFlag::kBytes) return TakeQuotedBytes(in);
  if (flag == DatumFlag::kDecimal) return TakeDecimalText(in);
  uint64_t bits = 0;
  if (!GetBigEndian64(in, bits)) return std::nullopt;
  switch (flag) {
    case DatumFlag::kSigned:
      return std::to_string(static_cast<int64_t>(bits ^ kSignBit));
    case DatumFlag::kUnsigned:
      return std::to_string(bits);
    case DatumFlag::kDouble:
      return fmt::format("{}", std::bit_cast<double>(bits >= kSignBit ? bits ^ kSignBit : ~bits));
    case DatumFlag::kNanoseconds:
      return NanosecondsText(static_cast<int64_t>(bits ^ kSignBit));
    default:
      return std::nullopt;
  }
}

std::string LeftOverText(std::string_view rest) {
  return rest.empty() ? "" : " +" + ToText(rest, ByteForm::kHex);
}

// A primary key has no nulls, so zeros at its end are padding.
std::string DatumsText(std::string_view in, bool is_primary_key) {
  std::vector<std::string> values;
  while (!in.empty()) {
    if (is_primary_key && !values.empty() && in.find_first_not_of('\0') == in.npos) {
      in = {};
      break;
    }
    std::string_view rest = in;
    std::optional<std::string> value = TakeDatumText(rest);
    if (!value.has_value()) break;
    values.push_back(*std::move(value));
    in = rest;
  }
  return (values.empty() ? "" : fmt::format(" ({})", fmt::join(values, ", "))) + LeftOverText(in);
}

std::string RowText(std::string_view handle) {
  if (handle.empty()) return " rows";
  // Primary keys of other types have at least nine bytes, and begin with a flag.
  const bool is_integer = handle.size() == sizeof(int64_t) ||
                          static_cast<uint8_t>(handle[0]) > uint8_t{7} || handle[0] == 0;
  if (!is_integer) return " row" + DatumsText(handle, /*is_primary_key=*/true);
  const std::optional<int64_t> number = TakeOrderedInteger(handle);
  return (number.has_value() ? fmt::format(" row {}", *number) : " row") + LeftOverText(handle);
}

std::optional<std::string> TableKeyText(std::string_view in) {
  const std::optional<int64_t> table = TakeOrderedInteger(in);
  if (!table.has_value() || *table <= 0 || *table >= kSchemaIdLimit) return std::nullopt;
  const std::string text = fmt::format("table {}", *table);
  if (in.empty()) return text;
  if (TakeLiteral(in, "_r")) return text + RowText(in);
  if (!TakeLiteral(in, "_i")) return std::nullopt;
  if (in.size() < sizeof(int64_t)) return text + " indexes" + LeftOverText(in);
  const int64_t index = TakeOrderedInteger(in).value_or(0);
  const bool is_temporary = index / kSchemaIdLimit == kTemporaryIndexMark;
  return fmt::format("{} {}index {}{}", text, is_temporary ? "temporary " : "",
                     is_temporary ? index % kSchemaIdLimit : index,
                     DatumsText(in, /*is_primary_key=*/false));
}

// A name, a letter in eight bytes for its kind, and the field of a hash or the position in a list.
std::optional<std::string> MetadataKeyText(std::string_view in) {
  const std::optional<std::string> name = TakeQuotedBytes(in);
  uint64_t kind = 0;
  if (!name.has_value() || !GetBigEndian64(in, kind)) return std::nullopt;
  std::optional<std::string> part;
  if (kind == 'h') {
    part = TakeQuotedBytes(in);
  } else if (kind == 'l') {
    if (const auto position = TakeOrderedInteger(in)) part = std::to_string(*position);
  } else if (kind == 's' || kind == 'S' || kind == 'H' || kind == 'L') {
    part = "";
  }
  if (!part.has_value()) return std::nullopt;
  return fmt::format("metadata ({}{}{}){}", *name, part->empty() ? "" : ", ", *part,
                     LeftOverText(in));
}

}  // namespace

std::optional<std::string> TidbKeyText(std::string_view key) {
  if (TakeLiteral(key, "t")) return TableKeyText(key);
  if (TakeLiteral(key, "m")) return MetadataKeyText(key);
  return std::nullopt;
}

std::string KeyText(std::string_view key, ByteForm form) {
  std::optional<std::string> text = form == ByteForm::kEscaped ? TidbKeyText(key) : std::nullopt;
  return text.has_value() ? *std::move(text) : ToText(key, form);
}

}  // namespace flotilla::toolkit
