// The keys as of a timestamp: a backup that had ended by then, with the later changes of a log. The
// last change of each key waits in a temporary database, so memory does not grow with the log.
#ifndef FLOTILLA_CLIENT_BACKUP_REPLAY_H_
#define FLOTILLA_CLIENT_BACKUP_REPLAY_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "client/backup/log_choice.h"
#include "client/backup/restore.h"

namespace flotilla::backup {

// `archive` must outlive the result, whose manifest lists as left out what is not of that time. Raw
// keys without history are those of the backup, unless the restore replaces keys: then it has none.
// It counts the `segments` that it has read. OutOfRange: no log reaches that time, or one has a gap
// there.
TaskOr<Original> Replay(Runtime& runtime, const Archive& archive, uint64_t timestamp,
                        const RestoreOptions& options, std::atomic<uint64_t>& segments);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_REPLAY_H_
