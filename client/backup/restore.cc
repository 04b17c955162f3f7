#include "client/backup/restore.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "client/backup/choice.h"
#include "client/backup/restore_fences.h"
#include "client/backup/restore_room.h"
#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/status_macros.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::backup {
namespace {

using v1::Fence;

Fence FenceFor(const Original& original, const RestoreOptions& options) {
  Fence fence;
  fence.set_restore_id(
      Xxh3(fmt::format("{} {} {} {} {}", original.id, options.keyspace.value_or("*"),
                       options.new_name, options.replaces, options.prefix)));
  fence.set_backup_id(original.id);
  fence.set_replaces(options.replaces);
  return fence;
}

class Restorer {
 public:
  Restorer(Cluster& cluster, const Original& original, const RestoreOptions& options,
           Progress& progress)
      : cluster_(cluster),
        runtime_(cluster.runtime()),
        original_(original),
        options_(options),
        progress_(progress),
        fences_(&cluster, &targets_, FenceFor(original, options)) {}

  TaskOr<Restored> Run() {
    CO_RETURN_IF_ERROR(ChooseTargets());
    const absl::Status files =
        co_await runtime_.Offload([this] { return original_.check_files(); });
    has_met_damage_ = absl::IsDataLoss(files);
    CO_RETURN_IF_ERROR(files);
    CO_RETURN_IF_ERROR(co_await OpenTargets());
    CO_RETURN_IF_ERROR(co_await cluster_.LearnTime());
    limits_ = co_await AskLimits(cluster_);
    const bool is_new = fences_.HasOnly(Fence::NONE);
    if (is_new) {
      if (!options_.replaces) CO_RETURN_IF_ERROR(co_await CheckEmpty(Fence::NONE));
      CO_RETURN_IF_ERROR(co_await CheckSpace(cluster_, targets_, options_.replaces));
      CO_RETURN_IF_ERROR(co_await Verify());
    }
    CO_RETURN_IF_ERROR(co_await CreateKeyspaces());
    if (options_.before_keys) CO_RETURN_IF_ERROR(co_await options_.before_keys());
    if (is_new) CO_RETURN_IF_ERROR(co_await PrepareRegions());
    restored_.was_complete = fences_.IsComplete();
    progress_.backup_id = original_.manifest.summary.id();
    if (!restored_.was_complete) {
      continues_ = fences_.IsWriting();
      if (!continues_) CO_RETURN_IF_ERROR(co_await FenceAndClear());
      CO_RETURN_IF_ERROR(co_await WriteAll());
    }
    CO_RETURN_IF_ERROR(co_await RecordTakeover());
    CO_RETURN_IF_ERROR(co_await fences_.Finish());
    co_return restored_;
  }

  // If a `successor` will be restored instead, the sets that it writes stay fenced.
  TaskOr<bool> Cancel(const Original* successor) {
    CO_RETURN_IF_ERROR(ChooseTargets());
    CO_RETURN_IF_ERROR(co_await OpenTargets());
    if (fences_.HasOnly(Fence::NONE)) {
      co_return absl::NotFoundError("no restore with these arguments is under way");
    }
    if (fences_.IsComplete()) {
      co_return absl::FailedPreconditionError(
          "all rows are restored; run it without --cancel to end it");
    }
    const bool has_cleared = fences_.HasCleared();
    if (has_cleared && successor != nullptr) {
      CO_RETURN_IF_ERROR(co_await fences_.Set(Fence::CLEARING, Fence::WRITING, Fence::COMPLETE));
      for (const v1::KeySet& set : successor->manifest.contents.sets()) {
        if (IsLeftAlone(set)) continue;
        std::erase_if(targets_,
                      [&](const Target& one) { return NameOf(*one.source) == NameOf(set); });
      }
    }
    if (!targets_.empty()) CO_RETURN_IF_ERROR(co_await fences_.Cancel());
    co_return has_cleared;
  }

  // The backup could not be read.
  bool has_met_damage() const { return has_met_damage_; }

 private:
  using Step = std::function<StatusTask(size_t)>;

  // It has no rows to write or to replace.
  bool IsLeftAlone(const v1::KeySet& set) const {
    return !options_.replaces && SumsOf(set).rows() == 0;
  }

  absl::Status ChooseTargets() {
    const Manifest& manifest = original_.manifest;
    for (const v1::KeySet& source : manifest.contents.sets()) {
      if (options_.keyspace.value_or(source.keyspace()) != source.keyspace()) continue;
      Target& target = targets_.emplace_back(Target{&source, source});
      target.set.clear_parts();
      if (!options_.new_name.empty()) target.set.set_keyspace(options_.new_name);
      sets_.push_back(target.set);
    }
    if (!targets_.empty()) return absl::OkStatus();
    return absl::NotFoundError(fmt::format(
        "backup {} has no {}; see `flotilla backup show`", manifest.summary.id(),
        options_.keyspace.value_or("").empty() ? "plain keys" : "keyspace " + *options_.keyspace));
  }

