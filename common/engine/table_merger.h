// Merges adjacent small tables of a column family. Bulk writes and the snapshots of small regions
// are ingested as tables that overlap no others, so RocksDB never compacts them. But each table
// costs a file descriptor, memory, and space in the manifest.
//
// Not thread-safe. MergeNext waits for a compaction.
#ifndef FLOTILLA_COMMON_ENGINE_TABLE_MERGER_H_
#define FLOTILLA_COMMON_ENGINE_TABLE_MERGER_H_

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <vector>

#include "common/env/clock.h"

namespace rocksdb {
class ColumnFamilyHandle;
class DB;
struct LevelMetaData;
struct SstFileMetaData;
}  // namespace rocksdb

namespace flotilla::engine {

class TableMerger {
 public:
  // Younger tables are left alone, because a load may still be filling the gaps between them. Its
  // further tables would not fit into the level of a merged one.
  static constexpr env::Duration kMinAge = std::chrono::seconds(5);

  // Both must outlive it.
  TableMerger(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family);

  void MaybePlan(env::Instant now);
  // Carries out one planned merge, unless it needs more than `room` of the disk. Returns false if
  // none was planned.
  bool MergeNext(uint64_t room);

 private:
  struct Merge {
    int level = 0;
    std::string first_key;
    std::string last_key;
    std::vector<std::string> names = {};
    uint64_t bytes = 0;
    uint64_t newest_number = 0;
  };

  uint64_t CountTables() const;
  void PlanLevel(const rocksdb::LevelMetaData& level);
  void PlanRun(int level, std::span<const rocksdb::SstFileMetaData> run);
  bool SpansTooMuch(const Merge& merge) const;

  rocksdb::DB* const db_;
  rocksdb::ColumnFamilyHandle* const family_;
  const uint64_t target_bytes_;
  // The most tables that a load adds before merges stop waiting for its end.
  const uint64_t max_waiting_;
  std::deque<Merge> planned_;
  env::Instant next_plan_{};
  // The highest number of a table at the last plan.
  uint64_t newest_number_ = 0;
  // The fewest tables since a plan found nothing to merge; 0 if the last one found something.
  uint64_t settled_count_ = 0;
  uint64_t last_count_ = 0;
  uint64_t count_before_load_ = 0;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_TABLE_MERGER_H_
