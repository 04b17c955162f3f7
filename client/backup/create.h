// Creates a backup. The stores read and compress pieces side by side, and each piece becomes a part
// of the manifest. Progress is kept by key range, so it outlives this process and any region.
#ifndef FLOTILLA_CLIENT_BACKUP_CREATE_H_
#define FLOTILLA_CLIENT_BACKUP_CREATE_H_

#include <string>

#include "client/backup/archive.h"
#include "client/backup/cluster.h"

namespace flotilla::backup {

struct CreateOptions {
  Scope scope;
  // The name of the schedule that makes it; empty: it is made by hand.
  std::string schedule = "";
  // It stores only what differs from the cluster's newest complete backup.
  bool is_incremental = false;
  // Or from this one.
  std::string parent = "";
  // It continues the newest unfinished backup, with that one's options.
  bool resumes = false;
  size_t concurrency = 8;
  // It may lack a raw range that is deleted meanwhile, because the log's replay deletes that too.
  bool is_base_of_log = false;
};

struct Progress {
  uint64_t rows = 0;
  // It is set as soon as there is something to resume.
  std::string backup_id;
};

// After a failure or a cancellation, the backup can be resumed.
TaskOr<Manifest> CreateBackup(Cluster& cluster, const Archive& archive,
                              const CreateOptions& options, Progress& progress);

// The id of the GC barrier that keeps an unfinished backup resumable.
std::string BarrierOf(const std::string& backup_id);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_CREATE_H_
