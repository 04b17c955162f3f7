// The log engine of stores and PD until they migrate to segments: a RocksDB of its own, one synced
// write batch a Write.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_RAFTLOG_ROCKS_LOG_ENGINE_H_
#define FLOTILLA_COMMON_RAFTLOG_ROCKS_LOG_ENGINE_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "common/base/mutex.h"
#include "common/base/units.h"
#include "common/env/fail_stop.h"
#include "common/metrics/registry.h"
#include "common/raftlog/log_engine.h"

namespace rocksdb {
class DB;
class Env;
class WriteBatch;
}  // namespace rocksdb

namespace flotilla::engine {
class RocksMetrics;
}

namespace flotilla::raftlog {

class FlushGate;
class LogStarts;

struct RocksLogOptions {
  // After this many bytes, the entries that are not truncated are written to a table. The
  // write-ahead files take two to three times as much.
  uint64_t memtable_bytes = 48 * kMiB;
  // Writes stall at this many memtables: the current one, and those that are being flushed.
  int max_memtables = 4;
  // Approximate compaction backlog in tables before writes stall; at least ten memtables. Half of
  // it may be in a compaction while the other half is written.
  uint64_t max_unmerged_bytes = 1 * kGiB;
  uint64_t block_cache_bytes = 32 * kMiB;
  // Threads for flushes and compactions.
  int background_jobs = 2;
  // "none", "lz4" or "zstd": of tables, not of the write-ahead log.
  std::string compression = "lz4";
  // Null: nothing is counted.
  metrics::Registry* metrics = nullptr;
  // Called when a flush or compaction fails (null: the process aborts), and when an entry is
  // damaged (null: only the reader gets the error).
  env::FailStop* fail_stop = nullptr;
  // Where the files are; null: the file system. For tests.
  rocksdb::Env* env = nullptr;
};

class RocksLogEngine final : public LogEngine {
 public:
  // Opens or creates the database in directory `path`, whose parent exists. DataLoss when it is
  // damaged; Unavailable when another process has it open.
  static absl::StatusOr<std::unique_ptr<RocksLogEngine>> Open(const std::string& path,
                                                              const RocksLogOptions& options);
  ~RocksLogEngine() override;
  // Permanently empties the closed database in `path`, or creates an empty one: Open fails from now
  // on, in release 0.1.0 too, with a message that says why.
  static absl::Status Retire(const std::string& path);

  absl::Status Write(const LogBatch& batch) override;
  absl::StatusOr<std::map<RegionId, GroupState>> LoadAll() const override;
  absl::StatusOr<GroupState> Load(RegionId region_id) const override;
  absl::StatusOr<std::vector<raft::Entry>> Entries(RegionId region_id, Index low, Index high,
                                                   uint64_t max_bytes) const override;
  absl::StatusOr<Term> TermAt(RegionId region_id, Index index) const override;
  void SetFlushPreparation(FlushPreparation preparation) override;
  uint64_t ApproximateBytes() const override;
  uint64_t DurablePosition() const override;

  // Flushes the memtables and compacts all tables into one level, dropping truncated entries. For
  // tests and benchmarks.
  absl::Status Compact();

 private:
  class Listener;
  // Where a group's log starts and ends; what Write must know to drop what is replaced.
  struct Position {
    raft::EntryId truncated;
    Index last;
  };

  RocksLogEngine(std::shared_ptr<LogStarts> starts, std::shared_ptr<FlushGate> gate,
                 env::FailStop* fail_stop);
  absl::StatusOr<std::vector<raft::Entry>> ReadEntries(RegionId region_id, Index low, Index high,
                                                       uint64_t max_bytes) const;
  // Stops the process if `status` says that a region's log is damaged.
  absl::Status StopIfDamaged(RegionId region_id, const absl::Status& status) const;
  absl::StatusOr<Position> PositionOf(RegionId region_id) const;
  absl::StatusOr<Position> ReadPosition(RegionId region_id) const;
  // Caches `position`, which was read from the database, unless the group already has one: a write
  // may have moved it since. Returns the cached position.
  Position Remember(RegionId region_id, const Position& position) const;
  static void AddChange(const LogChange& change, Position& position, rocksdb::WriteBatch& batch);
  static void AddEntries(const LogChange& change, Position& position, rocksdb::WriteBatch& batch);
  // Reads the rows of [start, end).
  absl::StatusOr<std::map<RegionId, GroupState>> Scan(const std::string& start,
                                                      const std::string& end) const;

  const std::shared_ptr<LogStarts> starts_;
  const std::shared_ptr<FlushGate> gate_;
  env::FailStop* const fail_stop_;
  std::unique_ptr<rocksdb::DB> db_;
  // RocksDB's sequence number after the last write that was synced.
  std::atomic<uint64_t> position_{0};
  mutable Mutex mutex_;
  mutable absl::flat_hash_map<RegionId, Position> positions_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<engine::RocksMetrics> metrics_;
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_ROCKS_LOG_ENGINE_H_
