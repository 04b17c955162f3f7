#include "pd/schedule/placement/store_choice.h"

#include <algorithm>
#include <cmath>
#include <tuple>
#include <vector>

#include "pd/schedule/placement/holdings.h"

namespace flotilla::pd {
namespace {

struct Candidate {
  const StoreInfo* store = nullptr;
  bool is_ready = false;
  // It is unhealthy, or the replica would crowd its disk.
  bool is_last_resort = false;
  // What it would have with the replica, for a weight of 1.
  double score = 0;
};

// Returns the stores that isolate the replica best, including those that are busy.
std::vector<Candidate> FindCandidates(const ScheduleView& view, const ReplicaWish& wish,
                                      Refusals& refusals) {
  const double present = wish.can_wait ? IsolationFrom(wish.rule, *wish.leaving, wish.beside) : 0;
  std::vector<Candidate> candidates;
  double best = 0;
  size_t ready = 0;
  for (const auto& [id, store] : view.cluster.stores) {
    const std::string_view excluded = WhyNotThere(wish, store);
    if (!excluded.empty()) {
      refusals.Add(excluded);
      continue;
    }
    const Obstacle obstacle =
        WhyNoReplica(view, store, wish.region.approximate_bytes, KeptFreeByRepair(wish.region));
    ready += obstacle.IsNone();
    if (!obstacle.IsNone()) refusals.Add(obstacle.why);
    if (store.IsLost(view.now()) || store.settings.region_weight <= 0) continue;
    double isolation = IsolationFrom(wish.rule, store, wish.beside);
    // A store that is full, cordoned or silent is still worth waiting for, to keep the isolation.
    if (obstacle.Lasts()) isolation = std::min(isolation, present);
    if (isolation > best) candidates.clear();
    best = std::max(best, isolation);
    if (isolation == best && !obstacle.Lasts()) candidates.push_back({&store, obstacle.IsNone()});
  }
  const size_t as_good = std::ranges::count(candidates, true, &Candidate::is_ready);
  refusals.Add("too close to another replica", ready - as_good);
  refusals.Add("fuller than a store that is busy", as_good);
  return candidates;
}

// Sets the scores, and returns the one that all would have after sharing the leaving store's data.
double Weigh(const ScheduleView& view, const ReplicaWish& wish,
             std::vector<Candidate>& candidates) {
  const Holdings holdings(view, view.RingOf(wish.region));
  const double own = holdings.Of(wish.region);
  double sum = wish.leaving == nullptr ? own : holdings.On(wish.leaving->id());
  double weights = 0;
  double lowest = HUGE_VAL;
  for (Candidate& one : candidates) {
    const double amount = holdings.On(one.store->id());
    one.score = (amount + own) / RegionWeight(*one.store);
    one.is_last_resort =
        one.store->is_outlier || RoomOn(view, *one.store, kScarceFree).least <
                                     static_cast<double>(wish.region.approximate_bytes);
    if (one.is_last_resort) continue;
    sum += amount;
    weights += RegionWeight(*one.store);
    lowest = std::min(lowest, one.score);
  }
  return weights == 0 ? lowest : std::max(lowest, sum / weights);
}

}  // namespace

std::string_view WhyNotThere(const ReplicaWish& wish, const StoreInfo& store) {
  if (wish.region.PeerOn(store.id()) != nullptr) return "holding a replica already";
  if (!Matches(store, wish.rule)) return "excluded by the placement rule";
  return SharesIsolation(wish.rule, store, wish.beside) ? "too close to another replica" : "";
}

StoreChoice PickStore(const ScheduleView& view, const ReplicaWish& wish) {
  StoreChoice choice;
  std::vector<Candidate> candidates = FindCandidates(view, wish, choice.refusals);
  if (candidates.empty()) return choice;
  const double level = Weigh(view, wish, candidates);
  std::tuple<bool, bool, bool, bool, int, double, double> best;
  for (const Candidate& one : candidates) {
    const bool is_above = one.score > level;
    const int excess =
        is_above || !one.is_ready ? 0 : CountExcessPartners(view, *one.store, wish.beside);
    const std::tuple rank(!wish.can_wait && !one.is_ready, one.is_last_resort, is_above,
                          !one.is_ready, excess, one.score, RegionScore(view, *one.store));
    if (choice.store != nullptr && rank >= best) continue;
    best = rank;
    choice.store = one.store;
    choice.is_ready = one.is_ready;
  }
  return choice;
}

bool PartnersMatter(const ScheduleView& view) {
  const uint32_t wanted = view.config().replica.partners;
  return wanted > 0 && view.cluster.stores.size() > wanted + 1;
}

int CountSharedRegions(const ScheduleView& view, StoreId a, StoreId b) {
  const auto count_in = [b](const auto& partners) {
    const auto it = partners.find(b);
    return it == partners.end() ? 0 : it->second;
  };
  return count_in(view.cluster.regions.On(a).partners) + count_in(view.InfluenceOn(a).partners);
}

size_t CountPartners(const ScheduleView& view, StoreId store) {
  const auto& present = view.cluster.regions.On(store).partners;
  size_t partners = present.size();
  for (const auto& [other, change] : view.InfluenceOn(store).partners) {
    const auto it = present.find(other);
    partners += it == present.end() && change > 0;
    partners -= it != present.end() && it->second + change == 0;
  }
  return partners;
}

int CountExcessPartners(const ScheduleView& view, const StoreInfo& store, const StoreList& others,
                        size_t more) {
  if (!PartnersMatter(view)) return 0;
  StoreList strangers;
  for (const StoreInfo* other : others) {
    if (CountSharedRegions(view, store.id(), other->id()) <= 0) strangers.push_back(other);
  }
  const auto exceeds = [&](const StoreInfo& one, size_t added) {
    return CountPartners(view, one.id()) + added + more > view.config().replica.partners;
  };
  return static_cast<int>(std::ranges::count_if(strangers, [&](const StoreInfo* other) {
    return exceeds(store, strangers.size()) || exceeds(*other, 1);
  }));
}

}  // namespace flotilla::pd
