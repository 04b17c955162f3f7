#include "client/cli/recover/recovery_plan.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "common/pdclient/majority.h"

namespace flotilla::cli {
namespace {

using recovery::v1::Replica;

KeyRange RangeOf(const metapb::Region& region) { return {region.start_key(), region.end_key()}; }

// Both numbers of a region's epoch only grow, so that one of two epochs is the later in both.
uint64_t Age(const metapb::Region& region) {
  return region.region_epoch().conf_ver() + region.region_epoch().version();
}

// All that is known of one region.
struct Known {
  const pdpb::Region* at_pd = nullptr;
  std::vector<Survivor> survivors;

  const metapb::Region& Newest() const {
    const metapb::Region* newest = at_pd == nullptr ? nullptr : &at_pd->region();
    for (const Survivor& survivor : survivors) {
      const metapb::Region& region = survivor.replica.region();
      if (newest == nullptr || Age(region) > Age(*newest)) newest = &region;
    }
    return *newest;
  }
  // The newest metadata, or that of the survivor from which the region is recovered.
  const metapb::Region& Meta(bool is_sound) const {
    return is_sound || survivors.empty() ? Newest() : survivors.front().replica.region();
  }
};

// A log that ends in a later term, or in the same and is longer, has all that another one has
// committed (thesis 3.6.1). Among equals the voter on the first store.
bool IsFurther(const Survivor& a, const Survivor& b) {
  const auto place = [](const Survivor& survivor) {
    const Replica& replica = survivor.replica;
    bool is_learner = false;
    for (const metapb::Peer& peer : replica.region().peers()) {
      if (peer.id() == replica.peer_id()) is_learner = peer.role() == metapb::Learner;
    }
    return std::tuple(replica.last_term(), replica.last_index(), !is_learner);
  };
  return place(a) != place(b) ? place(a) > place(b) : a.store < b.store;
}

// Whether the region has a majority and a leader that may be alive. A new leader reports to PD
// within seconds; without that report, PD's view of the membership may be stale.
bool IsServed(const pdpb::Region& region, const std::set<uint64_t>& lost) {
  return HasMajorityWithout(region.region(), lost) && region.leader().id() != 0 &&
         !lost.contains(region.leader().store_id());
}

class Planner {
 public:
  explicit Planner(const RecoveryView& view) : view_(view), away_(view.lost) {
    away_.insert(view.silent.begin(), view.silent.end());
    for (const pdpb::Region& region : view.regions) {
      known_[region.region().id()].at_pd = &region;
    }
    for (const Survivor& survivor : view.survivors) {
      known_[survivor.replica.region().id()].survivors.push_back(survivor);
    }
  }

  RecoveryPlan Make() {
    std::vector<std::pair<uint64_t, Known*>> in_doubt;
    for (auto& [id, known] : known_) {
      std::sort(known.survivors.begin(), known.survivors.end(), IsFurther);
      if (known.at_pd != nullptr && IsServed(*known.at_pd, view_.lost)) {
        free_.Take(RangeOf(known.at_pd->region()));
        ++plan_.sound;
      } else {
        in_doubt.emplace_back(id, &known);
        if (!IsSound(known.Newest())) dead_.insert(id);
      }
    }
    // The newer ones first: what an older one has of their keys is out of date.
    std::sort(in_doubt.begin(), in_doubt.end(), [this](const auto& a, const auto& b) {
      return std::pair(VersionOf(*b.second), a.first) < std::pair(VersionOf(*a.second), b.first);
    });
    for (const auto& [id, known] : in_doubt) PlanKnown(id, *known);
    PlanGaps();
    std::sort(plan_.regions.begin(), plan_.regions.end(),
              [](const auto& a, const auto& b) { return a.range.start < b.range.start; });
    return std::move(plan_);
  }

 private:
  bool IsSound(const metapb::Region& region) const {
    return HasMajorityWithout(region, view_.lost);
  }
  uint64_t VersionOf(const Known& known) const {
    return known.Meta(IsSound(known.Newest())).region_epoch().version();
  }

