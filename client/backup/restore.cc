#include "client/backup/restore.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "client/backup/restore_target.h"
#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/status_macros.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::backup {
namespace {

using Fence = v1::Fence;

// The key sets whose fences change at a time.
constexpr size_t kTargetsAtOnce = 4;

std::vector<KeyRange> InOrder(std::vector<KeyRange> ranges) {
  std::ranges::sort(ranges, {}, &KeyRange::start);
  return ranges;
}

class Restorer {
 public:
  Restorer(Cluster& cluster, const Original& original, const RestoreOptions& options,
           Progress& progress)
      : cluster_(cluster),
        runtime_(cluster.runtime()),
        original_(original),
        options_(options),
        progress_(progress) {
    const std::string choice =
        fmt::format("{} {} {} {} {}", original.id, options.keyspace.value_or("*"), options.new_name,
                    options.replaces, options.prefix);
    fence_.set_restore_id(Xxh3(choice));
    fence_.set_backup_id(original.id);
  }

  TaskOr<Restored> Run() {
    CO_RETURN_IF_ERROR(ChooseTargets());
    const absl::Status files =
        co_await runtime_.Offload([this] { return original_.check_files(); });
    has_met_damage_ = absl::IsDataLoss(files);
    CO_RETURN_IF_ERROR(files);
    CO_RETURN_IF_ERROR(co_await OpenTargets(/*creates=*/true));
    restored_.was_complete = IsComplete();
    if (HasOnly(Fence::NONE)) {
      StatusTask check = options_.replaces ? Verify() : CheckEmpty(Fence::NONE);
      CO_RETURN_IF_ERROR(co_await std::move(check));
      CO_RETURN_IF_ERROR(co_await PrepareRegions());
    }
    progress_.backup_id = original_.manifest.summary.id();
    if (!restored_.was_complete) {
      continues_ = HasOnly(Fence::WRITING) && !has_two_times_;
      if (!continues_) CO_RETURN_IF_ERROR(co_await FenceAndClear());
      CO_RETURN_IF_ERROR(co_await WriteAll());
    }
    CO_RETURN_IF_ERROR(co_await SetPhase(Fence::COMPLETE, Fence::WRITING));
    CO_RETURN_IF_ERROR(co_await Release());
    co_return restored_;
  }

  TaskOr<bool> Cancel() {
    CO_RETURN_IF_ERROR(ChooseTargets());
    CO_RETURN_IF_ERROR(co_await OpenTargets(/*creates=*/false));
    if (HasOnly(Fence::NONE)) {
      co_return absl::NotFoundError("no restore with these arguments is under way");
    }
    if (IsComplete()) {
      co_return absl::FailedPreconditionError(
          "all rows are restored; run it without --cancel to end it");
    }
    const bool has_cleared = Has(Fence::CLEARING) || Has(Fence::WRITING) || Has(Fence::COMPLETE);
    // Regions that an earlier cancel has released may have new keys, also if fenced again since.
    if (has_cleared) {
      CO_RETURN_IF_ERROR(
          co_await SetPhase(Fence::CLEARING, Fence::CLEARING, Fence::WRITING, Fence::COMPLETE));
      if (options_.replaces)
        CO_RETURN_IF_ERROR(co_await SetPhase(Fence::CLEARING, Fence::CHECKING));
    }
    CO_RETURN_IF_ERROR(co_await Release());
    co_return has_cleared;
  }

  // The backup could not be read.
  bool has_met_damage() const { return has_met_damage_; }

 private:
  using Step = std::function<StatusTask(size_t)>;

  bool Has(Fence::Phase phase) const {
    return std::ranges::any_of(targets_,
                               [phase](const Target& one) { return one.phases.contains(phase); });
  }
  bool HasOnly(Fence::Phase phase) const {
    return std::ranges::all_of(targets_, [phase](const Target& one) {
      return one.phases.count(phase) == one.phases.size();
    });
  }
  // Otherwise a second process has cleared a region that the first had written.
  bool IsComplete() const {
    return Has(Fence::COMPLETE) && !Has(Fence::CLEARING) && !has_two_times_;
  }

