#include "store/peer/snapshot_hub.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

// The regions that were merging into `region`, and whose range its snapshot brings or has split off
// since: their peers here have nothing left to hold. Adds their ranges to `held`. Only a region
// that has grown looks for them.
absl::StatusOr<std::vector<RegionId>> FindTakenIn(const engine::KvEngine& engine,
                                                  const Region& region,
                                                  std::vector<KeyRange>& held) {
  std::vector<RegionId> taken_in;
  ASSIGN_OR_RETURN(const auto regions, LoadRegions(engine));
  for (const PersistedRegion& persisted : regions) {
    const Region other(persisted.state.region, persisted.state.merge);
    if (!other.MergesInto(region.id()) || !other.range().Overlaps(region.range())) continue;
    ASSIGN_OR_RETURN(const bool before, IsTakenIn(engine, other.id(), /*flushed=*/false));
    if (before) continue;
    taken_in.push_back(other.id());
    held.push_back(other.range());
  }
  return taken_in;
}

}  // namespace

absl::StatusOr<RegionInView> ReadRegionInView(const engine::KvEngine& engine,
                                              const engine::Snapshot& view, RegionId region_id) {
  const engine::ReadOptions options{.snapshot = &view, .bounds = {}};
  ASSIGN_OR_RETURN(const auto data,
                   engine.Get(engine::ColumnFamily::kMeta, RegionStateKey(region_id), options));
  ASSIGN_OR_RETURN(const auto applied,
                   engine.Get(engine::ColumnFamily::kMeta, AppliedKey(region_id), options));
  if (!data.has_value() || !applied.has_value()) {
    return absl::NotFoundError(absl::StrCat("region ", region_id.value(), " has no state"));
  }
  ASSIGN_OR_RETURN(RegionState state, DecodeRegionState(*data));
  if (state.kind != RegionState::Kind::kNormal) {
    return absl::NotFoundError(absl::StrCat("region ", region_id.value(), " was removed"));
  }
  RegionInView region;
  ASSIGN_OR_RETURN(region.applied, DecodeApplied(*applied));
  region.range = {state.region.start_key(), state.region.end_key()};
  ASSIGN_OR_RETURN(state.gc_point, LoadGcPoint(engine, &view));
  ASSIGN_OR_RETURN(state.erasures, ErasuresForSnapshot(engine, region.range, view));
  ASSIGN_OR_RETURN(state.deleted_keyspaces, LoadDeletedKeyspaces(engine, &view));
  region.state = EncodeRegionState(state);
  return region;
}

absl::StatusOr<raft::ConfState> ConfStateOf(std::string_view state) {
  ASSIGN_OR_RETURN(const RegionState decoded, DecodeRegionState(state));
  return Region(decoded.region).conf_state();
}

absl::StatusOr<raft::Snapshot> SnapshotHub::SnapshotFor(RegionId region_id, Index min_index) {
  return service_->SnapshotFor(region_id, min_index);
}

void SnapshotHub::Send(net::Envelope envelope) {
  LOG_INFO("region {}: sending a snapshot to peer {} on store {}", envelope.region_id,
           envelope.message.to, envelope.to_store);
  service_->Send(std::move(envelope));
}

// --- The follower's side ------------------------------------------------------------------------

// Why a flush comes first. What is applied here and not flushed yet may be lost by a crash and is
// then replayed from the log, while the files of a snapshot, once ingested, stay:
//  1. Region P is split here; its child C, on this store, falls behind and gets a snapshot.
//  2. The process dies before P's split was flushed. C's snapshot is installed, or will be.
//  3. P's log is replayed from before the split: it writes old values into what is C's range.
// So nothing is handed to Raft before the range is C's alone and everything that made it so is
// durable. Most often it is already, because the region was here before it fell behind: many
// snapshots then cost no flush each.
bool SnapshotHub::OnReceived(const net::Envelope& envelope) {
  const auto* install = std::get_if<raft::InstallSnapshot>(&envelope.message.body);
  if (install == nullptr) return false;
  const auto region = ReceivedRegion(install->snapshot);
  if (!region.ok()) {
    LOG_WARN("region {}: {}", envelope.region_id, region.status().ToString());
    return false;
  }
  const KeyRange range{region->start_key(), region->end_key()};
  if (const auto other = index_->Obstacle(envelope.region_id, range)) {
    LOG_INFO("region {}: a snapshot overlaps region {}, which must be split or removed first",
             envelope.region_id, other->region.id());
    return false;
  }
  if (!HoldsDurably(envelope.region_id, range)) {
    CHECK_OK(engine_->Flush());
  }
  return true;
}

bool SnapshotHub::HoldsDurably(RegionId region_id, const KeyRange& range) const {
  const std::string key = RegionStateKey(region_id);
  const auto flushed = engine_->GetFlushed(engine::ColumnFamily::kMeta, key);
  const auto present = engine_->Get(engine::ColumnFamily::kMeta, key);
  CHECK_OK(flushed.status());
  CHECK_OK(present.status());
  if (!flushed->has_value() || *flushed != *present) return false;
  const auto state = DecodeRegionState(**flushed);
  CHECK_OK(state.status());
  return state->kind == RegionState::Kind::kNormal &&
         KeyRange{state->region.start_key(), state->region.end_key()}.ContainsRange(range);
}

