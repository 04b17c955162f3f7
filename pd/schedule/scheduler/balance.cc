#include "pd/schedule/scheduler/balance.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "pd/schedule/operator_builder.h"
#include "pd/schedule/placement/store_choice.h"
#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {
namespace {

template <typename Score, typename Step>
StoreRanking RankStores(const ScheduleView& view, double StoreSettings::*weight_of, Score score_of,
                        Step step_of) {
  StoreRanking ranking;
  double amount = 0;
  double weight = 0;
  for (const auto& [id, store] : view.cluster.stores) {
    if (!store.IsServing(view.now()) || store.settings.cordoned) continue;
    const double its_weight = store.settings.*weight_of;
    const double score = score_of(view, store);
    if (its_weight <= 0 && score <= 0) continue;
    // What has to go is not weighed against what it changes.
    ranking.stores.push_back({&store, score, its_weight <= 0 ? 0 : step_of(store)});
    amount += score * its_weight;
    weight += its_weight;
  }
  ranking.mean = weight == 0 ? 0 : amount / weight;
  std::stable_sort(ranking.stores.begin(), ranking.stores.end(),
                   [](const auto& a, const auto& b) { return a.score < b.score; });
  return ranking;
}

// Balance leaves a tenth of a disk free, or a store that just regained room would fill up at once.
constexpr uint64_t kFreeShare = 10;

// Does the replica fit on the store beside `kept_free` bytes? Stores do not count the disk's
// reserve as available.
bool Fits(const ScheduleView& view, const StoreInfo& store, const RegionInfo& region,
          uint64_t kept_free) {
  if (store.stats.capacity() == 0) return true;
  const int64_t coming = std::max<int64_t>(0, view.InfluenceOn(store.id()).bytes);
  return store.stats.available() >=
         kept_free + static_cast<uint64_t>(coming) + region.approximate_bytes;
}

bool IsIdle(const ScheduleView& view, const RegionInfo& region) {
  return region.HasLeader() && !region.IsJoint() && !view.is_busy(region.id());
}

}  // namespace

StoreRanking RankByLeaders(const ScheduleView& view) {
  return RankStores(view, &StoreSettings::leader_weight, LeaderScore, LeaderStep);
}

StoreRanking RankByRegions(const ScheduleView& view) {
  return RankStores(view, &StoreSettings::region_weight, RegionScore,
                    [](const StoreInfo& store) { return RegionStep(store, kMiB); });
}

bool StoreRanking::IsEven(double tolerance) const {
  if (stores.size() < 2 || stores.back().score - stores.front().score < tolerance) return true;
  double max_without = std::numeric_limits<double>::lowest();
  double min_with = std::numeric_limits<double>::max();
  for (const RankedStore& one : stores) {
    max_without = std::max(max_without, one.score - one.step);
    min_with = std::min(min_with, one.score + one.step);
  }
  return max_without < min_with;
}

std::string WhyTooEarly(const ScheduleView& view) {
  const size_t total = view.cluster.regions.size();
  const size_t led = view.cluster.regions.led_count();
  if (total > 0 && led * 10 >= total * 9) return "";
  return absl::StrCat("the leaders of ", led, " of ", total, " regions have reported");
}

bool IsWell(const ScheduleView& view, const RegionInfo& region) {
  return IsIdle(view, region) && region.down_peers.empty() && region.pending_peers.empty();
}

bool IsMovable(const ScheduleView& view, const RegionInfo& region, StoreId from) {
  const bool leads = region.leader_store() == from;
  if (leads && view.cluster.regions.hot().contains(region.id())) return false;
  const StoreInfo* const store = view.Store(from);
  const bool is_crowded =
      store != nullptr && !Fits(view, *store, region, store->stats.capacity() / kFreeShare);
  if (!(is_crowded ? IsIdle(view, region) : IsWell(view, region))) return false;
  if (view.directives.rings.empty()) return true;
  const std::optional<KeyspaceId> keyspace = KeyspaceAt(region.start());
  return !keyspace.has_value() || !view.directives.rings.contains(*keyspace);
}

MovableReplica::MovableReplica(const ScheduleView& view, const RegionInfo& region, StoreId from)
    : view_(view), region_(region), from_(from) {
  const RegionFit fit = FitRegion(view, region);
  const StoreInfo* const store = view.Store(from);
  const metapb::Peer* const peer = region.PeerOn(from);
  if (!fit.orphans.empty() || store == nullptr || peer == nullptr) return;
  is_drained_ = store->settings.region_weight <= 0;
  // Moving a voter while another one is missing or still a learner would leave too few for long.
  // Learners that no store can take do not block moves.
  for (const RuleFit& one : fit.rules) {
    if (one.rule->role() == PlacementRule::LEARNER) continue;
    const auto voters = std::count_if(
        one.peers.begin(), one.peers.end(),
        [&one](const metapb::Peer* other) { return HasWantedRole(*one.rule, *other); });
    if (static_cast<size_t>(voters) < one.rule->count()) return;
  }
  for (const RuleFit& one : fit.rules) {
    if (std::find(one.peers.begin(), one.peers.end(), peer) == one.peers.end()) continue;
    rule_ = one.rule;
    others_ = one.peers;
    std::erase(others_, peer);
    isolation_ = IsolationFrom(view, *rule_, *store, others_);
  }
}

bool MovableReplica::MayGoTo(const StoreInfo& store) const {
  CHECK(IsValid());
  const uint64_t kept_free = is_drained_ ? 0 : store.stats.capacity() / kFreeShare;
  return Fits(view_, store, region_, kept_free) &&
         WhyNotThere(view_, {region_, *rule_, others_}, store).empty() &&
         IsolationFrom(view_, *rule_, store, others_) >= isolation_;
}

std::optional<Operator> MovableReplica::MoveTo(StoreId to, const char* desc,
                                               std::string reason) const {
  WantedPeers wanted = PeersOf(region_);
  wanted[to] = wanted[from_];
  wanted.erase(from_);
  absl::StatusOr<std::vector<OpStep>> steps = PlanPeers(view_, region_, wanted);
  if (!steps.ok()) return std::nullopt;
  return MakeOperator(desc, OperatorKind::kRegion, region_, *std::move(steps), std::move(reason));
}

}  // namespace flotilla::pd
