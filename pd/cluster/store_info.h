// What PD knows about one store: what it registered, its last heartbeat, and how many regions and
// leaders the region heartbeats put there.
#ifndef FLOTILLA_PD_CLUSTER_STORE_INFO_H_
#define FLOTILLA_PD_CLUSTER_STORE_INFO_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "common/base/ids.h"
#include "common/env/clock.h"
#include "common/pdclient/region_health.h"
#include "flotilla/steering.pb.h"
#include "tikv/metapb.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::pd {

// A store without a heartbeat for this long gets no new replicas and no leaders.
inline constexpr env::Duration kStoreDisconnectedAfter = std::chrono::seconds(20);
// If a ping is overdue, PD starts no operator of its own toward the store: that is about when the
// leaders of a failed store are replaced, which makes it look idle. After kStoreUnreachableAfter,
// PD also refuses administrators' operators, and cancels transfers of leaders.
inline constexpr env::Duration kPingOverdueAfter = std::chrono::milliseconds(1100);
// By default, a store without a heartbeat for this long is considered lost: its replicas are
// recreated elsewhere.
inline constexpr env::Duration kStoreDownAfter = std::chrono::minutes(30);

using Labels = absl::btree_map<std::string, std::string>;

// What an operator set for a store, with the defaults filled in; PD keeps it.
struct StoreSettings {
  // Shares of leaders and of data in proportion to those of other stores; with 0 it gets none.
  double leader_weight = 1;
  double region_weight = 1;
  // Gets no new replicas and leaders, and keeps what it has.
  bool cordoned = false;
  // A tombstone that the HTTP API does not list.
  bool hidden = false;
  // Over those that the store registers with; an empty value hides one.
  Labels labels;
};

inline StoreSettings FromProto(const steering::v1::StoreSettings& from) {
  StoreSettings settings;
  if (from.has_leader_weight()) settings.leader_weight = from.leader_weight();
  if (from.has_region_weight()) settings.region_weight = from.region_weight();
  settings.cordoned = from.cordoned();
  settings.hidden = from.hidden();
  settings.labels.insert(from.labels().begin(), from.labels().end());
  return settings;
}

inline steering::v1::StoreSettings ToProto(uint64_t store, const StoreSettings& from) {
  steering::v1::StoreSettings settings;
  settings.set_store_id(store);
  settings.set_leader_weight(from.leader_weight);
  settings.set_region_weight(from.region_weight);
  settings.set_cordoned(from.cordoned);
  settings.set_hidden(from.hidden);
  for (const auto& [name, value] : from.labels) (*settings.mutable_labels())[name] = value;
  return settings;
}

// The bytes that moves had brought to a store and taken from it at some time (StoreRegions).
struct MovedBytes {
  int64_t gained = 0;
  int64_t given = 0;
};

struct StoreInfo {
  metapb::Store meta;
  StoreSettings settings;
  // Those that count, made of both.
  Labels labels;
  pdpb::StoreStats stats;
  // As of the last heartbeat, and of the one before. Only the latter are sure to show in `stats`.
  MovedBytes reported;
  MovedBytes measured;
  // Received in this leadership; none until the store's first heartbeat.
  std::optional<env::Instant> last_heartbeat;
  int64_t last_heartbeat_wall_ms = 0;
  // None until the store's first ping in this leadership.
  std::optional<env::Instant> last_ping;
  // When this leadership began to know the store: silence is counted from here at the earliest.
  env::Instant known_since;
  env::Duration down_after = kStoreDownAfter;
  // The store holds no keys of the keyspaces in this version of keyspace::v1::DeletedKeyspaces.
  uint64_t purged_version = 0;
  // The last one that it reported (store_registry.proto); 0: none yet.
  uint64_t safe_ts = 0;
  // It must not lead, because it is or was much worse than its peers (health.h).
  bool is_outlier = false;
  // The health report has a failure of the store itself, or of its links to these stores.
  bool has_failed = false;
  std::vector<StoreId> broken_links;
  bool FailsLeaderOn(StoreId leader) const {
    return has_failed || std::ranges::count(broken_links, leader) > 0;
  }
  // When another store last reached it while PD missed its pings.
  std::optional<env::Instant> reached_by_peer;

  StoreId id() const { return StoreId(meta.id()); }
  // Empty: it has none of that name.
  std::string_view Label(const std::string& name) const {
    // Among a few labels, this is faster than a search.
    for (const auto& [key, value] : labels) {
      if (key == name) return value;
    }
    return {};
  }

  env::Duration SilentFor(env::Instant now) const {
    return now - last_heartbeat.value_or(known_since);
  }
  // As shown to users: no heartbeat for long. Right after PD's leader changed a store that has not
  // reported yet is as it was before; it gets no replicas and leaders until it does.
  bool IsDisconnected(env::Instant now) const { return SilentFor(now) >= kStoreDisconnectedAfter; }
  // Zero before its first ping, because stores need a few seconds to find a new leader of PD.
  env::Duration PingAge(env::Instant now) const { return now - last_ping.value_or(now); }
  bool IsUnreachable(env::Instant now) const { return PingAge(now) >= kStoreUnreachableAfter; }
  // Unlike PingAge, this also counts the time before its first ping.
  env::Duration MissedFor(env::Instant now) const { return now - last_ping.value_or(known_since); }
  bool IsReachedByPeers(env::Instant now) const {
    return reached_by_peer.has_value() && now - *reached_by_peer < kStoreUnreachableAfter;
  }
  // Does it still serve its replicas? A draining store does.
  bool IsAlive(env::Instant now) const {
    return last_heartbeat.has_value() && SilentFor(now) < kStoreDisconnectedAfter &&
           (IsRemoving() || !IsLost(now));
  }
  // May it get replicas and leaders?
  bool IsServing(env::Instant now) const { return IsAlive(now) && !IsLost(now); }
  // Has its disk no room for more data? Stores do not count their reserve as available.
  bool IsFull() const { return stats.capacity() > 0 && stats.available() == 0; }
  bool IsTombstone() const { return meta.state() == metapb::Tombstone; }
  // Does an operator want it to be drained? It still serves what it has.
  bool IsRemoving() const {
    return meta.state() == metapb::Offline && !meta.physically_destroyed();
  }
  // Must its replicas be made elsewhere?
  bool IsLost(env::Instant now) const {
    return meta.state() != metapb::Up ||
           std::min(SilentFor(now), now - reached_by_peer.value_or(known_since)) >= down_after;
  }
};

using StoreMap = absl::btree_map<StoreId, StoreInfo>;

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_STORE_INFO_H_
