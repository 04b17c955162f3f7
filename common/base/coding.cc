#include "common/base/coding.h"

#include <algorithm>
#include <cstring>

namespace flotilla {
namespace {

constexpr size_t kGroup = 8;
constexpr uint8_t kMarker = 0xFF;

template <typename T>
void PutBigEndian(std::string& out, T value) {
  char bytes[sizeof(T)];
  for (size_t i = 0; i < sizeof(T); ++i) {
    bytes[i] = static_cast<char>(value >> (8 * (sizeof(T) - 1 - i)));
  }
  out.append(bytes, sizeof(T));
}

template <typename T>
bool GetBigEndian(std::string_view& in, T& value) {
  if (in.size() < sizeof(T)) return false;
  // As far as the compiler knows, `value` overlaps the bytes, so it would be stored for each.
  T number = 0;
  for (size_t i = 0; i < sizeof(T); ++i) number = (number << 8) | static_cast<uint8_t>(in[i]);
  value = number;
  in.remove_prefix(sizeof(T));
  return true;
}

}  // namespace

void PutBigEndian32(std::string& out, uint32_t value) { PutBigEndian(out, value); }
void PutBigEndian64(std::string& out, uint64_t value) { PutBigEndian(out, value); }
bool GetBigEndian32(std::string_view& in, uint32_t& value) { return GetBigEndian(in, value); }
bool GetBigEndian64(std::string_view& in, uint64_t& value) { return GetBigEndian(in, value); }

void PutVarint64(std::string& out, uint64_t value) {
  while (value >= 0x80) {
    out.push_back(static_cast<char>(value | 0x80));
    value >>= 7;
  }
  out.push_back(static_cast<char>(value));
}

bool GetLongVarint64(std::string_view& in, uint64_t& value) {
  // In a cluster with thousands of regions, most ids have three bytes.
  const auto at = [&in](size_t i) { return uint64_t{static_cast<uint8_t>(in[i])}; };
  if (in.size() >= 3 && (at(0) & at(1) & ~at(2) & 0x80) != 0) {
    value = (at(0) & 0x7F) | (at(1) & 0x7F) << 7 | at(2) << 14;
    in.remove_prefix(3);
    return true;
  }
  uint64_t number = 0;
  for (size_t i = 0; i < std::min(in.size(), kMaxVarintBytes); ++i) {
    const auto byte = static_cast<uint8_t>(in[i]);
    if (i + 1 == kMaxVarintBytes && byte > 1) return false;
    number |= static_cast<uint64_t>(byte & 0x7F) << (7 * i);
    if ((byte & 0x80) != 0) continue;
    in.remove_prefix(i + 1);
    value = number;
    return true;
  }
  return false;
}

void PutLengthPrefixed(std::string& out, std::string_view value) {
  PutVarint64(out, value.size());
  out.append(value);
}

bool GetLengthPrefixed(std::string_view& in, std::string_view& value) {
  uint64_t size = 0;
  if (!GetVarint64(in, size) || size > in.size()) return false;
  value = in.substr(0, size);
  in.remove_prefix(size);
  return true;
}

void PutMemcomparable(std::string& out, std::string_view value) {
  out.reserve(out.size() + (value.size() / kGroup + 1) * (kGroup + 1));
  for (size_t at = 0; at <= value.size(); at += kGroup) {
    const size_t taken = std::min(kGroup, value.size() - at);
    out.append(value.substr(at, taken));
    out.append(kGroup - taken, '\0');
    out.push_back(static_cast<char>(kMarker - (kGroup - taken)));
  }
}

std::string EncodeMemcomparable(std::string_view value) {
  std::string out;
  PutMemcomparable(out, value);
  return out;
}

bool GetMemcomparable(std::string_view& in, std::string& value) {
  size_t last = 0;
  while (last + kGroup < in.size() && static_cast<uint8_t>(in[last + kGroup]) == kMarker) {
    last += kGroup + 1;
  }
  if (last + kGroup >= in.size()) return false;
  const size_t pad = kMarker - static_cast<uint8_t>(in[last + kGroup]);
  if (pad > kGroup) return false;
  // Scans decode each key into the same string, which mostly has the right size already.
  const size_t size = last / (kGroup + 1) * kGroup + kGroup - pad;
  if (value.size() != size) value.resize(size);
  char* out = value.data();
  for (size_t at = 0; at < last; at += kGroup + 1, out += kGroup) std::memcpy(out, &in[at], kGroup);
  const std::string_view group = in.substr(last, kGroup);
  group.copy(out, kGroup - pad);
  in.remove_prefix(last + kGroup + 1);
  // Only zeros may pad, or two encodings would mean one key.
  return group.find_first_not_of('\0', kGroup - pad) == std::string_view::npos;
}

}  // namespace flotilla
