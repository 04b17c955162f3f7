// Spreads the arcs of each keyspace that is partitioned by hash over the stores by their weights: a
// store that joins gets its share from the others, and nothing moves between those.
#include <algorithm>
#include <iterator>
#include <limits>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/schedule/operator_builder.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/scheduler/replica_balance.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

// So many regions of a ring are tried for their leaders; the next round begins elsewhere.
constexpr size_t kLeadersTried = 1024;
constexpr int64_t kStepsOfLeader = 20;
// Rounds draw samples, so a plan ends only after so many without a move.
constexpr int kIdleRounds = 8;
// In a plan, each round moves a leader at most once, and few are left after the first round.
constexpr int kLeaderRounds = 4;
constexpr char kAllEven[] = "all rings are balanced";

// What a store leads of the ring, for its weight.
struct RingStore {
  const StoreInfo* store = nullptr;
  double weight = 1;
  double arcs = 0;
  // How much it leads in all: decides between equals.
  double fullness = 0;
  // Leaders that may still be moved to it or from it.
  int transfers_left = 0;

  // The end of the ranking is for those that shall have nothing.
  double score() const { return weight > 0 ? arcs / weight : std::numeric_limits<double>::max(); }
};

// Returns whether the stores differ by more than moving `share` would change in both.
bool IsWorthIt(const RingStore& from, const RingStore& to, double share) {
  if (to.weight <= 0 || from.weight <= 0) return to.weight > 0;
  return from.score() - to.score() >= share / from.weight + share / to.weight - kEpsilon;
}

// Would the two only change places, at the worst? Then what they lead elsewhere decides.
bool MayChangePlaces(const RingStore& from, const RingStore& to, double share) {
  if (to.weight <= 0 || from.weight <= 0) return false;
  const double change = share / from.weight + share / to.weight;
  return from.score() - to.score() >= change / 2 - kEpsilon;
}

using RingStores = std::map<StoreId, RingStore>;

// As it will be when all operators are done.
RingStores CountLeaders(const ScheduleView& view, const RingCensus& census) {
  RingStores stores;
  for (const auto& [id, store] : view.cluster.stores) {
    if (!store.IsServing(view.now()) || store.settings.cordoned) continue;
    const StoreInfluence& coming = view.InfluenceOn(id);
    stores[id] = {&store, store.settings.leader_weight, census.On(id).led_arcs,
                  LeaderScore(view, store), coming.transfer_window - coming.transfers};
  }
  const auto add = [&stores](StoreId id, double share) {
    if (const auto it = stores.find(id); it != stores.end()) it->second.arcs += share;
  };
  for (const auto& [id, change] : view.influence.regions) {
    if (change.leader == StoreId() || !census.regions().contains(id)) continue;
    const RegionPtr region = view.cluster.regions.Find(id);
    add(region->leader_store(), -census.ShareOf(*region));
    add(change.leader, census.ShareOf(*region));
  }
  return stores;
}

// The one of the region's stores that should lead it instead of `from`; null: none.
RingStore* NextLeader(const ScheduleView& view, const RegionInfo& region, double share,
                      const RingStore& from, RingStores& stores) {
  const LeaderBalanceConfig& config = view.config().leader_balance;
  RingStore* next = nullptr;
  for (const metapb::Peer& peer : region.meta.peers()) {
    const auto it = stores.find(StoreId(peer.store_id()));
    if (it == stores.end() || &it->second == &from || it->second.transfers_left <= 0) continue;
    RingStore& to = it->second;
    if (IsLeftForFull(*from.store, *to.store)) continue;
    const bool is_better =
        IsWorthIt(from, to, share) ||
        (MayChangePlaces(from, to, share) &&
         from.fullness - to.fullness >= std::max(LeaderStep(*from.store) + LeaderStep(*to.store),
                                                 config.tolerance_ratio * from.fullness));
    if (!is_better || !MayLead(view, region, peer)) continue;
    if (next == nullptr ||
        std::pair(to.score(), to.fullness) < std::pair(next->score(), next->fullness)) {
      next = &to;
    }
  }
  return next;
}

std::string MoreThan(const char* verb, const HashRing& ring) {
  return absl::StrCat(verb, " more of the ring of keyspace ", ring.keyspace.value(), " than");
}

