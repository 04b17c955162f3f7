// The role of a user, of a group, or of a token in the web server's file. Pure functions.
#ifndef FLOTILLA_COMMON_AUTH_ROLE_H_
#define FLOTILLA_COMMON_AUTH_ROLE_H_

#include <cstddef>
#include <optional>
#include <string_view>

#include "absl/strings/match.h"
#include "common/base/bytes.h"

namespace flotilla::auth {

// Each includes those before it. The numbers are those of Role in auth.proto.
enum class Role { kNone, kRead, kWrite, kAdmin };

// A role of a later release counts as none.
constexpr Role RoleOfNumber(int number) {
  return number >= 0 && number <= static_cast<int>(Role::kAdmin) ? static_cast<Role>(number)
                                                                 : Role::kNone;
}

inline std::string_view NameOf(Role role) {
  constexpr std::string_view kNames[] = {"none", "read", "write", "admin"};
  return kNames[static_cast<size_t>(role)];
}

// In any case. Nothing: it is not read, write or admin.
inline std::optional<Role> ParseRole(std::string_view text) {
  for (const Role role : {Role::kRead, Role::kWrite, Role::kAdmin}) {
    if (absl::EqualsIgnoreCase(ToAbsl(text), ToAbsl(NameOf(role)))) return role;
  }
  return std::nullopt;
}

}  // namespace flotilla::auth

#endif  // FLOTILLA_COMMON_AUTH_ROLE_H_
