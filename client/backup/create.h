// Creates a backup. The stores read and compress pieces side by side, and each piece becomes a part
// of the manifest. Progress is kept by key range, so it outlives this process and any region.
#ifndef FLOTILLA_CLIENT_BACKUP_CREATE_H_
#define FLOTILLA_CLIENT_BACKUP_CREATE_H_

#include <atomic>
#include <optional>
#include <string>

#include "client/backup/archive.h"
#include "client/backup/cluster_keys.h"
#include "common/env/clock.h"

namespace flotilla::backup {

struct CreateOptions {
  Scope scope;
  // The name of the schedule that makes it; empty: it is made by hand.
  std::string schedule = "";
  // It stores only what differs from the newest complete backup.
  bool is_incremental = false;
  // Or from this one.
  std::string parent = "";
  // It continues the newest unfinished backup, with that one's options.
  bool resumes = false;
  int threads = 8;
};

struct Progress {
  std::atomic<uint64_t> rows{0};
  // Set on the caller's thread as soon as there is something to resume.
  std::string backup_id;
};

// It blocks. After a failure, or an error of `tick`, the backup can be resumed.
absl::StatusOr<Manifest> CreateBackup(const Cluster& cluster, const Archive& archive,
                                      const CreateOptions& options, const env::Clock& clock,
                                      Progress& progress, const Tick& tick);

// The id of the GC barrier that keeps an unfinished backup resumable.
std::string BarrierOf(const std::string& backup_id);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CREATE_H_
