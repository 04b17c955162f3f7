#include "store/region/region_storage.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "store/format/safe_points.h"

namespace flotilla::store {
namespace {

using engine::ColumnFamily;

constexpr char kStatePrefix = 's';
constexpr char kAppliedPrefix = 'a';
constexpr char kTakenInPrefix = 't';
constexpr char kGcPointPrefix = 'g';
// A GC point that holds keyspaces back.
constexpr char kHeldGcPointPrefix = 'h';
constexpr char kDeletedKeyspacesPrefix = 'k';
constexpr char kStateFormat = 1;
constexpr char kTombstoneFormat = 2;
constexpr char kMergeFormat = 3;
// A GC point, followed by a state of another format.
constexpr char kGcPointFormat = 4;
// The same for erasures.
constexpr char kErasuresFormat = 5;
// The same for deleted keyspaces.
constexpr char kDeletedKeyspacesFormat = 6;

std::string MetaKey(char prefix, RegionId region_id) {
  std::string key(1, prefix);
  PutBigEndian64(key, region_id.value());
  return key;
}

engine::ReadOptions AllWith(char prefix) {
  engine::ReadOptions options;
  options.bounds = KeyRange{std::string(1, prefix), std::string(1, static_cast<char>(prefix + 1))};
  return options;
}

// The number is in the key because apply workers write their batches in any order: a lower one must
// not overwrite a higher one. False: that number or a higher one is recorded already.
absl::StatusOr<bool> RaiseRecord(engine::WriteBatch& batch, const engine::KvEngine& engine,
                                 char prefix, uint64_t number, std::string_view value) {
  std::string key(1, prefix);
  PutBigEndian64(key, number);
  const auto iterator = engine.NewIterator(ColumnFamily::kMeta, AllWith(prefix));
  iterator->Seek(key);
  RETURN_IF_ERROR(iterator->status());
  if (iterator->Valid()) return false;
  for (iterator->SeekToFirst(); iterator->Valid(); iterator->Next()) {
    batch.Delete(ColumnFamily::kMeta, iterator->key());
  }
  batch.Put(ColumnFamily::kMeta, key, value);
  RETURN_IF_ERROR(iterator->status());
  return true;
}

// Raises `point` to the recorded ones that hold keyspaces back, and returns their keys. Apply
// workers that write at the same time leave several.
absl::StatusOr<std::vector<std::string>> AddHeldGcPoints(const engine::KvEngine& engine,
                                                         const engine::Snapshot* view,
                                                         GcPoint& point) {
  engine::ReadOptions options = AllWith(kHeldGcPointPrefix);
  options.snapshot = view;
  std::vector<std::string> keys;
  const auto iterator = engine.NewIterator(ColumnFamily::kMeta, options);
  for (iterator->SeekToFirst(); iterator->Valid(); iterator->Next()) {
    std::string_view rest = iterator->key().substr(1);
    GcPoint recorded;
    if (!GetGcPoint(rest, recorded) || !rest.empty()) {
      return absl::DataLossError("a malformed record of garbage collection");
    }
    point.Raise(recorded);
    keys.emplace_back(iterator->key());
  }
  RETURN_IF_ERROR(iterator->status());
  return keys;
}

// As in RaiseRecord, the point is in the key, and only a higher one deletes it.
absl::Status RaiseHeldGcPoint(engine::WriteBatch& batch, const engine::KvEngine& engine,
                              GcPoint point) {
  ASSIGN_OR_RETURN(std::vector<std::string> former, AddHeldGcPoints(engine, nullptr, point));
  std::string key(1, kHeldGcPointPrefix);
  PutGcPoint(key, point);
  if (std::erase(former, key) == 0) batch.Put(ColumnFamily::kMeta, key, "");
  for (const std::string& lower : former) batch.Delete(ColumnFamily::kMeta, lower);
  return absl::OkStatus();
}

bool TakeMerge(std::string_view& data, MergeState& merge) {
  if (data.empty()) return false;
  const auto phase = static_cast<uint8_t>(data.front());
  data.remove_prefix(1);
  std::string_view other;
  if (phase < static_cast<uint8_t>(MergeState::Phase::kPrepared) ||
      phase > static_cast<uint8_t>(MergeState::Phase::kAccepted) ||
      !GetLengthPrefixed(data, other)) {
    return false;
  }
  merge.phase = static_cast<MergeState::Phase>(phase);
  return merge.other.ParseFromArray(other.data(), static_cast<int>(other.size()));
}

absl::StatusOr<PersistedRegion> WithApplied(const engine::KvEngine& engine, RegionState state) {
  const RegionId id(state.region.id());
  PersistedRegion persisted{std::move(state), {}};
  ASSIGN_OR_RETURN(const auto applied, engine.Get(ColumnFamily::kMeta, AppliedKey(id)));
  if (applied.has_value()) {
    ASSIGN_OR_RETURN(persisted.applied, DecodeApplied(*applied));
  } else if (persisted.state.kind == RegionState::Kind::kNormal) {
    return absl::DataLossError(
        absl::StrCat("region ", id.value(), " has a state and no applied position"));
  }
  return persisted;
}

}  // namespace

RegionState StateOf(const Region& region, PeerId self) {
  return {.kind = RegionState::Kind::kNormal,
          .peer_id = self,
          .region = region.meta(),
          .merge = region.merge()};
}

std::string RegionStateKey(RegionId region_id) { return MetaKey(kStatePrefix, region_id); }
std::string AppliedKey(RegionId region_id) { return MetaKey(kAppliedPrefix, region_id); }

std::string EncodeRegionState(const RegionState& state) {
  std::string out;
  if (state.deleted_keyspaces.version() != 0) {
    out.push_back(kDeletedKeyspacesFormat);
    PutLengthPrefixed(out, state.deleted_keyspaces.SerializeAsString());
  }
  if (!state.erasures.empty()) {
    out.push_back(kErasuresFormat);
    PutLengthPrefixed(out, EncodeErasures(state.erasures));
  }
  if (state.gc_point != 0) {
    out.push_back(kGcPointFormat);
    PutGcPoint(out, state.gc_point);
  }
  const bool tombstone = state.kind == RegionState::Kind::kTombstone;
  const bool merging = !tombstone && state.merge.any();
  out.push_back(tombstone ? kTombstoneFormat : merging ? kMergeFormat : kStateFormat);
  out.push_back(static_cast<char>(state.kind));
  PutVarint64(out, state.peer_id.value());
  if (tombstone) {
    PutVarint64(out, state.removed_at.term.value());
    PutVarint64(out, state.removed_at.index.value());
  }
  if (merging) {
    out.push_back(static_cast<char>(state.merge.phase));
    PutLengthPrefixed(out, state.merge.other.SerializeAsString());
  }
  state.region.AppendToString(&out);
  return out;
}

absl::StatusOr<RegionState> DecodeRegionState(std::string_view data) {
  RegionState state;
  if (data.starts_with(kDeletedKeyspacesFormat)) {
    data.remove_prefix(1);
    std::string_view list;
    if (!GetLengthPrefixed(data, list) ||
        !state.deleted_keyspaces.ParseFromArray(list.data(), static_cast<int>(list.size()))) {
      return absl::DataLossError("a malformed region state");
    }
  }
  if (data.starts_with(kErasuresFormat)) {
    data.remove_prefix(1);
    std::string_view erasures;
    if (!GetLengthPrefixed(data, erasures)) return absl::DataLossError("a malformed region state");
    ASSIGN_OR_RETURN(state.erasures, DecodeErasures(erasures));
  }
  if (data.starts_with(kGcPointFormat)) {
    data.remove_prefix(1);
    if (!GetGcPoint(data, state.gc_point)) return absl::DataLossError("a malformed region state");
  }
  if (data.size() < 2 || data[0] < kStateFormat || data[0] > kMergeFormat) {
    return absl::DataLossError("a region state of an unknown format");
  }
  const bool has_position = data[0] == kTombstoneFormat;
  const bool has_merge = data[0] == kMergeFormat;
  const auto kind = static_cast<uint8_t>(data[1]);
  data.remove_prefix(2);
  uint64_t peer_id = 0;
  uint64_t term = 0;
  uint64_t index = 0;
  if (kind < static_cast<uint8_t>(RegionState::Kind::kNormal) ||
      kind > static_cast<uint8_t>(RegionState::Kind::kTombstone) || !GetVarint64(data, peer_id) ||
      (has_position && (!GetVarint64(data, term) || !GetVarint64(data, index))) ||
      (has_merge && !TakeMerge(data, state.merge)) ||
      (has_merge && kind != static_cast<uint8_t>(RegionState::Kind::kNormal)) ||
      !state.region.ParseFromArray(data.data(), static_cast<int>(data.size()))) {
    return absl::DataLossError("a malformed region state");
  }
  state.kind = static_cast<RegionState::Kind>(kind);
  state.peer_id = PeerId(peer_id);
  state.removed_at = {Term(term), Index(index)};
  return state;
}

std::string EncodeApplied(raft::EntryId applied) {
  std::string out;
  PutBigEndian64(out, applied.term.value());
  PutBigEndian64(out, applied.index.value());
  return out;
}

absl::StatusOr<raft::EntryId> DecodeApplied(std::string_view data) {
  uint64_t term = 0;
  uint64_t index = 0;
  if (!GetBigEndian64(data, term) || !GetBigEndian64(data, index) || !data.empty()) {
    return absl::DataLossError("a malformed applied position");
  }
  return raft::EntryId{Term(term), Index(index)};
}

void PutRegionState(engine::WriteBatch& batch, const RegionState& state) {
  batch.Put(ColumnFamily::kMeta, RegionStateKey(RegionId(state.region.id())),
            EncodeRegionState(state));
}

void PutApplied(engine::WriteBatch& batch, RegionId region_id, raft::EntryId applied) {
  batch.Put(ColumnFamily::kMeta, AppliedKey(region_id), EncodeApplied(applied));
}

void PutTakenIn(engine::WriteBatch& batch, RegionId region_id) {
  batch.Put(ColumnFamily::kMeta, MetaKey(kTakenInPrefix, region_id), "");
}

absl::Status RaiseGcPoint(engine::WriteBatch& batch, const engine::KvEngine& engine,
                          const GcPoint& point) {
  if (!point.held().empty()) RETURN_IF_ERROR(RaiseHeldGcPoint(batch, engine, point));
  const uint64_t timestamp = point.Lowest();
  ASSIGN_OR_RETURN(const bool is_new, RaiseRecord(batch, engine, kGcPointPrefix, timestamp, ""));
  return is_new ? ForgetErasures(batch, engine, timestamp) : absl::OkStatus();
}

absl::StatusOr<GcPoint> LoadGcPoint(const engine::KvEngine& engine, const engine::Snapshot* view) {
  engine::ReadOptions options = AllWith(kGcPointPrefix);
  options.snapshot = view;
  const auto iterator = engine.NewIterator(ColumnFamily::kMeta, options);
  iterator->SeekToLast();
  RETURN_IF_ERROR(iterator->status());
  uint64_t timestamp = 0;
  if (!iterator->Valid()) return GcPoint();
  std::string_view key = iterator->key().substr(1);
  if (!GetBigEndian64(key, timestamp) || !key.empty()) {
    return absl::DataLossError("a malformed record of garbage collection");
  }
  GcPoint point(timestamp);
  RETURN_IF_ERROR(AddHeldGcPoints(engine, view, point).status());
  return point;
}

absl::Status RaiseDeletedKeyspaces(engine::WriteBatch& batch, const engine::KvEngine& engine,
                                   const keyspace::v1::DeletedKeyspaces& deleted) {
  if (deleted.version() == 0) return absl::OkStatus();
  const std::string list = deleted.SerializeAsString();
  return RaiseRecord(batch, engine, kDeletedKeyspacesPrefix, deleted.version(), list).status();
}

absl::StatusOr<keyspace::v1::DeletedKeyspaces> LoadDeletedKeyspaces(const engine::KvEngine& engine,
                                                                    const engine::Snapshot* view) {
  engine::ReadOptions options = AllWith(kDeletedKeyspacesPrefix);
  options.snapshot = view;
  const auto iterator = engine.NewIterator(ColumnFamily::kMeta, options);
  iterator->SeekToLast();
  const std::string list(iterator->Valid() ? iterator->value() : std::string_view());
  RETURN_IF_ERROR(iterator->status());
  keyspace::v1::DeletedKeyspaces deleted;
  if (deleted.ParseFromString(list)) return deleted;
  return absl::DataLossError("a malformed record of deleted keyspaces");
}

void DeleteRegionRecords(engine::WriteBatch& batch, RegionId region_id) {
  batch.Delete(ColumnFamily::kMeta, RegionStateKey(region_id));
  batch.Delete(ColumnFamily::kMeta, AppliedKey(region_id));
  batch.Delete(ColumnFamily::kMeta, MetaKey(kTakenInPrefix, region_id));
}

void DeleteData(engine::WriteBatch& batch, const KeyRange& range) {
  for (const ColumnFamily cf : engine::kDataColumnFamilies) batch.DeleteRange(cf, range);
}

bool HoldsData(const engine::KvEngine* engine, const KeyRange& range) {
  return std::ranges::any_of(engine::kDataColumnFamilies, [&](ColumnFamily cf) {
    const auto records = engine->NewIterator(cf, {.bounds = range, .fill_cache = false});
    records->SeekToFirst();
    return records->Valid() || !records->status().ok();
  });
}

absl::StatusOr<std::optional<RegionState>> LoadRegionState(const engine::KvEngine& engine,
                                                           RegionId region_id) {
  ASSIGN_OR_RETURN(auto data, engine.Get(ColumnFamily::kMeta, RegionStateKey(region_id)));
  if (!data.has_value()) return std::nullopt;
  ASSIGN_OR_RETURN(auto state, DecodeRegionState(*data));
  return state;
}

absl::StatusOr<std::optional<PersistedRegion>> LoadRegion(const engine::KvEngine& engine,
                                                          RegionId region_id) {
  ASSIGN_OR_RETURN(std::optional<RegionState> state, LoadRegionState(engine, region_id));
  if (!state.has_value()) return std::nullopt;
  ASSIGN_OR_RETURN(PersistedRegion persisted, WithApplied(engine, *std::move(state)));
  return persisted;
}

absl::StatusOr<bool> IsTakenIn(const engine::KvEngine& engine, RegionId region_id, bool flushed) {
  const std::string key = MetaKey(kTakenInPrefix, region_id);
  ASSIGN_OR_RETURN(const auto record, flushed ? engine.GetFlushed(ColumnFamily::kMeta, key)
                                              : engine.Get(ColumnFamily::kMeta, key));
  return record.has_value();
}

absl::StatusOr<std::vector<RegionId>> LoadTakenIn(const engine::KvEngine& engine) {
  std::vector<RegionId> regions;
  const auto iterator = engine.NewIterator(ColumnFamily::kMeta, AllWith(kTakenInPrefix));
  for (iterator->SeekToFirst(); iterator->Valid(); iterator->Next()) {
    std::string_view key = iterator->key();
    key.remove_prefix(1);
    uint64_t region_id = 0;
    if (!GetBigEndian64(key, region_id) || !key.empty()) {
      return absl::DataLossError("a malformed record of a merged region");
    }
    regions.emplace_back(region_id);
  }
  RETURN_IF_ERROR(iterator->status());
  return regions;
}

absl::StatusOr<std::vector<PersistedRegion>> LoadRegions(const engine::KvEngine& engine) {
  std::vector<PersistedRegion> regions;
  const auto iterator = engine.NewIterator(ColumnFamily::kMeta, AllWith(kStatePrefix));
  for (iterator->SeekToFirst(); iterator->Valid(); iterator->Next()) {
    ASSIGN_OR_RETURN(RegionState state, DecodeRegionState(iterator->value()));
    ASSIGN_OR_RETURN(PersistedRegion persisted, WithApplied(engine, std::move(state)));
    regions.push_back(std::move(persisted));
  }
  RETURN_IF_ERROR(iterator->status());
  return regions;
}

absl::StatusOr<raft::EntryId> LoadFlushedApplied(const engine::KvEngine& engine,
                                                 RegionId region_id) {
  ASSIGN_OR_RETURN(const auto data, engine.GetFlushed(ColumnFamily::kMeta, AppliedKey(region_id)));
  if (!data.has_value()) return raft::EntryId{};
  return DecodeApplied(*data);
}

std::string EncodeInstallRecord(const InstallRecord& record) {
  std::string out;
  PutVarint64(out, record.peer_id.value());
  PutVarint64(out, record.snapshot.meta.term.value());
  PutVarint64(out, record.snapshot.meta.index.value());
  out.append(record.snapshot.data.view());
  return out;
}

absl::StatusOr<InstallRecord> DecodeInstallRecord(std::string_view data) {
  uint64_t peer = 0;
  uint64_t term = 0;
  uint64_t index = 0;
  if (!GetVarint64(data, peer) || !GetVarint64(data, term) || !GetVarint64(data, index)) {
    return absl::DataLossError("malformed record of a snapshot's installation");
  }
  InstallRecord record;
  record.peer_id = PeerId(peer);
  record.snapshot.meta.term = Term(term);
  record.snapshot.meta.index = Index(index);
  record.snapshot.data = Bytes(data);
  return record;
}

}  // namespace flotilla::store
