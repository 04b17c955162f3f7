#include "store/peer/region_state_machine.h"

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/errors/region_error.h"
#include "store/format/command.h"
#include "store/operation/collect.h"
#include "store/operation/conf_change.h"
#include "store/operation/erase.h"
#include "store/operation/fence.h"
#include "store/operation/group_swap.h"
#include "store/operation/ingest.h"
#include "store/operation/merge.h"
#include "store/operation/purge.h"
#include "store/operation/quarantine.h"
#include "store/operation/recorded_write.h"
#include "store/operation/remove_expired.h"
#include "store/operation/split.h"
#include "store/operation/switch_history.h"
#include "store/operation/write.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

// For entries committed after the removal of this peer: the other members apply them.
absl::Status NotAppliedHere(RegionId region_id) {
  return errors::Undetermined(absl::StrCat("the peer of region ", region_id.value(),
                                           " was removed before it applied this"));
}

}  // namespace

RegionStateMachine::RegionStateMachine(PeerIdentity self, std::optional<Region> region,
                                       engine::KvEngine* engine, StateInstaller* installer,
                                       HashSink* hashes, std::shared_ptr<PublishedPeer> published)
    : published_(std::move(published)),
      self_(self),
      engine_(engine),
      installer_(installer),
      hashes_(hashes),
      region_(std::move(region)) {
  if (region_.has_value()) published_->Publish(region_->served_version());
}

absl::StatusOr<CommandHeader> RegionStateMachine::Admit(std::string_view& command) const {
  if (removed_) return NotAppliedHere(self_.region_id);
  CHECK(region_.has_value()) << "region " << self_.region_id
                             << " has a committed entry and no state";
  auto header = TakeCommandHeader(command);
  CHECK_OK(header.status());
  if (header->kind == CommandKind::kRecordLoss) return header;
  // The proposer's checks hold for the version that it saw: keys that were in the region then may
  // be a child's now.
  RETURN_IF_ERROR(region_->CheckVersion(header->version));
  // A source's keys may be served by the target as soon as all replicas are flushed: nothing that
  // comes later may change them.
  if (region_->is_merge_source() && header->kind != CommandKind::kMerge) {
    RETURN_IF_ERROR(region_->CheckNotMerging());
  }
  return header;
}

multiraft::CommandResult RegionStateMachine::Apply(multiraft::ApplyContext& context,
                                                   std::string_view command) {
  if (std::string_view body = command; write_version_.has_value()) {
    const absl::StatusOr<CommandHeader> next = TakeCommandHeader(body);
    if (next.ok() && next->kind == CommandKind::kWrite && next->version == write_version_)
      return ApplyWrite(context, body, *published_);
    write_version_.reset();
  }
  const absl::StatusOr<CommandHeader> header = Admit(command);
  if (!header.ok()) return {header.status(), {}, nullptr};
  if (header->kind == CommandKind::kWrite) write_version_ = header->version;
  if (header->kind != CommandKind::kIngest) replays_only_ingestions_ = false;
  multiraft::CommandResult result = Execute(context, *header, command);
  // Other commands may end in a write too, after they have read.
  result.is_idempotent &= header->kind == CommandKind::kWrite;
  return result;
}

bool RegionStateMachine::NeedsIngestion(std::string_view command) const {
  return command.starts_with(static_cast<char>(CommandKind::kIngest)) && Admit(command).ok();
}

void RegionStateMachine::Ingest(raft::EntryId at, std::string_view command) {
  CHECK_OK(Admit(command).status());
  write_version_.reset();
  const auto ingest = DecodeIngest(command);
  CHECK_OK(ingest.status());
  if (!std::exchange(replays_only_ingestions_, true)) {
    CHECK_OK(engine_->Flush());
  }
  CHECK_OK(IngestTables(*engine_, *ingest, at.index.value(), *published_));
}

multiraft::CommandResult RegionStateMachine::Execute(multiraft::ApplyContext& context,
                                                     CommandHeader header,
                                                     std::string_view command) {
  CHECK(region_.has_value());
  multiraft::CommandResult result;
  switch (header.kind) {
    case CommandKind::kWrite:
      return ApplyWrite(context, command, *published_);
    case CommandKind::kIngest:
      CountIngested(DecodeIngest(command).value(), *published_);
      return result;
    case CommandKind::kCompareAndSwap:
      return ApplyCompareAndSwap(context, *engine_, command, *published_);
    case CommandKind::kGroupSwap: {
      const auto swap = DecodeGroupSwap(command);
      CHECK_OK(swap.status());
      return ApplyGroupSwap(context, *engine_, *swap, *published_);
    }
    case CommandKind::kSplit: {
      const auto split = DecodeSplit(header.version, command);
      CHECK_OK(split.status());
      result = ApplySplit(context, self_.store_id, *split, *region_);
      if (result.status.ok()) published_->Publish(region_->version());
      return result;
    }
    case CommandKind::kMerge: {
      const auto merge = DecodeMerge(header.version, command);
      CHECK_OK(merge.status());
      const uint64_t served = region_->served_version();
      result = ApplyMerge(context, *engine_, self_.peer_id, *merge, *region_);
      if (region_->served_version() != served) published_->Publish(region_->served_version());
      return result;
    }
    case CommandKind::kFence: {
      const auto fence = DecodeFence(command);
      CHECK_OK(fence.status());
      return ApplyFence(context, self_.peer_id, *fence, *region_, *published_, safe_points_);
    }
    case CommandKind::kSwitchHistory:
      return ApplySwitchHistory(context, self_.peer_id, command, *region_, *published_);
    case CommandKind::kQuarantine:
      return ApplyQuarantine(context, *engine_, command, self_, *region_, *published_, hashes_);
    case CommandKind::kRecordedWrite:
      return ApplyRecordedWrite(context, *engine_, command, *published_, safe_points_);
    case CommandKind::kErase:
    case CommandKind::kPurge:
    case CommandKind::kRecordLoss:
      return ExecuteOnRanges(context, header.kind, command);
    case CommandKind::kComputeHash: {
      const auto compute = DecodeComputeHash(command);
      CHECK_OK(compute.status());
      return ApplyComputeHash(context, *engine_, *compute, {self_, *region_}, hashes_);
    }
    case CommandKind::kRemoveExpired: {
      const auto removal = DecodeRemoveExpired(command);
      CHECK_OK(removal.status());
      return ApplyRemoveExpired(context, *engine_, *removal, published_->traffic);
    }
    case CommandKind::kCollect: {
      const auto collect = DecodeCollect(command);
      CHECK_OK(collect.status());
      ApplyCollect(context.batch(), *engine_, *collect, safe_points_);
      return result;
    }
  }
  CHECK(false) << "unreachable: headers have known kinds only";
  return result;
}

