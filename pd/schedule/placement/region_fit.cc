#include "pd/schedule/placement/region_fit.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {
namespace {

// More than the pairs of replicas that a region has.
constexpr double kLevelFactor = 200;

// Returns the number of leading location labels that the two stores share.
int SharedLevels(const PlacementRule& rule, const StoreInfo& a, const StoreInfo& b) {
  int level = 0;
  for (const std::string& label : rule.location_labels()) {
    if (a.Label(label) != b.Label(label)) break;
    ++level;
  }
  return level;
}

// Scores the isolation of two replicas that share `shared_levels` leading labels.
double WorthOf(const PlacementRule& rule, int shared_levels) {
  double worth = 1;
  for (int i = shared_levels; i < rule.location_labels_size(); ++i) worth *= kLevelFactor;
  return worth - 1;
}

// Voters are not wasted on learners, and a rule that accepts any store leaves the few stores of a
// stricter rule to that one.
std::vector<const PlacementRule*> InOrderOfChoice(const RuleList& rules) {
  std::vector<const PlacementRule*> order;
  for (const PlacementRule& rule : rules) order.push_back(&rule);
  std::stable_sort(order.begin(), order.end(), [](const PlacementRule* a, const PlacementRule* b) {
    return std::pair(a->role() == PlacementRule::LEARNER, -a->constraints_size()) <
           std::pair(b->role() == PlacementRule::LEARNER, -b->constraints_size());
  });
  return order;
}

// Ranks a peer for the rule, given the peers that are already chosen. Higher is better.
auto RankOf(const ScheduleView& view, const RegionInfo& region, const PlacementRule& rule,
            const Peers& chosen, const metapb::Peer& peer) {
  const bool is_voter = peer.role() != metapb::Learner;
  const bool wants_voter = rule.role() != PlacementRule::LEARNER;
  const StoreInfo* const store = view.Store(StoreId(peer.store_id()));
  const bool leads = peer.id() == region.leader.id();
  const double isolation =
      store == nullptr ? 0 : IsolationFrom(rule, *store, StoresOf(view, chosen));
  const double fullness = store == nullptr ? 0 : RegionScore(view, *store);
  const bool leads_unasked = leads && rule.role() == PlacementRule::FOLLOWER;
  // If there are too many replicas, this keeps the healthiest ones.
  const int trouble = TroubleOf(view, region, peer);
  return std::tuple(!IsGone(view, region, peer), is_voter == wants_voter, -trouble, !leads_unasked,
                    leads, isolation, -fullness);
}

// Any stores satisfy it.
bool IsPlain(const PlacementRule& rule) {
  return rule.constraints().empty() && rule.isolation_level().empty() &&
         (rule.role() == PlacementRule::VOTER || rule.role() == PlacementRule::LEARNER);
}

void AddViolations(const ScheduleView& view, const RuleFit& fit, std::vector<std::string>& found) {
  const PlacementRule& rule = *fit.rule;
  const std::string name = absl::StrCat("placement rule ", rule.group(), "/", rule.id());
  if (!rule.constraints().empty() && fit.peers.size() < rule.count()) {
    found.push_back(absl::StrCat("with ", fit.peers.size(), " of the ", rule.count(),
                                 " replicas that ", name, " requires"));
  }
  Peers before;
  for (const metapb::Peer* peer : fit.peers) {
    const StoreInfo* const store = view.Store(StoreId(peer->store_id()));
    if (store != nullptr && SharesIsolation(rule, *store, StoresOf(view, before))) {
      found.push_back(absl::StrCat("with a replica on store ", peer->store_id(),
                                   " that shares its ", rule.isolation_level(),
                                   " with another, against ", name));
    }
    before.push_back(peer);
  }
}

}  // namespace

StoreList StoresOf(const ScheduleView& view, const Peers& peers) {
  StoreList stores;
  for (const metapb::Peer* peer : peers) {
    if (const StoreInfo* store = view.Store(StoreId(peer->store_id()))) stores.push_back(store);
  }
  return stores;
}

double IsolationFrom(const PlacementRule& rule, const StoreInfo& store, const StoreList& others) {
  double isolation = 0;
  for (const StoreInfo* other : others)
    isolation += WorthOf(rule, SharedLevels(rule, store, *other));
  return isolation;
}

double MaxIsolation(const PlacementRule& rule, const Peers& others) {
  return static_cast<double>(others.size()) * WorthOf(rule, 0);
}

bool SharesIsolation(const PlacementRule& rule, const StoreInfo& store, const StoreList& others) {
  if (rule.isolation_level().empty()) return false;
  const auto& labels = rule.location_labels();
  const auto level = std::find(labels.begin(), labels.end(), rule.isolation_level());
  return std::any_of(others.begin(), others.end(), [&](const StoreInfo* other) {
    return SharedLevels(rule, store, *other) > level - labels.begin();
  });
}

bool HasWantedRole(const PlacementRule& rule, const metapb::Peer& peer) {
  return (rule.role() == PlacementRule::LEARNER) == (peer.role() == metapb::Learner);
}

RegionFit FitRegion(const ScheduleView& view, const RegionInfo& region) {
  RegionFit fit;
  for (const metapb::Peer& peer : region.meta.peers()) fit.orphans.push_back(&peer);
  const RuleList& rules = view.directives.rules.At(region.start());
  // Nearly all regions leave no choice.
  if (rules.size() == 1 && rules[0].constraints().empty() &&
      fit.orphans.size() <= rules[0].count()) {
    fit.rules.push_back({rules.data(), std::exchange(fit.orphans, {})});
    return fit;
  }
  for (const PlacementRule* its_rule : InOrderOfChoice(rules)) {
    const PlacementRule& rule = *its_rule;
    RuleFit chosen{&rule, {}};
    while (chosen.peers.size() < rule.count()) {
      auto best = fit.orphans.end();
      for (auto it = fit.orphans.begin(); it != fit.orphans.end(); ++it) {
        const StoreInfo* const store = view.Store(StoreId((*it)->store_id()));
        if (store != nullptr && !Matches(*store, rule)) continue;
        if (best == fit.orphans.end() || RankOf(view, region, rule, chosen.peers, **best) <
                                             RankOf(view, region, rule, chosen.peers, **it)) {
          best = it;
        }
      }
      if (best == fit.orphans.end()) break;
      chosen.peers.push_back(*best);
      fit.orphans.erase(best);
    }
    fit.rules.push_back(std::move(chosen));
  }
  return fit;
}

std::vector<std::string> ViolationsOf(const ScheduleView& view, const RegionInfo& region) {
  std::vector<std::string> found;
  const RuleList& rules = view.directives.rules.At(region.start());
  if (std::ranges::all_of(rules, IsPlain)) return found;
  for (const metapb::Peer& peer : region.meta.peers()) {
    const StoreInfo* const store = view.Store(StoreId(peer.store_id()));
    if (store == nullptr) continue;
    if (std::ranges::none_of(rules, [store](const auto& rule) { return Matches(*store, rule); })) {
      found.push_back(absl::StrCat("with a replica on store ", peer.store_id(),
                                   ", which no placement rule allows"));
    } else if (peer.id() == region.leader.id() && !RulesLetLead(view, region, *store)) {
      found.push_back(absl::StrCat("with the leader on store ", peer.store_id(),
                                   ", which no placement rule lets lead"));
    }
  }
  for (const RuleFit& fit : FitRegion(view, region).rules) AddViolations(view, fit, found);
  return found;
}

}  // namespace flotilla::pd
