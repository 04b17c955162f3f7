// The snapshots that lie in a store's snapshot directory: those built here to be sent, and those
// received to be installed.
//
//   <root>/built_<id>_<n>/      files and MANIFEST; removed at every start
//   <root>/received_<id>_<n>/   files and MANIFEST; kept until removed: an installation may need it
//   <root>/*.tmp/               being made; removed at every start
//
// A directory gets its final name only when everything in it is synced.
//
// On a full disk nothing is received. What is built there, so that data can leave, takes a part of
// the disk's reserve: from when the disk is nearly full there is one built snapshot at a time,
// which is deleted once it is sent or idle. Thread-safe.
#ifndef FLOTILLA_STORE_SNAPSHOT_REGISTRY_H_
#define FLOTILLA_STORE_SNAPSHOT_REGISTRY_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/base/tunable.h"
#include "common/config/live_store_options.h"
#include "common/disk/disk_reserve.h"
#include "common/env/clock.h"
#include "common/env/file_system.h"
#include "common/metrics/registry.h"
#include "store/snapshot/manifest.h"

namespace flotilla::store {

struct SnapshotRegistryOptions {
  std::string root;
  // All snapshots together, those being made included (by their declared size).
  Tunable<uint64_t> max_bytes = config::LiveStoreOptions().max_snapshot_bytes;
  // Snapshots that may be received concurrently.
  size_t max_receiving = 8;
  // Must outlive the registry; null: there is always room.
  const disk::DiskReserve* disk = nullptr;
};

enum class SnapshotKind : uint8_t { kBuilt = 0, kReceived = 1 };

// A complete snapshot. Its files are kept while a reference exists.
struct StoredSnapshot {
  SnapshotManifest manifest;
  std::string dir;

  std::string PathOf(const SnapshotFile& file) const { return dir + "/" + FileName(file); }
};
using StoredSnapshotPtr = std::shared_ptr<const StoredSnapshot>;

class SnapshotRegistry {
 public:
  // A snapshot being made. Destroyed without Commit it is removed.
  class Draft {
   public:
    // SnapshotRegistry::Begin makes them.
    Draft(SnapshotRegistry* registry, SnapshotKind kind, SnapshotId id, std::string dir,
          uint64_t max_bytes);
    ~Draft();
    Draft(const Draft&) = delete;
    Draft& operator=(const Draft&) = delete;

    const std::string& dir() const { return dir_; }
    // What all its files may take.
    uint64_t max_bytes() const { return max_bytes_; }
    // REQUIRES: all files of the manifest are in dir(), synced. Call once.
    absl::StatusOr<StoredSnapshotPtr> Commit(const SnapshotManifest& manifest);

   private:
    SnapshotRegistry* const registry_;
    const std::pair<SnapshotKind, SnapshotId> key_;
    const std::string dir_;
    const uint64_t max_bytes_;
    bool committed_ = false;
  };

  // Lists the directory, creating it if need be, and removes what is of no use. A received snapshot
  // whose manifest cannot be read is removed, and logged: it is sent again. `files`, `clock` and
  // `metrics` must outlive the registry.
  static absl::StatusOr<std::unique_ptr<SnapshotRegistry>> Open(
      const SnapshotRegistryOptions& options, env::FileSystem* files, const env::Clock* clock,
      metrics::Registry* metrics);
  ~SnapshotRegistry();

  // Starts a snapshot of `bytes`. For a built one that is an estimate, and the draft's max_bytes()
  // is the limit. AlreadyExists: it exists or is being made. Unavailable: another one has to leave
  // the full disk first. ResourceExhausted: there are too many, or there is no room within
  // max_bytes or on the disk. The registry must outlive the draft.
  absl::StatusOr<std::unique_ptr<Draft>> Begin(SnapshotKind kind, const SnapshotId& id,
                                               uint64_t bytes);
  // Null when there is none.
  StoredSnapshotPtr Find(SnapshotKind kind, const SnapshotId& id);
  // The newest one of the region at `min_index` or later; null when there is none.
  StoredSnapshotPtr FindNewest(SnapshotKind kind, RegionId region_id, Index min_index);
  // Not found any more; the files are deleted once they are unreferenced (CollectGarbage). OK when
  // there is none.
  void Remove(SnapshotKind kind, const SnapshotId& id);
  // Removes the region's snapshots of that kind before `index`.
  void RemoveBefore(SnapshotKind kind, RegionId region_id, Index index);
  // A follower has the snapshot. On a disk that is nearly full, or when more than half of max_bytes
  // is taken, it is deleted: the next one waits for that.
  void OnSent(const SnapshotId& id);
  // Replaces a file by a copy, which gets the current data key. Does nothing unless the file is one
  // of a complete snapshot.
  absl::Status Rewrite(const std::string& path);
  // Deletes the files of what was removed, and of what is idle for too long.
  void CollectGarbage();

  bool IsDiskNearlyFull() const;
  uint64_t bytes() const;
  env::FileSystem& files() { return *files_; }

 private:
  struct Metrics;
  using Key = std::pair<SnapshotKind, SnapshotId>;
  struct Entry {
    std::shared_ptr<StoredSnapshot> snapshot;  // Null while it is being made.
    uint64_t bytes = 0;
    env::Instant last_used;
  };

  SnapshotRegistry(const SnapshotRegistryOptions& options, env::FileSystem* files,
                   const env::Clock* clock, metrics::Registry* metrics);
  absl::Status LoadDir(const std::string& name);
  std::string NewDir(const Key& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns the bytes being received, which the disk's figures may not include yet.
  uint64_t BytesComing() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns the bytes that this snapshot may take now. A received one needs at least `bytes`.
  absl::StatusOr<uint64_t> RoomFor(const Key& key, uint64_t bytes) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::StatusOr<StoredSnapshotPtr> Commit(const Key& key, const std::string& draft_dir,
                                           const SnapshotManifest& manifest);
  void Abandon(const Key& key, const std::string& draft_dir);
  void DoomLocked(std::map<Key, Entry>::iterator it) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CountLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const SnapshotRegistryOptions options_;
  env::FileSystem* const files_;
  const env::Clock* const clock_;
  const std::unique_ptr<Metrics> metrics_;

  mutable Mutex mutex_;
  std::map<Key, Entry> entries_ ABSL_GUARDED_BY(mutex_);
  // Removed, but perhaps still held.
  std::vector<std::shared_ptr<StoredSnapshot>> doomed_ ABSL_GUARDED_BY(mutex_);
  uint64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_dir_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SNAPSHOT_REGISTRY_H_
