// Keys of several parts, whose bytes sort as the parts do, from the first to the last.
//
//   client->Put(EncodeKey("order", customer, day), value);
//   client->Scan(RangeOfParts("order", customer));
//   auto parts = DecodeKey<std::string, uint64_t, int>(pair.key);
//
// A part is a string of any bytes, an integer or a floating-point number. Integers of all types
// with the same value give the same bytes, and a bool is 0 or 1. Parts of different kinds sort in
// that order of kinds.
//
// The format is stable. A string is 02, its bytes with FF after each 00, and 00. An integer is 13
// if negative and otherwise 14, and eight big-endian bytes of two's complement. A floating-point
// number is 21 and a big-endian double, with its sign bit inverted, or all bits if it is negative.
#ifndef FLOTILLA_CLIENT_COMPOSITE_KEY_H_
#define FLOTILLA_CLIENT_COMPOSITE_KEY_H_

#include <bit>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "absl/status/statusor.h"
#include "flotilla/client/raw_types.h"

namespace flotilla::client {
namespace internal {

inline constexpr char kStringPart = 0x02;
inline constexpr char kNegativePart = 0x13;
inline constexpr char kIntegerPart = 0x14;
inline constexpr char kRealPart = 0x21;
inline constexpr uint64_t kSignBit = uint64_t{1} << 63;

inline void AppendWord(std::string& key, char kind, uint64_t word) {
  key += kind;
  for (int shift = 56; shift >= 0; shift -= 8) key += static_cast<char>(word >> shift);
}
inline void AppendPart(std::string& key, std::string_view part) {
  key += kStringPart;
  for (const char byte : part) {
    key += byte;
    if (byte == '\0') key += '\xff';
  }
  key += '\0';
}
void AppendPart(std::string& key, std::integral auto part) {
  static_assert(!std::same_as<decltype(part), char>, "pass a character as a string or as a number");
  AppendWord(key, std::cmp_less(+part, 0) ? kNegativePart : kIntegerPart,
             static_cast<uint64_t>(part));
}
void AppendPart(std::string& key, std::floating_point auto part) {
  // Minus zero equals zero, so it must give the same key.
  const auto bits = std::bit_cast<uint64_t>(part == 0 ? 0.0 : static_cast<double>(part));
  AppendWord(key, kRealPart, (bits & kSignBit) != 0 ? ~bits : bits | kSignBit);
}

inline std::optional<uint64_t> TakeWord(std::string_view& key, char kind) {
  if (key.size() < 9 || key[0] != kind) return std::nullopt;
  uint64_t word = 0;
  for (const char byte : key.substr(1, 8)) word = word << 8 | static_cast<unsigned char>(byte);
  key.remove_prefix(9);
  return word;
}
inline bool TakePart(std::string_view& key, std::string& part) {
  if (!key.starts_with(kStringPart)) return false;
  for (size_t i = 1; i < key.size(); ++i) {
    if (key[i] == '\0' && !key.substr(i + 1).starts_with('\xff')) {
      key.remove_prefix(i + 1);
      return true;
    }
    part += key[i];
    i += key[i] == '\0';
  }
  return false;
}
template <std::integral T>
bool TakePart(std::string_view& key, T& part) {
  const bool is_negative = key.starts_with(kNegativePart);
  const std::optional<uint64_t> word = TakeWord(key, is_negative ? kNegativePart : kIntegerPart);
  if (!word) return false;
  part = static_cast<T>(*word);
  return static_cast<uint64_t>(part) == *word && std::cmp_less(+part, 0) == is_negative;
}
inline bool TakePart(std::string_view& key, double& part) {
  const std::optional<uint64_t> word = TakeWord(key, kRealPart);
  if (word) part = std::bit_cast<double>((*word & kSignBit) != 0 ? *word ^ kSignBit : ~*word);
  return word.has_value();
}

}  // namespace internal

template <typename... Parts>
std::string EncodeKey(const Parts&... parts) {
  std::string key;
  (internal::AppendPart(key, parts), ...);
  return key;
}

// All keys that begin with these parts. PrefixRange would also have those with a longer string.
template <typename... Parts>
Range RangeOfParts(const Parts&... parts) {
  const std::string start = EncodeKey(parts...);
  return {start, start + '\xff'};
}

// The types are std::string, integers or double. InvalidArgument: the key has other parts, or an
// integer does not fit.
template <typename... Parts>
absl::StatusOr<std::tuple<Parts...>> DecodeKey(std::string_view key) {
  std::tuple<Parts...> parts;
  size_t number = 0;
  const auto take = [&](auto&... each) {
    return ((++number, internal::TakePart(key, each)) && ...);
  };
  if (!std::apply(take, parts)) {
    return absl::InvalidArgumentError("part " + std::to_string(number) +
                                      " of the key is missing, or does not fit its type");
  }
  if (key.empty()) return parts;
  return absl::InvalidArgumentError("the key has more than " + std::to_string(number) + " parts");
}

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_COMPOSITE_KEY_H_
