// What operators have set in PD: options, placement rules, the schedules of backups, quotas, and
// users with their grants.
#ifndef FLOTILLA_CLIENT_BACKUP_SETTINGS_H_
#define FLOTILLA_CLIENT_BACKUP_SETTINGS_H_

#include <optional>
#include <string>
#include <vector>

#include "client/backup/cluster.h"

namespace flotilla::backup {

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

// What the caller may not see is named as left out.
StatusTask AddSettings(Cluster& cluster, v1::Contents& contents);

// The parts of a cluster that a backup with these contents, or its restore, does not carry over.
std::vector<std::string> NotCarriedBy(const v1::Contents& contents, bool with_settings);
// Says in a sentence why more clients may reach restored keys in `cluster` than in the backup's.
// Empty: nothing suggests that.
TaskOr<std::string> DescribeExposure(Cluster& cluster, const v1::Contents& contents);

// Sets those of a backup, and removes none. Rules follow their keyspaces, which have other ids now.
// It adds a phrase to `applied` for each setting that it changes.
StatusTask ApplySettings(Cluster& cluster, const v1::Contents& contents,
                         std::vector<std::string>& applied);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_SETTINGS_H_
