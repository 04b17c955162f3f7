// Whether a cluster can take a backup, as far as that can be known before anything is written.
#ifndef FLOTILLA_CLIENT_BACKUP_RESTORE_ROOM_H_
#define FLOTILLA_CLIENT_BACKUP_RESTORE_ROOM_H_

#include <cstdint>
#include <vector>

#include "client/backup/cluster.h"
#include "client/backup/restore_target.h"

namespace flotilla::backup {

// ResourceExhausted: the stores' disks certainly cannot hold the rows. If it `replaces` keys, their
// space counts as free.
StatusTask CheckSpace(Cluster& cluster, const std::vector<Target>& targets, bool replaces);

// Those of some store, or the defaults if it does not tell them.
client::Task<ImportLimits> AskLimits(Cluster& cluster);
// FailedPrecondition: one of the rows in the target's ranges is above the limit of an entry.
absl::Status CheckSizes(const Target& target, const std::vector<Row>& rows, uint64_t limit);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_RESTORE_ROOM_H_
