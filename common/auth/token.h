// Tokens, which identify users in the place of certificates: random ones that `flotilla` has made,
// and the JWTs of an issuer. Pure functions.
#ifndef FLOTILLA_COMMON_AUTH_TOKEN_H_
#define FLOTILLA_COMMON_AUTH_TOKEN_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/tls/secret.h"
#include "flotilla/auth.pb.h"

namespace flotilla::auth {

inline constexpr size_t kDigestDigits = 64;
// So many digits of the digest name a token for people.
inline constexpr size_t kTokenIdDigits = 12;
// The keys of an issuer until PD has fetched them.
inline constexpr char kNoKeysYet[] = R"({"keys":[]})";

inline bool IsJwt(std::string_view token) { return std::ranges::count(token, '.') == 2; }

// By it a token is found and revoked. A JWT's leaves out the signature, because its holder can turn
// that into another valid one.
inline std::string DigestOf(std::string_view token) {
  if (IsJwt(token)) token = token.substr(0, token.rfind('.'));
  return absl::AsciiStrToUpper(absl::BytesToHexString(tls::Sha256(token)));
}

// What a token says of its holder. Times are in seconds since the Unix epoch; 0: there is none.
struct Claims {
  std::string user;
  std::vector<std::string> groups = {};
  int64_t not_before = 0;
  int64_t expires_at = 0;
};

// Verifies a JWT, except for its times (common/jwt). It is passed in, so that the client library
// does not link the library for it. Unavailable: the key may be one that PD has yet to fetch. The
// message is the same for all tokens of that key.
using JwtReader = absl::StatusOr<Claims> (*)(std::string_view token, const v1::Head& head);

}  // namespace flotilla::auth

#endif  // FLOTILLA_COMMON_AUTH_TOKEN_H_
