#include "store/peer/recovery.h"

#include <map>
#include <string>
#include <utility>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "store/operation/merge.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

using Regions = std::map<RegionId, PersistedRegion>;

absl::Status WriteRecord(raftlog::LogEngine& log_engine, RegionId region_id, bool clear,
                         std::string_view name, std::string value) {
  raftlog::LogChange change;
  change.region_id = region_id;
  change.clear = clear;
  change.records.emplace_back(std::string(name), std::move(value));
  raftlog::LogBatch batch;
  batch.changes.push_back(std::move(change));
  return log_engine.Write(batch);
}

absl::Status Forget(engine::KvEngine& engine, const RegionState& state) {
  const auto batch = engine.NewBatch();
  DeleteData(*batch, {state.region.start_key(), state.region.end_key()});
  DeleteRegionRecords(*batch, RegionId(state.region.id()));
  return engine.Write(*batch);
}

// The log says that the peer is gone; the engine may have lost that.
absl::Status FinishRemoval(engine::KvEngine& engine, const RegionState& tombstone,
                           Regions& regions) {
  const auto it = regions.find(RegionId(tombstone.region.id()));
  if (it == regions.end() || it->second.state.peer_id > tombstone.peer_id) return absl::OkStatus();
  LOG_INFO("region {} peer {}: was removed, deleting the rest of its data", it->first,
           tombstone.peer_id);
  RETURN_IF_ERROR(Forget(engine, it->second.state));
  regions.erase(it);
  return absl::OkStatus();
}

// The log was reset to a snapshot; the engine may not hold it yet.
absl::Status FinishInstallation(engine::KvEngine& engine, raftlog::LogEngine& log_engine,
                                StateInstaller& installer, const InstallRecord& record,
                                RegionId region_id, Regions& regions) {
  const raft::EntryId position{record.snapshot.meta.term, record.snapshot.meta.index};
  const auto it = regions.find(region_id);
  const bool installed =
      it != regions.end() && it->second.state.kind == RegionState::Kind::kNormal &&
      it->second.state.peer_id == record.peer_id && it->second.applied.index >= position.index;
  if (!installed) {
    LOG_INFO("region {}: resuming the installation of the snapshot at index {}", region_id,
             position.index);
    RETURN_IF_ERROR(installer.Install(record.snapshot, record.peer_id).status());
    ASSIGN_OR_RETURN(auto state, LoadRegionState(engine, region_id));
    if (!state.has_value()) return absl::DataLossError("an installed region without a state");
    regions[region_id] = {*std::move(state), position};
  }
  // Before the record is deleted: without it nothing would install the snapshot again.
  RETURN_IF_ERROR(engine.Flush());
  return WriteRecord(log_engine, region_id, /*clear=*/false, kInstallingRecord, "");
}

// Merge sources that were durably absorbed: their peers are destroyed, their keys stay. This
// precedes the log check, which may show them as removed already: their keys would be deleted.
absl::StatusOr<std::vector<RegionState>> BurySources(engine::KvEngine& engine,
                                                     raftlog::LogEngine& log_engine,
                                                     Regions& regions) {
  std::vector<RegionState> tombstones;
  ASSIGN_OR_RETURN(const std::vector<RegionId> taken_in, LoadTakenIn(engine));
  for (const RegionId id : taken_in) {
    const auto it = regions.find(id);
    if (it == regions.end()) return absl::DataLossError("a merged region without a state");
    const RegionState& state = it->second.state;
    LOG_INFO("region {} peer {}: was merged into region {}", id, state.peer_id,
             state.merge.other_id());
    RegionState tombstone{RegionState::Kind::kTombstone, state.peer_id, BuriedSource(state.region)};
    RETURN_IF_ERROR(WriteRecord(log_engine, id, /*clear=*/true, kTombstoneRecord,
                                EncodeRegionState(tombstone)));
    const auto batch = engine.NewBatch();
    DeleteRegionRecords(*batch, id);
    RETURN_IF_ERROR(engine.Write(*batch));
    regions.erase(it);
    tombstones.push_back(std::move(tombstone));
  }
  return tombstones;
}

}  // namespace

absl::StatusOr<RecoveredRegions> RecoverRegions(engine::KvEngine& engine,
                                                raftlog::LogEngine& log_engine,
                                                StateInstaller& installer) {
  Regions regions;
  ASSIGN_OR_RETURN(auto loaded, LoadRegions(engine));
  for (PersistedRegion& persisted : loaded) {
    const RegionId id(persisted.state.region.id());
    regions.emplace(id, std::move(persisted));
  }
  RecoveredRegions recovered;
  RETURN_IF_ERROR(BurySources(engine, log_engine, regions).status());
  ASSIGN_OR_RETURN(const auto groups, log_engine.LoadAll());
  for (const auto& [region_id, group] : groups) {
    if (const auto it = group.records.find(std::string(kTombstoneRecord));
        it != group.records.end()) {
      ASSIGN_OR_RETURN(RegionState tombstone, DecodeRegionState(it->second));
      RETURN_IF_ERROR(FinishRemoval(engine, tombstone, regions));
      recovered.tombstones.push_back(std::move(tombstone));
    }
    if (const auto it = group.records.find(std::string(kInstallingRecord));
        it != group.records.end()) {
      ASSIGN_OR_RETURN(const InstallRecord record, DecodeInstallRecord(it->second));
      RETURN_IF_ERROR(
          FinishInstallation(engine, log_engine, installer, record, region_id, regions));
    }
  }
  // A snapshot that was installed just now may have brought the merge.
  ASSIGN_OR_RETURN(std::vector<RegionState> merged, BurySources(engine, log_engine, regions));
  for (RegionState& tombstone : merged) recovered.tombstones.push_back(std::move(tombstone));
  for (auto& [region_id, persisted] : regions) {
    if (persisted.state.kind == RegionState::Kind::kNormal) {
      recovered.regions.push_back(std::move(persisted));
      continue;
    }
    // According to the engine the peer was removed; the log may still exist.
    RETURN_IF_ERROR(WriteRecord(log_engine, region_id, /*clear=*/true, kTombstoneRecord,
                                EncodeRegionState(persisted.state)));
    const auto batch = engine.NewBatch();
    DeleteRegionRecords(*batch, region_id);
    RETURN_IF_ERROR(engine.Write(*batch));
    recovered.tombstones.push_back(std::move(persisted.state));
  }
  return recovered;
}

}  // namespace flotilla::store
