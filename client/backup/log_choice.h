// Which times the logs of a location can restore, and which log and backup a restore takes.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_BACKUP_LOG_CHOICE_H_
#define FLOTILLA_CLIENT_BACKUP_LOG_CHOICE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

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

// A log that can be restored up to `until`.
struct ChosenLog {
  Log log;
  uint64_t until;
  // As in Scope.
  std::optional<std::string> only;
  Manifest base;
};

// `before` is as for FindBase. The damage of another log is an error only if that log may be the
// one that is wanted. It blocks.
absl::StatusOr<ChosenLog> ChooseLog(const Archive& archive, uint64_t timestamp,
                                    const RestoreOptions& options, const std::string& before,
                                    std::vector<UnreadableLog>& unreadable);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_LOG_CHOICE_H_
