// Everything that checkers and schedulers decide by: the cluster, the directives, and what is under
// way already. The same view and seed give the same decision.
#ifndef FLOTILLA_PD_SCHEDULE_SCHEDULE_VIEW_H_
#define FLOTILLA_PD_SCHEDULE_SCHEDULE_VIEW_H_

#include <cstdint>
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
  // Replicas on their way to it, and those of nearly empty regions.
  int adding = 0;
  int adding_empty = 0;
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
struct Influence {
  absl::btree_map<StoreId, StoreInfluence> stores;
  absl::btree_map<RegionId, RegionInfluence> regions;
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

  env::Instant now() const { return cluster.now; }
  const ScheduleConfig& config() const { return directives.config; }
  // Null: it is not known.
  const StoreInfo* Store(StoreId id) const {
    const auto it = cluster.stores.find(id);
    return it == cluster.stores.end() ? nullptr : &it->second;
  }
  const StoreInfluence& InfluenceOn(StoreId id) const {
    static constexpr StoreInfluence kNone;
    const auto it = influence.stores.find(id);
    return it == influence.stores.end() ? kNone : it->second;
  }
  // May another leader be moved to the store, or from it?
  bool HasTransferRoom(StoreId id) const {
    const StoreInfluence& store = InfluenceOn(id);
    return store.transfers < store.transfer_window;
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
