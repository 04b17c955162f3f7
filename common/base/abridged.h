// Bounds the message of an error where it leaves the process. Many messages repeat a name from the
// request, which may have megabytes.
#ifndef FLOTILLA_COMMON_BASE_ABRIDGED_H_
#define FLOTILLA_COMMON_BASE_ABRIDGED_H_

#include <cstddef>
#include <string>
#include <string_view>

namespace flotilla {

// A long message keeps its beginning and its end, where the problem and the remedy are. It is not
// cut within a character of UTF-8.
inline std::string Abridged(std::string_view message) {
  constexpr size_t kMaxBytes = 4096, kKeptBytes = 400;
  if (message.size() <= kMaxBytes) return std::string(message);
  const auto next_character = [message](size_t at) {
    for (int i = 0; i < 3 && (message[at] & 0xc0) == 0x80; ++i) ++at;
    return at;
  };
  const size_t head = next_character(kKeptBytes);
  const size_t tail = next_character(message.size() - kKeptBytes);
  return std::string(message.substr(0, head)) + "... (" + std::to_string(tail - head) +
         " more bytes) ..." + std::string(message.substr(tail));
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_ABRIDGED_H_
