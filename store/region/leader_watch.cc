#include "store/region/leader_watch.h"

#include <algorithm>
#include <utility>

namespace flotilla::store {

// A follower's mark stays set until it leads, so that its writes cost nothing here.
void LeaderWatch::PassOnWrites() {
  index_->changes().PassOnWrites([this](RegionId region_id) {
    const RegionViewPtr view = index_->Find(region_id);
    if (view != nullptr && view->IsLedHere()) view->peer->traffic.mark.Clear();
    return view != nullptr;
  });
}

std::vector<LeaderWatch::Change> LeaderWatch::Take() {
  PassOnWrites();
  RegionChanges::List listed = index_->changes().Take(*list_);
  if (listed.has_all) {
    listed.regions = led_;
    for (const RegionViewPtr& view : index_->All()) listed.regions.insert(view->region.id());
  }
  std::vector<Change> changes;
  for (const RegionId region_id : listed.regions) {
    RegionViewPtr view = index_->Find(region_id);
    if (view != nullptr && view->IsLedHere()) {
      led_.insert(region_id);
      changes.push_back({region_id, std::move(view)});
    } else if (led_.erase(region_id) > 0) {
      changes.push_back({region_id, nullptr});
    }
  }
  std::ranges::sort(changes, {}, &Change::region_id);
  return changes;
}

}  // namespace flotilla::store
