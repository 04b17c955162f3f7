// Copies of quarantined replicas, kept for diagnosis. Each is a directory with one table file for
// each column family, which RocksDB's sst_dump reads.
//
// Not thread-safe; blocks on the disk.
#ifndef FLOTILLA_STORE_CONSISTENCY_KEPT_REPLICAS_H_
#define FLOTILLA_STORE_CONSISTENCY_KEPT_REPLICAS_H_

#include <string>

#include "common/disk/disk_reserve.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/env/file_system.h"
#include "store/operation/hash.h"

namespace flotilla::store {

// All must outlive their user.
struct KeptReplicas {
  // The oldest copy makes room for another one.
  static constexpr size_t kMaxCopies = 8;

  const engine::KvEngine* engine = nullptr;
  env::FileSystem* files = nullptr;
  const disk::DiskReserve* disk = nullptr;
  const env::Clock* clock = nullptr;
  std::string dir;
};

// Logs where the copy is, or why there is none.
void KeepReplica(const KeptReplicas& kept, const HashTask& task);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONSISTENCY_KEPT_REPLICAS_H_
