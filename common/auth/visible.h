// What a user sees of the other users, the same in PD and in the console. Pure functions.
#ifndef FLOTILLA_COMMON_AUTH_VISIBLE_H_
#define FLOTILLA_COMMON_AUTH_VISIBLE_H_

#include "common/auth/caller.h"
#include "flotilla/auth.pb.h"
#include "flotilla/usage.pb.h"

namespace flotilla::auth {

// The user itself, its groups, and the rights of others on the keys that it owns.
v1::State VisiblePart(const v1::State& all, const Caller& user);

// Leaves a user without a role the keyspaces in which it has keys, and its own requests in them.
void KeepVisible(usage::v1::GetUsageResponse& usage, const Caller& caller);

}  // namespace flotilla::auth

#endif  // FLOTILLA_COMMON_AUTH_VISIBLE_H_
