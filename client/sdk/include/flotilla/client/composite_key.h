// Keys of several parts, whose bytes sort as the parts do, from the first to the last.
//
//   client->Put(EncodeKey("order", customer, day), value);
//   client->Scan(RangeOfParts("order", customer));
//   auto parts = DecodeKey<std::string, uint64_t, int>(pair.key);
//
// A part is a string of any bytes, an integer of up to 128 bits, a float or a double. Integers of
// all types with the same value give the same bytes, and a bool is 0 or 1. Parts of different kinds
// sort in that order of kinds. Other types, such as enums, do not compile. A literal, or another
// constant array of characters, counts with all its bytes except the zeros at its end.
//
// The format is stable. A string is 02, its bytes with FF after each 00, and 00. An integer is 13
// if negative and otherwise 14, and eight big-endian bytes of two's complement. One that needs more
// is 12 or 15, and sixteen bytes. A floating-point number is 21 and a big-endian double, with its
// sign bit inverted, or all bits if it is negative.
#ifndef FLOTILLA_CLIENT_COMPOSITE_KEY_H_
#define FLOTILLA_CLIENT_COMPOSITE_KEY_H_

#include <bit>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "absl/status/statusor.h"
#include "flotilla/client/raw_types.h"

namespace flotilla::client {
namespace internal {

inline constexpr char kStringPart = 0x02;
inline constexpr char kWideNegativePart = 0x12;
inline constexpr char kNegativePart = 0x13;
inline constexpr char kIntegerPart = 0x14;
inline constexpr char kWideIntegerPart = 0x15;
inline constexpr char kRealPart = 0x21;
inline constexpr uint64_t kSignBit = uint64_t{1} << 63;

// std::integral has the types of 128 bits only with the GNU extensions.
template <typename T>
concept IntegerPart =
    std::integral<T> || std::same_as<T, __int128_t> || std::same_as<T, __uint128_t>;

// It may hold a C string before leftover bytes, or binary data with zeros.
template <typename T>
concept CharacterBuffer = std::is_array_v<std::remove_reference_t<T>> &&
                          std::same_as < std::remove_extent_t<std::remove_reference_t<T>>,
char > ;

template <IntegerPart T>
char KindOf(T part) {
  const auto bits = static_cast<__uint128_t>(part);
  if (part > T{0} || bits == 0) return bits > UINT64_MAX ? kWideIntegerPart : kIntegerPart;
  return static_cast<__int128_t>(bits) < INT64_MIN ? kWideNegativePart : kNegativePart;
}
inline size_t WidthOf(char kind) {
  return kind == kWideNegativePart || kind == kWideIntegerPart ? 16 : 8;
}

inline void AppendWord(std::string& key, char kind, __uint128_t word) {
  key += kind;
  for (size_t i = WidthOf(kind); i-- > 0;) key += static_cast<char>(word >> (8 * i));
}
inline void AppendPart(std::string& key, std::string_view part) {
  key += kStringPart;
  for (const char byte : part) {
    key += byte;
    if (byte == '\0') key += '\xff';
  }
  key += '\0';
}
template <size_t N>
void AppendPart(std::string& key, const char (&part)[N]) {
  const std::string_view bytes(part, N);
  AppendPart(key, bytes.substr(0, bytes.find_last_not_of('\0') + 1));
}
void AppendPart(std::string& key, IntegerPart auto part) {
  static_assert(!std::same_as<decltype(part), char>, "pass a character as a string or as a number");
  AppendWord(key, KindOf(part), static_cast<__uint128_t>(part));
}
void AppendPart(std::string& key, std::floating_point auto part) {
  static_assert(sizeof(part) <= sizeof(double), "a key holds only a double: convert the number");
  // Minus zero equals zero, so it must give the same key.
  const auto bits = std::bit_cast<uint64_t>(part == 0 ? 0.0 : static_cast<double>(part));
  AppendWord(key, kRealPart, (bits & kSignBit) != 0 ? ~bits : bits | kSignBit);
}

inline std::optional<__uint128_t> TakeWord(std::string_view& key, char kind) {
  const size_t width = WidthOf(kind);
  if (key.size() <= width || key[0] != kind) return std::nullopt;
  __uint128_t word = kind == kNegativePart ? ~__uint128_t{0} : 0;
  for (const char byte : key.substr(1, width)) word = word << 8 | static_cast<unsigned char>(byte);
  key.remove_prefix(1 + width);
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
template <IntegerPart T>
bool TakePart(std::string_view& key, T& part) {
  const char kind = key.empty() ? '\0' : key[0];
  const std::optional<__uint128_t> word = TakeWord(key, kind);
  if (!word) return false;
  part = static_cast<T>(*word);
  return static_cast<__uint128_t>(part) == *word && KindOf(part) == kind;
}
inline bool TakePart(std::string_view& key, double& part) {
  const std::optional<__uint128_t> word = TakeWord(key, kRealPart);
  if (!word) return false;
  const auto bits = static_cast<uint64_t>(*word);
  part = std::bit_cast<double>((bits & kSignBit) != 0 ? bits ^ kSignBit : ~bits);
  return true;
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

// The length of a char array is ambiguous: pass std::string_view(array) for a C string, or
// std::string_view(array, size) for bytes.
template <typename... Parts>
requires(internal::CharacterBuffer<Parts> || ...) std::string EncodeKey(Parts&&...)
= delete;
template <typename... Parts>
requires(internal::CharacterBuffer<Parts> || ...) Range RangeOfParts(Parts&&...)
= delete;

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
