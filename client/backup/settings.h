// What operators have set in PD: options, placement rules and the schedules of backups.
#ifndef FLOTILLA_CLIENT_BACKUP_SETTINGS_H_
#define FLOTILLA_CLIENT_BACKUP_SETTINGS_H_

#include <string>
#include <vector>

#include "client/backup/cluster.h"

namespace flotilla::backup {

// It leaves out what this PD is too old to have.
TaskOr<v1::Settings> ReadSettings(Cluster& cluster);

// Sets those of a backup, and removes none. Rules follow their keyspaces, which have other ids now.
// It adds a phrase to `applied` for each setting that it changes.
StatusTask ApplySettings(Cluster& cluster, const v1::Contents& contents,
                         std::vector<std::string>& applied);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_SETTINGS_H_
