// Merges a region that is small or empty into a neighbour, so that deletions do not leave many
// empty regions behind.
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/backup/fence.h"
#include "common/backup/history_state.h"
#include "pd/schedule/checker/checker.h"
#include "pd/schedule/operator_builder.h"
#include "pd/schedule/placement/region_fit.h"
#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {
namespace {

// If the former leader has failed, the health report has that by then.
constexpr env::Duration kNewLeaderTime = std::chrono::seconds(3);

// `is_unused`: one of the two regions belongs to a deleted keyspace, which will not be filled
// again.
std::string WhyKept(const ScheduleView& view, const RegionInfo& region, bool is_unused) {
  if (!backup::FencesAllowMerge(region.meta, region.meta)) return "is being restored";
  const RegionPast* const past = view.cluster.regions.PastOf(region.id());
  const bool is_new =
      past == nullptr || view.now() - past->range_since < view.config().merge.interval;
  if (is_new && !is_unused) return "was split or merged too recently";
  if (past != nullptr && past->leader_since && view.now() - *past->leader_since < kNewLeaderTime &&
      !is_unused)
    return "has a new leader";
  if (past != nullptr && past->IsHot() && !is_unused) return "is hot";
  if (view.is_busy(region.id())) return "has an operator or the label schedule=deny";
  if (view.IsHeld(region.id()) && !is_unused) return "was changed by hand too recently";
  if (Postponed repair; CheckReplicas(view, region, &repair).has_value() || repair.is_brief)
    return "does not have the replicas required by the placement rules";
  return "";
}

double IsolationOf(const ScheduleView& view, const RegionInfo& region) {
  double isolation = 0;
  for (const RuleFit& fit : FitRegion(view, region).rules) {
    const StoreList stores = StoresOf(view, fit.peers);
    for (const StoreInfo* store : stores) isolation += IsolationFrom(*fit.rule, *store, stores);
  }
  return isolation;
}

// The region's replicas move to the stores of its neighbour, under the conditions of any move.
bool MayJoin(const ScheduleView& view, const RegionInfo& region, const RegionInfo& neighbour) {
  for (const metapb::Peer& peer : neighbour.meta.peers()) {
    const StoreInfo* const store = view.Store(StoreId(peer.store_id()));
    if (store == nullptr || region.PeerOn(store->id()) != nullptr) continue;
    const double kept_free = KeptFreeByRepair(region);
    if (WhyNoReplica(view, *store, region.approximate_bytes, kept_free).Lasts() ||
        RoomOn(view, *store, kept_free).least < static_cast<double>(region.approximate_bytes))
      return false;
  }
  return IsolationOf(view, neighbour) >= IsolationOf(view, region);
}

}  // namespace

env::Instant EarliestMerge(const ScheduleView& view, const RegionInfo& region) {
  if (!view.config().merge.enabled) return env::Instant::max();
  const RegionPast* const past = view.cluster.regions.PastOf(region.id());
  if (past == nullptr || view.directives.IsUnused(region.start(), region.end())) return view.now();
  return past->range_since + view.config().merge.interval;
}

std::optional<Operator> CheckMerge(const ScheduleView& view, const RegionInfo& region,
                                   std::string* why) {
  const MergeConfig& config = view.config().merge;
  if (!config.enabled) {
    if (why != nullptr) *why = "merges are turned off";
    return std::nullopt;
  }
  if (region.approximate_bytes > config.max_bytes || region.approximate_keys > config.max_keys) {
    return std::nullopt;
  }
  // An empty arc of a ring or a keyspace is small, and stays alone.
  const std::vector<RegionPtr> neighbours = Neighbours(view, region);
  if (neighbours.empty()) return std::nullopt;
  const auto keep = [&](const RegionInfo& kept, const std::string& reason) {
    if (why != nullptr) *why = absl::StrCat("region ", kept.meta.id(), " ", reason);
    return std::nullopt;
  };
  const bool is_unused = view.directives.IsUnused(region.start(), region.end());
  if (std::string reason = WhyKept(view, region, is_unused); !reason.empty()) {
    return keep(region, reason);
  }
  RegionPtr best;
  for (const RegionPtr& neighbour : neighbours) {
    const bool fits =
        neighbour->approximate_bytes + region.approximate_bytes <= config.max_joined_bytes &&
        neighbour->approximate_keys + region.approximate_keys <= config.max_joined_keys;
    if (!fits || !backup::FencesAllowMerge(region.meta, neighbour->meta)) continue;
    if (!backup::HistoriesAllowMerge(region.meta, neighbour->meta)) continue;
    if (std::string reason = WhyKept(view, *neighbour, is_unused); !reason.empty()) {
      keep(*neighbour, reason);
      continue;
    }
    if (!MayJoin(view, region, *neighbour)) {
      keep(*neighbour, "is on stores that take no new replicas, or are closer together");
      continue;
    }
    if (best == nullptr || neighbour->approximate_bytes < best->approximate_bytes) best = neighbour;
  }
  if (best == nullptr) return std::nullopt;
  absl::StatusOr<Operator> op =
      PlanMerge(view, region, *best,
                absl::StrCat("it has ", region.approximate_bytes, " bytes and ",
                             region.approximate_keys, " keys"));
  if (!op.ok()) return keep(region, absl::StrCat("cannot be merged: ", op.status().message()));
  return *std::move(op);
}

}  // namespace flotilla::pd
