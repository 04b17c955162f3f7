// Keeps a continuous log: a named feed whose changes go to a location every few seconds.
#ifndef FLOTILLA_CLIENT_BACKUP_LOG_WRITER_H_
#define FLOTILLA_CLIENT_BACKUP_LOG_WRITER_H_

#include <functional>

#include "client/backup/archive.h"
#include "client/backup/cluster_feed.h"

namespace flotilla::backup {

using OnSegment = std::function<void(const v1::SegmentHeader&)>;

// It continues the newest log of these keys, or begins one, also if that has lost changes, and
// makes the backup that the log needs if there is none. It waits out outages, and returns only with
// an error or when it is cancelled. `on_written` gets the header of each segment once it is
// durable.
StatusTask KeepLog(Cluster& cluster, const Archive& archive, const Scope& scope,
                   const OnSegment& on_written);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_LOG_WRITER_H_
