#include "pd/schedule/placement/store_filter.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"

namespace flotilla::pd {
namespace {

// Snapshots that a store sends, receives and applies at a time, above which it gets no more.
constexpr uint32_t kManySnapshots = 64;

std::string_view WhyNothing(const ScheduleView& view, const StoreInfo& store) {
  if (store.IsTombstone()) return "removed";
  if (store.IsRemoving()) return "being removed";
  if (store.IsLost(view.now())) return "lost";
  if (!store.IsServing(view.now())) return "without heartbeats";
  if (store.IsUnreachable(view.now())) return "unreachable";
  if (store.settings.cordoned) return "cordoned";
  if (store.stats.is_stopping()) return "stopping";
  return "";
}

bool Satisfies(const StoreInfo& store, const steering::v1::LabelConstraint& constraint) {
  using steering::v1::LabelConstraint;
  const std::string_view value = store.Label(constraint.key());
  const auto& values = constraint.values();
  const bool is_in = std::find(values.begin(), values.end(), value) != values.end();
  switch (constraint.op()) {
    case LabelConstraint::IN:
      return is_in;
    case LabelConstraint::NOT_IN:
      return !is_in;
    case LabelConstraint::EXISTS:
      return !value.empty();
    default:
      return value.empty();
  }
}

// With anything on it a store of weight 0 is always the fullest.
constexpr double kMinWeight = 1e-9;
constexpr double kAmpleShare = 0.2;
constexpr double kFullFactor = 10;

double Crowding(const StoreInfo& store) {
  if (store.stats.capacity() == 0) return 1;
  const double free_share =
      static_cast<double>(store.stats.available()) / static_cast<double>(store.stats.capacity());
  if (free_share >= kAmpleShare) return 1;
  const double missing = 1 - free_share / kAmpleShare;
  return 1 + (kFullFactor - 1) * missing * missing;
}

}  // namespace

std::string_view WhyNoReplica(const ScheduleView& view, const StoreInfo& store,
                              uint64_t region_bytes) {
  if (const std::string_view why = WhyNothing(view, store); !why.empty()) return why;
  if (store.settings.region_weight <= 0) return "of weight 0";
  if (store.IsFull()) return "full";
  if (store.stats.is_busy()) return "busy";
  const uint32_t snapshots = store.stats.sending_snap_count() + store.stats.receiving_snap_count() +
                             store.stats.applying_snap_count();
  if (snapshots >= kManySnapshots) return "busy with snapshots";
  const StoreInfluence& coming = view.InfluenceOn(store.id());
  const ReplicaConfig& limits = view.config().replica;
  const bool is_enough = IsNearlyEmpty(region_bytes)
                             ? coming.adding_empty >= limits.max_adding_empty_per_store
                             : coming.adding >= limits.max_adding_per_store;
  return is_enough ? "receiving the maximum number of replicas" : "";
}

std::string_view WhyNoLeader(const ScheduleView& view, const StoreInfo& store) {
  if (const std::string_view why = WhyNothing(view, store); !why.empty()) return why;
  // For a replica it is still better than none.
  if (store.is_outlier) return "an outlier in health";
  if (store.is_slow) return "slow";
  return store.settings.leader_weight <= 0 ? "of weight 0" : "";
}

bool Matches(const StoreInfo& store, const steering::v1::PlacementRule& rule) {
  return std::all_of(rule.constraints().begin(), rule.constraints().end(),
                     [&store](const auto& constraint) { return Satisfies(store, constraint); });
}

bool MayLead(const ScheduleView& view, const RegionInfo& region, const metapb::Peer& peer,
             LeaderRules rules) {
  const PeerId id(peer.id());
  const StoreInfo* const store = view.Store(StoreId(peer.store_id()));
  return store != nullptr && peer.role() == metapb::Voter && !region.IsPending(id) &&
         !region.IsDown(id) && WhyNoLeader(view, *store).empty() &&
         (rules == LeaderRules::kIgnore || RulesLetLead(view, region, *store));
}

bool IsLeftForFull(const StoreInfo& from, const StoreInfo& to) {
  return to.IsFull() && !from.IsFull();
}

bool RulesLetLead(const ScheduleView& view, const RegionInfo& region, const StoreInfo& store) {
  const RuleList& rules = view.directives.rules.At(region.start());
  const bool is_chosen = std::any_of(rules.begin(), rules.end(), [](const PlacementRule& rule) {
    return rule.role() == PlacementRule::LEADER;
  });
  const auto role = is_chosen ? PlacementRule::LEADER : PlacementRule::VOTER;
  return std::any_of(rules.begin(), rules.end(), [&store, role](const PlacementRule& rule) {
    return rule.role() == role && Matches(store, rule);
  });
}

bool IsGone(const ScheduleView& view, const RegionInfo& region, const metapb::Peer& peer) {
  const StoreInfo* const store = view.Store(StoreId(peer.store_id()));
  if (store == nullptr || store->IsLost(view.now())) return true;
  return std::chrono::seconds(region.DownSeconds(PeerId(peer.id()))) >= store->down_after;
}

bool IsDrained(const ScheduleView& view, const RegionInfo& region, const metapb::Peer& peer) {
  const StoreInfo* const store = view.Store(StoreId(peer.store_id()));
  return store != nullptr && store->IsRemoving() && TroubleOf(view, region, peer) < 2;
}

int TroubleOf(const ScheduleView& view, const RegionInfo& region, const metapb::Peer& peer) {
  const StoreInfo* const store = view.Store(StoreId(peer.store_id()));
  const PeerId id(peer.id());
  if (store == nullptr || !store->IsAlive(view.now()) || region.IsDown(id)) return 2;
  return region.IsPending(id) ? 1 : 0;
}

std::string Refusals::ToString() const {
  if (stores_.empty()) return "there are no stores";
  std::string text;
  for (const auto& [reason, count] : stores_) {
    absl::StrAppend(&text, text.empty() ? "" : ", ", count, count == 1 ? " is " : " are ",
                    ToAbsl(reason));
  }
  return text;
}

double LeaderStep(const StoreInfo& store) {
  return 1 / std::max(store.settings.leader_weight, kMinWeight);
}

double LeaderScore(const ScheduleView& view, const StoreInfo& store) {
  const int leaders =
      view.cluster.regions.LeaderCount(store.id()) + view.InfluenceOn(store.id()).leaders;
  return leaders * LeaderStep(store);
}

double RegionStep(const StoreInfo& store, int64_t cost) {
  return static_cast<double>(cost) * Crowding(store) /
         std::max(store.settings.region_weight, kMinWeight);
}

double RegionScore(const ScheduleView& view, const StoreInfo& store) {
  const StoreInfluence& coming = view.InfluenceOn(store.id());
  const StoreRegions& regions = view.cluster.regions.On(store.id());
  const auto peers = static_cast<int64_t>(regions.led.size() + regions.followed.size());
  const auto bytes = static_cast<int64_t>(regions.bytes) + coming.bytes;
  return RegionStep(store, bytes + static_cast<int64_t>(kMiB) * (peers + coming.peers));
}

}  // namespace flotilla::pd
