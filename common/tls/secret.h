// Random secrets and their hashes, for credentials other than certificates.
#ifndef FLOTILLA_COMMON_TLS_SECRET_H_
#define FLOTILLA_COMMON_TLS_SECRET_H_

#include <cstddef>
#include <string>
#include <string_view>

namespace flotilla::tls {

// From a cryptographically secure generator.
std::string RandomSecret(size_t bytes);

// 32 bytes.
std::string Sha256(std::string_view bytes);

// The time depends on the lengths only.
bool EqualInConstantTime(std::string_view a, std::string_view b);

}  // namespace flotilla::tls

#endif  // FLOTILLA_COMMON_TLS_SECRET_H_
