// Tells text from other bytes.
#ifndef FLOTILLA_COMMON_BASE_UTF8_H_
#define FLOTILLA_COMMON_BASE_UTF8_H_

#include <cstddef>
#include <string_view>

namespace flotilla {

// The length of the UTF-8 character at the front, or 0 when there is none. Overlong forms,
// surrogates and what is beyond U+10FFFF are none.
inline size_t Utf8Length(std::string_view bytes) {
  const auto at = [&](size_t i) { return static_cast<unsigned char>(bytes[i]); };
  const unsigned char first = at(0);
  if (first < 0x80) return 1;
  const size_t length = first >= 0xF0 ? 4 : first >= 0xE0 ? 3 : 2;
  if (first < 0xC2 || first > 0xF4 || bytes.size() < length) return 0;
  for (size_t i = 1; i < length; ++i) {
    if ((at(i) & 0xC0) != 0x80) return 0;
  }
  if (first == 0xE0 && at(1) < 0xA0) return 0;
  if (first == 0xED && at(1) > 0x9F) return 0;
  if (first == 0xF0 && at(1) < 0x90) return 0;
  if (first == 0xF4 && at(1) > 0x8F) return 0;
  return length;
}

inline bool IsUtf8(std::string_view bytes) {
  while (!bytes.empty()) {
    const size_t length = Utf8Length(bytes);
    if (length == 0) return false;
    bytes.remove_prefix(length);
  }
  return true;
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_UTF8_H_
