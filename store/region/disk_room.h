// Which stores have free disk space: this one, and those of peers that reported a full disk.
//
// A write that makes the data grow is refused where it is proposed, as long as that costs nothing:
// by a leader whose own disk is full, and by one that would not find a majority with room. A full
// store that is in the minority still takes entries, out of its reserve; when that runs low, it
// takes none, falls behind, and catches up when it has room again. A region whose stores are mostly
// full does not grow: its entries are always accepted, because they are the deletions and changes
// of members that free disk space.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_REGION_DISK_ROOM_H_
#define FLOTILLA_STORE_REGION_DISK_ROOM_H_

#include <atomic>
#include <optional>
#include <set>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/disk/disk_reserve.h"
#include "common/metrics/registry.h"
#include "store/region/region.h"

namespace flotilla::store {

class DiskRoom {
 public:
  // Both must outlive the object.
  DiskRoom(StoreId self, const disk::DiskReserve* reserve, metrics::Registry* metrics);

  // DiskFull, which names a store, when the region's data must not grow now.
  absl::Status CheckGrowth(const Region& region);
  // For a write of `bytes` that frees space only later. Returns DiskFull when such writes have had
  // their part of a full disk's reserve. Small ones get a little more, so that a large transaction
  // which does not fit cannot block the deletions that do.
  absl::Status TakeReserve(uint64_t bytes);

  // The reserve is running low.
  bool IsCritical() const { return reserve_->level() == disk::DiskLevel::kCritical; }
  // The level reported to other stores, and one reported by another store.
  bool IsFull() const { return reserve_->level() != disk::DiskLevel::kRoomy; }
  void Heard(StoreId store, bool full) {
    if (full || others_full_.load(std::memory_order_relaxed)) [[unlikely]]
      Note(store, full);
  }
  // As far as is known. While a disk is full regions do not hibernate: stores that refuse writes
  // because of it must learn when it has free space again.
  bool AllHaveRoom() const { return !IsFull() && !others_full_.load(std::memory_order_relaxed); }
  // No write would be refused, and no message dropped.
  bool AcceptsAll();
  // Must this message from another store be dropped, because it makes the log grow? `region`: null
  // while it is not known.
  bool Drops(const raft::MessageBody& body, const Region* region) const;

 private:
  // Returns one of the full stores if no majority of the region's voters has room.
  std::optional<StoreId> WhatStopsGrowth(const Region& region) const;
  void Note(StoreId store, bool full);

  const StoreId self_;
  const disk::DiskReserve* const reserve_;
  metrics::Counter& refused_;
  std::atomic<bool> others_full_{false};
  mutable Mutex mutex_;
  std::set<StoreId> full_ ABSL_GUARDED_BY(mutex_);
  // The bytes that TakeReserve has admitted, less the space that has become free since.
  uint64_t taken_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t taken_by_small_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_room_ ABSL_GUARDED_BY(mutex_) = 0;
  std::atomic<bool> has_taken_{false};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_DISK_ROOM_H_
