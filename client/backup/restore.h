// Restores a backup. It fences all regions of its ranges, clears them, writes and compares the
// rows, and only then lets clients in again (proto/flotilla/backup.proto has the phases). The
// fences are its only state, so the same call continues a restore that was interrupted anywhere.
#ifndef FLOTILLA_CLIENT_BACKUP_RESTORE_H_
#define FLOTILLA_CLIENT_BACKUP_RESTORE_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/backup/archive.h"
#include "client/backup/create.h"

namespace flotilla::backup {

struct RestoreOptions {
  // The cluster whose backups are meant. It may be unset if the location has those of only one.
  std::optional<uint64_t> cluster_id;
  // Unset: everything. Empty: the plain keys.
  std::optional<std::string> keyspace;
  // With `keyspace`: the keyspace that gets its keys. Empty: the one of the same name.
  std::string new_name;
  // Only the keys that begin with it.
  std::string prefix;
  // The keys that exist there are deleted. Otherwise they make it fail with AlreadyExists.
  bool replaces = false;
  size_t concurrency = 8;
  // It also restores an original that lacks keys.
  bool allows_partial = false;
  // It runs once the checks have passed and the keyspaces exist, before any key is written.
  std::function<StatusTask()> before_keys = nullptr;
};

// What is restored: a backup, or one with a log replayed over it (replay.h).
struct Original {
  // `archive` must outlive it.
  static Original Of(const Archive& archive, const Manifest& manifest,
                     const RestoreOptions& options = {});

  Manifest manifest;
  // The same restore has the same one when it is continued.
  std::string id;
  // These two block. The first finds missing files without reading them.
  std::function<absl::Status()> check_files;
  // It is called on several threads.
  std::function<absl::StatusOr<PartRows>(const v1::KeySet&, const v1::Part&)> read_part;
  // The same keys from an older backup, if this one is damaged. It is null without a log.
  std::function<TaskOr<Original>()> from_older_backup = nullptr;
  // Why some of the chosen keys are missing, or are of another time, in sentences.
  std::vector<std::string> defects = {};
};

struct Restored {
  // Names as by NameOf, with the rows that each has got.
  std::vector<std::pair<std::string, uint64_t>> sets;
  // The rows that have expired since the backup.
  uint64_t expired = 0;
  // An earlier call has written the rows, so there are no counts.
  bool was_complete = false;
};

// FailedPrecondition: it has defects, and the options do not allow that.
absl::Status CheckComplete(const Original& original, const RestoreOptions& options);

// `progress.backup_id` is set while regions may be fenced. If the backup is damaged and an older
// one can stand in, `original` is replaced.
TaskOr<Restored> Restore(Cluster& cluster, Original& original, const RestoreOptions& options,
                         Progress& progress);

// Removes the fences of an interrupted restore with the same options. True: it had begun to clear
// its ranges, which are empty now. NotFound: there is no such restore.
TaskOr<bool> CancelRestore(Cluster& cluster, const Original& original,
                           const RestoreOptions& options);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_RESTORE_H_
