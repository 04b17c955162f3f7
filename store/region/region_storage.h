// Where a store keeps what it knows of its regions: records in the meta column family, written in
// the same batches as the data that they describe.
//
//   's' region id (big-endian)   the region's state: a version byte, the kind of state, this
//                                store's peer id, of a tombstone (from version 2 on) the term and
//                                index at which it was removed, of a region that takes part in a
//                                merge (version 3) the phase and the region on the other side, and
//                                the region's metadata
//   'a' region id (big-endian)   the applied position: term and index, big-endian
//   't' region id (big-endian)   "a neighbour has absorbed the region's range": its peer and its
//                                other records are to be deleted, its keys are not
//   'g' timestamp (big-endian)   of the store as a whole: garbage may have been collected up to the
//                                highest of these
//   'd' ...                      of the store as a whole: deletions of ranges (erasures.h)
//   'k' version (big-endian)     of the store as a whole: the list of deleted keyspaces; that with
//                                the highest version counts
//
// All are part of the consistent prefix that a crash leaves (docs/internals/durability.md), so a
// replayed split or merge finds either none of its records or all of them. The first two are
// written by the region's apply worker, the third by the neighbour's.
#ifndef FLOTILLA_STORE_REGION_REGION_STORAGE_H_
#define FLOTILLA_STORE_REGION_REGION_STORAGE_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/gc_point.h"
#include "common/engine/kv_engine.h"
#include "common/raft/types.h"
#include "flotilla/keyspace.pb.h"
#include "store/region/erasures.h"
#include "store/region/region.h"
#include "tikv/metapb.pb.h"

namespace flotilla::store {

// A new region's log starts after this position, so that its members agree on it and a peer without
// any state (at 0) can be distinguished.
inline constexpr raft::EntryId kInitialPosition{Term(5), Index(5)};

struct RegionState {
  enum class Kind : uint8_t {
    kNormal = 1,
    // The peer was removed and its data are deleted; the log engine may not know it yet.
    kTombstone = 2,
  };
  Kind kind = Kind::kNormal;
  PeerId peer_id;
  metapb::Region region;
  // In a tombstone, the committed entry that removed the peer, if the peer applied it. It is {0, 0}
  // if the peer learned of its removal from others.
  raft::EntryId removed_at = {};
  MergeState merge = {};
  // Only in a snapshot: the GC point of the store that made it, and its erasures of the range.
  GcPoint gc_point = {};
  Erasures erasures = {};
  // Also only in a snapshot: that store's record of deleted keyspaces.
  keyspace::v1::DeletedKeyspaces deleted_keyspaces = {};
};

struct PersistedRegion {
  RegionState state;
  raft::EntryId applied;
};

// Returns the state to store for a region whose peer here is `self`.
RegionState StateOf(const Region& region, PeerId self);

std::string RegionStateKey(RegionId region_id);
std::string AppliedKey(RegionId region_id);

std::string EncodeRegionState(const RegionState& state);
absl::StatusOr<RegionState> DecodeRegionState(std::string_view data);
std::string EncodeApplied(raft::EntryId applied);
absl::StatusOr<raft::EntryId> DecodeApplied(std::string_view data);

void PutRegionState(engine::WriteBatch& batch, const RegionState& state);
void PutApplied(engine::WriteBatch& batch, RegionId region_id, raft::EntryId applied);
void PutTakenIn(engine::WriteBatch& batch, RegionId region_id);
// Records that garbage is collected up to `point`, wherever no higher one is recorded, and forgets
// the erasures up to its lowest timestamp.
absl::Status RaiseGcPoint(engine::WriteBatch& batch, const engine::KvEngine& engine,
                          const GcPoint& point);
// 0: nothing was collected. Null `view`: the latest state.
absl::StatusOr<GcPoint> LoadGcPoint(const engine::KvEngine& engine,
                                    const engine::Snapshot* view = nullptr);
// Records the list, unless its version or a higher one is recorded.
absl::Status RaiseDeletedKeyspaces(engine::WriteBatch& batch, const engine::KvEngine& engine,
                                   const keyspace::v1::DeletedKeyspaces& deleted);
// Its version is 0 if there is no record. Null `view`: the latest state.
absl::StatusOr<keyspace::v1::DeletedKeyspaces> LoadDeletedKeyspaces(
    const engine::KvEngine& engine, const engine::Snapshot* view = nullptr);
// Forgets the region's three records.
void DeleteRegionRecords(engine::WriteBatch& batch, RegionId region_id);
// Deletes the data of `range` in all data column families. REQUIRES: the range is not empty.
void DeleteData(engine::WriteBatch& batch, const KeyRange& range);
// Whether DeleteData would delete anything. It is also true if the range cannot be read.
bool HoldsData(const engine::KvEngine* engine, const KeyRange& range);

absl::StatusOr<std::optional<RegionState>> LoadRegionState(const engine::KvEngine& engine,
                                                           RegionId region_id);
// The region's state with its applied position; nullopt when it has none here.
absl::StatusOr<std::optional<PersistedRegion>> LoadRegion(const engine::KvEngine& engine,
                                                          RegionId region_id);
// Was the region's range absorbed by a neighbour? `flushed`: would a crash right now leave that?
absl::StatusOr<bool> IsTakenIn(const engine::KvEngine& engine, RegionId region_id, bool flushed);
// Returns the regions whose range was absorbed by a neighbour, by id.
absl::StatusOr<std::vector<RegionId>> LoadTakenIn(const engine::KvEngine& engine);
// Every region with a state, by id. DataLoss names the record that cannot be read.
absl::StatusOr<std::vector<PersistedRegion>> LoadRegions(const engine::KvEngine& engine);
// The applied position that a crash right now would leave; index 0 when none.
absl::StatusOr<raft::EntryId> LoadFlushedApplied(const engine::KvEngine& engine,
                                                 RegionId region_id);

// --- Beside the log (raftlog::LogChange::records): what the data engine may have lost ------------

// "The log was reset to this snapshot; its files must be installed." Written together with the
// reset, removed when the installed state is flushed.
inline constexpr std::string_view kInstallingRecord = "installing";
// "This store's peer of the region was permanently removed": a RegionState. Written when the log is
// cleared, removed when a later peer of the region gets its first state.
inline constexpr std::string_view kTombstoneRecord = "tombstone";

struct InstallRecord {
  PeerId peer_id;
  raft::Snapshot snapshot;  // Without its configuration, which the region's metadata give.
};

std::string EncodeInstallRecord(const InstallRecord& record);
absl::StatusOr<InstallRecord> DecodeInstallRecord(std::string_view data);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REGION_REGION_STORAGE_H_
