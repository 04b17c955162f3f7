// Spreads regions over the stores by their weights: all by their size, or some on request.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "pd/schedule/operator_builder.h"
#include "pd/schedule/scheduler/replica_balance.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

constexpr char kScatter[] = "scatter-region";

// Some clients scatter their regions one by one.
std::vector<RegionPtr> WithNeighbours(const ScheduleView& view, const RegionPtr& region) {
  const size_t reach = std::min(4 * view.cluster.stores.size(), kMaxScattered);
  std::vector<RegionPtr> group = view.cluster.regions.Scan({region->start(), ""}, reach);
  RegionPtr before = region;
  for (size_t i = 0; i < reach; ++i) {
    before = view.cluster.regions.FindPrevious(before->start());
    if (before == nullptr) break;
    group.push_back(before);
  }
  return group;
}

}  // namespace

Operator ScatterLeader(const ScheduleView& view, const RegionInfo& region) {
  std::vector<OpStep> steps;
  const StoreId from = region.leader_store();
  const StoreInfo* const store = view.Store(from);
  const StoreId to = PickNextLeader(view, region, {from});
  // Moving there must leave it with fewer leaders than the present store has now.
  const bool helps =
      to != StoreId() && store != nullptr &&
      LeaderScore(view, *view.Store(to)) + LeaderStep(*view.Store(to)) < LeaderScore(view, *store);
  if (helps) steps.push_back(TransferLeader{from, to});
  return MakeOperator(kScatter, OperatorKind::kLeader, region, std::move(steps), "asked for");
}

Decision BalanceRegions(const ScheduleView& view, env::Random& random) {
  if (!view.config().balance_regions) {
    return Decision::Nothing("schedule.balance-regions is false");
  }
  if (std::string early = WhyTooEarly(view); !early.empty()) return Decision::Nothing(early);
  Lookahead ahead(view);
  ReplicaBalance balance(
      &ahead, Holdings(ahead.view(), nullptr),
      {"balance-region", "is fuller than", view.config().region_balance.tolerance_ratio}, &random);
  const std::string why = balance.Run();
  Decision decision = Decision::Of(ahead.Take(), why.empty() ? "the stores are even" : why);
  decision.lacking[std::nullopt] = balance.lacking();
  return decision;
}

std::vector<Operator> Scatter(const ScheduleView& view, const std::vector<RegionPtr>& regions) {
  if (regions.empty()) return {};
  env::Random random(regions[0]->id().value());
  Lookahead ahead(view);
  ReplicaBalance balance(
      &ahead,
      Holdings(ahead.view(), regions.size() == 1 ? WithNeighbours(view, regions[0]) : regions),
      {.desc = kScatter, .comparison = "has more of the scattered regions than", .is_once = true},
      &random);
  for (const RegionPtr& region : regions) {
    // A ring has its own balance.
    if (view.RingOf(*region) != nullptr || !balance.MoveRegion(*region))
      ahead.Add(ScatterLeader(ahead.view(), *region));
  }
  return ahead.Take();
}

}  // namespace flotilla::pd
