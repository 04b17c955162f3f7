// Spreads data over the stores by their weights and the room on their disks: one replica at a time,
// from a full store to an empty one, as long as that makes the two more alike.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/pdclient/majority.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/scheduler/balance.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

constexpr size_t kSourcesTried = 8;

double Tolerance(const ScheduleView& view, const StoreRanking& ranking) {
  return view.config().region_balance.tolerance_ratio * ranking.mean;
}

// A region refuses writes unless a majority of its voters has room.
bool LacksRoom(const ScheduleView& view, const RegionInfo& region) {
  return !HasMajority(region.meta, [&](const metapb::Peer& peer) {
    const StoreInfo* const store = view.Store(StoreId(peer.store_id()));
    return store == nullptr || !store->IsFull();
  });
}

std::optional<Operator> MoveFrom(const ScheduleView& view, const StoreRanking& ranking,
                                 const RankedStore& from, const RegionInfo& region) {
  const int64_t cost = CostOf(region);
  const MovableReplica replica(view, region, from.store->id());
  if (!replica.IsValid()) return std::nullopt;
  // Nothing stays on a store of weight 0, however full the others are. Nor does a region that
  // refuses writes stay on a full one, which may hold little else: other files may fill its disk.
  const bool is_blocked = from.store->IsFull() && LacksRoom(view, region);
  const bool must_go = from.store->settings.region_weight <= 0 || is_blocked;
  const double step = RegionStep(*from.store, cost);
  const double min_gap = must_go ? 0 : std::max(step, Tolerance(view, ranking));
  const RankedStore* best = nullptr;
  double best_score = 0;
  for (const RankedStore& to : ranking.stores) {
    // The emptiest first: the others are no better.
    if (!is_blocked && from.score - to.score < min_gap) break;
    if (best != nullptr && to.score >= best_score) break;
    // Compare scores after the move: on a store of little weight one replica counts for much.
    const double score = to.score + RegionStep(*to.store, cost);
    if (best != nullptr && score >= best_score) continue;
    // Afterwards `from` is still no emptier: the move is not reversed.
    const bool helps = must_go || from.score - step >= score;
    if (!helps || !replica.MayGoTo(*to.store)) continue;
    best = &to;
    best_score = score;
  }
  if (best == nullptr) return std::nullopt;
  const std::string why =
      is_blocked ? " is full" : absl::StrCat(" is fuller than store ", best->store->id().value());
  return replica.MoveTo(best->store->id(), "balance-region",
                        absl::StrCat("store ", from.store->id().value(), why));
}

std::optional<Operator> RelieveStore(const ScheduleView& view, const StoreRanking& ranking,
                                     const RankedStore& from, env::Random& random) {
  const StoreRegions& regions = view.cluster.regions.On(from.store->id());
  const size_t attempts = view.config().region_balance.attempts;
  std::optional<Operator> largest;
  for (size_t i = 0; i < attempts; ++i) {
    // Prefer regions that the store does not lead: they move without a change of leader.
    const bool leads = regions.followed.size() == 0 || i * 4 >= attempts * 3;
    const RegionSet& set = leads ? regions.led : regions.followed;
    if (set.size() == 0) continue;
    const RegionPtr region = view.cluster.regions.Find(set.at(random.Uniform(set.size())));
    if (!IsMovable(view, *region, from.store->id())) continue;
    auto op = MoveFrom(view, ranking, from, *region);
    if (!op.has_value()) continue;
    if (!from.store->IsFull()) return op;
    // A full store refuses writes until it has room, so move its largest regions first.
    if (!largest.has_value() || op->bytes > largest->bytes) largest = std::move(op);
  }
  return largest;
}

// Full stores, then the others if they are uneven; each by falling score.
std::vector<const RankedStore*> SourcesOf(const StoreRanking& ranking, bool is_even) {
  std::vector<const RankedStore*> sources;
  const auto add = [&](bool full) {
    const size_t limit = sources.size() + kSourcesTried;
    // The emptiest store has nothing to give, unless it is full.
    const auto end = ranking.stores.rend() - (full ? 0 : 1);
    for (auto it = ranking.stores.rbegin(); it != end && sources.size() < limit; ++it) {
      if (it->store->IsFull() == full) sources.push_back(&*it);
    }
  };
  add(/*full=*/true);
  if (!is_even) add(/*full=*/false);
  return sources;
}

}  // namespace

Decision BalanceRegions(const ScheduleView& view, env::Random& random) {
  if (!view.config().balance_regions) {
    return Decision::Nothing("schedule.balance-regions is false");
  }
  if (std::string early = WhyTooEarly(view); !early.empty()) return Decision::Nothing(early);
  const StoreRanking ranking = RankByRegions(view);
  if (ranking.stores.size() < 2) {
    return Decision::Nothing("fewer than two stores can be balanced");
  }
  const bool is_even = ranking.IsEven(Tolerance(view, ranking));
  for (const RankedStore* from : SourcesOf(ranking, is_even)) {
    if (auto op = RelieveStore(view, ranking, *from, random)) return Decision::Of(*std::move(op));
  }
  if (is_even) return Decision::Nothing("the stores are even");
  return Decision::Nothing(
      absl::StrCat("store ", ranking.stores.back().store->id().value(),
                   " is the fullest and store ", ranking.stores.front().store->id().value(),
                   " the emptiest, but no region was found whose move would improve the balance"));
}

}  // namespace flotilla::pd