  absl::Status ChooseTargets() {
    const Manifest& manifest = original_.manifest;
    for (const v1::KeySet& source : manifest.contents.sets()) {
      if (options_.keyspace.value_or(source.keyspace()) != source.keyspace()) continue;
      Target& target = targets_.emplace_back(Target{&source, source});
      target.set.clear_parts();
      if (!options_.new_name.empty()) target.set.set_keyspace(options_.new_name);
    }
    if (!targets_.empty()) return absl::OkStatus();
    return absl::NotFoundError(fmt::format(
        "backup {} has no {}; see `flotilla backup show`", manifest.summary.id(),
        options_.keyspace.value_or("").empty() ? "plain keys" : "keyspace " + *options_.keyspace));
  }

  // Also reads their fences.
  StatusTask OpenTargets(bool creates) {
    // All keyspaces are checked before any is created.
    for (const Target& target : targets_) {
      CO_RETURN_IF_ERROR(co_await cluster_.PrepareKeyspace(target.set, /*creates=*/false));
    }
    for (const Target& target : targets_) {
      if (creates) CO_RETURN_IF_ERROR(co_await cluster_.PrepareKeyspace(target.set, creates));
    }
    // Without rows to write or to replace, a set is left alone.
    std::erase_if(targets_, [this](const Target& target) {
      return !options_.replaces && SumsOf(*target.source).rows() == 0;
    });
    for (Target& target : targets_) {
      CO_ASSIGN_OR_RETURN(target.keys, co_await cluster_.OpenByName(target.set));
      CO_RETURN_IF_ERROR(co_await ChooseRanges(target));
    }
    const std::optional<Fence> no_change;
    const Step read = [&](size_t i) {
      return Change(targets_[i], targets_[i].ranges, no_change, Fence::NONE);
    };
    co_return co_await runtime_.ForEach(targets_.size(), kTargetsAtOnce, read);
  }

  // It has the plain keys of a cluster with keyspaces.
  TaskOr<bool> IsBesideKeyspaces(const Target& target) {
    if (!target.set.keyspace().empty()) co_return false;
    co_return co_await cluster_.HasKeyspaces();
  }

  StatusTask ChooseRanges(Target& target) {
    const client::PrefixRange chosen(options_.prefix);
    target.ranges = target.keys->RangesOf({chosen.start, chosen.end});
    CO_ASSIGN_OR_RETURN(const bool is_beside_keyspaces, co_await IsBesideKeyspaces(target));
    if (!is_beside_keyspaces) co_return absl::OkStatus();
    const bool collides = std::ranges::any_of(target.source->parts(), [](const v1::Part& part) {
      const KeyRange range{part.start(), part.end()};
      return part.sums().rows() > 0 && (range.Overlaps({"r", "s"}) || range.Overlaps({"x", "y"}));
    });
    if (collides || !target.set.transactional()) {
      co_return absl::FailedPreconditionError(
          "the backup is of a cluster with API V1; --api-version 1 --as NAME puts its keys into a "
          "keyspace");
    }
    target.ranges.clear();
    for (const KeyRange& plain : PlainRangesBesideKeyspaces()) {
      KeyRange range = Intersection(plain, {chosen.start, chosen.end});
      if (!range.IsEmpty()) target.ranges.push_back(std::move(range));
    }
    co_return absl::OkStatus();
  }

  // Sets the phase in the regions that had one of the phases `from` last. It is done with each of
  // these before it begins with the next.
  template <typename... Phases>
  StatusTask SetPhase(Fence::Phase phase, Phases... from) {
    return SetPhaseFrom(phase, {from...});
  }
  StatusTask SetPhaseFrom(Fence::Phase phase, std::vector<Fence::Phase> from) {
    std::optional<Fence> wanted = fence_;
    wanted->set_phase(phase);
    if (phase == Fence::CLEARING) {
      CO_ASSIGN_OR_RETURN(const uint64_t now, co_await cluster_.NewTimestamp());
      wanted->set_cleared_ts(now);
    }
    for (const Fence::Phase seen : from) {
      const Step change = [&](size_t i) {
        auto regions = targets_[i].phases.extract(seen);
        return Change(targets_[i], regions ? std::move(regions.mapped()) : std::vector<KeyRange>(),
                      wanted, seen);
      };
      if (Has(seen)) {
        CO_RETURN_IF_ERROR(co_await runtime_.ForEach(targets_.size(), kTargetsAtOnce, change));
      }
    }
    co_return absl::OkStatus();
  }