multiraft::CommandResult RegionStateMachine::ExecuteOnRanges(multiraft::ApplyContext& context,
                                                             CommandKind kind,
                                                             std::string_view command) {
  CHECK(region_.has_value());
  if (kind == CommandKind::kPurge) {
    const auto purge = DecodePurge(command);
    CHECK_OK(purge.status());
    if (codec_ != nullptr) codec_->deleted_keyspaces().Set(purge->deleted);
    return ApplyPurge(context, *engine_, self_.peer_id, *purge, *region_, *published_);
  }
  const auto erasures = DecodeErasures(command);
  CHECK_OK(erasures.status());
  Erase(context.batch(), *engine_, *erasures, safe_points_);
  published_->traffic.range_deleted = true;
  published_->recent.OnErase(context.at().index.value());
  return {};
}

multiraft::CommandResult RegionStateMachine::ApplyConfChange(multiraft::ApplyContext& context,
                                                             const raft::ConfChange& change) {
  multiraft::CommandResult result;
  write_version_.reset();
  if (removed_) {
    result.status = NotAppliedHere(self_.region_id);
    return result;
  }
  CHECK(region_.has_value());
  replays_only_ingestions_ = false;
  const uint64_t served = region_->served_version();
  result = ApplyMemberChange(context, self_.peer_id, change, *region_, removed_);
  if (removed_) {
    published_->Unpublish();
    if (safe_points_ != nullptr) safe_points_->CountDroppedReplica();
  } else if (region_->served_version() != served) {
    published_->Publish(region_->served_version());
  }
  return result;
}

void RegionStateMachine::PersistApplied(multiraft::ApplyContext& context, raft::EntryId applied) {
  if (removed_ || !region_.has_value()) return;
  published_->BeginApplying(applied.index.value());
  PutApplied(context.batch(), self_.region_id, applied);
}

void RegionStateMachine::DeferApplied(raft::EntryId applied) {
  published_->BeginApplying(applied.index.value());
}

multiraft::CommandResult RegionStateMachine::InstallSnapshot(const raft::Snapshot& snapshot) {
  multiraft::CommandResult result;
  write_version_.reset();
  published_->Unpublish();
  if (safe_points_ != nullptr) safe_points_->CountDroppedReplica();
  auto meta = installer_->Install(snapshot, self_.peer_id);
  // The log was already reset to the snapshot: that cannot be undone.
  CHECK_OK(meta.status());
  CHECK_OK(LoadSafePoints(*engine_, {meta->start_key(), meta->end_key()}, safe_points_));
  CHECK_OK(AdoptDeletedKeyspaces(*engine_, codec_));
  auto state = LoadRegionState(*engine_, self_.region_id);
  CHECK_OK(state.status());
  CHECK(state->has_value()) << "region " << self_.region_id << " was installed without a state";
  region_.emplace(*std::move(meta), std::move((*state)->merge));
  published_->BeginApplying(snapshot.meta.index.value());
  published_->expiry.swept_ms = 0;  // Nothing is known of these keys.
  published_->Publish(region_->served_version());
  result.effect = std::make_unique<SnapshotInstalledEffect>(*region_, snapshot.meta.index);
  return result;
}

// What the log may still have to make again:
//  1. The region is split here. The child has its own log, but its state, and what it holds from
//     before the split, are not flushed.
//  2. The region's peer is removed, and its log cleared.
//  3. The process dies. The child is never created again, although it has acknowledged entries.
absl::Status RegionStateMachine::PrepareForLossOfLog() {
  if (!region_.has_value()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto flushed, engine_->GetFlushed(engine::ColumnFamily::kMeta,
                                                           RegionStateKey(self_.region_id)));
  if (flushed.has_value()) {
    ASSIGN_OR_RETURN(const RegionState state, DecodeRegionState(*flushed));
    if (Region(state.region).version() == region_->version()) return absl::OkStatus();
  }
  return engine_->Flush();
}

}  // namespace flotilla::store
