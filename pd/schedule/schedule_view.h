// Everything that checkers and schedulers decide by: the cluster, the directives, and what is under
// way already. The same view and seed give the same decision.
#ifndef FLOTILLA_PD_SCHEDULE_SCHEDULE_VIEW_H_
#define FLOTILLA_PD_SCHEDULE_SCHEDULE_VIEW_H_

#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "common/base/ids.h"
#include "common/base/units.h"
#include "pd/cluster/cluster.h"
#include "pd/schedule/directives.h"

namespace flotilla::pd {

// Region boundaries.
using SplitBoundaries = absl::btree_set<std::string>;

// Leaders that a store may always gain and lose at a time. Quick transfers allow more.
inline constexpr int kFirstTransferWindow = 16;

// What operators under way will still change on a store.
struct StoreInfluence {
  int leaders = 0;
  int peers = 0;
  int64_t bytes = 0;
  // The part of `bytes` that arrives.
  int64_t incoming_bytes = 0;
  // Replicas on their way to it, and those of nearly empty regions.
  int adding = 0;
  int adding_empty = 0;
  // Snapshots that its leaders have yet to send, except those of nearly empty regions.
  int sending = 0;
  // What is left of its budgets (StoreLimiter). Dry runs ignore them.
  double adds_left = std::numeric_limits<double>::infinity();
  double removals_left = std::numeric_limits<double>::infinity();
  // It has lately used far less than these limits allow.
  bool could_take_more = true;
  bool could_give_more = true;
  // Arcs have yet to move to it or from it, so its size is not final.
  bool awaits_ring = false;
  // The changes of StoreRegions::partners.
  absl::btree_map<StoreId, int> partners;
  // Leaders on their way to it or from it, and how many there may be (TransferWindows).
  int transfers = 0;
  int transfer_window = kFirstTransferWindow;
};
// What operators under way will still change in a region.
struct RegionInfluence {
  std::vector<StoreId> comes_to;
  std::vector<StoreId> leaves;
  // 0: its leader stays.
  StoreId leader;
};
using HeldRegions = absl::btree_map<RegionId, env::Instant>;
struct Influence {
  std::map<StoreId, StoreInfluence> stores;
  absl::btree_map<RegionId, RegionInfluence> regions;
  // The regions that an administrator has lately changed, and when.
  std::shared_ptr<const HeldRegions> held;
};

// Whether balance and merges leave the region alone: it has an operator, or a label denies them.
using IsBusy = absl::FunctionRef<bool(RegionId)>;

struct ScheduleView {
  const ClusterView& cluster;
  const Directives& directives;
  const Influence& influence;
  // Where keyspaces and arcs begin and end: no region reaches over them.
  const SplitBoundaries& borders;
  IsBusy is_busy;
  // How many operators a scheduler may make in one decision.
  size_t room = 1;

  env::Instant now() const { return cluster.now; }
  const ScheduleConfig& config() const { return directives.config; }
  // Null: it is not known.
  const StoreInfo* Store(StoreId id) const {
    const auto it = cluster.stores.find(id);
    return it == cluster.stores.end() ? nullptr : &it->second;
  }
  const StoreInfluence& InfluenceOn(StoreId id) const {
    static const StoreInfluence kNone;
    const auto it = influence.stores.find(id);
    return it == influence.stores.end() ? kNone : it->second;
  }
  bool IsHeld(RegionId id) const {
    if (influence.held == nullptr) return false;
    const auto it = influence.held->find(id);
    return it != influence.held->end() && now() - it->second < config().limits.manual_hold;
  }
  // May another leader be moved to the store, or from it?
  bool HasTransferRoom(StoreId id) const {
    const StoreInfluence& store = InfluenceOn(id);
    return store.transfers < store.transfer_window;
  }
  // Null: the region is in no hashed keyspace.
  const HashRing* RingOf(const RegionInfo& region) const {
    const auto keyspace = directives.rings.empty() ? std::nullopt : KeyspaceAt(region.start());
    const auto it =
        keyspace.has_value() ? directives.rings.find(*keyspace) : directives.rings.end();
    return it == directives.rings.end() ? nullptr : &it->second;
  }
  // A border of any kind: regions are not merged over it.
  bool IsBorder(const std::string& key) const {
    return borders.contains(key) || directives.rules.borders().contains(key);
  }
};

// Returns a replica's weight for comparing stores. Even an empty region causes work.
inline int64_t CostOf(const RegionInfo& region) {
  return static_cast<int64_t>(region.approximate_bytes + kMiB);
}

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_SCHEDULE_VIEW_H_
