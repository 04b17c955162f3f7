#include "client/backup/restore.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "common/base/checksum.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/pdclient/waiter.h"
#include "flotilla/client/prefix_range.h"

namespace flotilla::backup {
namespace {

using Fence = v1::Fence;

// Regions are cut beforehand to about this size, so that several stores share the writing.
constexpr uint64_t kRegionBytes = 48 * kMiB;
// Rows that expire within this time may be gone from a store when it is asked for its sums.
constexpr std::chrono::milliseconds kExpiryMargin = std::chrono::hours(1);

// A set of the backup, and where it goes.
struct Target {
  const v1::KeySet* source;
  // Without parts, and with the name in the cluster.
  v1::KeySet set;
  std::vector<KeyRange> ranges = {};
};

class Restorer {
 public:
  Restorer(const Cluster& cluster, const Original& original, const RestoreOptions& options)
      : cluster_(cluster), original_(original), manifest_(original.manifest), options_(options) {
    const std::string choice =
        fmt::format("{} {} {} {} {}", original.id, options.keyspace.value_or("*"), options.new_name,
                    options.replaces, options.prefix);
    fence_.set_restore_id(Xxh3(choice));
    fence_.set_backup_id(original.id);
  }

  absl::StatusOr<Restored> Run(const env::Clock& clock, Progress& progress, const Tick& tick) {
    RETURN_IF_ERROR(Plan(/*creates=*/true, original_.check_files));
    Restored restored;
    restored.was_complete = IsComplete();
    if (HasOnly(Fence::NONE)) {
      RETURN_IF_ERROR(options_.replaces ? Verify(tick) : CheckEmpty(Fence::NONE));
      RETURN_IF_ERROR(PrepareRegions());
    }
    progress.backup_id = manifest_.summary.id();
    const bool continues = HasOnly(Fence::WRITING) && !has_two_times_;
    if (!restored.was_complete && !continues) RETURN_IF_ERROR(FenceAndClear(progress));
    for (const Target& target : targets_) {
      if (restored.was_complete) break;
      const uint64_t before = progress.rows;
      RETURN_IF_ERROR(Write(target, {clock, progress, continues}, tick));
      restored.sets.emplace_back(NameOf(target.set), progress.rows - before);
    }
    RETURN_IF_ERROR(SetPhase(Fence::COMPLETE, {Fence::WRITING}));
    RETURN_IF_ERROR(Release());
    restored.expired = expired_;
    return restored;
  }

  absl::StatusOr<bool> Cancel() {
    RETURN_IF_ERROR(Plan(/*creates=*/false, [] { return absl::OkStatus(); }));
    if (HasOnly(Fence::NONE)) {
      return absl::NotFoundError("no restore with these arguments is under way");
    }
    if (IsComplete()) {
      return absl::FailedPreconditionError(
          "all rows are restored; run it without --cancel to end it");
    }
    const bool has_cleared = phases_.rbegin()->first >= Fence::CLEARING;
    // Regions that an earlier cancel has released may have new keys, also if fenced again since.
    if (has_cleared) {
      RETURN_IF_ERROR(
          SetPhase(Fence::CLEARING, {Fence::CLEARING, Fence::WRITING, Fence::COMPLETE}));
      if (options_.replaces) RETURN_IF_ERROR(SetPhase(Fence::CLEARING, {Fence::CHECKING}));
    }
    RETURN_IF_ERROR(Release());
    return has_cleared;
  }

 private:
  struct Writing {
    const env::Clock& clock;
    Progress& progress;
    // Some parts may have been written already.
    bool continues;
  };

  bool HasOnly(Fence::Phase phase) const { return phases_.count(phase) == phases_.size(); }
  // Otherwise a second process has cleared a region that the first had written.
  bool IsComplete() const {
    return phases_.contains(Fence::COMPLETE) && !phases_.contains(Fence::CLEARING) &&
           !has_two_times_;
  }

  // Chooses the targets, and reads their fences.
  absl::Status Plan(bool creates, const Tick& check) {
    session_ = cluster_.open_session(cluster_.options);
    ASSIGN_OR_RETURN(admin_, session_->admin());
    for (const v1::KeySet& source : manifest_.contents.sets()) {
      if (options_.keyspace.value_or(source.keyspace()) != source.keyspace()) continue;
      Target& target = targets_.emplace_back(Target{&source, source});
      target.set.clear_parts();
      if (!options_.new_name.empty()) target.set.set_keyspace(options_.new_name);
    }
    if (targets_.empty()) {
      return absl::NotFoundError(
          fmt::format("backup {} has no {}; see `flotilla backup show`", manifest_.summary.id(),
                      options_.keyspace.value_or("").empty() ? "plain keys"
                                                             : "keyspace " + *options_.keyspace));
    }
    RETURN_IF_ERROR(check());
    // All keyspaces are checked before any is created.
    for (const Target& target : targets_)
      RETURN_IF_ERROR(PrepareKeyspace(*admin_, target.set, false));
    for (const Target& target : targets_)
      RETURN_IF_ERROR(PrepareKeyspace(*admin_, target.set, creates));
    // Without rows to write or to replace, a set is left alone.
    std::erase_if(targets_, [this](const Target& target) {
      return !options_.replaces && SumsOf(*target.source).rows() == 0;
    });
    for (Target& target : targets_) RETURN_IF_ERROR(ChooseRanges(target));
    for (const Target& target : targets_) {
      for (const KeyRange& range : target.ranges) {
        RETURN_IF_ERROR(Change(target, range, std::nullopt, Fence::NONE));
      }
    }
    return absl::OkStatus();
  }

