// Spreads the regions that are read and written most: the leader of one goes from the store that
// does most to one that does little, or its replica does when no other replica is there.
#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/scheduler/balance.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

// A move must help by more than that, so that loads that change a little move nothing back.
constexpr double kMargin = 1.5;

// Bytes, keys and CPU time on one scale: 1 is what makes a region busy by one of them.
double LoadOf(const Flow& flow) {
  return flow.bytes / kBusy.bytes + flow.keys / kBusy.keys + flow.cpu_percent / kBusy.cpu_percent;
}

StoreRanking RankByLoad(const ScheduleView& view) {
  StoreRanking ranking = RankByLeaders(view);
  for (RankedStore& one : ranking.stores) {
    one.score = LoadOf(view.cluster.regions.On(one.store->id()).flow);
  }
  std::stable_sort(ranking.stores.begin(), ranking.stores.end(),
                   [](const auto& a, const auto& b) { return a.score < b.score; });
  return ranking;
}

std::optional<Operator> SpreadOne(const ScheduleView& view, const StoreRanking& ranking,
                                  const RankedStore& from, const RegionInfo& region) {
  const double load = LoadOf(view.cluster.regions.PastOf(region.id())->flow);
  const MovableReplica replica(view, region, from.store->id());
  for (const RankedStore& to : ranking.stores) {
    if (from.score - to.score < load * kMargin) return std::nullopt;
    if (IsLeftForFull(*from.store, *to.store)) continue;
    const StoreId target = to.store->id();
    const metapb::Peer* const there = region.PeerOn(target);
    const std::string reason = absl::StrCat("the region is busy, and store ", target.value(),
                                            " has less load than store ", from.store->id().value());
    if (there != nullptr && MayLead(view, region, *there)) {
      return MakeOperator("hot-region", OperatorKind::kLeader, region,
                          {TransferLeader{from.store->id(), target}}, reason);
    }
    if (there != nullptr || !replica.IsValid() || !replica.MayGoTo(*to.store) ||
        !WhyNoLeader(view, *to.store).empty()) {
      continue;
    }
    auto op = replica.MoveTo(target, "hot-region", reason);
    if (op.has_value()) op->steps.push_back(TransferLeader{from.store->id(), target});
    return op;
  }
  return std::nullopt;
}

}  // namespace

Decision SpreadHotRegions(const ScheduleView& view, env::Random&) {
  const RegionTree& regions = view.cluster.regions;
  if (regions.hot().empty()) return Decision::Nothing("no region is hot");
  const StoreRanking ranking = RankByLoad(view);
  if (ranking.stores.size() < 2) {
    return Decision::Nothing("fewer than two stores can be balanced");
  }
  const RankedStore& busiest = ranking.stores.back();
  for (const RegionId id : regions.hot()) {
    const RegionPtr region = regions.Find(id);
    // One at a time: what a move does shows in the next reports only.
    const auto changing = view.influence.regions.find(id);
    if (changing != view.influence.regions.end() && changing->second.leader != StoreId()) {
      return Decision::Nothing("a busy region is being moved");
    }
    if (region->leader_store() != busiest.store->id() || !IsWell(view, *region)) continue;
    if (auto op = SpreadOne(view, ranking, busiest, *region)) return Decision::Of(*std::move(op));
  }
  return Decision::Nothing(
      absl::StrCat(regions.hot().size(), " regions are busy; store ", busiest.store->id().value(),
                   " has the most load, and no move would improve the balance"));
}

}  // namespace flotilla::pd
