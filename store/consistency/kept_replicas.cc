#include "store/consistency/kept_replicas.h"

#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "store/snapshot/manifest.h"

namespace flotilla::store {
namespace {

absl::Status ExportReplica(const KeptReplicas& kept, const HashTask& task, const std::string& dir) {
  RETURN_IF_ERROR(kept.files->CreateDir(dir));
  // The replica's successor may need as much space on this disk.
  uint64_t room = kept.disk->available() / 4;
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    const std::string path = absl::StrCat(dir, "/", FileName({.cf = cf}));
    ASSIGN_OR_RETURN(const engine::TableFile table,
                     kept.engine->ExportRange(*task.view, cf, task.region.range(), path, room));
    room -= std::min(room, table.size_bytes);
  }
  return kept.files->SyncDir(dir);
}

absl::StatusOr<std::string> CopyReplica(const KeptReplicas& kept, const HashTask& task) {
  if (task.view == nullptr) return absl::UnavailableError("too many replicas are being read");
  RETURN_IF_ERROR(kept.files->CreateDir(kept.dir));
  ASSIGN_OR_RETURN(const std::vector<std::string> names, kept.files->List(kept.dir));
  const std::string replica =
      absl::StrCat("-region-", task.self.region_id.value(), "-entry-", task.at.value());
  for (size_t i = 0; i < names.size(); ++i) {
    // After a crash the entry is applied again.
    if (i + KeptReplicas::kMaxCopies <= names.size() || absl::EndsWith(names[i], replica)) {
      RETURN_IF_ERROR(kept.files->RemoveAll(absl::StrCat(kept.dir, "/", names[i])));
    }
  }
  const absl::Time now = absl::FromUnixMillis(kept.clock->WallMillis());
  std::string dir = absl::StrCat(
      kept.dir, "/", absl::FormatTime("%Y%m%dT%H%M%SZ", now, absl::UTCTimeZone()), replica);
  if (absl::Status status = ExportReplica(kept, task, dir); !status.ok()) {
    kept.files->RemoveAll(dir).IgnoreError();
    return status;
  }
  return dir;
}

}  // namespace

void KeepReplica(const KeptReplicas& kept, const HashTask& task) {
  const absl::StatusOr<std::string> dir = CopyReplica(kept, task);
  if (dir.ok()) {
    LOG_WARN("region {} peer {}: kept a copy of the quarantined replica in {}", task.self.region_id,
             task.self.peer_id, *dir);
  } else {
    LOG_WARN("region {} peer {}: could not keep a copy of the quarantined replica: {}",
             task.self.region_id, task.self.peer_id, dir.status().ToString());
  }
}

}  // namespace flotilla::store
