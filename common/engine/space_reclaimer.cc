#include "common/engine/space_reclaimer.h"

#include <rocksdb/db.h>
#include <rocksdb/experimental.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "common/base/log.h"
#include "common/engine/rocks_garbage.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_sizes.h"

namespace flotilla::engine {
namespace {

constexpr env::Duration kInterval = std::chrono::seconds(5);
constexpr uint64_t kRoundsAMeasurement = 12;
// A column family's blob files are collected while more than one in so many of all its bytes are
// garbage in them.
constexpr uint64_t kBytesAGarbageByte = 6;

uint64_t GarbageOf(const rocksdb::ColumnFamilyMetaData& family) {
  uint64_t bytes = 0;
  for (const rocksdb::BlobMetaData& file : family.blob_files) bytes += file.garbage_blob_bytes;
  return bytes;
}

// By figures that RocksDB has: it holds up writes while it describes each file, of which there may
// be many thousands.
bool IsWorthAStep(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, uint64_t worth_bytes) {
  using Properties = rocksdb::DB::Properties;
  uint64_t garbage = 0;
  uint64_t tables = 0;
  uint64_t blobs = 0;
  return db.GetIntProperty(family, Properties::kLiveBlobFileGarbageSize, &garbage) &&
         db.GetIntProperty(family, Properties::kLiveSstFilesSize, &tables) &&
         db.GetIntProperty(family, Properties::kLiveBlobFileSize, &blobs) &&
         garbage >= std::max<uint64_t>(worth_bytes, 1) &&
         garbage * kBytesAGarbageByte >= tables + blobs;
}

// Tables that refer to blob files, by the oldest one.
std::vector<rocksdb::SstFileMetaData> TablesWithBlobs(const rocksdb::ColumnFamilyMetaData& family) {
  std::vector<rocksdb::SstFileMetaData> tables;
  for (const rocksdb::LevelMetaData& level : family.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      if (table.oldest_blob_file_number != 0) tables.push_back(table);
    }
  }
  std::sort(tables.begin(), tables.end(), [](const auto& a, const auto& b) {
    return a.oldest_blob_file_number < b.oldest_blob_file_number;
  });
  return tables;
}

struct Step {
  size_t blob_files = 0;         // The step covers this many of the oldest blob files.
  std::vector<KeyRange> ranges;  // Ranges of the tables that refer to them, ends included.
};

// As few files as possible, since a step needs the space of their live values. But all tables that
// refer to them are rewritten: it must be worth that, unless there is no `room` for more. A file
// that is garbage for the most part always gives more than it takes.
Step NextStep(const rocksdb::ColumnFamilyMetaData& family, uint64_t room) {
  const std::vector<rocksdb::SstFileMetaData> tables = TablesWithBlobs(family);
  Step step;
  uint64_t moved = 0;
  uint64_t rewritten = 0;
  size_t covered = 0;
  do {
    const rocksdb::BlobMetaData& file = family.blob_files[step.blob_files];
    const uint64_t live = file.total_blob_bytes - file.garbage_blob_bytes;
    const bool gives_more = step.blob_files == 0 && live <= file.garbage_blob_bytes;
    if (moved + live > room && !gives_more) break;
    ++step.blob_files;
    moved += live;
    while (covered < tables.size() &&
           tables[covered].oldest_blob_file_number <= file.blob_file_number) {
      rewritten += tables[covered++].size;
    }
  } while (moved < rewritten && step.blob_files < family.blob_files.size());

  std::vector<KeyRange> ranges;
  for (size_t i = 0; i < covered; ++i) {
    ranges.push_back({tables[i].smallestkey, tables[i].largestkey});
  }
  std::sort(ranges.begin(), ranges.end(),
            [](const KeyRange& a, const KeyRange& b) { return a.start < b.start; });
  for (KeyRange& range : ranges) {
    if (step.ranges.empty() || step.ranges.back().end < range.start) {
      step.ranges.push_back(std::move(range));
    } else {
      step.ranges.back().end = std::max(step.ranges.back().end, range.end);
    }
  }
  return step;
}

bool HasUnmarkedDeletions(const rocksdb::TableProperties& table) {
  return (table.num_range_deletions > 0 || table.num_deletions > table.num_entries / 4) &&
         table.property_collectors_names.find(RocksGarbage::kName) == std::string::npos;
}

}  // namespace

SpaceReclaimer::SpaceReclaimer(RocksKvEngine* engine, const env::Clock* clock, uint64_t worth_bytes,
                               std::function<uint64_t()> room)
    : engine_(engine),
      clock_(clock),
      worth_bytes_(worth_bytes),
      room_(std::move(room)),
      next_(clock->Now()) {
  for (const ColumnFamily cf : kDataColumnFamilies)
    mergers_.emplace_back(&engine->db(), engine->handle(cf));
}

