// Who may call a method. Each method names its callers where it is bound to its handler.
#ifndef FLOTILLA_COMMON_AUTH_CALLERS_H_
#define FLOTILLA_COMMON_AUTH_CALLERS_H_

#include "common/tls/access.h"

namespace flotilla::auth {

struct Callers {
  constexpr Callers operator|(Callers more) const {
    return {roles | more.roles, has_users || more.has_users, hides_refusals || more.hides_refusals};
  }

  tls::Roles roles;
  bool has_users = false;
  // Clients call the method unasked, so its refusal says nothing about a user and is not audited.
  bool hides_refusals = false;
};

inline constexpr Callers kAnybody{tls::Role::kAnybody};
inline constexpr Callers kAdmins{tls::Role::kAdmin};
inline constexpr Callers kClients{tls::Role::kClient | tls::Role::kAdmin};
inline constexpr Callers kStores{tls::Role::kStore};
inline constexpr Callers kPdMembers{tls::Role::kPd};
// These include the users that have a role.
inline constexpr Callers kAllRoles = kClients | kStores | kPdMembers;
// The answers must hold no keys, or the handler must keep a user to the keys of its grants.
inline constexpr Callers kUsers{tls::Role::kAdmin, /*has_users=*/true};

}  // namespace flotilla::auth

#endif  // FLOTILLA_COMMON_AUTH_CALLERS_H_
