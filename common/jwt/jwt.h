// JSON Web Tokens (RFC 7519) in their compact form, signed with RSA or ECDSA. libjose verifies the
// signatures. Thread-safe.
#ifndef FLOTILLA_COMMON_JWT_JWT_H_
#define FLOTILLA_COMMON_JWT_JWT_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/auth/token.h"

namespace flotilla::jwt {

// The keys of a JWK set, or the one key, that can verify signatures, as a compact set.
// InvalidArgument: there is none, or the text holds a secret.
absl::StatusOr<std::string> SigningKeysIn(std::string_view text);
// The keys of `known`, a result of SigningKeysIn, that the provider's set `text` still lists, even
// if that set cannot be used as a whole. If `text` is no set, all of them.
std::string WithoutWithdrawnKeys(const std::string& known, std::string_view text);

// The place of the keys in the OpenID configuration of the issuer with this URL.
absl::StatusOr<std::string> JwksUriIn(std::string_view configuration, const std::string& issuer);

// An auth::JwtReader. PermissionDenied says why no issuer of `head` vouches for the token.
absl::StatusOr<auth::Claims> Read(std::string_view token, const auth::v1::Head& head);

// The claim `exp`, unverified; 0: there is none.
int64_t ExpiryOf(std::string_view token);

}  // namespace flotilla::jwt

#endif  // FLOTILLA_COMMON_JWT_JWT_H_
