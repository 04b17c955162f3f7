// The stores of a simulated cluster, as PD meets them: what the leaders of their regions report,
// and how they carry out what PD tells them. Data are numbers; snapshots take the time that the
// stores' network needs for them.
//
// Not thread-safe.
#ifndef FLOTILLA_TESTS_PD_SCALE_FLEET_H_
#define FLOTILLA_TESTS_PD_SCALE_FLEET_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/any_invocable.h"
#include "common/base/units.h"
#include "common/env/clock.h"
#include "common/env/random.h"
#include "pd/cluster/heartbeat_streams.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::pd {

// As stores have it, if nothing else is configured.
inline constexpr env::Duration kRegionReportInterval = std::chrono::minutes(1);
inline constexpr env::Duration kStoreReportInterval = std::chrono::seconds(10);
// How often a fleet is looked after.
inline constexpr env::Duration kFleetStep = std::chrono::milliseconds(100);

// What a store can do.
struct StoreSpeed {
  // That it sends, and that it receives, for snapshots.
  uint64_t bytes_a_second = 100 << 20;
  // Leaders that it gains or loses, one after the other.
  uint64_t transfers_a_second = 1000;
};

// One stream for all stores: instructions name the peer that they are for.
class Instructions final : public HeartbeatSink {
 public:
  void Send(pdpb::RegionHeartbeatResponse told) override { told_.push_back(std::move(told)); }
  void Acknowledge() override {}
  void Close(absl::Status) override {}
  std::vector<pdpb::RegionHeartbeatResponse> Take() { return std::exchange(told_, {}); }

 private:
  std::vector<pdpb::RegionHeartbeatResponse> told_;
};

class Fleet {
 public:
  // What the leader reports is all that is known of a region.
  using Region = pdpb::RegionHeartbeatRequest;
  // Fetches `count` ids from PD, as AllocID does, and returns the first one.
  using AllocateIds = absl::AnyInvocable<uint64_t(uint32_t count)>;

  // `cluster_id` is told in reports.
  Fleet(uint64_t cluster_id, const StoreSpeed& speed, AllocateIds allocate_ids);

  // The next store, from 1 on. `zone` may be empty.
  void AddStore(std::string zone, uint64_t capacity = 4096 * kGiB);
  // Its leader is the first peer. It is reported at the next opportunity.
  void AddRegion(const metapb::Region& region, uint64_t bytes, bool is_hot = false);
  // Each report of a store then has the free space of the time of its previous one.
  void DelayStatistics() { has_late_statistics_ = true; }

  // --- What happens -----------------------------------------------------------------------------
  // The stores answer nobody any more; where one led, the next voter that lives leads.
  void Kill(const std::vector<uint64_t>& stores, env::Instant now);
  void Revive(const std::vector<uint64_t>& stores, env::Instant now);
  // These stores have new streams to PD, and report all regions that they lead.
  void Reconnect(const absl::flat_hash_set<uint64_t>& stores);
  // Each region is led by the one of its stores that has the lowest id.
  void CrowdLeaders();
  // So many regions, picked at random among those of the beginning, have grown and split: new data
  // come at the ends of their ranges.
  void Grow(size_t count, env::Random& random);
  // Carries out what PD told the leader of a region. What is out of date is ignored.
  void Obey(const pdpb::RegionHeartbeatResponse& told, env::Instant now);
  // Time goes on by kFleetStep.
  void Step(env::Instant now);

  // --- What PD hears ----------------------------------------------------------------------------
  // At most `limit` of the RegionHeartbeatRequests that are due, as they go over the wire.
  std::vector<std::string> TakeRegionReports(size_t limit, env::Instant now);
  std::vector<pdpb::StoreStats> TakeStoreReports();

  // --- What is true -----------------------------------------------------------------------------
  const std::deque<Region>& regions() const { return regions_; }
  const Region& RegionAt(uint64_t id) const { return *by_id_.at(id); }
  // Includes the replicas whose snapshots are on their way.
  uint64_t BytesOn(uint64_t store) const { return StoreAt(store).bytes; }
  size_t region_count() const { return regions_.size(); }
  bool IsAlive(uint64_t store) const { return !StoreAt(store).died.has_value(); }
  // Replicas with data that were made on these stores, the last one included.
  uint64_t ReplicasMadeOn(uint64_t first_store, uint64_t last_store) const;
  struct Health {
    // Regions that have not exactly three voters on stores that live, caught up.
    uint64_t incomplete = 0;
    // Regions with two replicas in one zone.
    uint64_t together = 0;
  };
  Health Check() const;

 private:
  struct Store {
    std::string zone;
    std::optional<env::Instant> died;
    // Until then its network is busy with snapshots.
    env::Instant sends_until;
    env::Instant receives_until;
    // Until then it is busy with transfers of leaders.
    env::Instant elects_until;
    uint64_t replicas_made = 0;
    uint64_t capacity = 0;
    uint64_t bytes = 0;
    // The part of `bytes` that is not on the disk yet.
    uint64_t arriving_bytes = 0;
    std::optional<uint64_t> earlier_use;
  };

  Store& StoreAt(uint64_t id) { return stores_[id - 1]; }
  const Store& StoreAt(uint64_t id) const { return stores_[id - 1]; }
  Region& Insert(Region region);
  void AddLearner(Region& region, const metapb::Peer& learner, env::Instant now);
  void EndSnapshot(Region& region, uint64_t peer);
  void TransferLeader(Region& region, const metapb::Peer& to, env::Instant now);
  void Split(Region& region, const std::vector<std::string>& keys);
  void FillDownPeers(Region& region, env::Instant now) const;

  const uint64_t cluster_id_;
  const StoreSpeed speed_;
  AllocateIds allocate_ids_;
  std::vector<Store> stores_;
  bool has_dead_ = false;
  bool has_late_statistics_ = false;
  std::deque<Region> regions_;
  size_t first_regions_ = 0;  // Those that were there before any split.
  absl::flat_hash_map<uint64_t, Region*> by_id_;
  // By the step of the interval in which they report by themselves.
  std::vector<std::vector<Region*>> turns_;
  std::deque<Region*> due_;
  size_t step_ = 0;
  // Learners by when they will have their data.
  std::multimap<env::Instant, std::pair<Region*, uint64_t>> arrivals_;
  // Next leaders by when they will be elected, and the regions that wait for them.
  std::multimap<env::Instant, std::pair<Region*, metapb::Peer>> elections_;
  absl::flat_hash_set<const Region*> electing_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_TESTS_PD_SCALE_FLEET_H_
