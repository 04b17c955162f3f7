// The one judgement of a region's health. PD's metrics, and with them the alerts, `flotilla status`
// and the console all go by it.
#ifndef FLOTILLA_COMMON_PDCLIENT_REGION_HEALTH_H_
#define FLOTILLA_COMMON_PDCLIENT_REGION_HEALTH_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "common/env/clock.h"
#include "common/pdclient/majority.h"
#include "tikv/metapb.pb.h"

namespace flotilla {

// Stores ping PD twice a second.
inline constexpr env::Duration kStoreUnreachableAfter = std::chrono::seconds(2);

// One broken link proves nothing, so a store is down only if PD misses its pings and a second
// witness does not reach it either. PD asks the other stores, and a client checks by itself.
// `ping_age` is unset if PD has no ping of the store.
inline bool IsStoreDown(std::optional<env::Duration> ping_age, bool is_reached) {
  return !is_reached && ping_age.value_or(kStoreUnreachableAfter) >= kStoreUnreachableAfter;
}

inline int64_t CountVoters(const metapb::Region& region) {
  return std::ranges::count_if(
      region.peers(), [](const metapb::Peer& peer) { return peer.role() != metapb::Learner; });
}

// What PD's leader has recorded of a region.
struct RegionRecord {
  const metapb::Region& meta;
  // 0: no leader has reported.
  uint64_t leader_store = 0;
  // Replicas that the leader reports as down or pending.
  int64_t lagging_replicas = 0;
  // By the placement rules.
  int64_t wanted_voters = 0;
};

struct RegionHealth {
  enum class Service { kServes, kNoMajority, kLeaderUnknown, kLeaderDown };

  Service service = Service::kServes;
  bool has_too_few_replicas = false;
  bool has_lagging_replica = false;
};

// `running` is a set of the ids of the stores that are not down.
template <typename StoreIds>
RegionHealth JudgeRegion(const RegionRecord& region, const StoreIds& running) {
  using enum RegionHealth::Service;
  RegionHealth health;
  const auto runs = [&](const metapb::Peer& peer) { return running.contains(peer.store_id()); };
  if (!HasMajority(region.meta, runs)) {
    health.service = kNoMajority;
  } else if (region.leader_store == 0) {
    health.service = kLeaderUnknown;
  } else if (!running.contains(region.leader_store)) {
    health.service = kLeaderDown;
  }
  // Until a leader has reported, PD's list of the replicas may be out of date.
  health.has_too_few_replicas =
      region.leader_store != 0 && CountVoters(region.meta) < region.wanted_voters;
  health.has_lagging_replica = region.lagging_replicas > 0;
  return health;
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_PDCLIENT_REGION_HEALTH_H_
