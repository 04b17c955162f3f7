// The sender of a call, and what it may do. Without TLS there is none, and everything is allowed.
//
// Thread-safe: nothing changes once it was made. A change of rights makes a new one.
#ifndef FLOTILLA_COMMON_AUTH_CALLER_H_
#define FLOTILLA_COMMON_AUTH_CALLER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/auth/callers.h"
#include "common/auth/rights.h"
#include "common/tls/access.h"

namespace flotilla::auth {

class Directory;

// What a certificate or a token says of its holder.
struct Credentials {
  std::vector<std::string> names;
  // Of a token: its digest.
  std::string serial;
  tls::Roles roles = tls::Role::kAnybody;
  // Of a token only, in seconds since the Unix epoch; 0: never.
  int64_t expires_at = 0;
};

struct Caller {
  // Those of its certificate, and the administrator's if its user has that.
  tls::Roles roles() const {
    return role == Role::kAdmin ? credentials.roles | tls::Role::kAdmin : credentials.roles;
  }
  bool is_admin() const { return roles().Meets(tls::Role::kAdmin); }
  // PD hides the barriers and the usage of others from it.
  bool sees_only_its_own() const { return is_limited() && role == Role::kNone; }
  // It gets nothing but what `rights` allow.
  bool is_limited() const { return rights.has_value() && !only_logs; }

  // Whether CheckCall would allow it. Nothing is counted or logged.
  bool MayCall(const Callers& callers) const;
  // All of these return PermissionDenied, unless the refusal is only logged. The last three
  // require `rights`.
  absl::Status CheckCall(const std::string& method, const Callers& callers) const;
  absl::Status CheckKey(Right right, std::string_view key) const;
  absl::Status CheckRange(Right right, std::string_view start, std::string_view end) const;
  // `reason` follows the user's name: "may not ...".
  absl::Status Refuse(std::string_view reason) const;

  Credentials credentials;
  // The user's, or else the first name of the certificate.
  std::string name;
  bool is_revoked = false;
  // The highest one of the user and its groups.
  Role role = Role::kNone;
  // Those that exist, also of the ones that its JWT names.
  std::vector<std::string> groups = {};
  // Its certificate names a user that was deleted.
  bool is_deleted = false;
  // Nothing: its roles decide.
  std::optional<Rights> rights = std::nullopt;
  // Its roles still decide, and what `rights` would not allow is logged.
  bool only_logs = false;
  // It has made this from its state of `version`, and outlives it. Null: the server has no users.
  const Directory* directory = nullptr;
  uint64_t version = 0;
};

using CallerPtr = std::shared_ptr<const Caller>;

// `directory` may be null.
CallerPtr Identify(const Directory* directory, Credentials credentials);

}  // namespace flotilla::auth

#endif  // FLOTILLA_COMMON_AUTH_CALLER_H_
