// Gives stores fewer partners: a replica that is among strangers swaps places with one on a store
// that shares many regions with them. Each swap raises the sum of the squares of the regions that
// pairs of stores share. So rare pairs vanish, and the swaps come to an end.
#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/schedule/placement/holdings.h"
#include "pd/schedule/scheduler/balance.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

constexpr size_t kStoresOfRound = 16;
constexpr size_t kRegionsOfStore = 64;

// How many regions `store` shares with the stores of the replica's fellows.
int AffinityOf(const ScheduleView& view, const MovableReplica& replica, StoreId store) {
  int shared = 0;
  for (const StoreInfo* other : replica.others())
    shared += CountSharedRegions(view, other->id(), store);
  return shared;
}

std::vector<MovableReplica> DrawReplicas(const ScheduleView& view, const HashRing* ring,
                                         StoreId store, env::Random& random) {
  std::vector<MovableReplica> replicas;
  for (const RegionPtr& region :
       Holdings(view, ring).Sample(store, kRegionsOfStore, StoreId(), random)) {
    MovableReplica replica(view, *region, store);
    if (replica.IsValid() && IsMovable(view, *region, store) && WillVote(*region->PeerOn(store)))
      replicas.push_back(std::move(replica));
  }
  return replicas;
}

// Null: no store is better for the replica than `from`.
const StoreInfo* FindHome(const ScheduleView& view, const MovableReplica& replica, StoreId from) {
  const StoreInfo* home = nullptr;
  int best = AffinityOf(view, replica, from) - 1;
  for (const auto& [id, store] : view.cluster.stores) {
    const int affinity = AffinityOf(view, replica, id);
    if (affinity <= best || replica.WhyNot(store, KeptFreeByBalance(view, store)).Lasts()) continue;
    home = &store;
    best = affinity;
  }
  return home;
}

void SwapOne(Lookahead& ahead, const StoreInfo& store, env::Random& random) {
  const ScheduleView& view = ahead.view();
  const StoreId from = store.id();
  const RegionSet& followed = view.cluster.regions.On(from).followed;
  if (followed.size() == 0) return;
  // Both regions belong to the same ring, or to none, so that each stays balanced.
  const HashRing* const ring =
      view.RingOf(*view.cluster.regions.Find(followed.at(random.Uniform(followed.size()))));
  const std::vector<MovableReplica> own = DrawReplicas(view, ring, from, random);
  if (own.empty()) return;
  // The loneliest one may have no better place, so it is not always among those compared.
  const auto first = own.begin() + static_cast<ptrdiff_t>(random.Uniform(own.size()));
  const MovableReplica& stray = *std::ranges::min_element(
      first, own.end(), {}, [&](const auto& one) { return AffinityOf(view, one, from); });
  const StoreInfo* const home = FindHome(view, stray, from);
  if (home == nullptr || !stray.MayGoTo(*home)) return;
  const StoreId to = home->id();
  const Holdings holdings(view, ring);
  const double gap =
      holdings.On(to) / RegionWeight(*home) - holdings.On(from) / RegionWeight(store);
  const double leverage = 1 / RegionWeight(*home) + 1 / RegionWeight(store);
  const double amount = holdings.Of(stray.region());
  const std::vector<MovableReplica> theirs = DrawReplicas(view, ring, to, random);
  const MovableReplica* partner = nullptr;
  int least_loss = AffinityOf(view, stray, to) - AffinityOf(view, stray, from);
  for (const MovableReplica& one : theirs) {
    const int loss = AffinityOf(view, one, to) - AffinityOf(view, one, from);
    const double new_gap = gap + (amount - holdings.Of(one.region())) * leverage;
    const bool stays_even = std::abs(new_gap) <= std::max(std::abs(gap), amount * leverage / 2);
    if (loss >= least_loss || !stays_even || !one.MayGoTo(store)) continue;
    partner = &one;
    least_loss = loss;
  }
  if (partner == nullptr) return;
  const std::string reason =
      absl::StrCat("store ", from.value(), " has ", CountPartners(view, from), " partners");
  std::optional<Operator> there = stray.MoveTo(to, "reduce-partners", reason);
  std::optional<Operator> back = partner->MoveTo(from, "reduce-partners", reason);
  if (!there.has_value() || !back.has_value()) return;
  ahead.Add(*std::move(there));
  ahead.Add(*std::move(back));
}

}  // namespace

Decision ReducePartners(const ScheduleView& view, env::Random& random) {
  if (std::string early = WhyTooEarly(view); !early.empty()) return Decision::Nothing(early);
  std::vector<const StoreInfo*> stores;
  for (const auto& [id, store] : view.cluster.stores) {
    if (PartnersMatter(view) && CountPartners(view, id) > view.config().replica.partners)
      stores.push_back(&store);
  }
  if (stores.empty()) return Decision::Nothing("no store has too many partners");
  Shuffle(stores.begin(), stores.end(), random);
  Lookahead ahead(view);
  for (size_t i = 0; i < std::min(stores.size(), kStoresOfRound) && ahead.view().room >= 2; ++i)
    SwapOne(ahead, *stores[i], random);
  return Decision::Of(
      ahead.Take(),
      absl::StrCat(
          stores.size(),
          " stores have too many partners, but no swap was found that helps and can begin"));
}

}  // namespace flotilla::pd
