// What operators have set in PD: options, placement rules, the schedules of backups, quotas, and
// users with their grants.
#ifndef FLOTILLA_CLIENT_BACKUP_SETTINGS_H_
#define FLOTILLA_CLIENT_BACKUP_SETTINGS_H_

#include <optional>
#include <string>
#include <vector>

#include "client/backup/cluster.h"

namespace flotilla::backup {

// In Contents.left_out. Stored backups have it, so it must not change.
inline constexpr char kWithheldRights[] =
    "users and their rights, which only the role admin may read";

// A cluster's users and their rights, as far as the caller may see them.
struct ReadableRights {
  // Unset: the cluster has no TLS, or withholds them.
  std::optional<auth::v1::State> state;
  bool is_withheld = false;
};
// If `rights` has a state, PD sends another only if that has changed.
StatusTask UpdateRights(Cluster& cluster, ReadableRights& rights);
// Waits until the stores that report to PD enforce its present rights, for a few seconds at most.
StatusTask AwaitRights(Cluster& cluster);
TaskOr<std::vector<usage::v1::Quota>> ReadQuotas(Cluster& cluster);

// Updates `rights`, and returns them as a backup or log records them. Unless that `is_whole`, it
// gets only what keeps clients out.
TaskOr<v1::Settings> ReadRightsToSave(Cluster& cluster, bool is_whole, ReadableRights& rights);
// What the caller may not see is named as left out.
StatusTask AddSettings(Cluster& cluster, v1::Contents& contents);

// The parts of a cluster that a backup with these contents, or its restore, does not carry over.
std::vector<std::string> NotCarriedBy(const v1::Contents& contents, bool with_settings,
                                      bool with_rights = true);

// Adds what the cluster lacks of `wanted`, and waits until the stores enforce it. It adds a phrase
// to `applied` for each change. NotFound: it has left out only the grants on missing keyspaces.
StatusTask ApplyRights(Cluster& cluster, const auth::v1::State& wanted,
                       std::vector<std::string>& applied);
// Sets the others of a backup, and removes none. Rules follow their keyspaces, which have other ids
// now. It adds a phrase to `applied` for each setting that it changes.
StatusTask ApplySettings(Cluster& cluster, const v1::Contents& contents,
                         std::vector<std::string>& applied);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_SETTINGS_H_
