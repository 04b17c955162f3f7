#include "store/operation/merge.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "common/backup/fence.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "store/format/command.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

using Phase = MergeState::Phase;

// Why the source's log decides, between kYield and kCancel, and not the target's: a target that has
// absorbed the source may be split again at the same key, and then looks as if it had never merged.
// It would have to remember every source for as long as any replica of it may exist. A source needs
// no memory: if it was cancelled, its version is higher than the accepted one; if it has yielded,
// it never changes again. So a target withdraws its acceptance only when the source's peer on the
// same store has a higher version or was removed (MergeDriver::HasSourceComeBack).

bool AreNeighbours(const KeyRange& a, const KeyRange& b) {
  return (!a.end.empty() && a.end == b.start) || (!b.end.empty() && b.end == a.start);
}

// Voters on the same stores, and learners.
bool LiveTogether(const Region& a, const Region& b) {
  if (a.meta().peers_size() != b.meta().peers_size()) return false;
  return std::all_of(a.meta().peers().begin(), a.meta().peers().end(), [&b](const auto& peer) {
    const metapb::Peer* beside = b.FindPeerOn(StoreId(peer.store_id()));
    return beside != nullptr && IsVoter(*beside) == IsVoter(peer);
  });
}

// May the two begin?
absl::Status CheckPair(const Region& region, const Region& other) {
  RETURN_IF_ERROR(region.CheckNotMerging());
  const auto unfit = [&](std::string_view why) {
    return absl::FailedPreconditionError(absl::StrCat("region ", region.id().value(),
                                                      " does not merge with region ",
                                                      other.id().value(), ": ", std::string(why)));
  };
  if (!AreNeighbours(region.range(), other.range())) return unfit("they are not adjacent");
  if (region.InJointState() || other.InJointState()) return unfit("members are being changed");
  if (!backup::FencesAllowMerge(region.meta(), other.meta())) return unfit("a fence is in the way");
  if (region.has_quarantined() || other.has_quarantined()) return unfit("replicas differ");
  if (!LiveTogether(region, other)) return unfit("their replicas are on different stores");
  if (!backup::HistoriesAllowMerge(region.meta(), other.meta()))
    return unfit("their history differs");
  return absl::OkStatus();
}

// Is the region in that phase of a merge with the other one, as it was then?
bool IsIn(const Region& region, Phase phase, const metapb::Region& other) {
  const MergeState& merge = region.merge();
  return merge.phase == phase && merge.other.id() == other.id() &&
         EpochOf(merge.other) == EpochOf(other);
}

KeyRange Joined(const KeyRange& a, const KeyRange& b) {
  return a.end == b.start && !a.end.empty() ? KeyRange{a.start, b.end} : KeyRange{b.start, a.end};
}

Region WithVersion(const Region& region, uint64_t version, MergeState merge) {
  metapb::Region meta = region.meta();
  meta.mutable_region_epoch()->set_version(version);
  return Region(std::move(meta), std::move(merge));
}

Region Join(const Region& target) {
  const Region source(target.merge().other);
  const KeyRange range = Joined(target.range(), source.range());
  metapb::Region meta = target.meta();
  meta.set_start_key(range.start);
  meta.set_end_key(range.end);
  meta.mutable_region_epoch()->set_version(std::max(target.version(), source.version()) + 1);
  backup::JoinHistories(meta, source.meta());
  return Region(std::move(meta));
}

// All replicas of the source were flushed, in this state at least, before it yielded. Without its
// data here the target must not continue: part of its range would be missing.
void CheckSourceIsHere(const engine::KvEngine& engine, const metapb::Region& source) {
  const auto state = LoadRegionState(engine, RegionId(source.id()));
  CHECK_OK(state.status());
  CHECK(state->has_value() && (*state)->merge.IsSource() &&
        (*state)->region.region_epoch().version() == source.region_epoch().version())
      << "region " << source.id() << " was merged, and its data are not on this store";
}

}  // namespace