  // It also reads their fences, and changes nothing.
  StatusTask OpenTargets() {
    for (const v1::KeySet& set : sets_) {
      CO_RETURN_IF_ERROR(co_await cluster_.PrepareKeyspace(set, /*creates=*/false));
    }
    std::erase_if(targets_, [this](const Target& target) { return IsLeftAlone(*target.source); });
    for (Target& target : targets_) {
      absl::StatusOr<ClusterKeys> keys = co_await cluster_.OpenByName(target.set);
      target.is_absent = absl::IsNotFound(keys.status());
      CO_ASSIGN_OR_RETURN(target.keys, target.is_absent ? cluster_.OpenLike(target.set) : keys);
      CO_RETURN_IF_ERROR(co_await ChooseRanges(target));
    }
    co_return co_await fences_.Read();
  }

  StatusTask CreateKeyspaces() {
    for (const v1::KeySet& set : sets_) {
      CO_RETURN_IF_ERROR(co_await cluster_.PrepareKeyspace(set, /*creates=*/true));
    }
    if (std::ranges::none_of(targets_, &Target::is_absent)) co_return absl::OkStatus();
    for (Target& target : targets_) {
      if (!std::exchange(target.is_absent, false)) continue;
      CO_ASSIGN_OR_RETURN(target.keys, co_await cluster_.OpenByName(target.set));
    }
    co_return co_await fences_.Read();
  }

  // Watchers of the backup's cluster may have seen later keys, also where the backup has none.
  StatusTask RecordTakeover() {
    if (original_.manifest.summary.cluster_id() == cluster_.id()) co_return absl::OkStatus();
    v1::JobsChange change;
    v1::Takeover& takeover = *change.mutable_record_takeover();
    if (options_.keyspace.has_value() || original_.manifest.contents.has_only()) {
      takeover.set_keyspace(sets_.front().keyspace());
    }
    co_return co_await cluster_.ChangeJobs(change);
  }

