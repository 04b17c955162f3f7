// Login tokens and their file, which holds a line for each: name, role and the token's hash.
//
//   alice admin sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
//
// A line may end with an expiry, like expires:2030-01-31T12:00:00Z.
// A token has 256 random bits, so a fast hash without salt protects it.
#ifndef FLOTILLA_CLIENT_WEB_TOKENS_H_
#define FLOTILLA_CLIENT_WEB_TOKENS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/auth/role.h"

namespace flotilla::web {

using auth::Role;

// A token of the role `metrics` has no right in the cluster. It may only call the routes that have
// admits_metrics.
inline constexpr Role kMetricsRole = Role::kNone;

std::string_view NameOfTokenRole(Role role);
// In any case. Nothing: it is not metrics, read, write or admin.
std::optional<Role> ParseTokenRole(std::string_view text);

// A line of the file.
struct Token {
  std::string name;
  Role role = Role::kNone;
  // SHA-256 of the token, 32 bytes.
  std::string digest = {};
  // In seconds since the Unix epoch; 0: never.
  int64_t expires_at = 0;

  bool HasExpired(int64_t wall_ms) const { return expires_at != 0 && wall_ms / 1000 >= expires_at; }
  bool operator==(const Token&) const = default;
};

inline constexpr size_t kMaxTokenFileBytes = 1 << 20;

using Tokens = std::vector<Token>;

// InvalidArgument names the line and the problem.
absl::StatusOr<Tokens> ParseTokens(std::string_view text);
// Errors name the file.
absl::StatusOr<Tokens> ReadTokens(const std::string& path);
// Null: there is none. The time does not depend on the contents of the digests.
const Token* FindToken(const Tokens& tokens, std::string_view digest);

// These replace the file atomically, and keep its comments, owner and mode. Concurrent changes on
// one machine are serialized.

// Returns the new token. Creates the file if there is none. AlreadyExists: the name is in use.
absl::StatusOr<std::string> CreateToken(const std::string& path, std::string_view name, Role role,
                                        int64_t expires_at = 0);
// NotFound: no token has the name.
absl::Status RevokeToken(const std::string& path, std::string_view name);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_TOKENS_H_
