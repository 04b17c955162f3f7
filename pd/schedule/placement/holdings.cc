#include "pd/schedule/placement/holdings.h"

#include <algorithm>
#include <utility>

#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {

Holdings::Holdings(const ScheduleView& view, const HashRing* ring)
    : view_(view), census_(ring == nullptr ? nullptr : &view.cluster.regions.CensusOf(*ring)) {
  if (census_ == nullptr) return;
  for (const auto& [id, change] : view.influence.regions) {
    if (census_->regions().contains(id)) AddOperatorOf(*view.cluster.regions.Find(id));
  }
}

Holdings::Holdings(const ScheduleView& view, const std::vector<RegionPtr>& regions) : view_(view) {
  for (const RegionPtr& region : regions) {
    for (const metapb::Peer& peer : region->meta.peers())
      listed_[StoreId(peer.store_id())].Insert(region->id());
    AddOperatorOf(*region);
  }
}

void Holdings::AddOperatorOf(const RegionInfo& region) {
  const auto change = view_.influence.regions.find(region.id());
  if (change == view_.influence.regions.end()) return;
  const double amount = Of(region);
  for (const StoreId store : change->second.comes_to) coming_[store] += amount;
  for (const StoreId store : change->second.leaves) coming_[store] -= amount;
}

double Holdings::Of(const RegionInfo& region) const {
  if (IsBySize()) return static_cast<double>(CostOf(region));
  return census_ == nullptr ? 1 : census_->ShareOf(region);
}

double Holdings::Smallest() const {
  if (IsBySize()) return kMiB;
  return census_ == nullptr ? 1 : census_->SmallestShare();
}

double Holdings::On(StoreId store) const {
  if (IsBySize()) return RegionCostOn(view_, store);
  const double coming = coming_.contains(store) ? coming_.at(store) : 0;
  if (census_ != nullptr) return census_->On(store).arcs + coming;
  return static_cast<double>(listed_.contains(store) ? listed_.at(store).size() : 0) + coming;
}

std::vector<RegionPtr> Holdings::Sample(StoreId store, size_t count, StoreId taker,
                                        env::Random& random) const {
  constexpr size_t kFarReach = 4096;
  constexpr size_t kReach = 16;
  const StoreRegions& taken = view_.cluster.regions.On(taker);
  const auto is_taken = [&](RegionId id) {
    return taken.followed.contains(id) || taken.led.contains(id) ||
           view_.influence.regions.contains(id);
  };
  std::vector<RegionPtr> sample;
  const auto draw = [&](const RegionSet& set, size_t wanted) {
    wanted = std::min(wanted, set.size());
    const size_t start = wanted == 0 ? 0 : random.Uniform(set.size());
    for (size_t i = 0; i < wanted; ++i) {
      size_t place = start + i * set.size() / wanted;
      // The first pick searches far. Some ignore the taker, which may be unable to take any.
      const size_t reach = i == 0 ? kFarReach : i % 4 == 3 ? 1 : kReach;
      const size_t last =
          place +
          std::min(i == 0 && wanted < set.size() ? set.size() : set.size() / wanted, reach) - 1;
      while (place < last && is_taken(set.at(place % set.size()))) ++place;
      RegionPtr region = view_.cluster.regions.Find(set.at(place % set.size()));
      if (!IsBySize() || view_.RingOf(*region) == nullptr) sample.push_back(std::move(region));
    }
  };
  if (IsBySize()) {
    // Followers come first, because they move without a change of leader.
    draw(view_.cluster.regions.On(store).followed, count * 3 / 4);
    draw(view_.cluster.regions.On(store).led, count - sample.size());
  } else if (census_ != nullptr) {
    draw(census_->On(store).regions, count);
  } else if (listed_.contains(store)) {
    draw(listed_.at(store), count);
  }
  return sample;
}

}  // namespace flotilla::pd
