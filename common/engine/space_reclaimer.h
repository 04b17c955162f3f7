// Frees space that RocksDB and the marks of rocks_garbage.h leave to garbage:
//
//   - Blob files of which a part is deleted or replaced. When garbage is a good share of a column
//     family, the live values of the oldest files are rewritten, and the files removed. This
//     repeats with the next oldest ones until little garbage is left: each byte of garbage costs a
//     limited number of bytes written, wherever it lies.
//   - The last deletions before a pause, if they justify a compaction but made too little garbage
//     for a flush at once.
//   - Deletions in old tables that have no marks.
//
// It also merges small tables (table_merger.h), and measures now and then how well large values
// compress, for the engine's estimates.
//
// Thread: its own, for each step waits for compactions. Stop is thread-safe.
#ifndef FLOTILLA_COMMON_ENGINE_SPACE_RECLAIMER_H_
#define FLOTILLA_COMMON_ENGINE_SPACE_RECLAIMER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "common/engine/kv_engine.h"
#include "common/engine/table_merger.h"
#include "common/env/clock.h"
#include "common/env/stage.h"

namespace flotilla::engine {

class RocksKvEngine;

// Moves the live values of the oldest blob files to new ones, which take at most about `room`.
// Returns whether a file is gone. `stopped` cancels it.
bool CollectOldestBlobs(RocksKvEngine& engine, ColumnFamily cf, uint64_t room,
                        std::atomic<bool>& stopped);

class SpaceReclaimer final : public env::Stage {
 public:
  // Both must outlive it. Garbage of less than `worth_bytes` in a column family's blob files stays.
  // `room`: bytes that a step may write before it frees any; null: any.
  SpaceReclaimer(RocksKvEngine* engine, const env::Clock* clock, uint64_t worth_bytes,
                 std::function<uint64_t()> room = nullptr);

  std::string_view name() const override { return "reclaimer"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_; }
  bool in_background() const override { return true; }

  // Aborts the running step and prevents further ones.
  void Stop() { stopped_ = true; }

 private:
  // Whether a step was made, after which there may be more to do.
  bool ReclaimBlobs(ColumnFamily cf);
  void MergeUnmarkedDeletions(ColumnFamily cf);
  void FlushLastDeletions();
  bool MergeSmallTables();

  RocksKvEngine* const engine_;
  const env::Clock* const clock_;
  const uint64_t worth_bytes_;
  const std::function<uint64_t()> room_;
  std::atomic<bool> stopped_{false};
  uint64_t rounds_ = 0;
  uint64_t unflushed_garbage_ = 0;  // As of the last round.
  env::Instant next_;
  std::vector<TableMerger> mergers_;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_SPACE_RECLAIMER_H_
