#include "common/engine/rocks_flush_sizes.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <bit>
#include <numeric>
#include <string>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/engine/rocks_status.h"

namespace flotilla::engine {
namespace {

// Scans pass each released lock until it is flushed.
constexpr uint64_t kMaxLockMemtableBytes = 32 * kMiB;

// Overwritten data do not count, or large flushes would justify themselves. Neither do blob files,
// which compactions do not rewrite.
uint64_t LiveTableBytes(rocksdb::DB& db) {
  using Names = rocksdb::DB::Properties;
  const auto total = [&db](const std::string& property) {
    uint64_t bytes = 0;
    CHECK(db.GetAggregatedIntProperty(property, &bytes));
    return bytes;
  };
  const uint64_t all = total(Names::kEstimateLiveDataSize) + total(Names::kLiveBlobFileGarbageSize);
  return all - std::min(all, total(Names::kLiveBlobFileSize));
}

}  // namespace

void RocksFlushSizes::OnFlushCompleted(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& info) {
  MutexLock lock(mutex_);
  ++state_.completed;
  std::deque<uint64_t>& sizes = flushed_[info.cf_id];
  sizes.push_back(info.table_properties.data_size);
  if (sizes.size() > kLevel0Tables) sizes.pop_front();
}

FlushState RocksFlushSizes::state() const {
  MutexLock lock(mutex_);
  return state_;
}

// The level is as large as what is merged into it. That may be much less than the memtables hold,
// because a hot region, deletions or another column family can start flushes early.
//
// RocksDB also compacts level 0 when that is as large as this level. So on a disk that fills, the
// compaction starts while it still fits.
uint64_t RocksFlushSizes::FirstLevelBytes(uint32_t family_id, uint64_t free_bytes) {
  MutexLock lock(mutex_);
  const std::deque<uint64_t>& sizes = flushed_[family_id];
  if (state_.preferred_bytes == 0 || sizes.empty()) return min_level_bytes_;
  const uint64_t mean = std::reduce(sizes.begin(), sizes.end()) / sizes.size();
  return std::max(min_level_bytes_,
                  std::min(std::bit_ceil(kLevel0Tables * mean), std::bit_floor(free_bytes / 2)));
}

absl::Status RocksFlushSizes::Fit(const RocksKvEngine& engine) {
  if (max_bytes_ <= min_bytes_) return absl::OkStatus();
  // A full level 0 is then about as large as the data. Whole steps make changes rare.
  const uint64_t steps = LiveTableBytes(engine.db()) / kLevel0Tables / min_bytes_;
  const uint64_t bytes = std::min((steps + 1) * min_bytes_, max_bytes_);
  {
    MutexLock lock(mutex_);
    state_.preferred_bytes = steps == 0 ? 0 : bytes;
  }
  uint64_t free_bytes = 0;
  if (!engine.db().GetEnv()->GetFreeSpace(engine.db().GetName(), &free_bytes).ok())
    free_bytes = UINT64_MAX;
  for (int i = 0; i < kColumnFamilyCount; ++i) {
    const auto cf = static_cast<ColumnFamily>(i);
    const uint64_t memtable =
        cf == ColumnFamily::kLock ? std::min(bytes, kMaxLockMemtableBytes) : bytes;
    const uint64_t level = FirstLevelBytes(engine.handle(cf)->GetID(), free_bytes);
    // It looks each time, because RocksDB may revert a change of options that races with a flush.
    const rocksdb::Options now = engine.db().GetOptions(engine.handle(cf));
    if (now.write_buffer_size == memtable && now.max_bytes_for_level_base == level) continue;
    RETURN_IF_ERROR(
        FromRocks("data engine: resize the memtables",
                  engine.db().SetOptions(engine.handle(cf),
                                         {{"write_buffer_size", std::to_string(memtable)},
                                          {"max_bytes_for_level_base", std::to_string(level)}})));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::engine