  void PlanKnown(uint64_t id, const Known& known) {
    if (known.survivors.empty()) return;  // A gap, or another region has its keys.
    const bool is_sound = IsSound(known.Newest());
    const std::vector<KeyRange> pieces = free_.Within(RangeOf(known.Meta(is_sound)));
    if (pieces.empty()) return;  // It was merged, or moved away.
    RegionPlan region = Describe(id, known.Newest());
    // Splits leave the last part of the range to the region that was split.
    region.range = is_sound ? RangeOf(known.Newest()) : pieces.back();
    region.survivors = known.survivors;
    free_.Take(region.range);
    region.reason = WaitsFor(known, is_sound);
    region.has_majority = is_sound;
    if (is_sound) {
      region.loss = PossibleLoss::kNothing;
      if (region.reason.empty()) region.step = RecoveryStep::kAwaitLeader;
    } else {
      region.loss = LossOf(known);
      region.revival = RevivalOf(known, region.range);
      if (region.reason.empty()) region.step = RecoveryStep::kRevive;
    }
    plan_.regions.push_back(std::move(region));
  }

  RegionPlan Describe(uint64_t id, const metapb::Region& region) const {
    RegionPlan plan;
    plan.region_id = id;
    plan.range = RangeOf(region);
    for (const metapb::Peer& peer : region.peers()) {
      if (view_.lost.contains(peer.store_id())) plan.lost_stores.push_back(peer.store_id());
    }
    return plan;
  }

  // Empty: for nothing.
  std::string WaitsFor(const Known& known, bool is_sound) const {
    if (is_sound && HasMajorityWithout(known.Newest(), away_)) return "";
    for (const metapb::Region* region :
         {&known.Newest(), &std::as_const(known.survivors.front().replica).region()}) {
      for (const metapb::Peer& peer : region->peers()) {
        if (view_.silent.contains(peer.store_id())) return Silence(peer.store_id());
      }
    }
    if (is_sound) return "";
    // The target's log says which of the two has the keys.
    const uint64_t target = known.survivors.front().replica.merges_into();
    const auto it = known_.find(target);
    if (!dead_.contains(target) || it->second.survivors.empty()) return "";
    return fmt::format("it was merging into region {}, which must be recovered first", target);
  }
  static std::string Silence(uint64_t store) {
    return fmt::format("store {} does not answer: start it, or add it to --lost-stores", store);
  }

  static PossibleLoss LossOf(const Known& known) {
    const Replica& best = known.survivors.front().replica;
    if (best.led_last()) return PossibleLoss::kNothing;
    // What it has not applied yet may bring it there.
    const bool is_whole = best.applied_index() >= best.last_index();
    return is_whole && Age(best.region()) < Age(known.Newest()) ? PossibleLoss::kSome
                                                                : PossibleLoss::kLatest;
  }

  recovery::v1::Revival RevivalOf(const Known& known, const KeyRange& range) const {
    recovery::v1::Revival revival;
    const Replica& best = known.survivors.front().replica;
    revival.set_region_id(best.region().id());
    revival.set_peer_id(best.peer_id());
    revival.mutable_range()->set_start_key(range.start);
    revival.mutable_range()->set_end_key(range.end);
    metapb::RegionEpoch& epoch = *revival.mutable_known_epoch();
    epoch.set_conf_ver(known.Newest().region_epoch().conf_ver());
    epoch.set_version(std::max(known.Newest().region_epoch().version(), VersionsIn(range)));
    for (const Survivor& survivor : known.survivors) {
      revival.set_known_term(std::max(revival.known_term(), survivor.replica.term()));
    }
    return revival;
  }

  // PD takes a region only if it is not older than those that it knows there.
  uint64_t VersionsIn(const KeyRange& range) const {
    uint64_t version = 0;
    auto it = std::partition_point(
        view_.regions.begin(), view_.regions.end(), [&range](const pdpb::Region& region) {
          return !region.region().end_key().empty() && region.region().end_key() <= range.start;
        });
    for (; it != view_.regions.end() && RangeOf(it->region()).Overlaps(range); ++it) {
      version = std::max(version, it->region().region_epoch().version());
    }
    return version;
  }