// Tries at most `limit` regions, and returns the steps that it took.
int64_t MoveLeaders(Lookahead& ahead, const HashRing& ring, size_t limit, env::Random& random) {
  const ScheduleView& view = ahead.view();
  const RingCensus& census = view.cluster.regions.CensusOf(ring);
  const RegionSet& regions = census.regions();
  RingStores stores = CountLeaders(view, census);
  const size_t start = random.Uniform(regions.size());
  const size_t count = std::min(limit, regions.size());
  for (size_t i = 0; i < count; ++i) {
    const RegionPtr region = view.cluster.regions.Find(regions.at((start + i) % regions.size()));
    const auto it = stores.find(region->leader_store());
    if (it == stores.end() || it->second.transfers_left <= 0) continue;
    RingStore& from = it->second;
    const double share = census.ShareOf(*region);
    RingStore* const to = NextLeader(view, *region, share, from, stores);
    // Another scheduler places the leaders of hot regions.
    if (to == nullptr || view.cluster.regions.hot().contains(region->id()) ||
        !IsWell(view, *region))
      continue;
    ahead.Add(
        MakeOperator("balance-ring", OperatorKind::kLeader, *region,
                     {TransferLeader{from.store->id(), to->store->id()}},
                     absl::StrCat("store ", from.store->id().value(), MoreThan(" leads", ring),
                                  " store ", to->store->id().value())));
    for (const auto& [store, sign] : {std::pair(&from, -1), std::pair(to, 1)}) {
      store->arcs += sign * share;
      store->fullness += sign * LeaderStep(*store->store);
      --store->transfers_left;
    }
  }
  return kStepsOfLeader * static_cast<int64_t>(count) + 4 * std::ssize(stores);
}

int64_t MoveReplicas(Lookahead& ahead, const HashRing& ring, env::Random& random,
                     Lacking& lacking) {
  ReplicaBalance balance(&ahead, Holdings(ahead.view(), &ring),
                         {"balance-ring", MoreThan("has", ring)}, &random);
  balance.Run();
  if (!balance.lacking().empty()) lacking[ring.keyspace] = balance.lacking();
  return balance.steps();
}

// Arcs without regions of their own cannot be attributed to stores.
std::string WhyNotCut(const ScheduleView& view, const HashRing& ring) {
  if (view.cluster.regions.CensusOf(ring).IsCut()) return "";
  return absl::StrCat("the arcs of keyspace ", ring.keyspace.value(),
                      " do not all have regions of their own yet");
}

// Asks the rings in turn, from a random one on, until the steps of a round are used up.
Decision AskRings(const ScheduleView& view, env::Random& random,
                  absl::FunctionRef<int64_t(Lookahead&, const HashRing&)> ask) {
  const auto& rings = view.directives.rings;
  if (rings.empty()) return Decision::Nothing("no keyspace is partitioned by hash");
  if (std::string early = WhyTooEarly(view); !early.empty()) return Decision::Nothing(early);
  auto ring = std::next(rings.begin(), static_cast<int64_t>(random.Uniform(rings.size())));
  Lookahead ahead(view);
  std::string why = kAllEven;
  int64_t steps = 0;
  for (size_t i = 0; i < rings.size() && steps < kStepsOfRound && ahead.HasRoom(); ++i) {
    if (std::string not_cut = WhyNotCut(view, ring->second); not_cut.empty()) {
      steps += ask(ahead, ring->second);
    } else {
      why = std::move(not_cut);
    }
    if (++ring == rings.end()) ring = rings.begin();
  }
  return Decision::Of(ahead.Take(), why);
}

}  // namespace

Decision BalanceRings(const ScheduleView& view, env::Random& random) {
  Lacking lacking;
  Decision decision = AskRings(view, random, [&](Lookahead& ahead, const HashRing& ring) {
    return MoveReplicas(ahead, ring, random, lacking);
  });
  if (decision.why == kAllEven && !lacking.empty()) decision.why = kStoresAreBusy;
  decision.lacking = std::move(lacking);
  return decision;
}

Decision BalanceRingLeaders(const ScheduleView& view, env::Random& random) {
  if (!view.directives.SwitchOf("balance-ring", true).IsOn(view.cluster.wall_ms)) {
    return Decision::Nothing("balance-ring is paused");
  }
  return AskRings(view, random, [&](Lookahead& ahead, const HashRing& ring) {
    return MoveLeaders(ahead, ring, kLeadersTried, random);
  });
}

std::string SettleRing(const ScheduleView& view, const HashRing& ring, env::Random& random,
                       absl::FunctionRef<void(Operator)> carry_out, int64_t& steps_left) {
  if (std::string why = WhyTooEarly(view); !why.empty()) return why;
  if (std::string why = WhyNotCut(view, ring); !why.empty()) return why;
  Lacking lacking;
  for (int idle = 0; idle < kIdleRounds && steps_left > 0; ++idle) {
    Lookahead ahead(view);
    steps_left -= MoveReplicas(ahead, ring, random, lacking);
    for (Operator& op : ahead.Take()) {
      idle = 0;
      carry_out(std::move(op));
    }
  }
  for (int round = 0; round < kLeaderRounds && steps_left > 0; ++round) {
    Lookahead ahead(view);
    MoveLeaders(ahead, ring, SIZE_MAX, random);
    for (Operator& op : ahead.Take()) carry_out(std::move(op));
  }
  return "";
}

}  // namespace flotilla::pd
