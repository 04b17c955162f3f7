#include "tests/pd/scale/fleet.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "common/base/check.h"
#include "common/base/units.h"
#include "tests/pd/member_change.h"

namespace flotilla::pd {
namespace {

constexpr size_t kRegionTurns = kRegionReportInterval / kFleetStep;
constexpr size_t kStoreTurns = kStoreReportInterval / kFleetStep;
constexpr size_t kVoters = 3;
// A snapshot is made and taken in, however small it is; several at a time.
constexpr env::Duration kSnapshotLatency = std::chrono::milliseconds(200);

}  // namespace

Fleet::Fleet(uint64_t cluster_id, const StoreSpeed& speed, AllocateIds allocate_ids)
    : cluster_id_(cluster_id),
      speed_(speed),
      allocate_ids_(std::move(allocate_ids)),
      turns_(kRegionTurns) {}

void Fleet::AddStore(std::string zone, uint64_t capacity) {
  stores_.emplace_back().zone = std::move(zone);
  stores_.back().capacity = capacity;
}

Fleet::Region& Fleet::Insert(Region region) {
  Region& stored = regions_.emplace_back(std::move(region));
  const uint64_t id = stored.region().id();
  CHECK(by_id_.emplace(id, &stored).second) << "region " << id << " twice";
  for (const metapb::Peer& peer : stored.region().peers())
    StoreAt(peer.store_id()).bytes += stored.approximate_size();
  turns_[regions_.size() % kRegionTurns].push_back(&stored);
  due_.push_back(&stored);
  return stored;
}

void Fleet::AddRegion(const metapb::Region& meta, uint64_t bytes, bool is_hot) {
  Region region;
  region.mutable_header()->set_cluster_id(cluster_id_);
  *region.mutable_region() = meta;
  *region.mutable_leader() = meta.peers(0);
  region.set_term(6);
  region.set_approximate_size(bytes);
  region.set_approximate_keys(bytes / 100);
  region.set_bytes_written(600 * (is_hot ? kMiB : kKiB));
  region.set_keys_written(6000);
  region.mutable_interval()->set_end_timestamp(
      static_cast<uint64_t>(env::Seconds(kRegionReportInterval)));
  Insert(std::move(region));
  first_regions_ = regions_.size();
}

void Fleet::Kill(const std::vector<uint64_t>& stores, env::Instant now) {
  for (const uint64_t store : stores) StoreAt(store).died = now;
  has_dead_ = true;
  for (Region& region : regions_) {
    if (IsAlive(region.leader().store_id())) continue;
    for (const metapb::Peer& peer : region.region().peers()) {
      if (peer.role() == metapb::Voter && IsAlive(peer.store_id())) *region.mutable_leader() = peer;
    }
    region.set_term(region.term() + 1);
    due_.push_back(&region);
  }
}

void Fleet::Revive(const std::vector<uint64_t>& stores, env::Instant now) {
  for (const uint64_t store : stores) StoreAt(store).died.reset();
  for (Region& region : regions_) {
    if (!region.down_peers().empty()) due_.push_back(&region);
    for (const metapb::Peer& peer : region.pending_peers()) {
      if (std::ranges::count(stores, peer.store_id()) > 0)
        arrivals_.emplace(now, std::pair(&region, peer.id()));
    }
  }
}

void Fleet::Reconnect(const absl::flat_hash_set<uint64_t>& stores) {
  for (Region& region : regions_) {
    if (stores.contains(region.leader().store_id())) due_.push_back(&region);
  }
}

void Fleet::CrowdLeaders() {
  for (Region& region : regions_) {
    const auto& peers = region.region().peers();
    *region.mutable_leader() =
        *std::min_element(peers.begin(), peers.end(),
                          [](const auto& a, const auto& b) { return a.store_id() < b.store_id(); });
    region.set_term(region.term() + 1);
    due_.push_back(&region);
  }
}

void Fleet::Grow(size_t count, env::Random& random) {
  CHECK(first_regions_ > 1);
  for (size_t i = 0; i < count; ++i) {
    // The first region begins without a key to which something could be added.
    Region& region = regions_[1 + random.Uniform(first_regions_ - 1)];
    Split(region, {region.region().start_key() + "m"});
  }
}

void Fleet::Split(Region& region, const std::vector<std::string>& keys) {
  const uint64_t version = region.region().region_epoch().version() + keys.size();
  region.mutable_region()->mutable_region_epoch()->set_version(version);
  for (const std::string& key : keys) {
    CHECK(key > region.region().start_key());
    // What lies before the key goes to a new region, on the same stores.
    Region piece = region;
    metapb::Region& meta = *piece.mutable_region();
    const uint64_t first_id = allocate_ids_(1 + static_cast<uint32_t>(meta.peers_size()));
    meta.set_id(first_id);
    meta.set_end_key(key);
    for (int i = 0; i < meta.peers_size(); ++i) {
      metapb::Peer& peer = *meta.mutable_peers(i);
      peer.set_id(first_id + 1 + static_cast<uint64_t>(i));
      if (peer.store_id() == region.leader().store_id()) *piece.mutable_leader() = peer;
    }
    piece.clear_pending_peers();
    region.mutable_region()->set_start_key(key);
    Insert(std::move(piece));
  }
  due_.push_back(&region);
}

void Fleet::AddLearner(Region& region, const metapb::Peer& learner, env::Instant now) {
  *region.add_pending_peers() = learner;
  StoreAt(learner.store_id()).bytes += region.approximate_size();
  StoreAt(learner.store_id()).arriving_bytes += region.approximate_size();
  // On a dead store it waits for ever.
  if (!IsAlive(learner.store_id())) return;
  Store& from = StoreAt(region.leader().store_id());
  Store& to = StoreAt(learner.store_id());
  const double seconds =
      static_cast<double>(region.approximate_size()) / static_cast<double>(speed_.bytes_a_second);
  const auto time =
      std::chrono::duration_cast<env::Duration>(std::chrono::duration<double>(seconds));
  // A store that waits for a busy partner serves its other partners meanwhile.
  from.sends_until = std::max(now, from.sends_until) + time;
  to.receives_until = std::max(now, to.receives_until) + time;
  const env::Instant end = std::max(from.sends_until, to.receives_until);
  to.replicas_made += region.approximate_size() > 0;
  arrivals_.emplace(end + kSnapshotLatency, std::pair(&region, learner.id()));
}

void Fleet::EndSnapshot(Region& region, uint64_t peer) {
  auto& pending = *region.mutable_pending_peers();
  const auto it = std::find_if(pending.begin(), pending.end(),
                               [peer](const metapb::Peer& one) { return one.id() == peer; });
  if (it == pending.end()) return;
  StoreAt(it->store_id()).arriving_bytes -= region.approximate_size();
  pending.erase(it);
}

void Fleet::TransferLeader(Region& region, const metapb::Peer& to, env::Instant now) {
  // PD may not know yet that its store is dead: the leader stays. Or it asks again.
  if (!IsAlive(to.store_id()) || !electing_.insert(&region).second) return;
  Store& old_store = StoreAt(region.leader().store_id());
  Store& new_store = StoreAt(to.store_id());
  const env::Instant end = std::max({now, old_store.elects_until, new_store.elects_until}) +
                           env::Duration(std::chrono::seconds(1)) / speed_.transfers_a_second;
  old_store.elects_until = end;
  new_store.elects_until = end;
  elections_.emplace(end, std::pair(&region, to));
}

void Fleet::Obey(const pdpb::RegionHeartbeatResponse& told, env::Instant now) {
  const auto found = by_id_.find(told.region_id());
  CHECK(found != by_id_.end()) << "PD speaks of region " << told.region_id();
  CHECK(!told.has_merge()) << "regions are not merged here: schedule.merge-regions is false";
  Region& region = *found->second;
  const metapb::RegionEpoch& epoch = region.region().region_epoch();
  if (told.region_epoch().version() != epoch.version() ||
      told.region_epoch().conf_ver() != epoch.conf_ver() ||
      told.target_peer().id() != region.leader().id() || !IsAlive(region.leader().store_id())) {
    return;
  }
  if (told.has_split_region()) {
    Split(region, {told.split_region().keys().begin(), told.split_region().keys().end()});
    return;
  }
  if (told.has_transfer_leader()) {
    TransferLeader(region, told.transfer_leader().peer(), now);
    return;
  }
  const pdpb::ChangePeer& change = told.change_peer();
  if (change.change_type() == eraftpb::AddLearnerNode) {
    const auto& peers = region.region().peers();
    // Told again, while it catches up.
    if (std::any_of(peers.begin(), peers.end(), [&change](const metapb::Peer& peer) {
          return peer.id() == change.peer().id();
        })) {
      return;
    }
    AddLearner(region, change.peer(), now);
  } else if (change.change_type() == eraftpb::RemoveNode) {
    EndSnapshot(region, change.peer().id());
    StoreAt(change.peer().store_id()).bytes -= region.approximate_size();
  }
  ChangeMembers(*region.mutable_region(), told);
  due_.push_back(&region);
}

void Fleet::Step(env::Instant now) {
  ++step_;
  const std::vector<Region*>& turn = turns_[step_ % kRegionTurns];
  due_.insert(due_.end(), turn.begin(), turn.end());
  while (!arrivals_.empty() && arrivals_.begin()->first <= now) {
    const auto [region, peer] = arrivals_.begin()->second;
    arrivals_.erase(arrivals_.begin());
    EndSnapshot(*region, peer);
    due_.push_back(region);
  }
  while (!elections_.empty() && elections_.begin()->first <= now) {
    const auto [region, peer] = elections_.begin()->second;
    elections_.erase(elections_.begin());
    electing_.erase(region);
    const bool votes =
        std::ranges::any_of(region->region().peers(), [id = peer.id()](const auto& one) {
          return one.id() == id && one.role() == metapb::Voter;
        });
    if (!votes || !IsAlive(peer.store_id())) continue;
    *region->mutable_leader() = peer;
    region->set_term(region->term() + 1);
    due_.push_back(region);
  }
}

void Fleet::FillDownPeers(Region& region, env::Instant now) const {
  region.clear_down_peers();
  for (const metapb::Peer& peer : region.region().peers()) {
    const Store& store = StoreAt(peer.store_id());
    if (!store.died.has_value()) continue;
    pdpb::PeerStats* const stats = region.add_down_peers();
    *stats->mutable_peer() = peer;
    stats->set_down_seconds(static_cast<uint64_t>(env::Seconds(now - *store.died)));
  }
}

std::vector<std::string> Fleet::TakeRegionReports(size_t limit, env::Instant now) {
  std::vector<std::string> reports;
  while (!due_.empty() && reports.size() < limit) {
    Region& region = *due_.front();
    due_.pop_front();
    if (has_dead_) FillDownPeers(region, now);
    reports.push_back(region.SerializeAsString());
  }
  return reports;
}

std::vector<pdpb::StoreStats> Fleet::TakeStoreReports() {
  std::vector<pdpb::StoreStats> reports;
  for (size_t i = step_ % kStoreTurns; i < stores_.size(); i += kStoreTurns) {
    if (stores_[i].died.has_value()) continue;
    pdpb::StoreStats& stats = reports.emplace_back();
    stats.set_store_id(i + 1);
    Store& store = stores_[i];
    uint64_t used = store.bytes - store.arriving_bytes;
    if (has_late_statistics_) used = std::exchange(store.earlier_use, used).value_or(used);
    stats.set_capacity(store.capacity);
    stats.set_available(store.capacity - std::min(used, store.capacity));
  }
  return reports;
}

uint64_t Fleet::ReplicasMadeOn(uint64_t first_store, uint64_t last_store) const {
  uint64_t made = 0;
  for (uint64_t id = first_store; id <= last_store; ++id) made += StoreAt(id).replicas_made;
  return made;
}

Fleet::Health Fleet::Check() const {
  Health health;
  for (const Region& region : regions_) {
    size_t sound = 0;
    size_t placed = 0;
    std::set<std::string_view> zones;
    for (const metapb::Peer& peer : region.region().peers()) {
      sound += peer.role() == metapb::Voter && IsAlive(peer.store_id());
      const std::string_view zone = StoreAt(peer.store_id()).zone;
      if (zone.empty()) continue;
      ++placed;
      zones.insert(zone);
    }
    const bool is_complete = sound == kVoters && region.region().peers_size() == kVoters &&
                             region.pending_peers().empty();
    health.incomplete += !is_complete;
    health.together += zones.size() < placed;
  }
  return health;
}

}  // namespace flotilla::pd