  StatusTask Change(Target& target, std::vector<KeyRange> ranges,
                    const std::optional<Fence>& wanted, Fence::Phase seen) {
    const ClusterKeys::OnPiece<v1::FenceResponse> note =
        [&](client::Piece<v1::FenceResponse>& piece) -> StatusTask {
      co_return Note(target, piece.range, piece.response.fence());
    };
    ranges = InOrder(std::move(ranges));
    co_return co_await target.keys->ChangeFences(ranges, wanted, seen, note);
  }

  StatusTask Release() {
    return SetPhase(Fence::NONE, Fence::CHECKING, Fence::CLEARING, Fence::COMPLETE);
  }

  absl::Status Note(Target& target, const KeyRange& region, const Fence& fence) {
    if (fence.phase() != Fence::NONE && fence.restore_id() != fence_.restore_id()) {
      return absl::FailedPreconditionError(fmt::format(
          "another restore, of backup {}, has not ended in the {}; repeat its command, or end it "
          "with --cancel",
          fence.backup_id(), NameOf(target.set)));
    }
    target.phases[fence.phase()].push_back(region);
    if (fence.phase() < Fence::WRITING) return absl::OkStatus();
    has_two_times_ |= fence_.commit_ts() != 0 && fence_.commit_ts() != fence.commit_ts();
    fence_.set_start_ts(fence.start_ts());
    fence_.set_commit_ts(fence.commit_ts());
    return absl::OkStatus();
  }

  TaskOr<PartRows> Read(const Target& target, const v1::Part& part) {
    auto rows =
        co_await runtime_.Offload([&] { return original_.read_part(*target.source, part); });
    has_met_damage_ |= absl::IsDataLoss(rows.status());
    co_return std::move(rows);
  }

  // Old keys are deleted only for a backup that can be read.
  StatusTask Verify() {
    for (const Target& target : targets_) {
      const v1::KeySet& set = *target.source;
      const Step read = [&](size_t i) -> StatusTask {
        const v1::Part& part = set.parts(static_cast<int>(i));
        if (RangesIn(target, part).empty()) co_return absl::OkStatus();
        const absl::StatusOr<PartRows> rows = co_await Read(target, part);
        co_return rows.status();
      };
      CO_RETURN_IF_ERROR(co_await runtime_.ForEach(set.parts().size(), options_.concurrency, read));
    }
    co_return absl::OkStatus();
  }

  StatusTask CheckEmpty(Fence::Phase phase) {
    CO_ASSIGN_OR_RETURN(const uint64_t now, co_await cluster_.NewTimestamp());
    for (const Target& target : targets_) {
      if (!target.phases.contains(phase)) continue;
      const std::vector<KeyRange> ranges = InOrder(target.phases.at(phase));
      CO_ASSIGN_OR_RETURN(const bool has_rows, co_await target.keys->HasRows(ranges, now));
      if (!has_rows) continue;
      co_return absl::AlreadyExistsError(fmt::format(
          "the cluster has {}{}, and nothing was restored; --replace deletes them first, and "
          "--keyspace NAME --as NEW restores next to them",
          NameOf(target.set), options_.prefix.empty() ? "" : " with this prefix"));
    }
    co_return absl::OkStatus();
  }

