#include "pd/schedule/placement/store_filter.h"

#include <algorithm>
#include <chrono>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/pdclient/quarantine.h"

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
  if (store.has_failed) return "failing";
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

}  // namespace

Room RoomOn(const ScheduleView& view, const StoreInfo& store, double kept_free) {
  if (store.stats.capacity() == 0) return {HUGE_VAL, HUGE_VAL};
  const StoreRegions& regions = view.cluster.regions.On(store.id());
  const StoreInfluence& coming = view.InfluenceOn(store.id());
  const double room = static_cast<double>(store.stats.available()) -
                      kept_free * static_cast<double>(store.stats.capacity());
  const int64_t gained = std::max(regions.arriving, regions.gained - store.measured.gained);
  const int64_t given = regions.given - store.measured.given;
  return {.least = room - static_cast<double>(gained + coming.incoming_bytes),
          .most = room + static_cast<double>(given - regions.arriving - coming.bytes)};
}

bool FillsDisk(const ScheduleView& view, const StoreInfo& store, double share) {
  return RegionCostOn(view, store.id()) >= share * static_cast<double>(store.stats.capacity());
}

Obstacle WhyNoReplica(const ScheduleView& view, const StoreInfo& store, uint64_t bytes,
                      double kept_free) {
  const env::Instant now = view.now();
  const std::string_view away = WhyNothing(view, store);
  if (store.IsLost(now) || store.IsDisconnected(now) || store.settings.cordoned) return {away};
  if (store.settings.region_weight <= 0) return {"of weight 0"};
  if (store.IsFull()) return {"full"};
  const Room room = RoomOn(view, store, kept_free);
  if (room.most < static_cast<double>(bytes)) return {"nearly full"};
  // It may be restarting, or not have found this leader of PD yet.
  if (!away.empty()) return Obstacle::Brief(away);
  if (room.least < static_cast<double>(bytes)) return Obstacle::Brief("nearly full");
  if (store.stats.is_busy()) return Obstacle::Brief("busy");
  const uint32_t snapshots = store.stats.sending_snap_count() + store.stats.receiving_snap_count() +
                             store.stats.applying_snap_count();
  if (snapshots >= kManySnapshots) return Obstacle::Brief("busy with snapshots");
  const StoreInfluence& coming = view.InfluenceOn(store.id());
  const ReplicaConfig& limits = view.config().replica;
  const bool is_enough = IsNearlyEmpty(bytes)
                             ? coming.adding_empty >= limits.max_adding_empty_per_store
                             : coming.adding >= limits.max_adding_per_store;
  if (is_enough) return Obstacle::Brief("receiving the maximum number of replicas");
  return coming.adds_left > 0 ? Obstacle()
                              : Obstacle::Brief("at the limit of replicas added per minute");
}

bool CanSend(const ScheduleView& view, const RegionInfo& region) {
  return IsNearlyEmpty(region.approximate_bytes) ||
         view.InfluenceOn(region.leader_store()).sending <
             view.config().replica.max_sending_per_store;
}

std::string_view WhyNoLeader(const ScheduleView& view, const StoreInfo& store) {
  if (const std::string_view why = WhyNothing(view, store); !why.empty()) return why;
  // For a replica it is still better than none.
  if (store.is_outlier) return "an outlier in health";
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
         !region.IsDown(id) && !IsQuarantined(peer) && WhyNoLeader(view, *store).empty() &&
         !FailsRegion(view, region, store->id()) &&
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
  // An unfinished copy is not worth waiting for.
  if (peer.role() == metapb::Learner && store->IsDisconnected(view.now()) &&
      !store->IsReachedByPeers(view.now()) &&
      std::ranges::count(view.directives.rules.At(region.start()), PlacementRule::LEARNER,
                         &PlacementRule::role) == 0) {
    return true;
  }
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
  return region.IsPending(id) || IsQuarantined(peer) || FailsRegion(view, region, store->id()) ? 1
                                                                                               : 0;
}

bool FailsRegion(const ScheduleView& view, const RegionInfo& region, StoreId id) {
  const StoreInfo* const store = view.Store(id);
  return store != nullptr &&
         (store->IsUnreachable(view.now()) || store->FailsLeaderOn(region.leader_store()));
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

double RegionCostOn(const ScheduleView& view, StoreId store) {
  const StoreInfluence& coming = view.InfluenceOn(store);
  const StoreRegions& regions = view.cluster.regions.On(store);
  const auto peers = static_cast<int64_t>(regions.led.size() + regions.followed.size());
  const auto bytes = static_cast<int64_t>(regions.bytes) + coming.bytes;
  return static_cast<double>(bytes + static_cast<int64_t>(kMiB) * (peers + coming.peers));
}

double RegionWeight(const StoreInfo& store) {
  return std::max(store.settings.region_weight, kMinWeight);
}

double RegionScore(const ScheduleView& view, const StoreInfo& store) {
  return RegionCostOn(view, store.id()) / RegionWeight(store);
}

}  // namespace flotilla::pd
