// Reclaims the space of deleted data promptly. RocksDB compacts only when a level is full: after a
// deletion no level may be full, and the deleted data then keep their space indefinitely.
//
// This leaves two gaps. The deletions may be a few bytes in a memtable that no write fills: Add
// reports when a flush is worthwhile, and space_reclaimer.h flushes the rest when no more deletions
// follow. And their tables may be in a level that is not full: the collectors mark tables that free
// more garbage than they cost to compact, again on each level, until the deletions have reached all
// keys that they cover. The marks are in RocksDB's manifest. Values in blob files count: the
// compaction removes a file whose values are all deleted, and space_reclaimer.h handles the others.
//
// Unflushed deletions of ranges are sorted again for the first scan after each of them, so that
// there is a limit to their number too.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_GARBAGE_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_GARBAGE_H_

#include <rocksdb/table_properties.h>

#include <array>
#include <atomic>
#include <cstdint>

#include "common/engine/kv_engine.h"

namespace rocksdb {
class ColumnFamilyHandle;
class DB;
}  // namespace rocksdb

namespace flotilla::engine {

class RocksGarbage final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  using Handles = std::array<rocksdb::ColumnFamilyHandle*, kColumnFamilyCount>;

  // Minimum bytes of garbage that justify a flush, and a compaction.
  RocksGarbage(uint64_t worth_a_flush, uint64_t worth_a_merge)
      : worth_a_flush_(worth_a_flush), worth_a_merge_(worth_a_merge) {}

  // Before it, nothing is garbage. The database must outlive all other calls.
  void Attach(rocksdb::DB* db, const Handles& handles);
  // To be called when tables were written: the bytes of a key may have changed.
  void Refresh();

  // About the bytes of tables that become garbage by a deletion of these keys.
  uint64_t InRange(ColumnFamily cf, const rocksdb::Slice& start, const rocksdb::Slice& end) const;
  uint64_t OfKeys(ColumnFamily cf, uint64_t count) const {
    return count * bytes_a_key_[static_cast<size_t>(cf)].load(std::memory_order_relaxed);
  }

  // Deletions of so many bytes, and so many of ranges, were written. True: they are to be flushed.
  bool Add(uint64_t bytes, uint64_t ranges);
  // Garbage added since the last flush, if it justifies a compaction; otherwise 0.
  uint64_t UnflushedBytes() const {
    const uint64_t bytes = unflushed_.load(std::memory_order_relaxed);
    return bytes >= worth_a_merge_ ? bytes : 0;
  }
  void OnFlush() {
    unflushed_.store(0);
    unflushed_ranges_.store(0);
  }

  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context context) override;
  const char* Name() const override { return kName; }

  static constexpr char kName[] = "flotilla.garbage";
  static constexpr uint64_t kMaxUnflushedRanges = 2000;

 private:
  class Collector;

  const uint64_t worth_a_flush_;
  const uint64_t worth_a_merge_;
  std::atomic<rocksdb::DB*> db_{nullptr};
  Handles handles_{};
  std::array<std::atomic<uint64_t>, kColumnFamilyCount> bytes_a_key_{};
  std::atomic<uint64_t> unflushed_{0};
  std::atomic<uint64_t> unflushed_ranges_{0};
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_GARBAGE_H_
