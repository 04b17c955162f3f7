// What tools ask of a cluster besides keys and values: members, stores, regions, keyspaces, splits.
//
// Every call waits for its answer: never on a thread of the client's. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_ADMIN_H_
#define FLOTILLA_CLIENT_SDK_ADMIN_H_

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/sdk/core.h"
#include "client/sdk/gc_admin.h"
#include "client/sdk/steering.h"
#include "common/pdclient/pd_client.h"
#include "flotilla/audit.pb.h"
#include "flotilla/client/raw_client.h"
#include "flotilla/keyspace.pb.h"
#include "flotilla/membership.pb.h"
#include "flotilla/usage.pb.h"

namespace flotilla::client {

// The members of PD, their lag, and the leader (proto/flotilla/membership.proto).
//
// Every call waits for its answer: never on a thread of the client's. Thread-safe. NotFound: there
// is no such member; Unknown: why it cannot be done now.
class PdMembers {
 public:
  // `pd` must outlive it.
  explicit PdMembers(pdclient::PdClient* pd) : pd_(pd) {}

  // With the cluster's version.
  absl::StatusOr<membership::v1::GetMembersResponse> Describe();
  // In the order of their names, as PD's leader sees them.
  absl::StatusOr<std::vector<membership::v1::MemberDetail>> List();
  // By its name, or by its id in digits. InvalidArgument: one has the name, another one the id.
  absl::StatusOr<membership::v1::MemberDetail> Find(std::string_view name_or_id);
  absl::Status Remove(uint64_t id);
  // Returns when it has begun.
  absl::Status TransferLeader(uint64_t id);

 private:
  pdclient::PdClient* const pd_;
};

class Admin {
 public:
  // `pd` must outlive it.
  explicit Admin(pdclient::PdClient* pd) : pd_(pd), steering_(pd), pd_members_(pd), gc_(pd) {}

  // Manual control of PD's scheduling.
  Steering& steering() { return steering_; }
  PdMembers& pd_members() { return pd_members_; }
  GcAdmin& gc() { return gc_; }
  pdclient::PdClient& pd() { return *pd_; }

  uint64_t cluster_id() const { return pd_->cluster_id().value(); }
  absl::StatusOr<pdpb::GetMembersResponse> Members();
  // Without tombstones.
  absl::StatusOr<std::vector<metapb::Store>> Stores();
  // With tombstones.
  absl::StatusOr<std::vector<metapb::Store>> AllStores();
  absl::StatusOr<metapb::Store> StoreById(StoreId id);
  // Declares the store permanently lost; returns the number of replicas that PD recreates.
  absl::StatusOr<uint64_t> DeclareLost(StoreId id);
  // Declares all of these stores lost, even if regions lose their majority with them. Unknown: one
  // of them still sends heartbeats to PD. `check_only`: only says whether it would be done.
  absl::Status GiveUpStores(const std::set<StoreId>& ids, bool check_only);
  // The first of `count` ids in a row, for regions and peers.
  absl::StatusOr<uint64_t> NewIds(uint32_t count);
  // In key order, all that overlap `range`, which is of region keys (key_codec.h). `limit` 0: all.
  absl::StatusOr<std::vector<pdpb::Region>> Regions(KeyRange range, size_t limit = 0);
  absl::StatusOr<pdpb::Region> RegionById(RegionId id);
  // Removes those of a split's `parts`, in key order, that PD knows. True: none is left.
  absl::StatusOr<bool> DropKnown(std::vector<metapb::Region>& parts);
  // The left neighbour of the region that has `region_key`.
  absl::StatusOr<pdpb::Region> RegionBefore(std::string_view region_key);
  // Regions whose replicas were compared, and those whose replicas differ.
  absl::StatusOr<std::vector<repair::v1::RegionCheck>> Checks();
  // Starts to rebuild the region's replica on that store.
  absl::StatusOr<repair::v1::RebuildReplicaResponse> Rebuild(RegionId region, StoreId store);
  // In order of id, all.
  absl::StatusOr<std::vector<keyspacepb::KeyspaceMeta>> Keyspaces();
  absl::StatusOr<keyspacepb::KeyspaceMeta> KeyspaceByName(std::string_view name);
  // `config`: partitioning.h.
  absl::StatusOr<keyspacepb::KeyspaceMeta> CreateKeyspace(
      std::string_view name, const std::map<std::string, std::string>& config);
  // Its keys cannot be read any more from a few seconds later on; stores delete them.
  absl::StatusOr<keyspace::v1::DeleteKeyspaceResponse> DeleteKeyspace(std::string_view name);
  // Stores that still hold keys of keyspaces that were deleted up to this version.
  absl::StatusOr<std::vector<StoreId>> StoresWithDeletedKeys(uint64_t version);

  // The latest first; all that PD keeps if `limit` is 0.
  absl::StatusOr<std::vector<audit::v1::Entry>> AuditLog(size_t limit);
  // Likewise for those above `after_id`, in one response for all pages.
  absl::StatusOr<audit::v1::GetEntriesResponse> AuditLog(size_t limit, uint64_t after_id,
                                                         bool with_writes);
  absl::StatusOr<usage::v1::GetUsageResponse> Usage();

 private:
  pdclient::PdClient* const pd_;
  Steering steering_;
  PdMembers pd_members_;
  GcAdmin gc_;
};

// Admin calls that depend on the key encoding of one keyspace.
class RegionAdmin {
 public:
  // `core` and `pd` must outlive it.
  RegionAdmin(Core* core, pdclient::PdClient* pd) : core_(core), pd_(pd) {}

  const KeyCodec& codec() const { return core_->codec(); }
  absl::StatusOr<pdpb::Region> RegionOf(std::string_view user_key);
  // The user keys strictly within `range` at which regions start, in order, as PD knows them; on a
  // ring, those of all arcs.
  absl::StatusOr<std::vector<std::string>> BordersIn(const KeyRange& range);
  // Splits the regions that hold these keys such that each key starts one; returns the regions that
  // came out. Keys that start one already are left out.
  absl::StatusOr<std::vector<metapb::Region>> Split(const std::vector<std::string>& user_keys);
  // The same for request keys, without blocking. This object need not outlive the call.
  void SplitAsync(std::vector<std::string> request_keys,
                  pdclient::Callback<std::vector<metapb::Region>> done);

  // What the stores count in each of `ranges`, which are of request keys. They read all of it.
  absl::StatusOr<std::vector<Checksum>> Count(const std::vector<KeyRange>& ranges);

 private:
  absl::StatusOr<pdpb::Region> HolderOf(std::string_view request_key);
  absl::Status StartCount(const KeyRange& range, pdclient::Callback<Checksum> done);

  Core* const core_;
  pdclient::PdClient* const pd_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_ADMIN_H_
