#include "store/region/disk_room.h"

#include <optional>
#include <variant>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/errors/region_error.h"

namespace flotilla::store {

DiskRoom::DiskRoom(StoreId self, const disk::DiskReserve* reserve, metrics::Registry* metrics)
    : self_(self),
      reserve_(reserve),
      refused_(metrics->AddCounter(
          "flotilla_store_disk_full_refused_total",
          "Writes refused because the disk of this store or of a majority is full")) {}

absl::Status DiskRoom::CheckGrowth(const Region& region) {
  if (IsFull()) [[unlikely]] {
    refused_.Increment();
    return errors::DiskFull(self_, absl::StrCat("store ", self_.value(),
                                                " has less free disk space than storage.reserve: "
                                                "delete data, add a store, or enlarge the disk"));
  }
  if (!others_full_.load(std::memory_order_relaxed)) [[likely]]
    return absl::OkStatus();
  const std::optional<StoreId> full = WhatStopsGrowth(region);
  if (!full.has_value()) return absl::OkStatus();
  refused_.Increment();
  return errors::DiskFull(
      *full, absl::StrCat("no majority of region ", region.id().value(),
                          "'s stores has disk space; store ", full->value(), " has none"));
}

std::optional<StoreId> DiskRoom::WhatStopsGrowth(const Region& region) const {
  int voters = 0;
  int full_voters = 0;
  std::optional<StoreId> full;
  const bool is_self_full = IsFull();
  MutexLock lock(mutex_);
  for (const metapb::Peer& peer : region.meta().peers()) {
    if (peer.role() == metapb::Learner) continue;
    ++voters;
    const StoreId store(peer.store_id());
    if (store == self_ ? !is_self_full : !full_.contains(store)) continue;
    ++full_voters;
    full = store;
  }
  return (voters - full_voters) * 2 > voters ? std::nullopt : full;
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
