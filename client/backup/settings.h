// What operators have set in PD: options, placement rules, the schedules of backups, quotas, and
// users with their grants.
#ifndef FLOTILLA_CLIENT_BACKUP_SETTINGS_H_
#define FLOTILLA_CLIENT_BACKUP_SETTINGS_H_

#include <string>
#include <vector>

#include "client/backup/cluster.h"

namespace flotilla::backup {

// It leaves out what this PD is too old to have, and what the caller may not see.
TaskOr<v1::Settings> ReadSettings(Cluster& cluster, bool with_users);

// Sets those of a backup, and removes none. Rules follow their keyspaces, which have other ids now.
// It adds a phrase to `applied` for each setting that it changes.
StatusTask ApplySettings(Cluster& cluster, const v1::Contents& contents,
                         std::vector<std::string>& applied);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_SETTINGS_H_
