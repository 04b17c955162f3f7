#include "tests/pd/scale/placement_check.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"

namespace flotilla::pd {
namespace {

absl::Status Violation(const metapb::Region& region, const auto&... words) {
  return absl::InternalError(absl::StrCat("region ", region.id(), " ", words...));
}

// Returns the stores of the voters of `one` that are none of `other`.
std::vector<uint64_t> OnlyVotersOf(const metapb::Region& one, const metapb::Region& other) {
  std::vector<uint64_t> stores;
  for (const metapb::Peer& peer : one.peers()) {
    const auto is_same = [&](const metapb::Peer& theirs) {
      return theirs.id() == peer.id() && theirs.role() == metapb::Voter;
    };
    if (is_same(peer) && std::ranges::none_of(other.peers(), is_same))
      stores.push_back(peer.store_id());
  }
  return stores;
}

}  // namespace

PlacementCheck::PlacementCheck(const UnevenPlan* plan, const Fleet* fleet)
    : plan_(plan), fleet_(fleet), stores_(plan->stores.size() + 1) {
  for (size_t id = 1; id <= plan->first_stores; ++id) stores_[id].is_present = true;
}

void PlacementCheck::OnEvent(const UnevenPlan::Event& event, env::Instant now) {
  events_.insert(now);
  Store& store = stores_[event.store];
  if (event.kind == UnevenPlan::Event::kDrain) {
    store.is_draining = true;
    return;
  }
  store.is_present = event.kind != UnevenPlan::Event::kLoss;
  store.has_failed |= !store.is_present;
  store.present_since = now;
}

double PlacementCheck::FreeShare(uint64_t store, uint64_t more) const {
  return 1 - static_cast<double>(fleet_->BytesOn(store) + more) /
                 static_cast<double>(plan_->StoreAt(store).capacity);
}

bool PlacementCheck::MayTake(const metapb::Region& region, uint64_t store) const {
  return IsUsable(store) &&
         (plan_->StoreAt(store).has_ssd || !plan_->NeedsSsd(region.id() - kFirstPlannedRegion)) &&
         std::ranges::count(region.peers(), store, &metapb::Peer::store_id) == 0;
}

int PlacementCheck::IsolationGain(const metapb::Region& region, uint64_t from, uint64_t to) const {
  const bool has_surplus = std::ranges::count(region.peers(), metapb::Voter, &metapb::Peer::role) >
                           std::ssize(plan_->regions[region.id() - kFirstPlannedRegion].stores);
  int gain = 0;
  for (const metapb::Peer& peer : region.peers()) {
    if (peer.store_id() == from || peer.role() != metapb::Voter) continue;
    // A lost voter that already has a successor counts for no zone.
    if (has_surplus && !stores_[peer.store_id()].is_present) continue;
    const uint64_t zone = plan_->StoreAt(peer.store_id()).zone;
    gain += int{zone == plan_->StoreAt(from).zone} - int{zone == plan_->StoreAt(to).zone};
  }
  return gain;
}

absl::Status PlacementCheck::OnChange(const metapb::Region& before, env::Instant now) {
  const metapb::Region& after = fleet_->RegionAt(before.id()).region();
  if (after.peers_size() > before.peers_size()) {
    ++copies_;
    if (std::ranges::count(before.peers(), metapb::Learner, &metapb::Peer::role) == 0)
      copied_at_[before.id()] = now;
    const uint64_t to = after.peers().rbegin()->store_id();
    if (10 * fleet_->BytesOn(to) > 9 * plan_->StoreAt(to).capacity)
      return Violation(before, "leaves less than a tenth free on store ", to);
    if (plan_->NeedsSsd(before.id() - kFirstPlannedRegion) && !plan_->StoreAt(to).has_ssd)
      return Violation(before, "breaks its rule on store ", to);
  }
  std::vector<uint64_t> sources = OnlyVotersOf(before, after);
  std::vector<uint64_t> targets = OnlyVotersOf(after, before);
  if (!sources.empty() && targets.size() > sources.size())
    return Violation(before, "gains more voters than it loses");
  // Voters that change at once count as single moves, those within a zone first.
  metapb::Region region = before;
  while (!sources.empty() && !targets.empty()) {
    std::tuple<bool, int, uint64_t, uint64_t> best{false, INT32_MIN, 0, 0};
    for (const uint64_t from : sources) {
      for (const uint64_t to : targets)
        best = std::max(best, {plan_->StoreAt(from).zone == plan_->StoreAt(to).zone,
                               IsolationGain(region, from, to), from, to});
    }
    const auto [stays_in_zone, gain, from, to] = best;
    RETURN_IF_ERROR(OnMove(region, from, to));
    std::ranges::find(*region.mutable_peers(), from, &metapb::Peer::store_id)->set_store_id(to);
    std::erase(sources, from);
    std::erase(targets, to);
  }
  return absl::OkStatus();
}

absl::Status PlacementCheck::OnMove(const metapb::Region& before, uint64_t from, uint64_t to) {
  const size_t index = before.id() - kFirstPlannedRegion;
  const int gain = IsolationGain(before, from, to);
  // PD learns of a store with its next report.
  const env::Instant known_at = copied_at_[before.id()] - 2 * kStoreReportInterval;
  const Store& source = stores_[from];
  const bool is_repair =
      source.has_failed && (!source.is_present || source.present_since > known_at);
  if (!is_repair && gain == 0 && !plan_->regions[index].is_hot) {
    const auto period =
        std::distance(events_.begin(), events_.upper_bound(copied_at_[before.id()]));
    LOG_INFO(
        "region {}: moved from store {} to {} in period {}, which have {} and {} MiB, {:.0f} and "
        "{:.0f} % free, and the weights {} and {}",
        before.id(), from, to, period, fleet_->BytesOn(from) / kMiB, fleet_->BytesOn(to) / kMiB,
        100 * FreeShare(from, 0), 100 * FreeShare(to, 0), plan_->StoreAt(from).weight,
        plan_->StoreAt(to).weight);
    std::vector<bool>& elsewhere =
        turnovers_[{period, to, plan_->IsArc(index)}].gained.emplace_back(stores_.size(), true);
    // Balance could have chosen another region, but a drain has to move this one.
    for (uint64_t id = 1; id < stores_.size() && source.is_draining; ++id)
      elsewhere[id] = MayTake(before, id) && IsolationGain(before, from, id) >= 0;
    turnovers_[{period, from, plan_->IsArc(index)}].given_to.push_back(to);
  }
  if (gain >= 0) return absl::OkStatus();
  bool is_avoidable = !is_repair && !source.is_draining;
  for (uint64_t id = 1; id < stores_.size(); ++id) {
    is_avoidable |= MayTake(before, id) && IsolationGain(before, from, id) >= 0 &&
                    stores_[id].present_since <= known_at && (!is_repair || FreeShare(id, 0) > 0.9);
  }
  return is_avoidable ? Violation(before, "loses isolation by a move from store ", from, " to ", to)
                      : absl::OkStatus();
}

// amounts[0] is the mean for a weight of 1.
bool PlacementCheck::Improves(const Amounts& amounts, double cost, uint64_t from,
                              uint64_t to) const {
  const double from_weight = plan_->StoreAt(from).weight;
  const double to_weight = plan_->StoreAt(to).weight;
  const double gap = amounts[from] / from_weight - amounts[to] / to_weight;
  return gap > 1.001 * std::max(0.05 * amounts[0], cost / from_weight + cost / to_weight);
}

absl::Status PlacementCheck::CheckReplica(const Fleet::Region& region, uint64_t from,
                                          const Amounts& amounts, double cost) const {
  const metapb::Region& meta = region.region();
  const bool is_whole = std::ranges::all_of(
      meta.peers(), [&](const metapb::Peer& peer) { return IsUsable(peer.store_id()); });
  const bool is_hot = plan_->regions[meta.id() - kFirstPlannedRegion].is_hot;
  for (uint64_t to = 1; to < stores_.size(); ++to) {
    const double free = FreeShare(to, region.approximate_size());
    if (free < 0.101 || !MayTake(meta, to)) continue;
    const int gain = IsolationGain(meta, from, to);
    const char* why = nullptr;
    if (is_whole && gain == 0 && !is_hot && free > 0.201 && Improves(amounts, cost, from, to))
      why = "balance";
    if (is_whole && gain > 0) why = "isolation";
    if (stores_[from].is_draining && gain >= 0) why = "a drain";
    if (!stores_[from].is_present) why = "a repair";
    if (why != nullptr)
      return Violation(meta, "should move from store ", from, " to ", to, " for ", why);
  }
  return absl::OkStatus();
}

absl::Status PlacementCheck::CheckSettled() const {
  Amounts bytes(stores_.size()), arcs(stores_.size()), leaders(stores_.size());
  double weights = 0;
  for (uint64_t id = 1; id < stores_.size(); ++id)
    weights += IsUsable(id) ? plan_->StoreAt(id).weight : 0;
  const auto add = [&](Amounts& amounts, uint64_t store, double amount) {
    amounts[store] += amount;
    if (IsUsable(store)) amounts[0] += amount / weights;
  };
  const auto cost_of = [&](size_t i) {
    return static_cast<double>(plan_->regions[i].bytes + kMiB);
  };
  for (size_t i = 0; i < plan_->regions.size(); ++i) {
    add(leaders, fleet_->regions()[i].leader().store_id(), 1);
    for (const metapb::Peer& peer : fleet_->regions()[i].region().peers()) {
      add(bytes, peer.store_id(), cost_of(i));
      add(arcs, peer.store_id(), plan_->IsArc(i));
    }
  }
  for (size_t i = 0; i < plan_->regions.size(); ++i) {
    const Fleet::Region& region = fleet_->regions()[i];
    const bool is_arc = plan_->IsArc(i);
    for (const metapb::Peer& peer : region.region().peers()) {
      const uint64_t store = peer.store_id();
      RETURN_IF_ERROR(CheckReplica(region, store, is_arc ? arcs : bytes, is_arc ? 1 : cost_of(i)));
      if (is_arc || plan_->regions[i].is_hot || !region.down_peers().empty()) continue;
      if (IsUsable(store) && Improves(leaders, 1, region.leader().store_id(), store))
        return Violation(region.region(), "should be led by store ", store);
    }
  }
  return absl::OkStatus();
}

int PlacementCheck::futile_copies() const {
  int futile = 0;
  for (const auto& [key, turnover] : turnovers_) {
    std::vector<uint64_t> targets = turnover.given_to;
    for (const std::vector<bool>& elsewhere : turnover.gained) {
      const auto shortcut =
          std::ranges::find_if(targets, [&](uint64_t id) { return elsewhere[id]; });
      if (shortcut == targets.end()) continue;
      targets.erase(shortcut);
      ++futile;
    }
  }
  return futile;
}

absl::Status PlacementCheck::CheckCopies() const {
  const int necessary = copies_ - futile_copies();
  // Regions of unequal sizes take a few tries to fit, which matters if hardly any have to move.
  constexpr int kTries = 5;
  if (copies_ <= 1.2 * necessary + kTries) return absl::OkStatus();
  return absl::InternalError(
      absl::StrCat(copies_, " copies were made, and ", necessary, " were necessary"));
}

size_t PlacementCheck::CountPairs() const {
  std::set<std::pair<uint64_t, uint64_t>> pairs;
  for (const Fleet::Region& region : fleet_->regions()) {
    for (const metapb::Peer& a : region.region().peers()) {
      for (const metapb::Peer& b : region.region().peers()) {
        if (a.store_id() < b.store_id()) pairs.emplace(a.store_id(), b.store_id());
      }
    }
  }
  return pairs.size();
}

}  // namespace flotilla::pd
