#include "common/engine/compaction_reserve.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <chrono>
#include <sstream>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/units.h"
#include "common/engine/rocks_kv_engine.h"

namespace flotilla::engine {
namespace {

constexpr env::Duration kReserveInterval = std::chrono::seconds(1);

// In whole MiB. The list of tables would be exact, but RocksDB holds up writes while it makes that.
std::vector<uint64_t> LevelBytes(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family) {
  std::string table;
  CHECK(db.GetProperty(family, rocksdb::DB::Properties::kLevelStats, &table));
  // A line of dashes ends the heading.
  std::istringstream rows(table.substr(table.rfind('-') + 1));
  std::vector<uint64_t> bytes;
  for (uint64_t level = 0, files = 0, mib = 0; rows >> level >> files >> mib;)
    bytes.push_back(mib * kMiB);
  return bytes;
}

}  // namespace

uint64_t RoomForLevel0(const RocksKvEngine& engine) {
  using Properties = rocksdb::DB::Properties;
  if (engine.flush_state().preferred_bytes == 0) return 0;
  rocksdb::DB& db = engine.db();
  uint64_t memtables = 0;
  CHECK(db.GetAggregatedIntProperty(Properties::kCurSizeAllMemTables, &memtables));
  // The column families can be compacted one after the other.
  uint64_t most = 0;
  for (const ColumnFamily cf : kDataColumnFamilies) {
    uint64_t base = 0;
    CHECK(db.GetIntProperty(engine.handle(cf), Properties::kBaseLevel, &base));
    const std::vector<uint64_t> levels = LevelBytes(db, engine.handle(cf));
    const uint64_t level0 = levels.at(0) + memtables;
    most = std::max(most, level0 + std::max(level0, levels.at(base)));
  }
  return most;
}

CompactionReserve::CompactionReserve(env::FileSystem* files, std::string dir,
                                     uint64_t reserve_bytes, const env::Clock* clock,
                                     metrics::Registry* metrics,
                                     std::function<uint64_t()> needed_bytes)
    : files_(files),
      dir_(std::move(dir)),
      path_(dir_ + "/RESERVE.compactions"),
      reserve_(reserve_bytes),
      clock_(clock),
      needed_bytes_(std::move(needed_bytes)),
      held_gauge_(metrics->AddGauge(
          "flotilla_disk_compaction_reserve_bytes",
          "Bytes of the data disk that are held for the next compaction of level 0")),
      next_(clock->Now()),
      held_(files->FileSize(path_).value_or(0)) {
  Release();
}

void CompactionReserve::Release() {
  MutexLock lock(mutex_);
  Resize(0);
}

bool CompactionReserve::RunOnce() {
  if (clock_->Now() < next_) return false;
  next_ = clock_->Now() + kReserveInterval;
  // `storage.reserve` covers what is lost by rounding down to this.
  const uint64_t step = reserve_ / 4;
  if (step == 0) return false;
  const uint64_t needed = needed_bytes_();
  MutexLock lock(mutex_);
  const absl::StatusOr<env::DiskSpace> space = files_->Space(dir_);
  const uint64_t free_bytes = space.ok() ? space->available + held_ : 0;
  const uint64_t limit = (free_bytes - std::min(free_bytes, reserve_)) / 2;
  const uint64_t wanted = std::min(needed, limit) / step * step;
  // Level 0 fills and empties all the time, and the file does not follow each change.
  if (wanted > held_ || held_ > std::min(2 * needed, limit)) Resize(wanted);
  return false;
}

void CompactionReserve::Resize(uint64_t bytes) {
  if (bytes == held_) return;
  const absl::Status status = bytes == 0 ? files_->Remove(path_) : files_->Allocate(path_, bytes);
  held_ = files_->FileSize(path_).value_or(0);
  held_gauge_.Set(static_cast<double>(held_));
  if (!std::exchange(has_failed_, !status.ok()) && has_failed_)
    LOG_WARN("data disk: cannot resize the reserve for compactions: {}", status.ToString());
}

}  // namespace flotilla::engine
