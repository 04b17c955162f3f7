#include "pd/schedule/store_loss.h"

#include <chrono>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"

namespace flotilla::pd {
namespace {

int64_t Seconds(env::Duration duration) {
  return std::chrono::duration_cast<std::chrono::seconds>(duration).count();
}

bool IsVoter(const metapb::Peer& peer) { return peer.role() != metapb::Learner; }

// A recovered PD begins without regions (docs/recovery.md). Where one is missing it may have a
// replica on any store.
bool KnowsAllRegions(const ClusterView& view) {
  const std::vector<RegionPtr> regions = view.regions.Scan({}, 0);
  std::string_view next;
  for (const RegionPtr& region : regions) {
    if (region->meta.start_key() != next) return false;
    next = region->meta.end_key();
  }
  return !regions.empty() && next.empty();
}

}  // namespace

bool IsSound(const ClusterView& view, const RegionInfo& region, const metapb::Peer& peer) {
  const auto store = view.stores.find(StoreId(peer.store_id()));
  return store != view.stores.end() && store->second.IsAlive(view.now) &&
         !region.IsDown(PeerId(peer.id())) && !region.IsPending(PeerId(peer.id()));
}

bool HasMajorityWithout(const ClusterView& view, const RegionInfo& region,
                        absl::FunctionRef<bool(const metapb::Peer&)> is_out) {
  int voters = 0;
  int sound = 0;
  for (const metapb::Peer& peer : region.meta.peers()) {
    if (!IsVoter(peer)) continue;
    ++voters;
    if (!is_out(peer) && IsSound(view, region, peer)) ++sound;
  }
  return sound * 2 > voters;
}

absl::Status CheckIsSilent(const ClusterView& view, StoreId store) {
  const auto it = view.stores.find(store);
  if (it == view.stores.end()) {
    return absl::NotFoundError(absl::StrCat("store ", store.value(), " does not exist"));
  }
  const StoreInfo& info = it->second;
  if (info.meta.physically_destroyed()) return absl::OkStatus();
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
  std::vector<StoreId> stores;
  for (const auto& [id, store] : view.stores) {
    if (store.meta.state() == metapb::Offline && view.regions.PeerCount(id) == 0) {
      stores.push_back(id);
    }
  }
  if (!stores.empty() && !KnowsAllRegions(view)) return {};
  return stores;
}

}  // namespace flotilla::pd
