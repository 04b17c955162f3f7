#include "common/engine/options_updater.h"

#include <rocksdb/db.h>
#include <rocksdb/table.h>

#include <chrono>

#include "common/base/status_macros.h"
#include "common/engine/rocks_kv_engine.h"
#include "common/engine/rocks_status.h"

namespace flotilla::engine {
namespace {

constexpr env::Duration kUpdateInterval = std::chrono::seconds(1);

// It looks each time, because RocksDB may revert a change of options that races with a flush.
absl::Status MaybePartition(RocksKvEngine& engine) {
  for (const ColumnFamily cf : kDataColumnFamilies) {
    const auto tables = engine.db().GetOptions(engine.handle(cf)).table_factory;
    if (tables->GetOptions<rocksdb::BlockBasedTableOptions>()->partition_filters) continue;
    RETURN_IF_ERROR(FromRocks(
        "data engine: turn on partitions",
        engine.db().SetOptions(engine.handle(cf),
                               {{"block_based_table_factory",
                                 "{index_type=kTwoLevelIndexSearch;partition_filters=true}"}})));
  }
  return absl::OkStatus();
}

}  // namespace

bool OptionsUpdater::RunOnce() {
  if (clock_->Now() < next_) return false;
  next_ = clock_->Now() + kUpdateInterval;
  // These fail if the disk has no room for the file of options, which nothing reads.
  engine_->FitSizes().IgnoreError();
  if (engine_->DiskBytes() > partition_above_bytes_) MaybePartition(*engine_).IgnoreError();
  return false;
}

}  // namespace flotilla::engine
