// Gives the space of deleted data back soon. RocksDB by itself merges tables when a level is full:
// after a deletion nothing may be, and what was deleted keeps its space for ever.
//
// Two things are missing then. The deletions may be few bytes in a memtable that no write fills:
// Add says when a flush is worth it, and space_reclaimer.h has the rest flushed when no more
// deletions follow. And their tables may lie in a level that is not full: the
// collectors mark those that make more garbage than they cost to merge, on each level again, until
// the deletions have met all that they delete. The marks are in RocksDB's manifest. Values in blob
// files count: a file of which all are deleted goes with the merge, the others are for
// space_reclaimer.h.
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

  // Bytes of garbage: the least that is worth a flush, and a merge of tables.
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
  // What was added since the last flush, if it is worth a merge; otherwise 0.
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
  static constexpr uint64_t kMostUnflushedRanges = 2000;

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