  // A fence blocks its whole region, so that should have no other keys.
  StatusTask Isolate(const Target& target) {
    // PD may be cutting at the same keys, and a store refuses a key at which its region begins.
    constexpr int kAttempts = 4;
    constexpr env::Duration kPause = std::chrono::milliseconds(250);
    std::optional<ClusterKeys> splitter = target.keys;
    CO_ASSIGN_OR_RETURN(const bool is_beside_keyspaces, co_await IsBesideKeyspaces(target));
    if (is_beside_keyspaces) {
      // Stores refuse the borders 'r' and 'x' from a client of plain keys.
      v1::KeySet any;
      any.set_keyspace("DEFAULT");
      CO_ASSIGN_OR_RETURN(splitter, co_await cluster_.OpenByName(any));
    }
    const std::vector<std::string> borders = target.keys->BordersOf(target.ranges);
    for (int attempt = 1;; ++attempt) {
      const auto regions = co_await splitter->Split(borders);
      if (regions.ok()) co_return absl::OkStatus();
      if (attempt == kAttempts) {
        // For example, a prefix may lie within a key group.
        runtime_.Notify(fmt::format("the restore also blocks keys next to the {}: {}",
                                    NameOf(target.set), FromAbsl(regions.status().message())));
        co_return absl::OkStatus();
      }
      CO_RETURN_IF_ERROR(co_await runtime_.Sleep(kPause));
    }
  }

  StatusTask PrepareRegions() {
    for (const Target& target : targets_) {
      CO_RETURN_IF_ERROR(co_await Isolate(target));
      if (target.keys->codec().is_hashed()) continue;
      // A failure of these cuts only costs speed.
      const std::vector<std::string> cuts = CutsFor(target);
      const auto regions = co_await target.keys->Split(cuts);
      // Regions with data are too costly to move.
      if (!regions.ok() || options_.replaces || !options_.prefix.empty()) continue;
      for (const metapb::Region& region : *regions) new_regions_.emplace_back(region.id());
    }
    co_return absl::OkStatus();
  }

  StatusTask FenceAndClear() {
    CO_RETURN_IF_ERROR(co_await SetPhase(Fence::CHECKING, Fence::CHECKING, Fence::NONE));
    // A client may have written since the first check. Its lock cannot be resolved behind a fence.
    absl::Status empty;
    if (!options_.replaces) empty = co_await CheckEmpty(Fence::CHECKING);
    if (!empty.ok()) {
      CO_RETURN_IF_ERROR(co_await SetPhase(Fence::NONE, Fence::CHECKING));
      if (HasOnly(Fence::NONE)) progress_.backup_id.clear();
      co_return empty;
    }
    // A region in the phase CLEARING may have a second range that is not cleared yet.
    CO_RETURN_IF_ERROR(co_await SetPhase(Fence::CLEARING, Fence::CLEARING, Fence::COMPLETE,
                                         Fence::WRITING, Fence::CHECKING));
    // They are above those of all reads that were served before the fences.
    CO_ASSIGN_OR_RETURN(const uint64_t start_ts, co_await cluster_.NewTimestamp());
    CO_ASSIGN_OR_RETURN(const uint64_t commit_ts, co_await cluster_.NewTimestamp());
    fence_.set_start_ts(start_ts);
    fence_.set_commit_ts(commit_ts);
    CO_RETURN_IF_ERROR(co_await SetPhase(Fence::WRITING, Fence::CLEARING));
    // It follows the changes of phase, each of which would cancel PD's operators.
    if (!new_regions_.empty()) (co_await cluster_.Scatter(new_regions_)).IgnoreError();
    co_return absl::OkStatus();
  }

  StatusTask WriteAll() {
    // Neighbouring parts share a region, so a large cluster gets parts from all over the keys. But
    // a store that receives ascending keys compacts them only once, which takes half of the time.
    constexpr size_t kUsualReplicas = 3;
    CO_ASSIGN_OR_RETURN(const size_t stores, co_await cluster_.CountStores());
    const auto places =
        static_cast<int>(std::clamp<size_t>(stores / kUsualReplicas, 1, options_.concurrency));
    for (const Target& target : targets_) {
      const auto& parts = target.source->parts();
      const int stride = std::max(parts.size() / places, 1);
      std::vector<const v1::Part*> order;
      for (int first = 0; first < stride; ++first) {
        for (int i = first; i < parts.size(); i += stride) {
          if (!RangesIn(target, parts[i]).empty()) order.push_back(&parts[i]);
        }
      }
      const uint64_t before = progress_.rows;
      const Step write = [&](size_t i) { return WritePart(target, *order[i]); };
      CO_RETURN_IF_ERROR(co_await runtime_.ForEach(order.size(), options_.concurrency, write));
      restored_.sets.emplace_back(NameOf(target.set), progress_.rows - before);
    }
    co_return absl::OkStatus();
  }