  StatusTask ChooseRanges(Target& target) {
    const client::PrefixRange chosen(options_.prefix);
    target.ranges = target.keys->RangesOf({chosen.start, chosen.end});
    if (!target.set.keyspace().empty()) co_return absl::OkStatus();
    CO_ASSIGN_OR_RETURN(const bool has_keyspaces, co_await cluster_.HasKeyspaces());
    if (!has_keyspaces) co_return absl::OkStatus();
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

  TaskOr<PartRows> Read(const Target& target, const v1::Part& part) {
    auto rows =
        co_await runtime_.Offload([&] { return original_.read_part(*target.source, part); });
    has_met_damage_ |= absl::IsDataLoss(rows.status());
    co_return std::move(rows);
  }

  // Old keys are deleted only for a backup that can be read, and no restore begins that a row would
  // stop.
  StatusTask Verify() {
    const uint64_t limit = limits_.entry_bytes;
    for (const Target& target : targets_) {
      const v1::KeySet& set = *target.source;
      const Step read = [&](size_t i) -> StatusTask {
        const v1::Part& part = set.parts(static_cast<int>(i));
        const std::vector<KeyRange> ranges = RangesIn(target, part);
        if (ranges.empty() || (!options_.replaces && part.largest_row_bytes() <= limit)) {
          co_return absl::OkStatus();
        }
        CO_ASSIGN_OR_RETURN(const PartRows rows, co_await Read(target, part));
        co_return CheckSizes(target, rows.rows, limit);
      };
      CO_RETURN_IF_ERROR(co_await runtime_.ForEach(set.parts().size(), options_.concurrency, read));
    }
    co_return absl::OkStatus();
  }

  StatusTask CheckEmpty(Fence::Phase phase) {
    CO_ASSIGN_OR_RETURN(const uint64_t now, co_await cluster_.NewTimestamp());
    for (const Target& target : targets_) {
      if (!target.phases.contains(phase)) continue;
      std::vector<KeyRange> ranges = target.phases.at(phase);
      std::ranges::sort(ranges, {}, &KeyRange::start);
      CO_ASSIGN_OR_RETURN(const bool has_rows, co_await target.keys->HasRows(ranges, now));
      if (!has_rows) continue;
      co_return absl::AlreadyExistsError(fmt::format(
          "the cluster has {}{}, and nothing was restored; --replace deletes them first, and "
          "--keyspace NAME --as NEW restores next to them",
          NameOf(target.set), options_.prefix.empty() ? "" : " with this prefix"));
    }
    co_return absl::OkStatus();
  }

  StatusTask PrepareRegions() {
    for (const Target& target : targets_) {
      // A fence blocks its whole region. The cut fails, for example, within a key group.
      const absl::Status cut = co_await cluster_.Isolate(*target.keys, target.ranges);
      if (!cut.ok()) {
        runtime_.Notify(fmt::format("the restore also blocks keys next to the {}: {}",
                                    NameOf(target.set), FromAbsl(cut.message())));
      }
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

  StatusTask FenceAndCheck() {
    CO_RETURN_IF_ERROR(co_await fences_.Set(Fence::CHECKING, Fence::CHECKING, Fence::NONE));
    // Transactions can still end behind the fences, and this waits for them.
    CO_RETURN_IF_ERROR(co_await fences_.Set(Fence::CHECKING, Fence::CHECKING));
    if (options_.replaces) co_return absl::OkStatus();
    // A client may have written since the first check.
    co_return co_await CheckEmpty(Fence::CHECKING);
  }

  StatusTask FenceAndClear() {
    const bool may_retreat = !options_.replaces || !fences_.HasCleared();
    const absl::Status checked = co_await FenceAndCheck();
    if (!checked.ok() && may_retreat) {
      absl::Status lifted = co_await fences_.Read();
      if (lifted.ok()) lifted = co_await fences_.Set(Fence::NONE, Fence::CHECKING);
      if (lifted.ok() && fences_.HasOnly(Fence::NONE)) progress_.backup_id.clear();
    }
    CO_RETURN_IF_ERROR(checked);
    // A region in the phase CLEARING may have a second range that is not cleared yet.
    CO_RETURN_IF_ERROR(co_await fences_.Set(Fence::CLEARING, Fence::CLEARING, Fence::COMPLETE,
                                            Fence::WRITING, Fence::CHECKING));
    CO_RETURN_IF_ERROR(co_await fences_.Set(Fence::WRITING, Fence::CLEARING));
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
      const std::string_view frame(read.frame.data(),
                                   load.rows.size() == read.rows.size() ? read.frame.size() : 0);
      if (!load.rows.empty()) CO_RETURN_IF_ERROR(co_await Write(target, load, frame));
      progress_.rows += load.rows.size();
      restored_.expired += load.expired;
    }
    co_return absl::OkStatus();
  }

  StatusTask Write(const Target& target, const Load& load, std::string_view frame) {
    if (continues_ && load.lasting.rows() == load.rows.size()) {
      CO_ASSIGN_OR_RETURN(const bool was_written, co_await IsThere(target, load));
      if (was_written) co_return absl::OkStatus();
    }
    CO_RETURN_IF_ERROR(co_await target.keys->Import(load.rows, frame, fences_.fence(), limits_));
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
  // The chosen sets, also those without rows.
  std::vector<v1::KeySet> sets_;
  std::vector<Target> targets_;
  RestoreFences fences_;
  ImportLimits limits_;
  // An earlier call may have written some parts already.
  bool continues_ = false;
  bool has_met_damage_ = false;
  std::vector<RegionId> new_regions_;
  Restored restored_;
};

}  // namespace

Original Original::Of(const Archive& archive, const Manifest& manifest,
                      const RestoreOptions& options) {
  Original original{manifest, manifest.summary.id(),
                    [&archive, manifest] { return archive.CheckFiles(manifest); },
                    std::bind_front(&Archive::ReadPart, &archive)};
  if (std::ranges::count(manifest.contents.left_out(), kDeletedRanges) > 0) {
    original.defects.push_back(
        fmt::format("without --at and its log, the backup lacks {}", kDeletedRanges));
  }
  if (options.keyspace.has_value()) return original;
  for (const std::string& text : UsableKeyspacesLeftOut(manifest.contents))
    original.defects.push_back("the backup lacks " + text);
  return original;
}

absl::Status CheckComplete(const Original& original, const RestoreOptions& options) {
  if (original.defects.empty() || options.allows_partial) return absl::OkStatus();
  return absl::FailedPreconditionError(fmt::format(
      "keys would be missing or outdated, so nothing was restored: {}. Choose another backup, time "
      "or keyspace, or restore the rest with --partial",
      fmt::join(original.defects, "; ")));
}

TaskOr<Restored> Restore(Cluster& cluster, Original& original, const RestoreOptions& options,
                         Progress& progress) {
  while (true) {
    Restorer restorer(cluster, original, options, progress);
    const absl::StatusOr<Restored> restored = co_await restorer.Run();
    if (!restorer.has_met_damage() || !original.from_older_backup) co_return restored;
    absl::StatusOr<Original> older = co_await original.from_older_backup();
    if (!older.ok() || (original.defects.empty() && !CheckComplete(*older, options).ok()))
      co_return restored;
    Restorer canceller(cluster, original, options, progress);
    const absl::StatusOr<bool> cancelled = co_await canceller.Cancel(&*older);
    if (!cancelled.ok() && !absl::IsNotFound(cancelled.status())) co_return restored;
    cluster.runtime().Notify(fmt::format("{}; restoring from backup {} and more of the log instead",
                                         FromAbsl(restored.status().message()),
                                         older->manifest.summary.id()));
    original = *std::move(older);
    progress = Progress();
    if (cancelled.value_or(false)) progress.backup_id = original.manifest.summary.id();
  }
}

TaskOr<bool> CancelRestore(Cluster& cluster, const Original& original,
                           const RestoreOptions& options) {
  Progress progress;
  Restorer restorer(cluster, original, options, progress);
  co_return co_await restorer.Cancel(/*successor=*/nullptr);
}

}  // namespace flotilla::backup
