// Which backup of a location a command means if it names none. It never guesses between clusters or
// between the keys that backups have. All calls block.
#ifndef FLOTILLA_CLIENT_BACKUP_CHOICE_H_
#define FLOTILLA_CLIENT_BACKUP_CHOICE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/backup/archive.h"

namespace flotilla::backup {

// In Contents.left_out of the backup that a log makes. Stored backups have it, so it must not
// change.
inline constexpr char kDeletedRanges[] =
    "the raw keys of large ranges that were deleted while it was made";

// Whether a backup or log with that `only` has all keys of `keyspace`; both are as in Scope.
template <typename Message>
bool Covers(const Message& message, const std::optional<std::string>& keyspace) {
  return !message.has_only() || message.only() == keyspace;
}

// FailedPrecondition: the complete backups are of several clusters.
absl::Status CheckOneCluster(const Archive& archive, const std::vector<Listed>& backups);

// The newest complete backup. Without a `cluster_id`, all must be of one cluster. If a newer one
// cannot be read, that is the error.
absl::StatusOr<Manifest> NewestBackup(const Archive& archive, std::optional<uint64_t> cluster_id);

// The same among those that have `keyspace`, which is as in Scope. If that is unset and the newest
// backup has only some keys, then all others must have the same ones. `incomplete` gets the ids of
// the backups without a manifest that are newer than all complete ones.
absl::StatusOr<Manifest> BackupToRestore(const Archive& archive, std::optional<uint64_t> cluster_id,
                                         const std::optional<std::string>& keyspace,
                                         std::vector<std::string>& incomplete);

// The phrases of `left_out` that name keyspaces whose keys could still be used. Old backups have
// left disabled keyspaces out.
std::vector<std::string> UsableKeyspacesLeftOut(const v1::Contents& contents);

// "keyspace shop". REQUIRES: it has only some keys.
std::string ScopeText(const v1::Contents& contents);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CHOICE_H_
