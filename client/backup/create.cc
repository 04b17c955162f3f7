#include "client/backup/create.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "client/backup/choice.h"
#include "client/backup/settings.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/base/utf8.h"
#include "common/errors/errors.h"

namespace flotilla::backup {
namespace {

// For so long after its last progress, an interrupted backup can be resumed.
constexpr std::chrono::seconds kBarrierTtl = std::chrono::hours(1);
constexpr env::Duration kShortestSavePause = std::chrono::seconds(1);
constexpr env::Duration kLongestSavePause = std::chrono::minutes(10);
// A part with more files would make restores slow, so it is stored anew.
constexpr int kMaxFilesOfPart = 16;
constexpr int kAttemptsAtOneState = 3;
constexpr char kDroppedTables[] = "the rows of tables that TiDB had dropped";

// The rows that turn `before` into `now`.
std::string Difference(const std::vector<Row>& before, const std::vector<Row>& now,
                       const KeyRange& range) {
  std::string rows;
  auto old = std::ranges::lower_bound(before, std::string_view(range.start), {}, &Row::key);
  for (const Row& row : now) {
    for (; old != before.end() && old->key < row.key; ++old) {
      PutRow(rows, {.key = old->key, .is_deleted = true});
    }
    const bool was_there = old != before.end() && old->key == row.key;
    if (!was_there || *old != row) PutRow(rows, row);
    if (was_there) ++old;
  }
  for (; old != before.end() && range.Contains(old->key); ++old) {
    PutRow(rows, {.key = old->key, .is_deleted = true});
  }
  return rows;
}

// The ranges that no part covers. REQUIRES: the parts are in order.
std::vector<KeyRange> GapsOf(const v1::KeySet& set) {
  std::vector<KeyRange> gaps;
  std::string start;
  for (const v1::Part& part : set.parts()) {
    if (part.start() != start) gaps.push_back({start, part.start()});
    if (part.end().empty()) return gaps;
    start = part.end();
  }
  gaps.push_back({start, ""});
  return gaps;
}

// Also joins neighbours without rows, and updates the summary.
void SortParts(Manifest& manifest) {
  v1::Summary& summary = manifest.summary;
  v1::Sums sums;
  summary.set_stored_bytes(0);
  for (v1::KeySet& set : *manifest.contents.mutable_sets()) {
    std::vector<v1::Part> parts(set.parts().begin(), set.parts().end());
    std::ranges::sort(parts, {}, &v1::Part::start);
    set.clear_parts();
    for (v1::Part& part : parts) {
      AddSums(sums, part.sums());
      for (const v1::File& file : part.files()) {
        if (file.path().starts_with(summary.id())) {
          summary.set_stored_bytes(summary.stored_bytes() + file.bytes());
        }
      }
      v1::Part* const last = set.parts().empty() ? nullptr : &*set.mutable_parts()->rbegin();
      if (last != nullptr && last->end() == part.start() && last->files().empty() &&
          part.files().empty()) {
        last->set_end(part.end());
      } else {
        *set.add_parts() = std::move(part);
      }
    }
  }
  summary.set_rows(sums.rows());
  summary.set_bytes(sums.bytes());
}

// The part of `set` that has the key. REQUIRES: its parts cover all keys.
auto PartWith(const v1::KeySet& set, const std::string& key) {
  return std::prev(std::ranges::upper_bound(set.parts(), key, {}, &v1::Part::start));
}

// Cuts the ranges at the borders of the parts of `older`, so that each new part lies within one.
std::vector<KeyRange> CutLike(const v1::KeySet& older, const std::vector<KeyRange>& ranges) {
  std::vector<KeyRange> cut;
  for (const KeyRange& range : ranges) {
    for (auto part = PartWith(older, range.start);
         part != older.parts().end() && range.Overlaps({part->start(), part->end()}); ++part) {
      cut.push_back(Intersection(range, {part->start(), part->end()}));
    }
  }
  return cut;
}

// The raw keys cannot be read as of the backup's timestamp any more.
bool LacksHistory(const absl::Status& status) {
  return errors::Is(status, errors::kHistoryLost) || errors::Is(status, errors::kNoHistory);
}

class Creator {
 public:
  Creator(Cluster& cluster, const Archive& archive, const CreateOptions& options,
          Progress& progress)
      : cluster_(cluster),
        runtime_(cluster.runtime()),
        archive_(archive),
        options_(options),
        progress_(progress) {}

