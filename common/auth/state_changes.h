// The changes that bring the users of a backup, or of a mirror's source, into a cluster. Pure.
#ifndef FLOTILLA_COMMON_AUTH_STATE_CHANGES_H_
#define FLOTILLA_COMMON_AUTH_STATE_CHANGES_H_

#include <string>
#include <vector>

#include "flotilla/auth.pb.h"

namespace flotilla::auth {

struct NamedChange {
  // "user shop".
  std::string text;
  v1::RightsChange change;
};

// Adds to `present` what it lacks of `wanted`, and removes nothing. No revoked certificate or token
// becomes valid at any step, and the mode is never loosened.
std::vector<NamedChange> ChangesToAdd(const v1::State& wanted, const v1::State& present);

// Makes a standby's state follow its source's. Rights are taken away before any is given.
// Revocations stay, and so do the principals and issuers that the source has never had. `now` is as
// below.
std::vector<NamedChange> ChangesToFollow(v1::State source, v1::State standby, int64_t now);

// What kept clients out under `before`, and does not under `present`, in phrases. `now` is in
// seconds since the Unix epoch.
std::vector<std::string> MissingRestrictions(const v1::State& before, const v1::State& present,
                                             int64_t now);

}  // namespace flotilla::auth

#endif  // FLOTILLA_COMMON_AUTH_STATE_CHANGES_H_
