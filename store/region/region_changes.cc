#include "store/region/region_changes.h"

#include <utility>

namespace flotilla::store {

std::shared_ptr<RegionChanges::List> RegionChanges::Subscribe(bool wants_writes) {
  auto list = std::make_shared<List>(List{.wants_writes = wants_writes});
  MutexLock lock(mutex_);
  std::erase_if(lists_, [](const std::weak_ptr<List>& old) { return old.expired(); });
  lists_.push_back(list);
  return list;
}

RegionChanges::List RegionChanges::Take(List& list) {
  MutexLock lock(mutex_);
  return std::exchange(list, {.wants_writes = list.wants_writes, .has_all = false});
}

void RegionChanges::AddLocked(List& list, RegionId region_id) {
  if (!list.has_all) list.regions.insert(region_id);
  if (list.regions.size() > kMaxListed) list = {.wants_writes = list.wants_writes};
}

void RegionChanges::Add(List& list, RegionId region_id) {
  MutexLock lock(mutex_);
  AddLocked(list, region_id);
}

void RegionChanges::AddAll(List& list) {
  MutexLock lock(mutex_);
  list = {.wants_writes = list.wants_writes};
}

void RegionChanges::NoteChange(RegionId region_id) {
  MutexLock lock(mutex_);
  for (const std::weak_ptr<List>& weak : lists_) {
    if (const std::shared_ptr<List> list = weak.lock()) AddLocked(*list, region_id);
  }
}

void RegionChanges::NoteWrite(RegionId region_id, std::atomic<bool>& is_noted) {
  MutexLock lock(mutex_);
  if (!is_noted.exchange(true)) written_.push_back(region_id);
}

void RegionChanges::NoteTraffic(RegionId region_id, std::atomic<bool>& is_noted) {
  MutexLock lock(mutex_);
  if (!is_noted.exchange(true)) with_traffic_.push_back(region_id);
}

std::vector<RegionId> RegionChanges::TakeTraffic() {
  MutexLock lock(mutex_);
  return std::exchange(with_traffic_, {});
}

void RegionChanges::PassOnWrites(absl::FunctionRef<bool(RegionId)> wanted) {
  MutexLock passing(passing_mutex_);
  std::vector<RegionId> regions;
  {
    MutexLock lock(mutex_);
    regions.swap(written_);
  }
  std::erase_if(regions, [wanted](RegionId region_id) { return !wanted(region_id); });
  MutexLock lock(mutex_);
  for (const std::weak_ptr<List>& weak : lists_) {
    const std::shared_ptr<List> list = weak.lock();
    if (list == nullptr || !list->wants_writes) continue;
    for (const RegionId region_id : regions) AddLocked(*list, region_id);
  }
}

}  // namespace flotilla::store
