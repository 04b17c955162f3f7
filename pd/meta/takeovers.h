// When this cluster has taken keys over from another one (proto/flotilla/backup_jobs.proto). Pure
// functions.
#ifndef FLOTILLA_PD_META_TAKEOVERS_H_
#define FLOTILLA_PD_META_TAKEOVERS_H_

#include <optional>
#include <string>

#include "flotilla/backup_jobs.pb.h"
#include "flotilla/keyspace.pb.h"

namespace flotilla::pd {

// Beyond this number, the oldest takeover of a keyspace counts for all keys.
inline constexpr int kMaxTakeovers = 256;

// Whether the change needs a timestamp.
bool MayTakeOver(const backup::v1::JobsChange& change);
// REQUIRES: the change has not been applied to the mirrors yet.
void RecordTakeover(backup::v1::Jobs& jobs, const backup::v1::JobsChange& change);
// An unset `name` stands for any keys, and an empty one for the plain keys.
void DescribeTakeovers(const backup::v1::Jobs& jobs, const std::optional<std::string>& name,
                       keyspace::v1::GetSuccessionResponse& response);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_TAKEOVERS_H_
