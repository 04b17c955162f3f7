// The PD of the fake cluster.
#include <iterator>
#include <map>
#include <utility>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "flotilla/gc.pb.h"
#include "flotilla/keyspace.pb.h"
#include "flotilla/recovery.pb.h"
#include "tests/client/fake/fake_cluster.h"
#include "tests/client/fake/fake_steering.h"

namespace flotilla::client::testing {
namespace {

// PD's has 1,000.
constexpr int kKeyspacesPerPage = 2;

template <typename T>
const T& As(const google::protobuf::Message& message) {
  return dynamic_cast<const T&>(message);
}
template <typename T>
T* As(google::protobuf::Message* message) {
  return dynamic_cast<T*>(message);
}

}  // namespace

metapb::Region FakeCluster::Encoded(const metapb::Region& region) const {
  metapb::Region encoded = region;
  encoded.set_start_key(codec_.ToRegionKey(region.start_key()));
  encoded.set_end_key(codec_.ToRegionKey(region.end_key()));
  return encoded;
}

std::string FakeCluster::DecodeRegionKey(const std::string& region_key) const {
  if (codec_.ToRegionKey(region_key) == region_key) return region_key;
  std::string_view rest = region_key;
  std::string key;
  // The position above all keys is not an encoding.
  return GetMemcomparable(rest, key) ? key : region_key;
}

pdpb::Region FakeCluster::PdRegion(const Region& region) const {
  pdpb::Region out;
  *out.mutable_region() = Encoded(region.meta);
  for (const metapb::Peer& peer : region.meta.peers()) {
    if (peer.store_id() == region.leader_store) *out.mutable_leader() = peer;
  }
  if (region.is_catching_up) *out.add_pending_peers() = *region.meta.peers().rbegin();
  return out;
}

void FakeCluster::SetCatchingUp(uint64_t region_id, bool is_catching_up) {
  MutexLock lock(mutex_);
  Find(region_id)->second.is_catching_up = is_catching_up;
}

absl::Status FakeCluster::CallPd(std::string_view method, const google::protobuf::Message& request,
                                 google::protobuf::Message* response) {
  FakeSteering* steering = nullptr;
  std::function<void()> before;
  {
    MutexLock lock(mutex_);
    ++pd_calls_[std::string(method)];
    if (const auto it = before_pd_.find(method); it != before_pd_.end()) {
      before = std::move(it->second);
      before_pd_.erase(it);
    }
  }
  if (before) before();
  {
    MutexLock lock(mutex_);
    if (!pd_errors_.empty()) {
      absl::Status error = pd_errors_.front();
      pd_errors_.pop_front();
      if (!error.ok()) return error;
    }
    steering = steering_;
  }
  if (method.starts_with("flotilla.steering")) {
    // It changes the cluster by the public methods.
    if (steering == nullptr) return absl::UnimplementedError(std::string(method));
    return steering->Call(method, request, response);
  }
  if (method.starts_with("flotilla.gc") || method.ends_with("GCBarrier")) {
    if (steering != nullptr && steering->on_gc) return steering->on_gc(method, request, response);
    if (method.ends_with("/GetStatus")) {
      As<gc::v1::GetStatusResponse>(response)->set_automatic(true);
      return absl::OkStatus();
    }
  }
  if (method == "flotilla.audit.v1.AuditLog/GetEntries") {
    if (steering == nullptr) return absl::UnimplementedError(std::string(method));
    steering->GetAuditEntries(As<audit::v1::GetEntriesRequest>(request),
                              As<audit::v1::GetEntriesResponse>(response));
    return absl::OkStatus();
  }
  if (method == "flotilla.backup.v1.BackupJobs/GetJobs") {
    if (steering == nullptr) return absl::UnimplementedError(std::string(method));
    response->CopyFrom(steering->backups);
    return absl::OkStatus();
  }
  // Every call is allowed, and no keyspace or cluster has had a predecessor.
  if (method.ends_with("/CheckCall") || method.ends_with("/GetSuccession")) return absl::OkStatus();
  if (method.starts_with("flotilla.membership")) {
    if (steering == nullptr) return absl::UnimplementedError(std::string(method));
    return steering->membership.Call(method, request, response);
  }
  MutexLock lock(mutex_);
  if (method == "pdpb.PD/ScanRegions") {
    return PdScanRegions(As<pdpb::ScanRegionsRequest>(request),
                         As<pdpb::ScanRegionsResponse>(response));
  }
  if (method.find("Region") != method.npos) return PdGetRegion(method, request, response);
  if (method.find("eyspace") != method.npos) return PdKeyspaces(method, request, response);
  return PdMembersAndStores(method, request, response);
}

absl::Status FakeCluster::PdGetRegion(std::string_view method,
                                      const google::protobuf::Message& request,
                                      google::protobuf::Message* response) {
  const Regions& regions = frozen_.empty() ? regions_ : frozen_;
  auto found = regions.end();
  if (method == "pdpb.PD/GetRegionByID") {
    const uint64_t id = As<pdpb::GetRegionByIDRequest>(request).region_id();
    for (auto it = regions.begin(); it != regions.end(); ++it) {
      if (it->second.meta.id() == id) found = it;
    }
  } else {
    const std::string key = DecodeRegionKey(As<pdpb::GetRegionRequest>(request).region_key());
    found = std::prev(regions.upper_bound(key));
    if (method == "pdpb.PD/GetPrevRegion") {
      found = found == regions.begin() ? regions.end() : std::prev(found);
    }
  }
  if (found == regions.end()) return absl::NotFoundError("no such region");
  const pdpb::Region region = PdRegion(found->second);
  auto* out = As<pdpb::GetRegionResponse>(response);
  *out->mutable_region() = region.region();
  *out->mutable_leader() = region.leader();
  *out->mutable_pending_peers() = region.pending_peers();
  return absl::OkStatus();
}

absl::Status FakeCluster::PdScanRegions(const pdpb::ScanRegionsRequest& request,
                                        pdpb::ScanRegionsResponse* response) {
  const std::string start = DecodeRegionKey(request.start_key());
  const std::string end = DecodeRegionKey(request.end_key());
  const KeyRange range{start, end};
  for (const auto& [first, region] : frozen_.empty() ? regions_ : frozen_) {
    if (request.limit() > 0 && response->regions_size() >= request.limit()) break;
    if (range.Overlaps({region.meta.start_key(), region.meta.end_key()})) {
      *response->add_regions() = PdRegion(region);
    }
  }
  return absl::OkStatus();
}

absl::Status FakeCluster::PdMembersAndStores(std::string_view method,
                                             const google::protobuf::Message& request,
                                             google::protobuf::Message* response) {
  if (method == "pdpb.PD/GetMembers") {
    auto* out = As<pdpb::GetMembersResponse>(response);
    for (int i = 1; i <= 3; ++i) {
      pdpb::Member* member = out->add_members();
      member->set_name("pd-" + std::to_string(i));
      member->set_member_id(i);
      member->add_client_urls("http://127.0.0.1:" + std::to_string(2378 + i));
      member->set_binary_version("8.5.0");
    }
    *out->mutable_leader() = out->members(0);
    return absl::OkStatus();
  }
  if (method == "pdpb.PD/GetAllStores") {
    const bool living_only = As<pdpb::GetAllStoresRequest>(request).exclude_tombstone_stores();
    for (const auto& [id, store] : stores_) {
      if (living_only && store.state() == metapb::Tombstone) continue;
      *As<pdpb::GetAllStoresResponse>(response)->add_stores() = store;
    }
    return absl::OkStatus();
  }
  if (method == "pdpb.PD/GetStore") {
    auto it = stores_.find(As<pdpb::GetStoreRequest>(request).store_id());
    if (it == stores_.end()) return absl::NotFoundError("invalid store ID, not found");
    *As<pdpb::GetStoreResponse>(response)->mutable_store() = it->second;
    return absl::OkStatus();
  }
  if (method == "pdpb.PD/AllocID") {
    const uint32_t count = As<pdpb::AllocIDRequest>(request).count();
    next_id_ += count;
    As<pdpb::AllocIDResponse>(response)->set_id(next_id_ - 1);
    As<pdpb::AllocIDResponse>(response)->set_count(count);
    return absl::OkStatus();
  }
  if (method == "flotilla.recovery.v1.StoreLoss/GiveUpStores") {
    const auto& asked = As<recovery::v1::GiveUpStoresRequest>(request);
    for (const uint64_t id : asked.store_ids()) {
      if (!stores_.contains(id)) return absl::NotFoundError("store does not exist");
      if (!stopped_[id]) return absl::UnknownError("PD heard of store " + std::to_string(id));
      if (!asked.check_only()) stores_[id].set_physically_destroyed(true);
    }
    return absl::OkStatus();
  }
  if (method.find("flotilla.repair") == 0) return PdRepair(method, request, response);
  return absl::UnimplementedError(std::string(method));
}

void FakeCluster::AddCheck(const repair::v1::RegionCheck& check) {
  MutexLock lock(mutex_);
  checks_.push_back(check);
}

absl::Status FakeCluster::PdRepair(std::string_view method,
                                   const google::protobuf::Message& request,
                                   google::protobuf::Message* response) {
  if (method == "flotilla.repair.v1.Repair/GetChecks") {
    for (const repair::v1::RegionCheck& check : checks_) {
      *As<repair::v1::GetChecksResponse>(response)->add_checks() = check;
    }
    return absl::OkStatus();
  }
  if (method == "flotilla.repair.v1.Repair/RebuildReplica") {
    const auto& asked = As<repair::v1::RebuildReplicaRequest>(request);
    for (auto& [start, region] : regions_) {
      if (region.meta.id() != asked.region_id()) continue;
      for (metapb::Peer& peer : *region.meta.mutable_peers()) {
        if (peer.store_id() != asked.store_id()) continue;
        auto* out = As<repair::v1::RebuildReplicaResponse>(response);
        out->set_old_peer_id(peer.id());
        out->add_steps("remove it, add another one");
        peer.set_id(peer.id() + 1'000'000);
        return absl::OkStatus();
      }
    }
    return absl::NotFoundError("region has no replica on that store");
  }
  if (method == "flotilla.repair.v1.Repair/DeclareLost") {
    const uint64_t id = As<repair::v1::DeclareLostRequest>(request).store_id();
    auto it = stores_.find(id);
    if (it == stores_.end()) return absl::NotFoundError("store does not exist");
    it->second.set_physically_destroyed(true);
    uint64_t replicas = 0;
    for (const auto& [start, region] : regions_) {
      for (const metapb::Peer& peer : region.meta.peers()) replicas += peer.store_id() == id;
    }
    As<repair::v1::DeclareLostResponse>(response)->set_replicas(replicas);
    return absl::OkStatus();
  }
  return absl::UnimplementedError(std::string(method));
}

absl::Status FakeCluster::PdKeyspaces(std::string_view method,
                                      const google::protobuf::Message& request,
                                      google::protobuf::Message* response) {
  if (method == "keyspacepb.Keyspace/GetAllKeyspaces") {
    const uint32_t first = As<keyspacepb::GetAllKeyspacesRequest>(request).start_id();
    std::map<uint32_t, keyspacepb::KeyspaceMeta> by_id;
    for (const auto& [name, keyspace] : keyspaces_) by_id.emplace(keyspace.id(), keyspace);
    auto* out = As<keyspacepb::GetAllKeyspacesResponse>(response);
    for (auto it = by_id.lower_bound(first); it != by_id.end(); ++it) {
      if (out->keyspaces_size() == kKeyspacesPerPage) break;
      *out->add_keyspaces() = it->second;
    }
    return absl::OkStatus();
  }
  if (method == "keyspacepb.Keyspace/LoadKeyspace") {
    const std::string& name = As<keyspacepb::LoadKeyspaceRequest>(request).name();
    auto it = keyspaces_.find(name);
    if (it == keyspaces_.end()) return absl::NotFoundError("no keyspace " + name);
    *As<keyspacepb::LoadKeyspaceResponse>(response)->mutable_keyspace() = it->second;
    return absl::OkStatus();
  }
  if (method == "flotilla.keyspace.v1.KeyspaceAdmin/DeleteKeyspace") {
    const std::string& name = As<keyspace::v1::DeleteKeyspaceRequest>(request).name();
    if (keyspaces_.erase(name) == 0) return absl::NotFoundError("no keyspace " + name);
    As<keyspace::v1::DeleteKeyspaceResponse>(response)->set_version(++deletions_.version);
    deletions_.stores_to_purge = 2;
    return absl::OkStatus();
  }
  if (method == "flotilla.keyspace.v1.KeyspaceAdmin/GetDeletion") {
    auto* out = As<keyspace::v1::GetDeletionResponse>(response);
    // One store after the other is done.
    for (int store = 1; store <= deletions_.stores_to_purge; ++store)
      out->add_waiting_stores(store);
    if (deletions_.stores_to_purge > 0) --deletions_.stores_to_purge;
    return absl::OkStatus();
  }
  CHECK_EQ(method, "flotilla.keyspace.v1.KeyspaceAdmin/CreateKeyspace");
  const auto& asked = As<keyspace::v1::CreateKeyspaceRequest>(request);
  if (keyspaces_.contains(asked.name())) {
    return absl::AlreadyExistsError("keyspace " + asked.name() + " is there already");
  }
  keyspacepb::KeyspaceMeta& keyspace = keyspaces_[asked.name()];
  keyspace.set_name(asked.name());
  keyspace.set_id(static_cast<uint32_t>(next_id_++));
  keyspace.set_state(keyspacepb::ENABLED);
  *keyspace.mutable_config() = asked.config();
  *As<keyspace::v1::CreateKeyspaceResponse>(response)->mutable_keyspace() = keyspace;
  return absl::OkStatus();
}

}  // namespace flotilla::client::testing
