#include "client/backup/restore_fences.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "client/backup/archive.h"
#include "common/backup/fence.h"
#include "common/backup/replaced.h"

namespace flotilla::backup {
namespace {

using v1::Fence;

// The key sets whose fences change at a time.
constexpr size_t kTargetsAtOnce = 4;

}  // namespace

StatusTask RestoreFences::Read() {
  const std::optional<Fence> no_change;
  const std::function<StatusTask(size_t)> read = [&](size_t i) {
    Target& target = targets_[i];
    target.phases.clear();
    return Change(target, target.is_absent ? std::vector<KeyRange>() : target.ranges, no_change,
                  Fence::NONE);
  };
  co_return co_await cluster_.runtime().ForEach(targets_.size(), kTargetsAtOnce, read);
}

bool RestoreFences::Has(Phase phase) const {
  return std::ranges::any_of(targets_,
                             [phase](const Target& one) { return one.phases.contains(phase); });
}

bool RestoreFences::HasOnly(Phase phase) const {
  return std::ranges::all_of(targets_, [phase](const Target& one) {
    return one.phases.count(phase) == one.phases.size();
  });
}

bool RestoreFences::HasCleared() const {
  return Has(Fence::CLEARING) || Has(Fence::WRITING) || Has(Fence::COMPLETE);
}

// Otherwise a second process has cleared a region that the first had written.
bool RestoreFences::IsComplete() const {
  return Has(Fence::COMPLETE) && !Has(Fence::CLEARING) && !has_two_times_;
}

StatusTask RestoreFences::SetFrom(Phase phase, std::vector<Phase> from) {
  std::optional<Fence> wanted = fence_;
  wanted->set_phase(phase);
  if (phase == Fence::CLEARING) {
    // They are above those of all reads that were served before the fences. No other client has a
    // timestamp between them, at which the ranges would look empty.
    CO_ASSIGN_OR_RETURN(const uint64_t last, co_await cluster_.NewTimestamp(/*count=*/3));
    wanted->set_cleared_ts(last - 2);
    fence_.set_start_ts(last - 1);
    fence_.set_commit_ts(last);
  }
  for (const Phase seen : from) {
    const std::function<StatusTask(size_t)> change = [&](size_t i) {
      auto regions = targets_[i].phases.extract(seen);
      return Change(targets_[i], regions ? std::move(regions.mapped()) : std::vector<KeyRange>(),
                    wanted, seen);
    };
    if (!Has(seen)) continue;
    CO_RETURN_IF_ERROR(
        co_await cluster_.runtime().ForEach(targets_.size(), kTargetsAtOnce, change));
  }
  co_return absl::OkStatus();
}

StatusTask RestoreFences::Change(Target& target, std::vector<KeyRange> ranges,
                                 const std::optional<Fence>& wanted, Phase seen) {
  const ClusterKeys::OnPiece<v1::FenceResponse> note =
      [&](client::Piece<v1::FenceResponse>& piece) -> StatusTask {
    co_return Note(target, piece.range, piece.response.fence());
  };
  std::ranges::sort(ranges, {}, &KeyRange::start);
  co_return co_await target.keys->ChangeFences(ranges, wanted, seen, note);
}

absl::Status RestoreFences::Note(Target& target, const KeyRange& region, const Fence& fence) {
  if (IsReplaced(fence)) {
    return absl::FailedPreconditionError(fmt::format("cluster {} has taken the {} over; {}",
                                                     fence.backup_id(), NameOf(target.set),
                                                     kRemedyOfReplaced));
  }
  if (IsOfMirror(fence.phase())) {
    return absl::FailedPreconditionError(
        fmt::format("the {} are a standby of cluster {}; `flotilla mirror promote` ends that",
                    NameOf(target.set), fence.backup_id()));
  }
  if (fence.phase() != Fence::NONE && fence.restore_id() != fence_.restore_id()) {
    return absl::FailedPreconditionError(fmt::format(
        "another restore, of backup {}, has not ended in the {}; repeat its command, or end it "
        "with `flotilla restore --cancel`",
        fence.backup_id(), NameOf(target.set)));
  }
  target.phases[fence.phase()].push_back(region);
  if (fence.phase() < Fence::WRITING) return absl::OkStatus();
  has_two_times_ |= fence_.commit_ts() != 0 && fence_.commit_ts() != fence.commit_ts();
  fence_.set_start_ts(fence.start_ts());
  fence_.set_commit_ts(fence.commit_ts());
  return absl::OkStatus();
}

StatusTask RestoreFences::Finish() {
  CO_RETURN_IF_ERROR(co_await Set(Fence::COMPLETE, Fence::WRITING));
  CO_RETURN_IF_ERROR(co_await Set(Fence::NONE, Fence::CHECKING, Fence::CLEARING, Fence::COMPLETE));
  co_return co_await AwaitLifted(cluster_, fence_);
}

StatusTask RestoreFences::Cancel() {
  if (HasCleared()) {
    CO_RETURN_IF_ERROR(
        co_await Set(Fence::CLEARING, Fence::CLEARING, Fence::WRITING, Fence::COMPLETE));
    // Regions that an earlier cancel has released may have new keys, also if fenced again since.
    if (fence_.replaces()) CO_RETURN_IF_ERROR(co_await Set(Fence::CLEARING, Fence::CHECKING));
  }
  co_return co_await Finish();
}

TaskOr<std::vector<Fenced>> ListFenced(Cluster& cluster) {
  CO_ASSIGN_OR_RETURN(const std::vector<metapb::Region> regions, co_await cluster.FencedRegions());
  std::vector<Fenced> all;
  for (const metapb::Region& region : regions) {
    const Fence fence = FenceOf(region);
    auto same = std::ranges::find(all, fence.restore_id(),
                                  [](const Fenced& one) { return one.fence.restore_id(); });
    if (same == all.end()) same = all.insert(same, {fence, {}});
    same->regions.push_back({region.start_key(), region.end_key()});
  }
  co_return std::move(all);
}

// Otherwise `flotilla status` could report them right after the command has ended.
StatusTask AwaitLifted(Cluster& cluster, const Fence& fence) {
  const auto is_same = [&](const Fenced& one) {
    return one.fence.restore_id() == fence.restore_id();
  };
  for (env::Duration pause = std::chrono::milliseconds(5); pause < std::chrono::seconds(2);
       pause *= 2) {
    const absl::StatusOr<std::vector<Fenced>> all = co_await ListFenced(cluster);
    if (!all.ok() || std::ranges::none_of(*all, is_same)) break;
    (co_await cluster.runtime().Sleep(pause)).IgnoreError();
  }
  co_return absl::OkStatus();
}

TaskOr<Outcome> EndRestore(Cluster& cluster, const Fenced& restore) {
  std::vector<Target> targets(1);
  targets[0].keys = cluster.OpenRegions();
  targets[0].ranges = restore.regions;
  Fence name;
  name.set_restore_id(restore.fence.restore_id());
  name.set_backup_id(restore.fence.backup_id());
  name.set_replaces(restore.fence.replaces());
  RestoreFences fences(&cluster, &targets, name);
  CO_RETURN_IF_ERROR(co_await fences.Read());
  const Outcome outcome = fences.IsComplete()   ? Outcome::kRestored
                          : fences.HasCleared() ? Outcome::kEmpty
                                                : Outcome::kAsBefore;
  StatusTask end = fences.IsComplete() ? fences.Finish() : fences.Cancel();
  CO_RETURN_IF_ERROR(co_await std::move(end));
  co_return outcome;
}

}  // namespace flotilla::backup