std::string EncodeMerge(const MergeCommand& command) {
  std::string out;
  PutCommandHeader(out, {CommandKind::kMerge, command.epoch.version});
  out.push_back(static_cast<char>(command.step));
  PutVarint64(out, command.epoch.conf_ver);
  command.other.AppendToString(&out);
  return out;
}

absl::StatusOr<MergeCommand> DecodeMerge(uint64_t version, std::string_view body) {
  MergeCommand command;
  command.epoch.version = version;
  const uint8_t step = body.empty() ? 0 : static_cast<uint8_t>(body.front());
  body.remove_prefix(body.empty() ? 0 : 1);
  if (step < static_cast<uint8_t>(MergeStep::kPrepare) ||
      step > static_cast<uint8_t>(MergeStep::kCancel) ||
      !GetVarint64(body, command.epoch.conf_ver) ||
      !command.other.ParseFromArray(body.data(), static_cast<int>(body.size())) ||
      command.other.id() == 0) {
    return absl::DataLossError("malformed merge command");
  }
  command.step = static_cast<MergeStep>(step);
  return command;
}

absl::Status CheckMerge(const Region& region, const MergeCommand& command) {
  RETURN_IF_ERROR(region.CheckEpoch(command.epoch));
  const metapb::Region& other = command.other;
  bool fits = false;
  switch (command.step) {
    case MergeStep::kPrepare:
    case MergeStep::kAccept:
      return CheckPair(region, Region(other));
    case MergeStep::kYield:
      fits = IsIn(region, Phase::kPrepared, other);
      break;
    case MergeStep::kCommit:
      fits = IsIn(region, Phase::kAccepted, other);
      break;
    case MergeStep::kCancel:
      fits = IsIn(region, Phase::kPrepared, other) || IsIn(region, Phase::kAccepted, other);
      break;
  }
  if (fits) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("region ", region.id().value(),
                                                    " is not, or no longer, at this step of a "
                                                    "merge with region ",
                                                    other.id()));
}

Region AfterMergeStep(const Region& region, const MergeCommand& command) {
  switch (command.step) {
    case MergeStep::kPrepare:
      return WithVersion(region, region.version() + 1, {Phase::kPrepared, command.other});
    case MergeStep::kAccept:
      return Region(region.meta(), {Phase::kAccepted, command.other});
    case MergeStep::kYield:
      return Region(region.meta(), {Phase::kYielded, region.merge().other});
    case MergeStep::kCommit:
      return Join(region);
    case MergeStep::kCancel:
      break;
  }
  // The target has not changed visibly. Clients may have received outdated information on the
  // source, so its version grows.
  return WithVersion(region, region.version() + (region.merge().IsSource() ? 1 : 0), {});
}

multiraft::CommandResult ApplyMerge(multiraft::ApplyContext& context,
                                    const engine::KvEngine& engine, PeerId self,
                                    const MergeCommand& command, Region& region) {
  multiraft::CommandResult result;
  result.status = CheckMerge(region, command);
  if (!result.status.ok()) return result;
  if (command.step == MergeStep::kCommit) {
    CheckSourceIsHere(engine, region.merge().other);
    // Its own record is written by its own apply worker only.
    PutTakenIn(context.batch(), region.merge().other_id());
  }
  region = AfterMergeStep(region, command);
  PutRegionState(context.batch(), StateOf(region, self));
  result.effect = std::make_unique<MergeEffect>(command.step, RegionId(command.other.id()), region);
  return result;
}

metapb::Region BuriedSource(const metapb::Region& source) {
  metapb::Region buried = source;
  buried.clear_peers();
  buried.mutable_region_epoch()->set_conf_ver(source.region_epoch().conf_ver() + 1);
  return buried;
}

bool IsBuriedSource(const metapb::Region& region) { return region.peers().empty(); }

}  // namespace flotilla::store
