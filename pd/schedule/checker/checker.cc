#include "pd/schedule/checker/checker.h"

#include <algorithm>
#include <utility>

#include "common/pdclient/quarantine.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/replica_rebuild.h"

namespace flotilla::pd {
namespace {

std::optional<Operator> LookForJointState(const CheckView&, const RegionInfo& region, Postponed*) {
  return CheckJointState(region);
}

// That comes before a split: stores refuse one inside a key group for as long as it is asked for.
bool CanReplaceReplica(const ScheduleView& view, const RegionInfo& region) {
  const auto is_gone = [&](const metapb::Peer& peer) { return IsGone(view, region, peer); };
  return std::ranges::any_of(region.meta.peers(), is_gone) &&
         CheckReplicas(view, region).has_value();
}

std::optional<Operator> LookForSplit(const CheckView& view, const RegionInfo& region, Postponed*) {
  if (HasQuarantined(region.meta)) return std::nullopt;
  for (const SplitBoundaries* keys :
       {&view.view.borders, &view.view.directives.rules.borders(), &view.asked_for}) {
    std::optional<Operator> op = CheckSplit(*keys, region);
    if (op.has_value()) return CanReplaceReplica(view.view, region) ? std::nullopt : std::move(op);
  }
  return std::nullopt;
}

std::optional<Operator> LookForRepair(const CheckView& view, const RegionInfo& region,
                                      Postponed* postponed) {
  std::optional<Operator> rebuild = CheckQuarantine(view.view, region, postponed->blocker);
  // Without a trusted replica, no snapshot would be sent.
  if (rebuild.has_value() || !HasTrustedVoter(region.meta)) return rebuild;
  return CheckReplicas(view.view, region, postponed);
}

std::optional<Operator> LookForMerge(const CheckView& view, const RegionInfo& region,
                                     Postponed* postponed) {
  if (HasQuarantined(region.meta)) return std::nullopt;
  for (const std::string* border : {&region.start(), &region.end()}) {
    if (border->empty() || !view.asked_for.contains(*border)) continue;
    // It would be cut there again.
    postponed->until = view.view.now();
    return std::nullopt;
  }
  std::optional<Operator> op = CheckMerge(view.view, region, &postponed->blocker);
  if (!op.has_value() && !postponed->blocker.empty())
    postponed->until = EarliestMerge(view.view, region);
  return op;
}

constexpr Checker kCheckers[] = {
    {.name = "joint-checker",
     .description = "Completes membership changes of regions that were left in a joint state.",
     .kind = OperatorKind::kReplica,
     .check = &LookForJointState},
    {.name = "split-checker",
     .description = "Splits regions at the borders of keyspaces, arcs and placement rules, and at "
                    "keys requested by clients.",
     .kind = OperatorKind::kSplit,
     .check = &LookForSplit},
    {.name = "replica-checker",
     .description = "Creates, moves and removes replicas as required by the placement rules.",
     .kind = OperatorKind::kReplica,
     .check = &LookForRepair},
    {.name = "merge-checker",
     .description = "Merges small regions with a neighbour.",
     .kind = OperatorKind::kMerge,
     .check = &LookForMerge},
};

}  // namespace

std::span<const Checker> AllCheckers() { return kCheckers; }

std::optional<Operator> CheckSplit(const SplitBoundaries& boundaries, const RegionInfo& region) {
  if (!region.HasLeader()) return std::nullopt;
  SplitRegion split;
  for (auto it = boundaries.upper_bound(region.start());
       it != boundaries.end() && region.CanSplitAt(*it) && split.keys.size() < kMaxKeysPerSplit;
       ++it) {
    split.keys.push_back(*it);
  }
  if (split.keys.empty()) return std::nullopt;
  return MakeOperator("split-keyspace", OperatorKind::kSplit, region, {std::move(split)},
                      "regions must not span borders or requested split keys");
}

}  // namespace flotilla::pd