  StatusTask WritePart(const Target& target, const v1::Part& part) {
    CO_ASSIGN_OR_RETURN(const PartRows read, co_await Read(target, part));
    const std::vector<KeyRange> ranges = RangesIn(target, part);
    for (const KeyRange& range : ranges) {
      const auto now_ms = static_cast<uint64_t>(runtime_.clock().WallMillis());
      const Load load = co_await runtime_.Offload(
          [&] { return LoadOf(read.rows, range, ArcBytesOf(target.set), now_ms); });
      if (!load.rows.empty()) CO_RETURN_IF_ERROR(co_await Write(target, load));
      progress_.rows += load.rows.size();
      restored_.expired += load.expired;
    }
    co_return absl::OkStatus();
  }

  StatusTask Write(const Target& target, const Load& load) {
    if (continues_ && load.lasting.rows() == load.rows.size()) {
      CO_ASSIGN_OR_RETURN(const bool was_written, co_await IsThere(target, load));
      if (was_written) co_return absl::OkStatus();
    }
    CO_RETURN_IF_ERROR(co_await target.keys->Import(load.rows, fence_));
    CO_ASSIGN_OR_RETURN(const bool is_written, co_await IsThere(target, load));
    if (is_written) co_return absl::OkStatus();
    co_return absl::DataLossError(
        fmt::format("the restored {} differ from the backup", NameOf(target.set)));
  }

  TaskOr<bool> IsThere(const Target& target, const Load& load) {
    // GC may pass the rows' timestamp during a long restore, and no later one has other rows.
    CO_ASSIGN_OR_RETURN(const uint64_t now, co_await cluster_.NewTimestamp());
    CO_ASSIGN_OR_RETURN(const v1::Sums sums,
                        co_await target.keys->Sum(load.range, now, load.soon_ms));
    co_return AreEqual(sums, load.lasting);
  }

  Cluster& cluster_;
  Runtime& runtime_;
  const Original& original_;
  const RestoreOptions& options_;
  Progress& progress_;
  std::vector<Target> targets_;
  // Its phase is not used.
  Fence fence_;
  // Two processes have begun to write with timestamps of their own.
  bool has_two_times_ = false;
  // An earlier call may have written some parts already.
  bool continues_ = false;
  bool has_met_damage_ = false;
  std::vector<RegionId> new_regions_;
  Restored restored_;
};

}  // namespace

Original Original::Of(const Archive& archive, const Manifest& manifest) {
  return {manifest, manifest.summary.id(),
          [&archive, manifest] { return archive.CheckFiles(manifest); },
          std::bind_front(&Archive::ReadPart, &archive)};
}

TaskOr<Restored> Restore(Cluster& cluster, Original& original, const RestoreOptions& options,
                         Progress& progress) {
  while (true) {
    Restorer restorer(cluster, original, options, progress);
    const absl::StatusOr<Restored> restored = co_await restorer.Run();
    if (!restorer.has_met_damage() || !original.from_older_backup) co_return restored;
    absl::StatusOr<Original> older = co_await original.from_older_backup();
    if (!older.ok()) co_return restored;
    // The older backup may have other sets of keys, so it does not continue with these fences.
    const absl::StatusOr<bool> cancelled = co_await CancelRestore(cluster, original, options);
    if (!cancelled.ok() && !absl::IsNotFound(cancelled.status())) co_return restored;
    cluster.runtime().Notify(fmt::format("{}; restoring from backup {} and more of the log instead",
                                         FromAbsl(restored.status().message()),
                                         older->manifest.summary.id()));
    original = *std::move(older);
    progress = Progress();
  }
}

TaskOr<bool> CancelRestore(Cluster& cluster, const Original& original,
                           const RestoreOptions& options) {
  Progress progress;
  Restorer restorer(cluster, original, options, progress);
  co_return co_await restorer.Cancel();
}

}  // namespace flotilla::backup
