#include "store/operation/fence.h"

#include <memory>

#include "common/backup/fence.h"
#include "common/backup/replaced.h"
#include "common/base/coding.h"
#include "common/errors/errors.h"
#include "store/format/command.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

absl::Status Changed(backup::v1::Fence::Phase from, backup::v1::Fence::Phase to) {
  using Fence = backup::v1::Fence;
  return errors::kFenceChanged.Status("the phase ", Fence::Phase_Name(to), " does not follow ",
                                      Fence::Phase_Name(from),
                                      "; another process runs or has cancelled this restore");
}

// A mirror's fences are in the order of their writers, and each writer copies only once.
absl::StatusOr<bool> CheckMirrorChange(const backup::v1::Fence& present,
                                       const backup::v1::FenceRequest& request) {
  using Fence = backup::v1::Fence;
  const Fence& wanted = request.wanted();
  if (wanted.writer() < present.writer()) {
    return errors::kMirrorEnded.Status("a later process has taken these keys over");
  }
  if (wanted.phase() != Fence::NONE && !backup::IsOfMirror(wanted.phase())) {
    return Changed(present.phase(), wanted.phase());
  }
  if (present.phase() == Fence::NONE) return !request.is_for_region();
  if (wanted.phase() == Fence::NONE || wanted.writer() > present.writer()) return true;
  return wanted.phase() > present.phase();
}

}  // namespace

std::string EncodeFence(uint64_t version, const FenceCommand& command) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kFence, version});
  PutLengthPrefixed(out, command.fence.SerializeAsString());
  for (const KeyRange& range : command.cleared) {
    PutLengthPrefixed(out, range.start);
    PutLengthPrefixed(out, range.end);
  }
  return out;
}

absl::StatusOr<FenceCommand> DecodeFence(std::string_view body) {
  FenceCommand command;
  std::string_view fence, start, end;
  bool is_valid = GetLengthPrefixed(body, fence) &&
                  command.fence.ParseFromArray(fence.data(), static_cast<int>(fence.size()));
  while (is_valid && !body.empty()) {
    is_valid =
        GetLengthPrefixed(body, start) && GetLengthPrefixed(body, end) &&
        !command.cleared.emplace_back(KeyRange{std::string(start), std::string(end)}).IsEmpty();
  }
  if (!is_valid) return absl::DataLossError("malformed fence command");
  return command;
}

absl::StatusOr<bool> CheckFenceChange(const backup::v1::Fence& present,
                                      const backup::v1::FenceRequest& request) {
  using Fence = backup::v1::Fence;
  const Fence& wanted = request.wanted();
  const Fence::Phase from = present.phase();
  if (from != Fence::NONE && present.restore_id() != wanted.restore_id()) {
    if (backup::IsReplaced(present)) {
      // The way back may cover other keyspaces than the promoted mirror, and so have another name.
      if (backup::IsOfMirror(wanted.phase()) && !request.is_for_region())
        return wanted.writer() != 0;
      return errors::kFenced.Status("cluster ", present.backup_id(), " has taken the keys over; ",
                                    backup::kRemedyOfReplaced);
    }
    if (backup::IsOfMirror(from)) {
      return errors::kFenced.Status("the keys are a standby of cluster ", present.backup_id(),
                                    "; `flotilla mirror promote` ends that");
    }
    return errors::kFenced.Status("another restore of backup ", present.backup_id(),
                                  " has not ended; repeat its command, or end it with --cancel");
  }
  if (backup::IsOfMirror(from) || backup::IsOfMirror(wanted.phase())) {
    return CheckMirrorChange(present, request);
  }
  if (from != request.seen() && from != wanted.phase()) return Changed(from, wanted.phase());
  const bool has_same_rows = present.commit_ts() == wanted.commit_ts();
  switch (wanted.phase()) {
    case Fence::CHECKING:
      return from == Fence::NONE;
    case Fence::CLEARING:
      if (from != Fence::NONE) return true;
      break;
    case Fence::WRITING:
      if (from == Fence::CLEARING) return true;
      if (from == Fence::WRITING && has_same_rows) return false;
      break;
    case Fence::COMPLETE:
      if (from == Fence::NONE || (from >= Fence::WRITING && has_same_rows)) {
        return from == Fence::WRITING;
      }
      break;
    case Fence::NONE:
      if (from != Fence::WRITING) return from != Fence::NONE;
      break;
    default:
      break;
  }
  return Changed(from, wanted.phase());
}

std::string LiftingOf(const Region& region, const KeyRange& deleted) {
  if (!region.is_fenced()) return "";
  const backup::v1::Fence present = backup::FenceOf(region.meta());
  FenceCommand command{present, {}};
  command.fence.clear_covered();
  for (const kvrpcpb::KeyRange& range : present.covered()) {
    if (!deleted.ContainsRange({range.start_key(), range.end_key()})) {
      *command.fence.add_covered() = range;
    }
  }
  const bool keeps_all = command.fence.covered_size() == present.covered_size();
  if (keeps_all && !deleted.ContainsRange(region.range())) return "";
  if (keeps_all || command.fence.covered().empty()) command.fence.Clear();
  return EncodeFence(region.version(), command);
}

multiraft::CommandResult ApplyFence(multiraft::ApplyContext& context, PeerId self,
                                    const FenceCommand& command, Region& region,
                                    PublishedPeer& peer, SafePoints* safe_points) {
  multiraft::CommandResult result;
  // The target of a merge has promised to keep its version.
  result.status = region.CheckNotMerging();
  if (!result.status.ok()) return result;
  metapb::Region meta = region.meta();
  meta.mutable_region_epoch()->set_version(region.version() + 1);
  backup::v1::Fence fence = command.fence;
  if (fence.phase() == fence.STANDBY && fence.cleared_ts() != 0) {
    // A snapshot from before the end of the copy would have only some of the keys.
    if (backup::FenceOf(meta).phase() == fence.COPYING) {
      if (safe_points != nullptr) safe_points->RaiseErased(region.range(), fence.cleared_ts());
      PutErasure(context.batch(), {Erasure::Kind::kUnknown, fence.cleared_ts(), region.range()});
    }
    // Only regions with equal fences merge.
    fence.clear_cleared_ts();
  }
  backup::SetFence(meta, fence);
  region = Region(std::move(meta));
  peer.Publish(region.served_version());
  PutRegionState(context.batch(), StateOf(region, self));
  for (const KeyRange& range : command.cleared) {
    DeleteData(context.batch(), range);
    if (command.fence.cleared_ts() == 0) continue;
    if (safe_points != nullptr) safe_points->RaiseErased(range, command.fence.cleared_ts());
    PutErasure(context.batch(), {Erasure::Kind::kAllVersions, command.fence.cleared_ts(), range});
  }
  if (!command.cleared.empty()) peer.traffic.range_deleted = true;
  result.effect = std::make_unique<FenceEffect>(region);
  return result;
}

}  // namespace flotilla::store