  // A connection for each of thousands of keyspaces would be too many, so only the last is kept.
  absl::StatusOr<ClusterKeys*> KeysOf(const Target& target) {
    if (keys_ == nullptr || keys_name_ != NameOf(target.set)) {
      ASSIGN_OR_RETURN(keys_, ClusterKeys::Open(cluster_, target.set.keyspace(),
                                                target.set.transactional(), /*timestamp=*/0));
      keys_name_ = NameOf(target.set);
    }
    return keys_.get();
  }

  absl::Status ChooseRanges(Target& target) {
    ASSIGN_OR_RETURN(ClusterKeys* const keys, KeysOf(target));
    const client::PrefixRange chosen(options_.prefix);
    target.ranges = keys->RangesOf({chosen.start, chosen.end});
    if (!target.set.keyspace().empty()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const bool has_keyspaces, HasKeyspaces(cluster_));
    if (!has_keyspaces) return absl::OkStatus();
    const bool collides = std::ranges::any_of(target.source->parts(), [](const v1::Part& part) {
      const KeyRange range{part.start(), part.end()};
      return part.sums().rows() > 0 && (range.Overlaps({"r", "s"}) || range.Overlaps({"x", "y"}));
    });
    if (collides || !target.set.transactional()) {
      return absl::FailedPreconditionError(
          "the backup is of a cluster with API V1; --api-version 1 --as NAME puts its keys into a "
          "keyspace");
    }
    target.ranges.clear();
    for (const KeyRange& plain : PlainRangesBesideKeyspaces()) {
      KeyRange range = Intersection(plain, {chosen.start, chosen.end});
      if (!range.IsEmpty()) target.ranges.push_back(std::move(range));
    }
    return absl::OkStatus();
  }

  // Sets the phase in the regions that had one of the phases `from` last.
  absl::Status SetPhase(Fence::Phase phase, std::initializer_list<Fence::Phase> from) {
    Fence wanted = fence_;
    wanted.set_phase(phase);
    if (phase == Fence::CLEARING) {
      ASSIGN_OR_RETURN(const uint64_t now, NewTimestamp(*admin_));
      wanted.set_cleared_ts(now);
    }
    for (const Fence::Phase seen : from) {
      const auto regions = phases_.extract(seen);
      if (regions.empty()) continue;
      for (const auto& [target, range] : regions.mapped()) {
        RETURN_IF_ERROR(Change(*target, range, wanted, seen));
      }
    }
    return absl::OkStatus();
  }

  absl::Status Change(const Target& target, const KeyRange& range,
                      const std::optional<Fence>& wanted, Fence::Phase seen) {
    ASSIGN_OR_RETURN(ClusterKeys* const keys, KeysOf(target));
    ASSIGN_OR_RETURN(const auto fences, keys->ChangeFences(range, wanted, seen));
    for (const auto& [region, fence] : fences) RETURN_IF_ERROR(Note(target, region, fence));
    return absl::OkStatus();
  }

  absl::Status Release() {
    return SetPhase(Fence::NONE, {Fence::CHECKING, Fence::CLEARING, Fence::COMPLETE});
  }

  absl::Status Note(const Target& target, const KeyRange& region, const Fence& fence) {
    if (fence.phase() != Fence::NONE && fence.restore_id() != fence_.restore_id()) {
      return absl::FailedPreconditionError(fmt::format(
          "another restore, of backup {}, has not ended in the {}; repeat its command, or end it "
          "with --cancel",
          fence.backup_id(), NameOf(target.set)));
    }
    phases_[fence.phase()].emplace_back(&target, region);
    if (fence.phase() < Fence::WRITING) return absl::OkStatus();
    has_two_times_ |= fence_.commit_ts() != 0 && fence_.commit_ts() != fence.commit_ts();
    fence_.set_start_ts(fence.start_ts());
    fence_.set_commit_ts(fence.commit_ts());
    return absl::OkStatus();
  }