  TaskOr<Manifest> Run() {
    StatusTask begin = options_.resumes ? Resume() : Plan();
    absl::Status status = co_await std::move(begin);
    if (!status.ok() && !options_.resumes && !summary_.id().empty()) {
      // It expires if this fails.
      (co_await cluster_.DeleteBarrier(BarrierOf(summary_.id()))).IgnoreError();
    }
    CO_RETURN_IF_ERROR(status);
    for (const v1::KeySet& set : parent_.contents.sets()) older_sets_[NameOf(set)] = &set;
    progress_.rows = summary_.rows();
    status = co_await Save();
    if (status.ok()) progress_.backup_id = summary_.id();
    // Raw keys come first, which leaves less time for the deletion of a range.
    for (const bool transactional : {false, true}) {
      for (v1::KeySet& set : *contents_.mutable_sets()) {
        if (status.ok() && set.transactional() == transactional) status = co_await CopySet(set);
      }
    }
    Manifest manifest = Current();
    if (status.ok()) status = co_await Finish(manifest);
    // To resume it would be refused too.
    if ((LacksHistory(status) || (absl::IsPermissionDenied(status) && !options_.resumes)) &&
        !progress_.backup_id.empty()) {
      const absl::Status deleted =
          co_await runtime_.Offload([this] { return archive_.Delete(summary_.id()); });
      if (deleted.ok()) progress_.backup_id.clear();
    }
    if (status.ok() || progress_.backup_id.empty()) {
      // It expires if this fails.
      (co_await cluster_.DeleteBarrier(BarrierOf(summary_.id()))).IgnoreError();
    } else if (absl::IsCancelled(status)) {
      (co_await runtime_.Offload([&] { return archive_.SaveUnfinished(manifest); })).IgnoreError();
    }
    CO_RETURN_IF_ERROR(status);
    co_return std::move(manifest);
  }

 private:
  StatusTask Finish(Manifest& manifest) {
    KeepOnlyNeeded(manifest);
    CO_ASSIGN_OR_RETURN(const uint64_t finished, co_await cluster_.NewTimestamp());
    manifest.summary.set_finished(finished);
    CO_RETURN_IF_ERROR(co_await runtime_.Offload([&] { return archive_.Finish(manifest); }));
    v1::JobsChange change;
    v1::LastBackup& last = *change.mutable_record_backup();
    last.set_id(summary_.id());
    last.set_location(IsUtf8(archive_.name()) ? archive_.name() : "");
    last.set_time_ms(client::UnixTimeOf(summary_.timestamp()).count());
    last.set_has_everything(!manifest.contents.has_only());
    last.set_is_encrypted(!summary_.key_id().empty());
    // The backup is complete without it, and `flotilla status` then errs on the safe side.
    (co_await cluster_.ChangeJobs(change)).IgnoreError();
    co_return absl::OkStatus();
  }

  StatusTask Resume() {
    CO_RETURN_IF_ERROR(co_await runtime_.Offload([this] { return LoadUnfinished(); }));
    const absl::Status held = co_await HoldBackGc();
    if (held.ok()) co_return held;
    co_return absl::Status(held.code(), fmt::format("backup {} cannot be resumed, so delete it: {}",
                                                    summary_.id(), FromAbsl(held.message())));
  }

  // It blocks.
  absl::Status LoadUnfinished() {
    ASSIGN_OR_RETURN(const std::vector<Listed> backups, archive_.List());
    const auto last = std::find_if(backups.rbegin(), backups.rend(), [this](const Listed& one) {
      return !one.is_complete && one.summary.ok() && one.summary->cluster_id() == cluster_.id() &&
             one.summary->schedule() == options_.schedule;
    });
    if (last == backups.rend()) {
      return absl::NotFoundError("the location has no unfinished backup of this cluster");
    }
    ASSIGN_OR_RETURN(Manifest manifest, archive_.ReadUnfinished(last->id));
    if (manifest.summary.key_id() != archive_.key_id()) {
      return absl::FailedPreconditionError(
          fmt::format("backup {} was begun with an earlier key, so delete it", last->id));
    }
    summary_ = std::move(manifest.summary);
    contents_ = std::move(manifest.contents);
    if (summary_.parent().empty()) return absl::OkStatus();
    ASSIGN_OR_RETURN(parent_, archive_.Read(summary_.parent()));
    return absl::OkStatus();
  }

