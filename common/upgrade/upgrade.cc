#include "common/upgrade/upgrade.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/engine/kv_engine.h"
#include "common/engine/rocks_status.h"
#include "common/upgrade/rocks_log.h"

namespace flotilla::upgrade {
namespace {

constexpr char kSegmentsName[] = "segments";
constexpr uint64_t kCopiedBatchBytes = 4 * kMiB;
// The name of an empty column family. RocksDB opens no database without all its families, and names
// the missing ones, so a program that would keep its log there stops with this message.
constexpr char kLogNotice[] =
    "(the log has moved to the folder segments; start release 0.2.0 or later)";

// None if the database is missing or cannot be read.
std::vector<std::string> FamiliesOf(const std::string& path) {
  std::vector<std::string> names;
  if (!rocksdb::DB::ListColumnFamilies({}, path, &names).ok()) names.clear();
  return names;
}

bool HasLogNotice(const std::string& path) {
  return std::ranges::count(FamiliesOf(path), kLogNotice) > 0;
}

absl::Status CopyLog(const RocksLog& old, env::FileSystem& files, const std::string& path,
                     raftlog::SegmentLogOptions options) {
  // With a lower position, PD would take a store for an older copy of itself.
  options.first_position = old.position();
  options.create = true;
  ASSIGN_OR_RETURN(const auto copy, raftlog::SegmentLogEngine::Open(&files, path, options));
  raftlog::LogBatch batch;
  uint64_t bytes = 0;
  RETURN_IF_ERROR(old.Read([&](raftlog::LogChange change) {
    bytes += change.ByteSize();
    batch.changes.push_back(std::move(change));
    if (bytes < kCopiedBatchBytes) return absl::OkStatus();
    bytes = 0;
    return copy->Write(std::exchange(batch, {}));
  }));
  RETURN_IF_ERROR(copy->Write(batch));
  // Damage in the last frame looks like a torn write, so that frame must be empty.
  return copy->Write({});
}

// The rename decides which of the two logs a later start finds.
absl::Status MigrateLog(env::FileSystem& files, const std::string& path,
                        const raftlog::SegmentLogOptions& options) {
  const std::string segments = absl::StrCat(path, "/", kSegmentsName);
  const std::string unfinished = segments + ".tmp";
  RETURN_IF_ERROR(files.RemoveAll(unfinished));
  ASSIGN_OR_RETURN(const RocksLog old, RocksLog::Open(path));
  uint64_t bytes = 0;
  RETURN_IF_ERROR(old.Read([&bytes](const raftlog::LogChange& change) {
    bytes += change.ByteSize();
    return absl::OkStatus();
  }));
  // The files grow in steps, and the engine needs a new one afterwards.
  const uint64_t needed = bytes + bytes / 4 + 4 * kMiB;
  ASSIGN_OR_RETURN(const env::DiskSpace space, files.Space(path));
  RETURN_IF_ERROR(CheckSpace("the migration of the Raft log in " + path, needed, space));
  LOG_INFO("raft log: migrating {} bytes from RocksDB to {}", bytes, segments);
  if (const absl::Status copied = CopyLog(old, files, unfinished, options); !copied.ok()) {
    files.RemoveAll(unfinished).IgnoreError();  // Or the next start does.
    return absl::Status(
        copied.code(),
        absl::StrCat("the migration of the Raft log, which needs ", (needed + kMiB - 1) / kMiB,
                     " MiB, failed and changed nothing: ", copied.message()));
  }
  RETURN_IF_ERROR(files.Rename(unfinished, segments));
  LOG_INFO("raft log: migrated to {}", segments);
  return absl::OkStatus();
}

// Release 0.5.0 takes a log folder without a RocksDB for lost, so an empty one stays there.
absl::Status LeaveEmptyDatabase(env::FileSystem& files, const std::string& path) {
  ASSIGN_OR_RETURN(const std::vector<std::string> names, files.List(path));
  const auto is_table = [](const std::string& name) { return name.ends_with(".sst"); };
  if (HasLogNotice(path) && std::ranges::none_of(names, is_table)) return absl::OkStatus();
  // This file goes first, so that no program opens a part of the old log.
  RETURN_IF_ERROR(files.RemoveAll(path + "/CURRENT"));
  RETURN_IF_ERROR(files.SyncDir(path));
  for (const std::string& name : names) {
    if (name != kSegmentsName) RETURN_IF_ERROR(files.RemoveAll(absl::StrCat(path, "/", name)));
  }
  rocksdb::Options options;
  options.create_if_missing = options.create_missing_column_families = true;
  options.allow_fallocate = false;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::DB* db = nullptr;
  const rocksdb::Status status = rocksdb::DB::Open(
      options, path, {{rocksdb::kDefaultColumnFamilyName, options}, {kLogNotice, options}},
      &handles, &db);
  for (const rocksdb::ColumnFamilyHandle* handle : handles) delete handle;
  delete db;
  return engine::FromRocks("create an empty database in " + path, status);
}

}  // namespace

absl::Status Migrate(env::FileSystem& files, const std::string& dir,
                     const raftlog::SegmentLogOptions& log_options) {
  const std::string path = dir + "/log";
  RETURN_IF_ERROR(files.CreateDir(path));
  if (files.Exists(path + "/CURRENT") && !files.Exists(absl::StrCat(path, "/", kSegmentsName)) &&
      !HasLogNotice(path)) {
    RETURN_IF_ERROR(MigrateLog(files, path, log_options));
  }
  // Also after a process that died before it synced the rename.
  RETURN_IF_ERROR(files.SyncDir(path));
  return LeaveEmptyDatabase(files, path);
}

bool HasOldTables(const std::string& database) {
  // A database that has had format 6 has a further family (common/engine/rocks_kv_engine.cc).
  return FamiliesOf(database).size() == engine::kColumnFamilyCount;
}

absl::Status CheckSpace(const std::string& what, uint64_t bytes, const env::DiskSpace& space) {
  if (bytes <= space.available) return absl::OkStatus();
  const uint64_t needed = (bytes + kMiB - 1) / kMiB;
  const uint64_t available = space.available / kMiB;
  return absl::ResourceExhaustedError(absl::StrCat(
      what, " needs ", needed, " MiB of disk space, but ", available, " MiB are free: free ",
      needed - available, " MiB more, and start the server again"));
}

}  // namespace flotilla::upgrade
