// The two forms in which servers put keys and values into messages. A log that is redacted
// recognizes both, also in an error that has come from another server.
//
// Pure functions.
#ifndef FLOTILLA_COMMON_BASE_KEY_TEXT_H_
#define FLOTILLA_COMMON_BASE_KEY_TEXT_H_

#include <cstddef>
#include <string>
#include <string_view>

namespace flotilla {

// In double quotes, with the escapes of C. Three dots follow if it was cut.
std::string QuotedKey(std::string_view key, size_t max_bytes = 96);
// 0x and hexadecimal digits, likewise.
std::string KeyInHex(std::string_view key, size_t max_bytes = std::string_view::npos);

// `text` with a question mark in the place of those forms, of Protobuf's quoted fields, of a
// status's payloads, and of the keys in RocksDB's errors. It errs on the side of hiding too much.
std::string Redacted(std::string_view text);

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_KEY_TEXT_H_
