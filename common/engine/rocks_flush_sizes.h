// Sizes the memtables by the data, and the levels by the flushes. Each compaction of level 0
// rewrites the level below it, so much data need large flushes. With little data, small memtables
// are faster, because they stay in the processor's cache.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_FLUSH_SIZES_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_FLUSH_SIZES_H_

#include <rocksdb/listener.h>

#include <cstdint>
#include <deque>
#include <map>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_options.h"

namespace flotilla::engine {

class RocksFlushSizes final : public rocksdb::EventListener {
 public:
  explicit RocksFlushSizes(const RocksKvOptions& options)
      : min_bytes_(options.memtable_bytes),
        max_bytes_(options.max_memtable_bytes),
        min_level_bytes_(options.first_level_bytes) {}

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& info) override;
  FlushState state() const;
  // A change writes to the disk. If that fails, the next call repeats it.
  absl::Status Fit(const RocksKvEngine& engine);

 private:
  uint64_t FirstLevelBytes(uint32_t family_id, uint64_t free_bytes);

  const uint64_t min_bytes_;
  const uint64_t max_bytes_;
  const uint64_t min_level_bytes_;
  mutable Mutex mutex_;
  FlushState state_ ABSL_GUARDED_BY(mutex_);
  // The sizes of the latest flushed tables, by the id of their column family.
  std::map<uint32_t, std::deque<uint64_t>> flushed_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_FLUSH_SIZES_H_