  // Old keys are deleted only for a backup that can be read.
  absl::Status Verify(const Tick& tick) const {
    Parallel parallel(options_.threads);
    for (const Target& target : targets_) {
      for (const v1::Part& part : target.source->parts()) {
        if (RangesIn(target, part).empty()) continue;
        parallel.Add(
            [this, &target, &part] { return original_.read_part(*target.source, part).status(); });
      }
    }
    return parallel.Wait(tick);
  }

  absl::Status CheckEmpty(Fence::Phase phase) {
    if (!phases_.contains(phase)) return absl::OkStatus();
    ASSIGN_OR_RETURN(const uint64_t now, NewTimestamp(*admin_));
    for (const auto& [target, range] : phases_.at(phase)) {
      ASSIGN_OR_RETURN(ClusterKeys* const keys, KeysOf(*target));
      ASSIGN_OR_RETURN(const v1::Sums sums, keys->Sum(range, now, 0, /*stops_at_first_row=*/true));
      if (sums.rows() == 0) continue;
      return absl::AlreadyExistsError(fmt::format(
          "the cluster has {}{}, and nothing was restored; --replace deletes them first, and "
          "--keyspace NAME --as NEW restores next to them",
          NameOf(target->set), options_.prefix.empty() ? "" : " with this prefix"));
    }
    return absl::OkStatus();
  }

  // A failure here only costs speed, or fences the neighbours of a prefix too.
  absl::Status PrepareRegions() {
    for (const Target& target : targets_) {
      ASSIGN_OR_RETURN(ClusterKeys* const keys, KeysOf(target));
      // PD cuts a ring into its arcs.
      if (keys->codec().is_hashed()) continue;
      std::vector<std::string> cuts;
      uint64_t bytes = 0;
      for (const v1::Part& part : target.source->parts()) {
        const std::vector<KeyRange> ranges = RangesIn(target, part);
        if (ranges.empty()) continue;
        if (bytes >= kRegionBytes) cuts.push_back(ranges.front().start);
        bytes = (bytes >= kRegionBytes ? 0 : bytes) + part.sums().bytes();
      }
      if (!options_.prefix.empty() && !target.ranges.empty()) {
        cuts.insert(cuts.end(), {target.ranges.front().start, target.ranges.back().end});
        std::erase(cuts, "");
      }
      const auto regions = keys->regions().Split(cuts);
      // Regions with data are too costly to move.
      if (!regions.ok() || options_.replaces || !options_.prefix.empty()) continue;
      for (const metapb::Region& region : *regions) scatter_.add_regions_id(region.id());
    }
    return absl::OkStatus();
  }

  // It follows the changes of phase, each of which would cancel PD's operators.
  void Scatter() {
    if (scatter_.regions_id().empty()) return;
    pdclient::Waiter<pdpb::ScatterRegionResponse> waiter;
    admin_->pd().CallMethod<pdpb::ScatterRegionRequest, pdpb::ScatterRegionResponse>(
        "pdpb.PD/ScatterRegion", scatter_, waiter.callback());
    waiter.Wait().IgnoreError();
  }

  absl::Status FenceAndClear(Progress& progress) {
    RETURN_IF_ERROR(SetPhase(Fence::CHECKING, {Fence::CHECKING, Fence::NONE}));
    // A client may have written since the first check. Its lock cannot be resolved behind a fence.
    absl::Status empty = options_.replaces ? absl::OkStatus() : CheckEmpty(Fence::CHECKING);
    if (!empty.ok()) {
      RETURN_IF_ERROR(SetPhase(Fence::NONE, {Fence::CHECKING}));
      if (HasOnly(Fence::NONE)) progress.backup_id.clear();
      return empty;
    }
    // A region in the phase CLEARING may have a second range that is not cleared yet.
    RETURN_IF_ERROR(SetPhase(Fence::CLEARING,
                             {Fence::CLEARING, Fence::COMPLETE, Fence::WRITING, Fence::CHECKING}));
    // They are above those of all reads that were served before the fences.
    ASSIGN_OR_RETURN(const uint64_t start_ts, NewTimestamp(*admin_));
    ASSIGN_OR_RETURN(const uint64_t commit_ts, NewTimestamp(*admin_));
    fence_.set_start_ts(start_ts);
    fence_.set_commit_ts(commit_ts);
    RETURN_IF_ERROR(SetPhase(Fence::WRITING, {Fence::CLEARING}));
    Scatter();
    return absl::OkStatus();
  }

  static std::vector<KeyRange> RangesIn(const Target& target, const v1::Part& part) {
    std::vector<KeyRange> ranges;
    const KeyRange own{part.start(), part.end()};
    for (const KeyRange& range : target.ranges) {
      if (part.sums().rows() > 0 && own.Overlaps(range)) ranges.push_back(Intersection(range, own));
    }
    return ranges;
  }