  StatusTask Plan() {
    if (options_.is_incremental) {
      CO_RETURN_IF_ERROR(co_await runtime_.Offload([this] { return ChooseParent(); }));
    }
    CO_ASSIGN_OR_RETURN(const uint64_t timestamp, co_await cluster_.NewTimestamp());
    summary_.set_format(kFormat);
    summary_.set_id(NewBackupId(client::UnixTimeOf(timestamp).count(), runtime_.RandomNumber()));
    summary_.set_cluster_id(cluster_.id());
    summary_.set_timestamp(timestamp);
    summary_.set_key_id(archive_.key_id());
    summary_.set_schedule(options_.schedule);
    CO_RETURN_IF_ERROR(co_await HoldBackGc());
    CO_RETURN_IF_ERROR((co_await cluster_.AwaitHistory(options_.scope)).status());
    CO_ASSIGN_OR_RETURN(const uint64_t with_history, co_await cluster_.NewTimestamp());
    summary_.set_timestamp(with_history);
    // A keyspace that is created after this listing has no keys at the timestamp.
    CO_ASSIGN_OR_RETURN(contents_, co_await cluster_.ListSets(options_.scope));
    co_return co_await AddSettings(cluster_, contents_);
  }

  // It blocks.
  absl::Status ChooseParent() {
    absl::StatusOr<Manifest> newest = options_.parent.empty()
                                          ? NewestBackup(archive_, cluster_.id())
                                          : archive_.Read(options_.parent);
    // The cluster's first backup in a location is a full one, and so is that after a damaged one.
    if (absl::IsNotFound(newest.status()) || absl::IsDataLoss(newest.status()))
      return absl::OkStatus();
    // After a change of the key, the new one alone must suffice.
    if (newest.ok() && newest->summary.key_id() != archive_.key_id()) return absl::OkStatus();
    ASSIGN_OR_RETURN(parent_, std::move(newest));
    summary_.set_parent(parent_.summary.id());
    *summary_.mutable_needs() = parent_.summary.needs();
    summary_.add_needs(summary_.parent());
    return absl::OkStatus();
  }

  StatusTask HoldBackGc() {
    // A backup that is resumed has its own scope.
    Scope scope = options_.resumes ? Scope() : options_.scope;
    if (contents_.has_only()) scope.keyspace = contents_.only();
    return cluster_.SetBarrier(BarrierOf(summary_.id()), summary_.timestamp(), kBarrierTtl,
                               std::move(scope));
  }

  Manifest Current() const {
    Manifest manifest{summary_, contents_};
    SortParts(manifest);
    return manifest;
  }

  static void KeepOnlyNeeded(Manifest& manifest) {
    std::set<std::string> needs;
    for (const v1::KeySet& set : manifest.contents.sets()) {
      for (const v1::Part& part : set.parts()) {
        for (const v1::File& file : part.files())
          needs.insert(file.path().substr(0, file.path().find('/')));
      }
    }
    needs.erase(manifest.summary.id());
    *manifest.summary.mutable_needs() = {needs.begin(), needs.end()};
  }

  StatusTask Save() {
    // A large manifest is saved less often, so that saving takes a twentieth of the time. So is
    // that of a long backup, because a versioned bucket keeps every copy.
    constexpr int kPausePerSave = 20;
    next_save_ = env::Instant::max();
    const env::Instant begin = runtime_.clock().Now();
    const Manifest manifest = Current();
    CO_RETURN_IF_ERROR(
        co_await runtime_.Offload([&] { return archive_.SaveUnfinished(manifest); }));
    const env::Instant end = runtime_.clock().Now();
    // The barrier lasts for an hour, and stores refuse a timestamp that GC has passed.
    (co_await HoldBackGc()).IgnoreError();
    const env::Duration pause =
        std::max(kPausePerSave * (end - begin), (end - began_) / kPausePerSave);
    next_save_ = end + std::clamp(pause, kShortestSavePause, kLongestSavePause);
    co_return absl::OkStatus();
  }

  // Returns null if the parent has no set like it.
  const v1::KeySet* OlderSetLike(const v1::KeySet& set) const {
    const auto found = older_sets_.find(NameOf(set));
    const bool is_like =
        found != older_sets_.end() && ArcBytesOf(*found->second) == ArcBytesOf(set);
    return is_like ? found->second : nullptr;
  }

  StatusTask CopySet(v1::KeySet& set) {
    const v1::KeySet* const older = OlderSetLike(set);
    const std::vector<KeyRange> gaps =
        older == nullptr ? GapsOf(set) : CutLike(*older, GapsOf(set));
    if (gaps.empty()) co_return absl::OkStatus();
    CO_ASSIGN_OR_RETURN(const ClusterKeys keys, co_await cluster_.OpenListed(set));
    const ClusterKeys::OnPiece<v1::ExportResponse> on_piece = [&](const auto& piece) {
      return AddPart(set, older, piece);
    };
    co_return co_await keys.Export(gaps, summary_.timestamp(),
                                   HasFeed(set, contents_.has_raw_history()), options_.concurrency,
                                   on_piece);
  }

