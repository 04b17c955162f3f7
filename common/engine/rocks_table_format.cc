#include "common/engine/rocks_table_format.h"

#include <rocksdb/db.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_status.h"

namespace flotilla::engine {
namespace {

constexpr char kFormatNotice[] = "(the tables have format 6; start release 0.4.0 or later)";
constexpr env::Duration kFormatPollInterval = std::chrono::seconds(1);

rocksdb::BlockBasedTableOptions TableOptionsOf(const rocksdb::ColumnFamilyOptions& family) {
  return *family.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
}

// It looks each time, because RocksDB may revert a change of options that races with a flush.
absl::Status MaybePartition(RocksKvEngine& engine) {
  for (const ColumnFamily cf : kDataColumnFamilies) {
    if (TableOptionsOf(engine.db().GetOptions(engine.handle(cf))).partition_filters) continue;
    RETURN_IF_ERROR(FromRocks(
        "data engine: turn on partitions",
        engine.db().SetOptions(engine.handle(cf),
                               {{"block_based_table_factory",
                                 "{index_type=kTwoLevelIndexSearch;partition_filters=true}"}})));
  }
  return absl::OkStatus();
}

}  // namespace

rocksdb::Status OpenInTableFormat(const rocksdb::DBOptions& options, const std::string& path,
                                  std::vector<rocksdb::ColumnFamilyDescriptor> families,
                                  std::vector<rocksdb::ColumnFamilyHandle*>* handles,
                                  rocksdb::DB** db) {
  std::vector<std::string> names;
  rocksdb::Status status = rocksdb::DB::ListColumnFamilies(options, path, &names);
  // Open creates a missing database, and has the better messages for a damaged one.
  if (status.IsIOError() && !status.IsPathNotFound()) return status;
  if (std::ranges::find(names, kFormatNotice) == names.end()) {
    return rocksdb::DB::Open(options, path, families, handles, db);
  }
  for (rocksdb::ColumnFamilyDescriptor& family : families) {
    rocksdb::BlockBasedTableOptions table = TableOptionsOf(family.options);
    table.format_version = 6;
    family.options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  }
  families.emplace_back(kFormatNotice, rocksdb::ColumnFamilyOptions());
  status = rocksdb::DB::Open(options, path, families, handles, db);
  if (!status.ok()) return status;
  delete handles->back();
  handles->pop_back();
  return status;
}

absl::Status RaiseTableFormat(RocksKvEngine& engine) {
  constexpr char kWhat[] = "data engine: change to table format 6";
  rocksdb::ColumnFamilyHandle* notice = nullptr;
  const rocksdb::Status created = engine.db().CreateColumnFamily({}, kFormatNotice, &notice);
  delete notice;
  RETURN_IF_ERROR(FromRocks(kWhat, created));
  for (int cf = 0; cf < kColumnFamilyCount; ++cf) {
    RETURN_IF_ERROR(FromRocks(
        kWhat, engine.db().SetOptions(engine.handle(static_cast<ColumnFamily>(cf)),
                                      {{"block_based_table_factory", "{format_version=6}"}})));
  }
  LOG_INFO("data engine: new tables in {} have format 6", engine.db().GetName());
  return absl::OkStatus();
}

OptionsUpdater::OptionsUpdater(RocksKvEngine* engine, const env::Clock* clock,
                               env::FailStop* fail_stop, std::function<bool()> is_allowed,
                               uint64_t partition_above_bytes)
    : engine_(engine),
      clock_(clock),
      fail_stop_(fail_stop),
      is_allowed_(std::move(is_allowed)),
      partition_above_bytes_(partition_above_bytes),
      has_format_6_(TableOptionsOf(engine->db().GetOptions()).format_version >= 6),
      next_(clock->Now()) {}

bool OptionsUpdater::RunOnce() {
  if (clock_->Now() < next_) return false;
  next_ = clock_->Now() + kFormatPollInterval;
  if (!has_format_6_ && is_allowed_()) {
    has_format_6_ = true;
    if (const absl::Status status = RaiseTableFormat(*engine_); !status.ok()) {
      env::StopForDisk(fail_stop_, status);
    }
  }
  // These fail if the disk has no room for the file of options, which nothing reads.
  engine_->FitSizes().IgnoreError();
  if (engine_->DiskBytes() > partition_above_bytes_) MaybePartition(*engine_).IgnoreError();
  return false;
}

}  // namespace flotilla::engine
