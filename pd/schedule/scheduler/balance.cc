#include "pd/schedule/scheduler/balance.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "pd/schedule/operator_builder.h"
#include "pd/schedule/placement/store_choice.h"
#include "pd/schedule/placement/store_filter.h"
#include "pd/schedule/store_limiter.h"

namespace flotilla::pd {

StoreRanking RankByLeaders(const ScheduleView& view) {
  StoreRanking ranking;
  double amount = 0;
  double weight = 0;
  for (const auto& [id, store] : view.cluster.stores) {
    if (!store.IsServing(view.now()) || store.settings.cordoned) continue;
    const double its_weight = store.settings.leader_weight;
    const double score = LeaderScore(view, store);
    if (its_weight <= 0 && score <= 0) continue;
    // What has to go is not weighed against what it changes.
    ranking.stores.push_back({&store, score, its_weight <= 0 ? 0 : LeaderStep(store)});
    amount += score * its_weight;
    weight += its_weight;
  }
  ranking.mean = weight == 0 ? 0 : amount / weight;
  std::stable_sort(ranking.stores.begin(), ranking.stores.end(),
                   [](const auto& a, const auto& b) { return a.score < b.score; });
  return ranking;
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

bool IsIdle(const ScheduleView& view, const RegionInfo& region) {
  return region.HasLeader() && !region.IsJoint() && !view.is_busy(region.id());
}

bool IsWell(const ScheduleView& view, const RegionInfo& region) {
  return IsIdle(view, region) && region.down_peers.empty() && region.pending_peers.empty() &&
         !view.IsHeld(region.id());
}

bool IsMovable(const ScheduleView& view, const RegionInfo& region, StoreId from) {
  const bool leads = region.leader_store() == from;
  if (leads && view.cluster.regions.hot().contains(region.id())) return false;
  const StoreInfo* const store = view.Store(from);
  const bool is_crowded = store != nullptr && RoomOn(view, *store, kKeptFree).least <
                                                  static_cast<double>(region.approximate_bytes);
  if (is_crowded) return IsIdle(view, region);
  // A manual change does not hold up a drain.
  const bool is_drained = store != nullptr && store->settings.region_weight <= 0;
  return is_drained
             ? IsIdle(view, region) && region.down_peers.empty() && region.pending_peers.empty()
             : IsWell(view, region);
}

Lookahead::Lookahead(const ScheduleView& base)
    : influence_(base.influence),
      is_busy_([this, &base](RegionId id) {
        return influence_.regions.contains(id) || base.is_busy(id);
      }),
      view_{base.cluster, base.directives, influence_, base.borders, is_busy_, base.room} {}

void Lookahead::Add(Operator op) {
  AddPlanned(op, *view_.cluster.regions.Find(op.region_id), influence_);
  if (IsLimited(op) && view_.room > 0) --view_.room;
  operators_.push_back(std::move(op));
}

MovableReplica::MovableReplica(const ScheduleView& view, const RegionInfo& region, StoreId from)
    : view_(view) {
  const RegionFit fit = FitRegion(view, region);
  const StoreInfo* const store = view.Store(from);
  const metapb::Peer* const peer = region.PeerOn(from);
  if (!fit.orphans.empty() || store == nullptr || peer == nullptr) return;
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
    Peers others = one.peers;
    std::erase(others, peer);
    wish_.emplace(ReplicaWish{region, *one.rule, StoresOf(view, others), store});
    isolation_ = IsolationFrom(*one.rule, *store, wish_->beside);
  }
}

bool MovableReplica::MayGoInCompany(const StoreInfo& store) const {
  if (wish_->rule.location_labels().empty()) return true;
  const auto zone_of = [&](const StoreInfo* one) {
    return one->Label(wish_->rule.location_labels(0));
  };
  const std::string_view own = zone_of(wish_->leaving);
  return zone_of(&store) == own || std::ranges::all_of(others(), [&](const StoreInfo* one) {
           return zone_of(one) != own && std::ranges::count(others(), zone_of(one), zone_of) == 1;
         });
}

void MovableReplica::OnOtherMoved(const StoreInfo& from, const StoreInfo& to) {
  std::ranges::replace(wish_->beside, &from, &to);
  isolation_ = IsolationFrom(wish_->rule, *wish_->leaving, others());
}

bool MovableReplica::MayEnter(const std::string& label, const StoreInfo& store) const {
  const auto& labels = wish_->rule.location_labels();
  if (labels.empty() || labels[0] != label) return true;
  const auto count_beside = [&](const StoreInfo& one) {
    return std::ranges::count(others(), one.Label(label),
                              [&](const StoreInfo* other) { return other->Label(label); });
  };
  return count_beside(store) <= count_beside(*wish_->leaving);
}

Obstacle MovableReplica::WhyNot(const StoreInfo& store, double kept_free) const {
  if (const std::string_view why = WhyNotThere(*wish_, store); !why.empty()) return {why};
  if (std::ranges::count(others(), &store) > 0 ||
      IsolationFrom(wish_->rule, store, others()) < isolation_)
    return {"too close to another replica"};
  return WhyNoReplica(view_, store, region().approximate_bytes, kept_free);
}

bool MovableReplica::MayGoTo(const StoreInfo& store) const {
  return WhyNot(store, KeptFreeByBalance(view_, store)).IsNone() && CanSend(view_, region()) &&
         view_.InfluenceOn(wish_->leaving->id()).removals_left > 0;
}

std::optional<Operator> MovableReplica::MoveTo(StoreId to, const char* desc,
                                               std::string reason) const {
  WantedPeers wanted = PeersOf(region());
  wanted.emplace(to, wanted.extract(wish_->leaving->id()).mapped());
  absl::StatusOr<std::vector<OpStep>> steps = PlanPeers(view_, region(), wanted);
  if (!steps.ok()) return std::nullopt;
  return MakeOperator(desc, OperatorKind::kRegion, region(), *std::move(steps), std::move(reason));
}

double KeptFreeByBalance(const ScheduleView& view, const StoreInfo& store) {
  return FillsDisk(view, store, kKeptFree / 2) ? kAmpleFree : kKeptFree;
}

}  // namespace flotilla::pd
