// Replaces the data of a region by those of a received snapshot.
//
// A crash may interrupt every step, and repeating it is harmless; the .cc lists what each leaves.
// Memory does not depend on the size: files are linked into the engine.
//
// Thread: the install worker (common/multiraft/apply_worker.h), or that of the store's start.
#ifndef FLOTILLA_STORE_SNAPSHOT_INSTALLER_H_
#define FLOTILLA_STORE_SNAPSHOT_INSTALLER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/env/file_system.h"
#include "common/metrics/registry.h"
#include "store/admission/pacer.h"
#include "store/snapshot/registry.h"

namespace flotilla::store {

// SnapshotFile::checksum of the file at `path`, all `size_bytes` of it. DataLoss when it is
// shorter. `pace` may throttle it after each block; null: no throttling.
absl::StatusOr<uint64_t> FileChecksum(const env::FileSystem& files, const std::string& path,
                                      uint64_t size_bytes, WorkPace* pace = nullptr);

class SnapshotInstaller {
 public:
  // All must outlive the installer. `check_pace` (may be null) holds it up when it reads the files.
  SnapshotInstaller(engine::KvEngine* engine, SnapshotRegistry* registry, const env::Clock* clock,
                    metrics::Registry* metrics, WorkPace* check_pace = nullptr);

  using StateWriter =
      absl::FunctionRef<void(const SnapshotManifest& manifest, engine::WriteBatch& batch)>;

  // 1. verifies the files, 2. deletes the data of the snapshot's range and of `also_delete` (what
  // the region held besides and no other region of the store holds), 3. ingests the files, 4.
  // writes what `add_state` puts into a batch (region state, applied position). Returns the
  // manifest. The caller flushes, once for several snapshots. The received files stay: Forget
  // removes them when they are not needed any more. NotFound: no such snapshot was received.
  // DataLoss: a file does not match the manifest; nothing was changed. Any other error leaves the
  // range undefined, to be installed again.
  absl::StatusOr<SnapshotManifest> Install(const SnapshotId& id,
                                           const std::vector<KeyRange>& also_delete,
                                           StateWriter add_state);
  // DataLoss: a file of the snapshot, which may be a built one, is not what its manifest says.
  absl::Status VerifyFiles(const StoredSnapshot& snapshot) const;
  // The snapshot is installed, and the record that says "installing" is durably gone.
  void Forget(const SnapshotId& id);

 private:
  absl::Status AddDeletion(const KeyRange& range, engine::WriteBatch& batch) const;

  engine::KvEngine* const engine_;
  SnapshotRegistry* const registry_;
  const env::Clock* const clock_;
  WorkPace* const check_pace_;
  metrics::Histogram& seconds_;
  metrics::Counter& bytes_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SNAPSHOT_INSTALLER_H_
