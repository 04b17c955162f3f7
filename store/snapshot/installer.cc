#include "store/snapshot/installer.h"

#include <memory>
#include <string>

#include "absl/strings/str_format.h"
#include "common/base/checksum.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "store/snapshot/manifest.h"

namespace flotilla::store {

absl::StatusOr<uint64_t> FileChecksum(const env::FileSystem& files, const std::string& path,
                                      uint64_t size_bytes, WorkPace* pace) {
  ASSIGN_OR_RETURN(const std::unique_ptr<env::ReadableFile> file, files.NewReadableFile(path));
  Xxh3Stream checksum;
  std::string block;
  for (uint64_t offset = 0; offset < size_bytes; offset += block.size()) {
    RETURN_IF_ERROR(file->ReadAt(offset, kSnapshotBlockBytes, block));
    if (block.empty()) {
      return absl::DataLossError(
          absl::StrFormat("%s has %d bytes instead of %d", path, offset, size_bytes));
    }
    checksum.Add(block);
    if (pace != nullptr) pace->OnDone(block.size());
  }
  return checksum.Digest();
}

SnapshotInstaller::SnapshotInstaller(engine::KvEngine* engine, SnapshotRegistry* registry,
                                     const env::Clock* clock, metrics::Registry* metrics,
                                     WorkPace* check_pace)
    : engine_(engine),
      registry_(registry),
      clock_(clock),
      check_pace_(check_pace),
      seconds_(metrics->AddHistogram("flotilla_snapshot_install_seconds",
                                     "Time to install a region snapshot",
                                     metrics::LatencyBounds())),
      bytes_(metrics->AddCounter("flotilla_snapshot_installed_bytes_total",
                                 "Bytes of region snapshots installed")) {}

// The log engine holds the record "installing" until the result is flushed. If the process dies
// before that, the next start installs again from the beginning. The data engine then holds, after
// a crash behind
//   the deletion    the old data and the old state: the deletion was not flushed;
//   IngestFiles     the new data, which are durable at once, and the old state: IngestFiles flushes
//                   the deletion first, so old and new data never mix;
//   the last Write  the same, because the state was not flushed.
absl::StatusOr<SnapshotManifest> SnapshotInstaller::Install(
    const SnapshotId& id, const std::vector<KeyRange>& also_delete, StateWriter add_state) {
  const env::Instant start = clock_->Now();
  const StoredSnapshotPtr snapshot = registry_->Find(SnapshotKind::kReceived, id);
  if (snapshot == nullptr) {
    return absl::NotFoundError(absl::StrFormat("snapshot %s was not received", ToString(id)));
  }
  RETURN_IF_ERROR(VerifyFiles(*snapshot));
  const SnapshotManifest& manifest = snapshot->manifest;

  // Not in one batch with the state: a state without data would be wrong after a crash in between.
  const std::unique_ptr<engine::WriteBatch> batch = engine_->NewBatch();
  RETURN_IF_ERROR(AddDeletion(manifest.range, *batch));
  for (const KeyRange& range : also_delete) RETURN_IF_ERROR(AddDeletion(range, *batch));
  if (!batch->empty()) RETURN_IF_ERROR(engine_->Write(*batch));

  std::vector<engine::TableFile> tables;
  for (const SnapshotFile& file : manifest.files) {
    tables.push_back({file.cf, snapshot->PathOf(file), file.size_bytes, file.key_count,
                      file.checksum,
                      /*is_verified=*/true});
  }
  RETURN_IF_ERROR(engine_->IngestFiles(tables));

  batch->Clear();
  add_state(manifest, *batch);
  RETURN_IF_ERROR(engine_->Write(*batch));

  const std::chrono::duration<double> seconds = clock_->Now() - start;
  seconds_.Observe(seconds.count());
  bytes_.Increment(static_cast<double>(manifest.TotalBytes()));
  LOG_INFO("snapshot {}: installed, {} bytes in {:.3f} s", ToString(id), manifest.TotalBytes(),
           seconds.count());
  return manifest;
}

void SnapshotInstaller::Forget(const SnapshotId& id) {
  registry_->Remove(SnapshotKind::kReceived, id);
}

// A range without a key gets no deletion, which would cost a flush when the files are ingested. If
// it is empty only by a deletion that a crash takes back, the installation is repeated and sees the
// keys.
absl::Status SnapshotInstaller::AddDeletion(const KeyRange& range,
                                            engine::WriteBatch& batch) const {
  engine::ReadOptions options;
  options.bounds = range;
  options.fill_cache = false;
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    const std::unique_ptr<engine::Iterator> it = engine_->NewIterator(cf, options);
    it->SeekToFirst();
    if (it->Valid()) batch.DeleteRange(cf, range);
    RETURN_IF_ERROR(it->status());
  }
  return absl::OkStatus();
}

absl::Status SnapshotInstaller::VerifyFiles(const StoredSnapshot& snapshot) const {
  for (const SnapshotFile& file : snapshot.manifest.files) {
    const std::string path = snapshot.PathOf(file);
    ASSIGN_OR_RETURN(const uint64_t size, registry_->files().FileSize(path));
    ASSIGN_OR_RETURN(const uint64_t checksum,
                     FileChecksum(registry_->files(), path, file.size_bytes, check_pace_));
    if (size != file.size_bytes || checksum != file.checksum) {
      return absl::DataLossError(absl::StrFormat("%s does not match its manifest", path));
    }
  }
  return absl::OkStatus();
}

}  // namespace flotilla::store