absl::StatusOr<RegionState> SnapshotHub::ReceivedState(const raft::Snapshot& snapshot) const {
  ASSIGN_OR_RETURN(const std::string encoded, service_->ReceivedState(snapshot));
  return DecodeRegionState(encoded);
}

absl::StatusOr<metapb::Region> SnapshotHub::ReceivedRegion(const raft::Snapshot& snapshot) {
  ASSIGN_OR_RETURN(RegionState state, ReceivedState(snapshot));
  return std::move(state.region);
}

absl::StatusOr<metapb::Region> SnapshotHub::Install(const raft::Snapshot& snapshot, PeerId self) {
  ASSIGN_OR_RETURN(const SnapshotId id, DecodeSnapshotId(snapshot.data.view()));
  ASSIGN_OR_RETURN(const RegionState received, ReceivedState(snapshot));
  const Region region(received.region, received.merge);
  std::vector<KeyRange> held;
  std::vector<RegionId> taken_in;
  ASSIGN_OR_RETURN(const auto old, LoadRegionState(*engine_, id.region_id));
  if (old.has_value() && old->kind == RegionState::Kind::kNormal) {
    const KeyRange before{old->region.start_key(), old->region.end_key()};
    held.push_back(before);
    if (!before.ContainsRange(region.range())) {
      ASSIGN_OR_RETURN(taken_in, FindTakenIn(*engine_, region, held));
    }
  }
  if (received.gc_point != 0 || !received.erasures.empty() ||
      received.deleted_keyspaces.version() != 0) {
    // Before the state, so that no crash leaves the region without them.
    const auto batch = engine_->NewBatch();
    if (received.gc_point != 0) RETURN_IF_ERROR(RaiseGcPoint(*batch, *engine_, received.gc_point));
    for (const Erasure& erasure : received.erasures) PutErasure(*batch, erasure);
    RETURN_IF_ERROR(RaiseDeletedKeyspaces(*batch, *engine_, received.deleted_keyspaces));
    if (!batch->empty()) RETURN_IF_ERROR(engine_->Write(*batch));
  }
  RETURN_IF_ERROR(service_->installer()
                      .Install(id, held,
                               [&](const SnapshotManifest& manifest, engine::WriteBatch& batch) {
                                 PutRegionState(batch, StateOf(region, self));
                                 PutApplied(batch, id.region_id, manifest.id.position);
                                 for (const RegionId source : taken_in) PutTakenIn(batch, source);
                               })
                      .status());
  return region.meta();
}

void SnapshotHub::ForgetReceived(RegionId region_id, Index at) {
  service_->registry().RemoveBefore(SnapshotKind::kReceived, region_id, at + 1);
}

absl::StatusOr<raft::Snapshot> PeerSnapshots::ToSend(Index min_index) const {
  return hub_->SnapshotFor(self_.region_id, std::max(min_index, floor_));
}

absl::Status PeerSnapshots::Check(const raft::Snapshot& snapshot, const Region* region) {
  if (taken_) return absl::UnavailableError("another snapshot is being installed");
  auto meta = hub_->ReceivedRegion(snapshot);
  if (!meta.ok()) return std::move(meta).status();
  const Region received(*std::move(meta));
  if (received.id() != self_.region_id || received.FindPeer(self_.peer_id) == nullptr) {
    return absl::FailedPreconditionError("the snapshot's region does not include this peer");
  }
  // The snapshot has nothing new, and while it is being installed the target may start to serve the
  // keys.
  if (region != nullptr && region->merge().IsSource() && received.version() <= region->version()) {
    return absl::FailedPreconditionError("the merge source already has the snapshot's data");
  }
  if (!index_->Reserve(self_.region_id, received.range())) {
    return absl::FailedPreconditionError("the snapshot overlaps another region of this store");
  }
  reserved_ = true;
  // Until a split on another thread makes this region, its parent holds the range; then the child
  // does, which waits for this peer to make room for it.
  if (region == nullptr && index_->Find(self_.region_id) != nullptr) {
    return absl::UnavailableError("a split has just created this region on this store");
  }
  return absl::OkStatus();
}

std::vector<std::pair<std::string, std::string>> PeerSnapshots::OnTaken(
    const raft::Snapshot& snapshot) {
  taken_ = true;
  return {{std::string(kInstallingRecord), EncodeInstallRecord({self_.peer_id, snapshot})},
          {std::string(kTombstoneRecord), ""}};
}

void PeerSnapshots::OnInstalled(Index at, multiraft::PeerHandle& handle) {
  index_->Release(self_.region_id);
  reserved_ = taken_ = false;
  handle.PutRecords({{std::string(kInstallingRecord), ""}},
                    [hub = hub_, id = self_.region_id, at] { hub->ForgetReceived(id, at); });
}

void PeerSnapshots::DropUntaken() {
  if (!reserved_ || taken_) return;
  index_->Release(self_.region_id);
  reserved_ = false;
}

void PeerSnapshots::OnStop() {
  if (reserved_) index_->Release(self_.region_id);
}

}  // namespace flotilla::store
