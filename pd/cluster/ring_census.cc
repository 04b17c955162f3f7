#include "pd/cluster/ring_census.h"

#include <algorithm>
#include <utility>

namespace flotilla::pd {

void RingCensus::Count(const RegionInfo& region, int sign) {
  const uint32_t number = ring_.ArcAt(region.start());
  Arc& arc = arcs_[number];
  if (std::exchange(arc.is_settled, false)) {
    AddToStores(arc, -1);
    unsettled_.push_back(number);
  }
  cut_arcs_ -= arc.regions > 0;
  arc.regions += sign;
  cut_arcs_ += arc.regions > 0;
  regions_.Set(region.id(), sign > 0);
  for (const metapb::Peer& peer : region.meta.peers()) {
    const StoreId store(peer.store_id());
    stores_[store].regions.Set(region.id(), sign > 0);
    Counts& counts = arc.stores[store];
    counts.replicas += sign;
    if (store == region.leader_store()) counts.leaders += sign;
    if (counts.replicas == 0) arc.stores.erase(store);
  }
}

void RingCensus::Settle() {
  for (const uint32_t number : std::exchange(unsettled_, {})) {
    arcs_[number].is_settled = true;
    AddToStores(arcs_[number], 1);
  }
}

void RingCensus::AddToStores(const Arc& arc, double sign) {
  for (const auto& [id, counts] : arc.stores) {
    Store& store = stores_[id];
    store.arcs += sign * counts.replicas / arc.regions;
    store.led_arcs += sign * counts.leaders / arc.regions;
  }
}

double RingCensus::ShareOf(const RegionInfo& region) const {
  return 1.0 / std::max(1, arcs_[ring_.ArcAt(region.start())].regions);
}

const RingCensus::Store& RingCensus::On(StoreId store) const {
  const auto it = stores_.find(store);
  return it == stores_.end() ? none_ : it->second;
}

}  // namespace flotilla::pd
