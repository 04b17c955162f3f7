// Holds the disk space of the next compaction of level 0 in a preallocated file. With large flushes
// that is more than `storage.reserve`. If another process took it, level 0 could not be compacted,
// and so no deletion would free any space.
//
// The file takes at most half of the free space above `storage.reserve`. So it shrinks as the disk
// fills, and is gone before the store refuses writes.
//
// Thread: a stage of its own; Release from any.
#ifndef FLOTILLA_COMMON_ENGINE_COMPACTION_RESERVE_H_
#define FLOTILLA_COMMON_ENGINE_COMPACTION_RESERVE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/file_system.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"

namespace flotilla::engine {

class RocksKvEngine;

// What the memtables' flush and the next compaction of level 0 may write, with the flushes that
// arrive meanwhile. Returns 0 while flushes are small.
uint64_t RoomForLevel0(const RocksKvEngine& engine);

class CompactionReserve final : public env::Stage {
 public:
  // It removes the file of an earlier run. The pointers must outlive it. With a `reserve_bytes` of
  // 0 it holds nothing. Only RunOnce calls `needed_bytes`.
  CompactionReserve(env::FileSystem* files, std::string dir, uint64_t reserve_bytes,
                    const env::Clock* clock, metrics::Registry* metrics,
                    std::function<uint64_t()> needed_bytes);
  ~CompactionReserve() override { Release(); }

  // For a writer that cannot wait for the next check.
  void Release();

  std::string_view name() const override { return "compaction-room"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_; }

 private:
  void Resize(uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  env::FileSystem* const files_;
  const std::string dir_;
  const std::string path_;
  const uint64_t reserve_;
  const env::Clock* const clock_;
  const std::function<uint64_t()> needed_bytes_;
  metrics::Gauge& held_gauge_;
  env::Instant next_;
  Mutex mutex_;
  uint64_t held_ ABSL_GUARDED_BY(mutex_) = 0;
  bool has_failed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_COMPACTION_RESERVE_H_
