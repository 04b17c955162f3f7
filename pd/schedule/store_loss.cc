#include "pd/schedule/store_loss.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/pdclient/majority.h"
#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {
namespace {

int64_t Seconds(env::Duration duration) {
  return std::chrono::duration_cast<std::chrono::seconds>(duration).count();
}

using OtherStores = std::vector<const StoreInfo*>;

// How many replicas the rule can have on them: one a store, and one a place where it wants them
// isolated.
size_t PlacesFor(const PlacementRule& rule, const OtherStores& stores) {
  size_t matching = 0;
  absl::btree_set<std::string> places;
  for (const StoreInfo* store : stores) {
    if (!Matches(*store, rule)) continue;
    ++matching;
    std::string place;
    for (const std::string& label : rule.location_labels()) {
      absl::StrAppend(&place, ToAbsl(store->Label(label)), "\n");
      if (label == rule.isolation_level()) break;
    }
    places.insert(place);
  }
  return rule.isolation_level().empty() ? matching : places.size();
}

absl::Status CheckRoom(const ScheduleView& view, StoreId store, const OtherStores& others) {
  uint64_t available = 0;
  for (const StoreInfo* other : others) {
    // The store has not reported its capacity yet.
    if (other->stats.capacity() == 0) return absl::OkStatus();
    available += static_cast<uint64_t>(std::max(0.0, RoomOn(view, *other, kKeptFree).most));
  }
  const uint64_t bytes = view.cluster.regions.On(store).bytes;
  if (bytes <= available || IsNearlyEmpty(bytes)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("store ", store.value(), " has ", bytes, " bytes, and the others have room for ",
                   available, ", since a tenth of each disk stays free"));
}

}  // namespace

bool IsSound(const ClusterView& view, const RegionInfo& region, const metapb::Peer& peer) {
  const auto store = view.stores.find(StoreId(peer.store_id()));
  return store != view.stores.end() && store->second.IsAlive(view.now) &&
         !store->second.FailsLeaderOn(region.leader_store()) && !region.IsDown(PeerId(peer.id())) &&
         !region.IsPending(PeerId(peer.id()));
}

bool HasMajorityWithout(const ClusterView& view, const RegionInfo& region,
                        absl::FunctionRef<bool(const metapb::Peer&)> is_out) {
  return HasMajority(region.meta, [&](const metapb::Peer& peer) {
    return !is_out(peer) && IsSound(view, region, peer);
  });
}

absl::Status CheckIsSilent(const ClusterView& view, StoreId store) {
  const auto it = view.stores.find(store);
  if (it == view.stores.end()) {
    return absl::NotFoundError(absl::StrCat("store ", store.value(), " does not exist"));
  }
  const StoreInfo& info = it->second;
  if (info.meta.physically_destroyed()) return absl::OkStatus();
  if (info.IsReachedByPeers(view.now)) {
    return absl::FailedPreconditionError(absl::StrCat(
        "store ", store.value(), " still runs, and other stores reach it: stop it first"));
  }
  if (info.SilentFor(view.now) >= kStoreDisconnectedAfter) return absl::OkStatus();
  const std::string heard =
      info.last_heartbeat.has_value()
          ? absl::StrCat("store ", store.value(), " reported to PD ",
                         Seconds(info.SilentFor(view.now)), " s ago")
          : absl::StrCat("this PD leader has been waiting for store ", store.value(), " for ",
                         Seconds(info.SilentFor(view.now)), " s");
  return absl::FailedPreconditionError(
      absl::StrCat(heard, ": stop it; it can be declared lost after ",
                   Seconds(kStoreDisconnectedAfter), " s without heartbeats"));
}

absl::Status CheckMayDeclareLost(const ClusterView& view, StoreId store) {
  RETURN_IF_ERROR(CheckIsSilent(view, store));
  if (view.stores.find(store)->second.meta.physically_destroyed()) return absl::OkStatus();
  const auto is_there = [store](const metapb::Peer& peer) {
    return StoreId(peer.store_id()) == store;
  };
  const StoreRegions& regions = view.regions.On(store);
  for (const RegionSet* set : {&regions.led, &regions.followed}) {
    for (size_t i = 0; i < set->size(); ++i) {
      const RegionPtr region = view.regions.Find(set->at(i));
      if (HasMajorityWithout(view, *region, is_there)) continue;
      return absl::FailedPreconditionError(absl::StrCat(
          "region ", region->meta.id(), " has no majority of sound voters without store ",
          store.value(), ": bring its other replicas back first"));
    }
  }
  return absl::OkStatus();
}

std::vector<StoreId> StoresToBury(const ClusterView& view) {
  // A recovered PD begins without regions (docs/internals/recovery.md). Where one is missing it may
  // have a replica on any store.
  if (!view.regions.IsComplete()) return {};
  std::vector<StoreId> stores;
  for (const auto& [id, store] : view.stores) {
    if (store.meta.state() == metapb::Offline && view.regions.PeerCount(id) == 0) {
      stores.push_back(id);
    }
  }
  return stores;
}

absl::Status CheckMayRemove(const ScheduleView& view, StoreId id) {
  const StoreInfo* const store = view.Store(id);
  if (store == nullptr) {
    return absl::NotFoundError(absl::StrCat("store ", id.value(), " does not exist"));
  }
  if (store->meta.physically_destroyed() || store->IsTombstone()) {
    return absl::FailedPreconditionError(
        absl::StrCat("store ", id.value(), " is already removed or declared lost"));
  }
  OtherStores others;
  for (const auto& [other, info] : view.cluster.stores) {
    const bool serves =
        info.IsServing(view.now()) && !info.settings.cordoned && info.settings.region_weight > 0;
    if (other != id && serves) others.push_back(&info);
  }
  // Many keyspaces have rules that differ in their range alone.
  absl::btree_map<std::string, size_t> known;
  for (const auto& [start, rules] : view.directives.rules.ranges()) {
    size_t wanted = 0;
    for (const PlacementRule& rule : rules) {
      wanted += rule.count();
      PlacementRule kind = rule;
      kind.clear_id();
      kind.clear_start_key();
      kind.clear_end_key();
      const auto [it, is_new] = known.try_emplace(kind.SerializeAsString(), 0);
      if (is_new) it->second = PlacesFor(rule, others);
      if (it->second >= rule.count()) continue;
      return absl::FailedPreconditionError(absl::StrCat(
          "without store ", id.value(), " there are places for ", it->second, " of ", rule.count(),
          " replicas that placement rule ", rule.group(), "/", rule.id(), " requires"));
    }
    if (wanted <= others.size()) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("without store ", id.value(), " there are ", others.size(),
                     " stores in service for regions that need ", wanted, " replicas"));
  }
  return CheckRoom(view, id, others);
}

}  // namespace flotilla::pd
