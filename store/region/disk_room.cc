#include "store/region/disk_room.h"

#include <algorithm>
#include <optional>
#include <variant>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/errors/region_error.h"
#include "common/pdclient/majority.h"

namespace flotilla::store {
namespace {

constexpr uint64_t kSmallWrite = 256 << 10;
constexpr uint64_t kRoomForSmallWrites = 4 << 20;

}  // namespace

DiskRoom::DiskRoom(StoreId self, const disk::DiskReserve* reserve, metrics::Registry* metrics)
    : self_(self),
      reserve_(reserve),
      refused_(metrics->AddCounter(
          "flotilla_store_disk_full_refused_total",
          "Writes refused because the disk of this store or of a majority is full")) {}

bool DiskRoom::AcceptsAll() {
  if (IsFull()) return false;
  if (has_taken_.load(std::memory_order_relaxed)) [[unlikely]]
    has_taken_ = false;  // The next full disk has its whole reserve again.
  return !others_full_.load(std::memory_order_relaxed);
}

absl::Status DiskRoom::CheckGrowth(const Region& region) {
  if (IsFull()) [[unlikely]] {
    refused_.Increment();
    return errors::DiskFull(self_, absl::StrCat("store ", self_.value(),
                                                " has less free disk space than storage.reserve: "
                                                "delete data, add a store, or enlarge the disk"));
  }
  if (AcceptsAll()) [[likely]]
    return absl::OkStatus();
  const std::optional<StoreId> full = WhatStopsGrowth(region);
  if (!full.has_value()) return absl::OkStatus();
  refused_.Increment();
  return errors::DiskFull(
      *full, absl::StrCat("no majority of region ", region.id().value(),
                          "'s stores has disk space; store ", full->value(), " has none"));
}

// The free space alone would answer too late: a write takes space in the Raft log first, and as
// much again when its memtable is flushed. The rest is left for earlier writes and compactions.
absl::Status DiskRoom::TakeReserve(uint64_t bytes) {
  if (!IsFull()) [[likely]]
    return absl::OkStatus();
  MutexLock lock(mutex_);
  if (!has_taken_.exchange(true)) taken_ = taken_by_small_ = 0;
  const uint64_t room = reserve_->room_to_leave();
  const uint64_t freed = room - std::min(room, last_room_);
  last_room_ = room;
  taken_ -= std::min(taken_, freed);
  taken_by_small_ -= std::min(taken_by_small_, freed);
  if (!IsCritical() && taken_ + bytes <= room / 4) {
    taken_ += bytes;
    return absl::OkStatus();
  }
  if (!IsCritical() && bytes <= kSmallWrite && taken_by_small_ + bytes <= kRoomForSmallWrites) {
    taken_by_small_ += bytes;
    return absl::OkStatus();
  }
  refused_.Increment();
  return errors::DiskFull(
      self_, absl::StrCat("store ", self_.value(),
                          " is full, and storage.reserve has no room for what this deletion must "
                          "write first: delete less at a time, delete a range of keys, wait for "
                          "garbage collection, or enlarge the disk"));
}

std::optional<StoreId> DiskRoom::WhatStopsGrowth(const Region& region) const {
  std::optional<StoreId> full;
  const bool is_self_full = IsFull();
  MutexLock lock(mutex_);
  const auto has_room = [&](const metapb::Peer& peer) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    const StoreId store(peer.store_id());
    if (store == self_ ? !is_self_full : !full_.contains(store)) return true;
    full = store;
    return false;
  };
  return HasMajority(region.meta(), has_room) ? std::nullopt : full;
}

bool DiskRoom::Drops(const raft::MessageBody& body, const Region* region) const {
  if (!IsCritical()) [[likely]]
    return false;
  const auto* append = std::get_if<raft::AppendRequest>(&body);
  if (append == nullptr || append->entries.empty()) return false;
  return region == nullptr || !WhatStopsGrowth(*region).has_value();
}

void DiskRoom::Note(StoreId store, bool full) {
  MutexLock lock(mutex_);
  const bool changed = full ? full_.insert(store).second : full_.erase(store) > 0;
  others_full_.store(!full_.empty(), std::memory_order_relaxed);
  if (changed) LOG_WARN("store {}: {}", store, full ? "disk is full" : "disk has free space again");
}

}  // namespace flotilla::store
