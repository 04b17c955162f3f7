// The part of RegionManager that keeps the tombstones of removed peers. See region_manager.h.
#include <string>
#include <utility>

#include "store/peer/region_manager.h"
#include "store/region/region_storage.h"

namespace flotilla::store {

bool RegionManager::IsTombstone(RegionId region_id, PeerId peer) {
  MutexLock lock(mutex_);
  const auto it = tombstones_.find(region_id);
  return it != tombstones_.end() && it->second.peer_id >= peer;
}

size_t RegionManager::tombstone_count() {
  MutexLock lock(mutex_);
  return tombstones_.size();
}

std::vector<RegionState> RegionManager::ListTombstones(RegionId after, size_t max_bytes) {
  std::vector<RegionState> found;
  size_t bytes = 0;
  MutexLock lock(mutex_);
  for (auto it = tombstones_.upper_bound(after); it != tombstones_.end() && bytes < max_bytes;
       ++it) {
    if (groups_.contains(it->first) || !it->second.region.has_region_epoch()) continue;
    bytes += found.emplace_back(it->second).region.ByteSizeLong();
  }
  return found;
}

// The group counts as stopping meanwhile, so that no peer of the region starts.
void RegionManager::DropTombstone(RegionId region_id, PeerId peer) {
  {
    MutexLock lock(mutex_);
    const auto it = tombstones_.find(region_id);
    if (it == tombstones_.end() || it->second.peer_id != peer ||
        !groups_.try_emplace(region_id, Group{peer, Life::kStopping}).second) {
      return;
    }
    tombstones_.erase(it);
  }
  host_->RemoveGroup(region_id, /*clear_log=*/false, {{std::string(kTombstoneRecord), ""}},
                     [this, region_id] { OnRemoved(region_id, std::nullopt); });
}

void RegionManager::SetRetiredStores(std::optional<std::set<StoreId>> stores) {
  MutexLock lock(mutex_);
  retired_stores_ = std::move(stores);
}

}  // namespace flotilla::store
