// The keys as of a timestamp: a backup that had ended by then, with the later changes of a log. The
// last change of each key waits in a temporary database, so memory does not grow with the log.
#ifndef FLOTILLA_CLIENT_BACKUP_REPLAY_H_
#define FLOTILLA_CLIENT_BACKUP_REPLAY_H_

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "client/backup/log_files.h"
#include "client/backup/restore.h"

namespace flotilla::backup {

// As a timestamp for Replay: the last one that can be restored.
inline constexpr uint64_t kLatest = 0;

// The log has all changes since that backup.
bool CanContinue(const v1::SegmentHeader& log, const v1::Summary& backup);

// The newest complete backup that the log can continue up to `until`, and that has `keyspace` (as
// in Scope). With `before`, it is older than that backup. NotFound: there is none. It blocks.
absl::StatusOr<Manifest> FindBase(const Archive& archive, const v1::SegmentHeader& log,
                                  const std::optional<std::string>& keyspace, uint64_t until,
                                  const std::string& before = "");

// The first and the last timestamp that can be restored.
using Reach = std::optional<std::pair<uint64_t, uint64_t>>;
// It is empty if the log has no backup. Only with the archive's key is a backup known to have the
// log's keyspaces and all its files. It blocks.
absl::StatusOr<Reach> ReachOf(const Archive& archive, const Log& log,
                              const std::vector<Listed>& backups);
// The last time that --at accepts for a log that reaches `timestamp`. A time includes its whole
// millisecond, so that is usually the one before.
std::string LastTimeText(uint64_t timestamp);

// `archive` must outlive the result, whose manifest lists as left out what is not of that time. Raw
// keys without history are those of the backup, unless the restore replaces keys: then it has none.
// It counts the `segments` that it has read. OutOfRange: no log reaches that time, or one has a gap
// there.
TaskOr<Original> Replay(Runtime& runtime, const Archive& archive, uint64_t timestamp,
                        const RestoreOptions& options, std::atomic<uint64_t>& segments);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_REPLAY_H_