  void NoteLeftOut(const char* text) {
    if (std::ranges::count(contents_.left_out(), text) == 0) contents_.add_left_out(text);
  }

  StatusTask AddPart(v1::KeySet& set, const v1::KeySet* older,
                     const client::Piece<v1::ExportResponse>& piece) {
    v1::Part part;
    part.set_start(piece.range.start);
    part.set_end(piece.range.end);
    *part.mutable_sums() = piece.response.sums();
    part.set_largest_row_bytes(piece.response.largest_row_bytes());
    if (piece.response.lacks_dropped_table()) NoteLeftOut(kDroppedTables);
    if (piece.response.lacks_deleted_range() && contents_.has_raw_history()) {
      if (!options_.is_base_of_log) {
        co_return errors::kHistoryLost.Status(
            "a large range of the ", NameOf(set),
            " was deleted before the backup had read it; pause such "
            "deletions, or use `flotilla backup log`, which follows them");
      }
      NoteLeftOut(kDeletedRanges);
    }
    if (part.sums().rows() > 0) {
      const uint64_t number = runtime_.RandomNumber();
      const std::string& frame = piece.response.rows();
      absl::Status stored =
          co_await runtime_.Offload([&] { return Store(frame, older, number, part); });
      if (absl::IsDataLoss(stored) && older != nullptr) {
        runtime_.Notify(fmt::format("{}; its rows are stored again", FromAbsl(stored.message())));
        stored = co_await runtime_.Offload([&] { return Store(frame, nullptr, number, part); });
      }
      CO_RETURN_IF_ERROR(stored);
    }
    progress_.rows += part.sums().rows();
    *set.add_parts() = std::move(part);
    if (runtime_.clock().Now() < next_save_) co_return absl::OkStatus();
    co_return co_await Save();
  }

  // Sets the files of `part`, whose rows are in `frame`. It blocks.
  absl::Status Store(const std::string& frame, const v1::KeySet* older, uint64_t file_number,
                     v1::Part& part) const {
    part.clear_files();
    const v1::Part* const base = older == nullptr ? nullptr : &*PartWith(*older, part.start());
    if (base != nullptr && AreEqual(base->sums(), part.sums())) {
      // Otherwise a file that has rotted would spoil every later backup.
      RETURN_IF_ERROR(archive_.CheckStored(*base));
      *part.mutable_files() = base->files();
      return absl::OkStatus();
    }
    std::string changes;
    if (base != nullptr && !base->files().empty() && base->files_size() < kMaxFilesOfPart) {
      ASSIGN_OR_RETURN(const PartRows before, archive_.ReadPart(*older, *base));
      ASSIGN_OR_RETURN(const std::string bytes, Decompress(frame));
      ASSIGN_OR_RETURN(const std::vector<Row> now, DecodeRows(bytes));
      const std::string difference = Difference(before.rows, now, {part.start(), part.end()});
      if (difference.size() < bytes.size() / 2) *part.mutable_files() = base->files();
      if (difference.empty()) return absl::OkStatus();
      if (!part.files().empty()) changes = Compress(difference);
    }
    ASSIGN_OR_RETURN(*part.add_files(), archive_.WriteFile(summary_.id(), file_number,
                                                           changes.empty() ? frame : changes));
    return absl::OkStatus();
  }

  Cluster& cluster_;
  Runtime& runtime_;
  const Archive& archive_;
  const CreateOptions& options_;
  Progress& progress_;
  // These two are constant while pieces are copied.
  v1::Summary summary_;
  Manifest parent_;
  // The sets of the parent, by their names.
  std::map<std::string, const v1::KeySet*> older_sets_;
  const env::Instant began_ = runtime_.clock().Now();
  env::Instant next_save_;
  // Its parts are in any order.
  v1::Contents contents_;
};

}  // namespace

std::string BarrierOf(const std::string& backup_id) { return "backup-" + backup_id; }

TaskOr<Manifest> CreateBackup(Cluster& cluster, const Archive& archive,
                              const CreateOptions& options, Progress& progress) {
  for (int attempt = 1;; ++attempt) {
    Creator creator(cluster, archive, options, progress);
    absl::StatusOr<Manifest> made = co_await creator.Run();
    if (!LacksHistory(made.status()) || options.resumes || attempt == kAttemptsAtOneState) {
      co_return std::move(made);
    }
    cluster.runtime().Notify(
        fmt::format("the backup begins again: {}", FromAbsl(made.status().message())));
  }
}

}  // namespace flotilla::backup
