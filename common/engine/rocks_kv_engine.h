// The production data engine: one RocksDB, four column families, no write-ahead log, atomic flush.
//
// Thread-safe. An error of its background work (a flush or compaction that cannot be written) and a
// table with a checksum mismatch, found by any read, stop the process: a store that cannot trust
// its disk must not answer.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_KV_ENGINE_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_KV_ENGINE_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/engine/kv_engine.h"
#include "common/env/fail_stop.h"

namespace rocksdb {
class ColumnFamilyHandle;
class DB;
class Env;
class Status;
struct ReadOptions;
}  // namespace rocksdb

namespace flotilla::engine {

class RocksFlushSizes;
class RocksGarbage;
class RocksMetrics;
struct RocksKvOptions;

// Longest key that the engine takes: "the end of the column family" is a key that is longer.
inline constexpr size_t kMaxKeyBytes = 16 << 10;

class RocksKvEngine final : public KvEngine {
 public:
  // Opens or creates the database in directory `path`, whose parent exists. DataLoss when it is
  // damaged; Unavailable when another process has it open.
  static absl::StatusOr<std::unique_ptr<RocksKvEngine>> Open(const std::string& path,
                                                             const RocksKvOptions& options);
  // Does not flush: what is not flushed is lost, as by a crash. REQUIRES: no snapshot, iterator or
  // batch is alive.
  ~RocksKvEngine() override;

  std::unique_ptr<WriteBatch> NewBatch() override;
  absl::Status Write(WriteBatch& batch) override;
  absl::StatusOr<std::optional<std::string>> Get(ColumnFamily cf, std::string_view key,
                                                 const ReadOptions& options = {}) const override;
  absl::StatusOr<bool> GetTo(ColumnFamily cf, std::string_view key, std::string& value,
                             const ReadOptions& options = {}) const override;
  absl::StatusOr<std::optional<std::string>> GetFlushed(ColumnFamily cf,
                                                        std::string_view key) const override;
  std::shared_ptr<const Snapshot> NewSnapshot() const override;
  std::unique_ptr<Iterator> NewIterator(ColumnFamily cf,
                                        const ReadOptions& options = {}) const override;
  absl::Status Flush() override;
  absl::Status StartFlush() override;
  uint64_t UnflushedBytes() const override;
  FlushState flush_state() const override;
  void SetFlushListener(absl::AnyInvocable<void() const> listener) override;
  absl::StatusOr<TableFile> ExportRange(const Snapshot& snapshot, ColumnFamily cf,
                                        const KeyRange& range, const std::string& path,
                                        uint64_t max_bytes = UINT64_MAX) const override;
  // Hard links the files into the database where the file system can, and copies them otherwise;
  // the files at their own paths stay.
  absl::Status IngestFiles(const std::vector<TableFile>& files) override;
  absl::StatusOr<std::string> BuildTable(ColumnFamily cf, SortedRows rows) const override;
  absl::Status IngestTables(std::span<const Table> tables) override;
  uint64_t ApproximateBytes(const KeyRange& range) const override;

  // Bytes of tables and blob files on disk.
  uint64_t DiskBytes() const;
  // Adapts the memtables and levels to the data (rocks_flush_sizes.h). It may write to the disk.
  absl::Status FitSizes();

  // How much larger values in blob files are before compression, for ApproximateBytes.
  void SetBlobExpansion(double expansion) { blob_expansion_ = expansion; }

  // For SpaceReclaimer. Bytes of tables made garbage by unflushed deletions; 0: not worth a
  // compaction.
  uint64_t UnflushedGarbage() const;
  rocksdb::DB& db() const { return *db_; }
  rocksdb::ColumnFamilyHandle* handle(ColumnFamily cf) const {
    return handles_[static_cast<size_t>(cf)];
  }

 private:
  class Batch;
  class Listener;
  class RocksIterator;
  class RocksSnapshot;

  RocksKvEngine(std::shared_ptr<RocksGarbage> garbage, std::shared_ptr<Listener> listener,
                const RocksKvOptions& options);
  absl::Status OutcomeOf(std::string_view what, const rocksdb::Status& status) const;
  absl::Status StartOrWaitForFlush(bool wait);
  // With `moves`, the files are gone from their paths if it succeeds.
  absl::Status Ingest(const std::vector<TableFile>& files, bool moves);

  const std::shared_ptr<RocksGarbage> garbage_;
  const std::shared_ptr<Listener> listener_;
  const std::shared_ptr<RocksFlushSizes> flush_sizes_;
  env::FailStop* const fail_stop_;
  const std::function<void(uint64_t bytes)> on_exported_;
  std::atomic<double> blob_expansion_{1};
  // Each uses the file system of the one before it.
  std::vector<std::unique_ptr<rocksdb::Env>> envs_;
  // Null: exported tables are plain.
  rocksdb::Env* export_env_ = nullptr;
  std::unique_ptr<rocksdb::DB> db_;
  std::array<rocksdb::ColumnFamilyHandle*, kColumnFamilyCount> handles_{};
  std::unique_ptr<RocksMetrics> metrics_;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_KV_ENGINE_H_
