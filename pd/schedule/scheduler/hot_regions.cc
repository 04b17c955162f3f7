// Spreads the regions that are read and written most: the leader of one goes from the store that
// does most to one that does little, or its replica does when no other replica is there.
#include <algorithm>
#include <map>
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
// So many hot regions are tried in a decision, from a random one on.
constexpr size_t kHotRegionsTried = 128;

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
        !WhyNoLeader(view, *to.store).empty() || !RulesLetLead(view, region, *to.store)) {
      continue;
    }
    auto op = replica.MoveTo(target, "hot-region", reason);
    if (op.has_value()) op->steps.push_back(TransferLeader{from.store->id(), target});
    return op;
  }
  return std::nullopt;
}

}  // namespace

Decision SpreadHotRegions(const ScheduleView& view, env::Random& random) {
  const RegionTree& regions = view.cluster.regions;
  if (regions.hot().empty()) return Decision::Nothing("no region is hot");
  StoreRanking ranking = RankByLoad(view);
  if (ranking.stores.size() < 2) {
    return Decision::Nothing("fewer than two stores can be balanced");
  }
  const RankedStore busiest = ranking.stores.back();
  // Each store takes part in one move at a time, because only the next reports show its effect.
  const size_t all = ranking.stores.size();
  for (const auto& [id, change] : view.influence.regions) {
    if (change.leader == StoreId() || !regions.hot().contains(id)) continue;
    std::erase_if(ranking.stores, [from = regions.Find(id)->leader_store(),
                                   to = change.leader](const RankedStore& one) {
      return one.store->id() == from || one.store->id() == to;
    });
  }
  std::map<StoreId, std::vector<RegionPtr>> by_leader;
  auto next = std::next(regions.hot().begin(),
                        static_cast<ptrdiff_t>(random.Uniform(regions.hot().size())));
  for (size_t i = 0; i < std::min(regions.hot().size(), kHotRegionsTried); ++i, ++next) {
    if (next == regions.hot().end()) next = regions.hot().begin();
    const RegionPtr region = regions.Find(*next);
    if (IsWell(view, *region)) by_leader[region->leader_store()].push_back(region);
  }
  for (auto from = ranking.stores.rbegin(); from != ranking.stores.rend(); ++from) {
    for (const RegionPtr& region : by_leader[from->store->id()]) {
      if (auto op = SpreadOne(view, ranking, *from, *region)) return Decision::Of(*std::move(op));
    }
  }
  if (ranking.stores.size() < all) return Decision::Nothing("a busy region is being moved");
  return Decision::Nothing(
      absl::StrCat(regions.hot().size(), " regions are busy; store ", busiest.store->id().value(),
                   " has the most load, and no move would improve the balance"));
}

}  // namespace flotilla::pd
