// What backups and restores ask about a whole cluster. All calls block.
#ifndef FLOTILLA_CLIENT_BACKUP_CLUSTER_H_
#define FLOTILLA_CLIENT_BACKUP_CLUSTER_H_

#include <memory>
#include <string>

#include "client/sdk/session.h"
#include "flotilla/backup_manifest.pb.h"

namespace flotilla::backup {

// How sessions are opened. `open_session` must outlive it.
struct Cluster {
  const client::SessionFactory& open_session;
  client::ClientOptions options;
};

absl::StatusOr<uint64_t> NewTimestamp(client::Admin& admin);

// False: the stores serve API V1.
absl::StatusOr<bool> HasKeyspaces(const Cluster& cluster);

// A restore that replaces transactional keys deletes their old versions, so a backup with an older
// timestamp would find none. PD keeps the time of the last such restore of each keyspace.
absl::Status NoteReplacement(client::Admin& admin, const std::string& keyspace);
// FailedPrecondition: keys of `contents` were replaced after `timestamp`.
absl::Status CheckNotReplaced(client::Admin& admin, const v1::Contents& contents,
                              uint64_t timestamp);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CLUSTER_H_