bool SpaceReclaimer::RunOnce() {
  if (stopped_) return false;
  if (clock_->Now() < next_) return MergeSmallTables();
  for (TableMerger& merger : mergers_) merger.MaybePlan(clock_->Now());
  FlushLastDeletions();
  bool more = false;
  for (const ColumnFamily cf : kDataColumnFamilies) {
    if (rounds_ == 0) MergeUnmarkedDeletions(cf);
    more = ReclaimBlobs(cf) || more;
  }
  if (rounds_++ % kRoundsAMeasurement == 0) {
    engine_->SetBlobExpansion(
        MeasureBlobExpansion(engine_->db(), engine_->handle(ColumnFamily::kDefault)));
  }
  if (!more) next_ = clock_->Now() + kInterval;
  return MergeSmallTables() || more;
}

bool SpaceReclaimer::MergeSmallTables() {
  bool more = false;
  for (TableMerger& merger : mergers_) {
    if (!stopped_ && merger.MergeNext(room_ ? room_() : UINT64_MAX)) more = true;
  }
  return more;
}

bool SpaceReclaimer::ReclaimBlobs(ColumnFamily cf) {
  return IsWorthAStep(engine_->db(), engine_->handle(cf), worth_bytes_) &&
         CollectOldestBlobs(*engine_, cf, room_ ? room_() : UINT64_MAX, stopped_);
}

bool CollectOldestBlobs(RocksKvEngine& engine, ColumnFamily cf, uint64_t room,
                        std::atomic<bool>& stopped) {
  rocksdb::DB& db = engine.db();
  rocksdb::ColumnFamilyMetaData family;
  db.GetColumnFamilyMetaData(engine.handle(cf), &family);
  if (family.blob_files.empty()) return false;
  const uint64_t garbage = GarbageOf(family);
  const Step step = NextStep(family, room);
  if (step.blob_files == 0) return false;
  rocksdb::CompactRangeOptions options;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
  // RocksDB rounds it down to a number of files.
  options.blob_garbage_collection_age_cutoff =
      std::min(1.0, (static_cast<double>(step.blob_files) + 0.5) /
                        static_cast<double>(family.blob_files.size()));
  options.canceled = &stopped;
  for (const KeyRange& range : step.ranges) {
    const rocksdb::Slice start(range.start);
    const rocksdb::Slice end(range.end);
    const rocksdb::Status status = db.CompactRange(options, engine.handle(cf), &start, &end);
    if (status.ok()) continue;
    if (!stopped)
      LOG_WARN("data engine: garbage collection of blob files failed: {}", status.ToString());
    return false;
  }
  rocksdb::ColumnFamilyMetaData after;
  db.GetColumnFamilyMetaData(engine.handle(cf), &after);
  LOG_INFO("data engine: {} of {} blob files collected, garbage {} bytes before and {} after",
           step.blob_files, family.blob_files.size(), garbage, GarbageOf(after));
  // Else the files are still in use.
  return after.blob_files.empty() ||
         after.blob_files.front().blob_file_number != family.blob_files.front().blob_file_number;
}

// While others follow, a flush now would only make more and smaller tables.
void SpaceReclaimer::FlushLastDeletions() {
  const uint64_t garbage = engine_->UnflushedGarbage();
  if (garbage != std::exchange(unflushed_garbage_, garbage) || garbage == 0) return;
  const absl::Status status = engine_->StartFlush();
  if (!status.ok()) LOG_WARN("data engine: flush of deletions failed: {}", status.ToString());
}

// What comes of it has marks, where there is more to merge.
void SpaceReclaimer::MergeUnmarkedDeletions(ColumnFamily cf) {
  rocksdb::DB& db = engine_->db();
  rocksdb::ColumnFamilyHandle* const handle = engine_->handle(cf);
  rocksdb::TablePropertiesCollection properties;
  rocksdb::Status status = db.GetPropertiesOfAllTables(handle, &properties);
  rocksdb::ColumnFamilyMetaData family;
  db.GetColumnFamilyMetaData(handle, &family);
  const bool has_levels =
      std::any_of(family.levels.begin() + 1, family.levels.end(),
                  [](const rocksdb::LevelMetaData& level) { return !level.files.empty(); });
  rocksdb::CompactRangeOptions options;
  options.canceled = &stopped_;
  for (const rocksdb::LevelMetaData& level : family.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      const auto found = properties.find(table.db_path + table.name);
      if (!status.ok() || found == properties.end() || !HasUnmarkedDeletions(*found->second)) {
        continue;
      }
      const rocksdb::Slice start(table.smallestkey);
      const rocksdb::Slice end(table.largestkey);
      // A suggestion for the last level that has tables is ignored.
      status = has_levels ? rocksdb::experimental::SuggestCompactRange(&db, handle, &start, &end)
                          : db.CompactRange(options, handle, &start, &end);
    }
  }
  if (status.ok() || stopped_) return;
  LOG_WARN("data engine: compaction of old deletions failed: {}", status.ToString());
}

}  // namespace flotilla::engine
