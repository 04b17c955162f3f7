// Encodings that keep the order of what they encode, and the integers of our own formats.
//
// Put* append to a string. Get* take from the front of a view and return false, with the view
// unspecified, when it is too short or malformed.
#ifndef FLOTILLA_COMMON_BASE_CODING_H_
#define FLOTILLA_COMMON_BASE_CODING_H_

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>

namespace flotilla {

// Big-endian: memory order is numeric order.
void PutBigEndian32(std::string& out, uint32_t value);
void PutBigEndian64(std::string& out, uint64_t value);
bool GetBigEndian32(std::string_view& in, uint32_t& value);
bool GetBigEndian64(std::string_view& in, uint64_t& value);

// LEB128, at most 10 bytes.
inline constexpr size_t kMaxVarintBytes = 10;
inline char* WriteVarint64(char* out, uint64_t value) {
  for (; value >= 0x80; value >>= 7) *out++ = static_cast<char>(value | 0x80);
  *out++ = static_cast<char>(value);
  return out;
}
void PutVarint64(std::string& out, uint64_t value);
// It is faster than a PutVarint64 for each.
template <std::same_as<uint64_t>... Numbers>
void PutVarints(std::string& out, Numbers... numbers) {
  char bytes[kMaxVarintBytes * sizeof...(numbers)];
  char* end = bytes;
  ((end = WriteVarint64(end, numbers)), ...);
  out.append(bytes, static_cast<size_t>(end - bytes));
}
bool GetLongVarint64(std::string_view& in, uint64_t& value);
inline bool GetVarint64(std::string_view& in, uint64_t& value) {
  const auto byte = [&in](size_t i) { return uint64_t{static_cast<uint8_t>(in[i])}; };
  if (!in.empty() && byte(0) < 0x80) {
    value = byte(0);
    in.remove_prefix(1);
    return true;
  }
  if (in.size() < 2 || byte(1) >= 0x80) return GetLongVarint64(in, value);
  value = (byte(0) & 0x7F) | byte(1) << 7;
  in.remove_prefix(2);
  return true;
}

// A varint length and the bytes. The view that GetLengthPrefixed yields points into `in`.
void PutLengthPrefixed(std::string& out, std::string_view value);
bool GetLengthPrefixed(std::string_view& in, std::string_view& value);

// Memcomparable byte strings (the public protocol's region keys): groups of 8 bytes padded with
// zeros, each followed by 0xFF minus the number of pad bytes. Order is kept and no encoding is a
// prefix of another.
void PutMemcomparable(std::string& out, std::string_view value);
std::string EncodeMemcomparable(std::string_view value);
bool GetMemcomparable(std::string_view& in, std::string& value);

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_CODING_H_
