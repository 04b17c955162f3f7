#include "common/engine/table_merger.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "common/base/check.h"
#include "common/base/log.h"

namespace flotilla::engine {
namespace {

// A table is small if so many of its size fit into one of the target size.
constexpr uint64_t kMinMergedTables = 4;
// RocksDB searches all tables for each input while it holds its mutex.
constexpr size_t kMaxMergedTables = 64;
// The most data in the range of a merge, as a multiple of the target size.
constexpr uint64_t kMaxSpannedTargets = 8;
// Listing the tables holds up writes, so it waits until their number has grown by one in so many.
constexpr uint64_t kTablesPerNewTable = 64;
// So many more tables than at the last look are the sign of a load.
constexpr uint64_t kNewTablesOfALoad = 8;
// The tables of a load may take one in so many of the open files before they are merged.
constexpr uint64_t kOpenFilesPerWaitingTable = 4;

}  // namespace

TableMerger::TableMerger(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family)
    : db_(db),
      family_(family),
      target_bytes_(db->GetOptions(family).target_file_size_base),
      max_waiting_(static_cast<uint64_t>(db->GetDBOptions().max_open_files) /
                   kOpenFilesPerWaitingTable) {}

uint64_t TableMerger::CountTables() const {
  uint64_t sum = 0;
  for (int level = 1; level < db_->NumberLevels(family_); ++level) {
    const std::string property =
        rocksdb::DB::Properties::kNumFilesAtLevelPrefix + std::to_string(level);
    std::string text;
    uint64_t count = 0;
    CHECK(db_->GetProperty(family_, property, &text) && absl::SimpleAtoi(text, &count));
    sum += count;
  }
  return sum;
}

void TableMerger::MaybePlan(env::Instant now) {
  if (!planned_.empty() || now < next_plan_) return;
  next_plan_ = now + kMinAge;
  const uint64_t count = CountTables();
  const bool is_loading = count >= last_count_ + kNewTablesOfALoad;
  last_count_ = count;
  if (!is_loading) count_before_load_ = count;
  settled_count_ = std::min(settled_count_, count);
  if (count <= settled_count_ + settled_count_ / kTablesPerNewTable) return;

  rocksdb::ColumnFamilyMetaData family;
  db_->GetColumnFamilyMetaData(family_, &family);
  const uint64_t old_enough = newest_number_;
  for (const rocksdb::LevelMetaData& level : family.levels) {
    // RocksDB limits the number of tables in level 0 itself.
    if (level.level > 0) PlanLevel(level);
  }
  settled_count_ = planned_.empty() ? count : 0;
  std::erase_if(planned_, [&](const Merge& merge) { return merge.newest_number > old_enough; });
  // Merging costs as much CPU as loading, and somebody is waiting for the load.
  if (is_loading && count < count_before_load_ + max_waiting_) planned_.clear();
}

void TableMerger::PlanLevel(const rocksdb::LevelMetaData& level) {
  const std::span<const rocksdb::SstFileMetaData> tables(level.files);
  size_t first = 0;
  uint64_t bytes = 0;
  for (size_t i = 0; i < tables.size(); ++i) {
    newest_number_ = std::max(newest_number_, tables[i].file_number);
    const bool is_small = tables[i].size <= target_bytes_ / kMinMergedTables;
    if (!is_small || bytes + tables[i].size > target_bytes_ || i - first == kMaxMergedTables) {
      PlanRun(level.level, tables.subspan(first, i - first));
      first = is_small ? i : i + 1;
      bytes = 0;
    }
    if (is_small) bytes += tables[i].size;
  }
  PlanRun(level.level, tables.subspan(first));
}

void TableMerger::PlanRun(int level, std::span<const rocksdb::SstFileMetaData> run) {
  if (run.size() < kMinMergedTables) return;
  Merge merge{level, run.front().smallestkey, run.back().largestkey};
  uint64_t largest = 0;
  for (const rocksdb::SstFileMetaData& table : run) {
    merge.names.push_back(table.name);
    merge.bytes += table.size;
    merge.newest_number = std::max(merge.newest_number, table.file_number);
    largest = std::max<uint64_t>(largest, table.size);
  }
  // A few tiny neighbours do not justify writing a table again.
  if (largest > merge.bytes / 2 && run.size() < 2 * kMinMergedTables) return;
  if (!SpansTooMuch(merge)) return planned_.push_back(std::move(merge));
  PlanRun(level, run.first(run.size() / 2));
  PlanRun(level, run.subspan(run.size() / 2));
}

bool TableMerger::SpansTooMuch(const Merge& merge) const {
  const rocksdb::Range range(merge.first_key, merge.last_key);
  const uint64_t limit = kMaxSpannedTargets * target_bytes_;
  // A later compaction of the result rewrites all that it overlaps in the next level.
  uint64_t stored = 0;
  if (!db_->GetApproximateSizes(family_, &range, 1, &stored).ok() || stored > limit) return true;
  // A merge cannot be cancelled, so it must be short however well its tables are compressed.
  rocksdb::TablePropertiesCollection tables;
  if (!db_->GetPropertiesOfTablesInRange(family_, &range, 1, &tables).ok()) return true;
  uint64_t raw = 0;
  for (const auto& [path, table] : tables) {
    if (std::ranges::count(merge.names, path.substr(path.rfind('/'))) == 0) continue;
    raw += table->raw_key_size + table->raw_value_size;
  }
  return raw > limit;
}

bool TableMerger::MergeNext(uint64_t room) {
  if (planned_.empty()) return false;
  const Merge merge = std::move(planned_.front());
  planned_.pop_front();
  // The result may be compressed less. RocksDB also adds the tables that have arrived in between.
  if (2 * merge.bytes > room || SpansTooMuch(merge)) return true;
  rocksdb::CompactionOptions options;
  options.output_file_size_limit = 2 * target_bytes_;
  const rocksdb::Status status = db_->CompactFiles(options, family_, merge.names, merge.level);
  // The two errors mean that another compaction has taken one of the tables meanwhile.
  if (status.ok() || status.IsAborted() || status.IsInvalidArgument()) return true;
  LOG_WARN("data engine: compaction of small tables failed: {}", status.ToString());
  planned_.clear();
  return true;
}

}  // namespace flotilla::engine