  absl::Status Write(const Target& target, const Writing& writing, const Tick& tick) {
    ASSIGN_OR_RETURN(ClusterKeys* const keys, KeysOf(target));
    Parallel parallel(options_.threads);
    // Neighbouring parts share a region, so a large cluster gets parts from all over the keys. But
    // a store that receives ascending keys compacts them only once, which takes half of the time.
    constexpr int kUsualReplicas = 3;
    ASSIGN_OR_RETURN(const auto stores, admin_->Stores());
    const int places =
        std::clamp(static_cast<int>(stores.size()) / kUsualReplicas, 1, options_.threads);
    const int count = target.source->parts_size();
    const int stride = std::max(count / places, 1);
    for (int first = 0; first < stride; ++first) {
      for (int i = first; i < count; i += stride) {
        parallel.Add([&, &part = target.source->parts(i)]() -> absl::Status {
          const std::vector<KeyRange> ranges = RangesIn(target, part);
          if (ranges.empty()) return absl::OkStatus();
          ASSIGN_OR_RETURN(const PartRows read, original_.read_part(*target.source, part));
          for (const KeyRange& range : ranges) {
            RETURN_IF_ERROR(WriteRange(target, *keys, range, read.rows, writing));
          }
          return absl::OkStatus();
        });
      }
    }
    return parallel.Wait(tick);
  }

  absl::Status WriteRange(const Target& target, ClusterKeys& keys, const KeyRange& range,
                          const std::vector<Row>& all, const Writing& writing) {
    const auto now = static_cast<uint64_t>(writing.clock.WallMillis());
    const uint64_t soon = now + kExpiryMargin.count();
    const size_t arc_bytes = ArcBytesOf(target.set);
    std::vector<Row> rows;
    v1::Sums lasting;
    for (auto row = std::ranges::lower_bound(all, std::string_view(range.start), {}, &Row::key);
         row != all.end() && range.Contains(row->key); ++row) {
      const uint64_t end = row->expire_at_ms == 0 ? UINT64_MAX : row->expire_at_ms;
      if (end > soon) AddRow(lasting, *row, arc_bytes);
      if (end > now) rows.push_back(*row);
      if (end <= now) ++expired_;
    }
    const auto is_there = [&]() -> absl::StatusOr<bool> {
      // GC may pass the rows' timestamp during a long restore, and no later one has other rows.
      ASSIGN_OR_RETURN(const uint64_t timestamp, NewTimestamp(*admin_));
      ASSIGN_OR_RETURN(const v1::Sums sums, keys.Sum(range, timestamp, soon, false));
      return AreEqual(sums, lasting);
    };
    bool is_done = rows.empty();
    if (!is_done && writing.continues && lasting.rows() == rows.size()) {
      ASSIGN_OR_RETURN(is_done, is_there());
    }
    if (!is_done) {
      RETURN_IF_ERROR(keys.Import(rows, fence_));
      ASSIGN_OR_RETURN(is_done, is_there());
    }
    writing.progress.rows += rows.size();
    if (is_done) return absl::OkStatus();
    return absl::DataLossError(
        fmt::format("the restored {} differ from the backup", NameOf(target.set)));
  }

  const Cluster& cluster_;
  const Original& original_;
  const Manifest& manifest_;
  const RestoreOptions& options_;
  std::unique_ptr<client::Session> session_;
  client::Admin* admin_ = nullptr;
  std::vector<Target> targets_;
  std::unique_ptr<ClusterKeys> keys_;
  std::string keys_name_;
  // Its phase is not used.
  Fence fence_;
  // The ranges of the regions, by the phase that they had last.
  std::map<Fence::Phase, std::vector<std::pair<const Target*, KeyRange>>> phases_;
  // Two processes have begun to write with timestamps of their own.
  bool has_two_times_ = false;
  pdpb::ScatterRegionRequest scatter_;
  std::atomic<uint64_t> expired_{0};
};

}  // namespace

Original Original::Of(const Archive& archive, const Manifest& manifest) {
  return {manifest, manifest.summary.id(),
          [&archive, manifest] { return archive.CheckFiles(manifest); },
          std::bind_front(&Archive::ReadPart, &archive)};
}

absl::StatusOr<Restored> Restore(const Cluster& cluster, const Original& original,
                                 const RestoreOptions& options, const env::Clock& clock,
                                 Progress& progress, const Tick& tick) {
  return Restorer(cluster, original, options).Run(clock, progress, tick);
}

absl::StatusOr<bool> CancelRestore(const Cluster& cluster, const Original& original,
                                   const RestoreOptions& options) {
  return Restorer(cluster, original, options).Cancel();
}

}  // namespace flotilla::backup