  // Each region of which nothing is left is a gap of its own, and so is what PD knows no region of.
  void PlanGaps() {
    for (const pdpb::Region& region : view_.regions) {
      const uint64_t id = region.region().id();
      for (const KeyRange& gap : free_.Within(RangeOf(region.region()))) {
        // If the region survives without these keys, the lost part is one that was split off it.
        const bool is_there = !known_[id].survivors.empty();
        RegionPlan plan = is_there ? RegionPlan() : Describe(id, region.region());
        // Its stores do not answer now.
        plan.has_majority = !is_there && !view_.silent.empty() && IsSound(region.region());
        if (plan.has_majority) plan.loss = PossibleLoss::kNothing;
        AddGap(std::move(plan), gap);
      }
    }
    for (const KeyRange& gap : free_.Within({})) AddGap({}, gap);
  }
  void AddGap(RegionPlan region, const KeyRange& gap) {
    region.range = gap;
    region.version = VersionsIn(gap) + 1;
    if (view_.silent.empty()) {
      region.step = RecoveryStep::kCreate;
    } else {
      region.reason = Silence(*view_.silent.begin());
    }
    free_.Take(gap);
    plan_.regions.push_back(std::move(region));
  }

  const RecoveryView& view_;
  std::set<uint64_t> away_;  // Lost or silent.
  std::map<uint64_t, Known> known_;
  // Regions without a majority.
  std::set<uint64_t> dead_;
  FreeRanges free_;
  RecoveryPlan plan_;
};

}  // namespace

void FreeRanges::Take(const KeyRange& range) {
  if (range.IsEmpty()) return;
  auto it = ends_.upper_bound(range.start);
  if (it != ends_.begin()) --it;
  while (it != ends_.end() && (range.end.empty() || it->first < range.end)) {
    const KeyRange piece{it->first, it->second};
    if (!piece.Overlaps(range)) {
      ++it;
      continue;
    }
    it = ends_.erase(it);
    if (piece.start < range.start) ends_.emplace(piece.start, range.start);
    if (!range.end.empty() && (piece.end.empty() || range.end < piece.end)) {
      ends_.emplace(range.end, piece.end);
      return;
    }
  }
}

std::vector<KeyRange> FreeRanges::Within(const KeyRange& range) const {
  std::vector<KeyRange> pieces;
  auto it = ends_.upper_bound(range.start);
  if (it != ends_.begin()) --it;
  for (; it != ends_.end() && (range.end.empty() || it->first < range.end); ++it) {
    KeyRange piece{it->first, it->second};
    if (!piece.Overlaps(range)) continue;
    if (piece.start < range.start) piece.start = range.start;
    if (!range.end.empty() && (piece.end.empty() || range.end < piece.end)) piece.end = range.end;
    pieces.push_back(std::move(piece));
  }
  return pieces;
}

bool HasMajorityWithout(const metapb::Region& region, const std::set<uint64_t>& lost) {
  return HasMajority(region,
                     [&](const metapb::Peer& peer) { return !lost.contains(peer.store_id()); });
}

std::vector<KeyRange> RangesInDoubt(const std::vector<pdpb::Region>& regions,
                                    const std::set<uint64_t>& lost) {
  FreeRanges free;
  for (const pdpb::Region& region : regions) {
    if (IsServed(region, lost)) free.Take(RangeOf(region.region()));
  }
  return free.Within({});
}

bool RecoveryPlan::IsEarly() const {
  return std::any_of(regions.begin(), regions.end(), [](const RegionPlan& region) {
    return region.step == RecoveryStep::kAwaitLeader;
  });
}

void RecoveryPlan::SetAsideLeaderless() {
  sound += std::erase_if(
      regions, [](const RegionPlan& region) { return region.step == RecoveryStep::kAwaitLeader; });
}

RecoveryPlan MakeRecoveryPlan(const RecoveryView& view) { return Planner(view).Make(); }

}  // namespace flotilla::cli
