#include "client/backup/create.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>
#include <utility>

#include "client/sdk/backup_jobs.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/base/utf8.h"
#include "common/env/random.h"

namespace flotilla::backup {
namespace {

// For so long after its last progress, an interrupted backup can be resumed.
constexpr std::chrono::seconds kBarrierTtl = std::chrono::hours(1);
constexpr env::Duration kSaveInterval = std::chrono::seconds(1);
// A part with more files would make restores slow, so it is stored anew.
constexpr int kMaxFilesOfPart = 16;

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

class Creator {
 public:
  Creator(const Cluster& cluster, const Archive& archive, const CreateOptions& options,
          const env::Clock& clock, Progress& progress)
      : cluster_(cluster),
        archive_(archive),
        options_(options),
        clock_(clock),
        progress_(progress) {}

  absl::StatusOr<Manifest> Run(const Tick& tick) {
    const std::unique_ptr<client::Session> session = cluster_.open_session(cluster_.options);
    ASSIGN_OR_RETURN(admin_, session->admin());
    ASSIGN_OR_RETURN(Manifest manifest, options_.resumes ? Resume() : Plan());
    summary_ = manifest.summary;
    const v1::Contents planned = manifest.contents;
    progress_.rows = summary_.rows();
    {
      MutexLock lock(mutex_);
      contents_ = planned;
    }
    absl::Status status = Save();
    if (status.ok()) progress_.backup_id = summary_.id();
    for (int i = 0; i < planned.sets_size() && status.ok(); ++i) {
      status = CopySet(i, planned.sets(i), tick);
    }
    if (status.ok()) status = Finish(manifest);
    if (status.ok() || progress_.backup_id.empty()) {
      // It expires if this fails.
      admin_->gc().DeleteBarrier(BarrierOf(summary_.id())).IgnoreError();
    } else if (absl::IsCancelled(status)) {
      archive_.SaveUnfinished(Current()).IgnoreError();
    }
    RETURN_IF_ERROR(status);
    return manifest;
  }

 private:
  absl::Status Finish(Manifest& manifest) {
    manifest = Current();
    KeepOnlyNeeded(manifest);
    ASSIGN_OR_RETURN(const uint64_t finished, NewTimestamp(*admin_));
    manifest.summary.set_finished(finished);
    RETURN_IF_ERROR(archive_.Finish(manifest));
    v1::JobsChange change;
    v1::LastBackup& last = *change.mutable_record_backup();
    last.set_id(summary_.id());
    last.set_location(IsUtf8(archive_.name()) ? archive_.name() : "");
    last.set_time_ms(client::UnixTimeOf(summary_.timestamp()).count());
    last.set_has_everything(!manifest.contents.has_only());
    // The backup is complete without it, and `flotilla status` then errs on the safe side.
    client::ChangeBackupJobs(admin_->pd(), std::move(change)).IgnoreError();
    return absl::OkStatus();
  }

  absl::StatusOr<Manifest> Resume() {
    ASSIGN_OR_RETURN(const std::vector<Listed> backups, archive_.List());
    const auto last = std::find_if(backups.rbegin(), backups.rend(), [this](const Listed& one) {
      return !one.is_complete && one.summary.ok() &&
             one.summary->cluster_id() == admin_->cluster_id() &&
             one.summary->schedule() == options_.schedule;
    });
    if (last == backups.rend()) {
      return absl::NotFoundError("the location has no unfinished backup of this cluster");
    }
    ASSIGN_OR_RETURN(Manifest manifest, archive_.ReadUnfinished(last->id));
    if (!manifest.summary.parent().empty()) {
      ASSIGN_OR_RETURN(parent_, archive_.Read(manifest.summary.parent()));
    }
    if (const absl::Status held = HoldBackGc(manifest.summary); !held.ok()) {
      return absl::Status(held.code(), fmt::format("backup {} cannot be resumed, so delete it: {}",
                                                   last->id, FromAbsl(held.message())));
    }
    return manifest;
  }

  absl::StatusOr<Manifest> Plan() {
    Manifest manifest;
    v1::Summary& summary = manifest.summary;
    if (options_.is_incremental) RETURN_IF_ERROR(ChooseParent(summary));
    ASSIGN_OR_RETURN(const uint64_t timestamp, NewTimestamp(*admin_));
    summary.set_format(kFormat);
    summary.set_id(NewBackupId(static_cast<int64_t>(timestamp >> pdclient::kTimestampLogicalBits),
                               env::Random::SystemSeed()));
    summary.set_cluster_id(admin_->cluster_id());
    summary.set_timestamp(timestamp);
    summary.set_key_id(archive_.key_id());
    summary.set_schedule(options_.schedule);
    // A keyspace that is created after this listing has no transactional keys at the timestamp.
    ASSIGN_OR_RETURN(const bool has_keyspaces, HasKeyspaces(cluster_));
    ASSIGN_OR_RETURN(manifest.contents, ListSets(*admin_, options_.scope, has_keyspaces));
    RETURN_IF_ERROR(HoldBackGc(summary));
    return manifest;
  }

  absl::Status ChooseParent(v1::Summary& summary) {
    absl::StatusOr<Manifest> newest = archive_.Read(options_.parent);
    // The first backup of a location is a full one.
    if (absl::IsNotFound(newest.status())) return absl::OkStatus();
    ASSIGN_OR_RETURN(parent_, std::move(newest));
    RETURN_IF_ERROR(archive_.CheckFiles(parent_));
    summary.set_parent(parent_.summary.id());
    *summary.mutable_needs() = parent_.summary.needs();
    summary.add_needs(summary.parent());
    return absl::OkStatus();
  }

  absl::Status HoldBackGc(const v1::Summary& summary) {
    pdpb::GCBarrierInfo barrier;
    barrier.set_barrier_id(BarrierOf(summary.id()));
    barrier.set_barrier_ts(summary.timestamp());
    barrier.set_ttl_seconds(kBarrierTtl.count());
    return admin_->gc().SetBarrier(barrier).status();
  }

  Manifest Current() {
    MutexLock lock(mutex_);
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

  absl::Status Save() {
    // A large manifest is saved less often, so that saving takes a twentieth of the time.
    constexpr int kPausePerSave = 20;
    const env::Instant begin = clock_.Now();
    RETURN_IF_ERROR(archive_.SaveUnfinished(Current()));
    const env::Instant end = clock_.Now();
    next_save_ = end + std::max(kSaveInterval, kPausePerSave * (end - begin));
    // The snapshots have a barrier of their own, and stores refuse a timestamp that GC has passed.
    HoldBackGc(summary_).IgnoreError();
    return absl::OkStatus();
  }

  // One set while it is being copied.
  struct Copy {
    int index;
    ClusterKeys* keys;
    // Null: the parent has none like it.
    const v1::KeySet* older;
    Parallel* parallel;
  };

  absl::Status CopySet(int index, const v1::KeySet& set, const Tick& tick) {
    const std::vector<KeyRange> gaps = GapsOf(set);
    if (gaps.empty()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const auto keys, ClusterKeys::Open(cluster_, set.keyspace(),
                                                        set.transactional(), summary_.timestamp()));
    Parallel parallel(options_.threads);
    Copy copy{index, keys.get(), nullptr, &parallel};
    for (const v1::KeySet& older : parent_.contents.sets()) {
      if (NameOf(older) == NameOf(set) && ArcBytesOf(older) == ArcBytesOf(set)) copy.older = &older;
    }
    for (const KeyRange& gap : gaps) {
      if (copy.older == nullptr) {
        AddRange(copy, gap, nullptr);
        continue;
      }
      // Each new part then lies within one of the parent's.
      const auto& parts = copy.older->parts();
      auto base = std::prev(std::ranges::upper_bound(parts, gap.start, {}, &v1::Part::start));
      for (; base != parts.end() && gap.Overlaps({base->start(), base->end()}); ++base) {
        AddRange(copy, Intersection(gap, {base->start(), base->end()}), &*base);
      }
    }
    return parallel.Wait([&] {
      RETURN_IF_ERROR(tick());
      return clock_.Now() < next_save_ ? absl::OkStatus() : Save();
    });
  }

  void AddRange(const Copy& copy, const KeyRange& range, const v1::Part* base) {
    copy.parallel->Add([this, copy, range, base] { return CopyPiece(copy, range, base); });
  }

  absl::Status CopyPiece(const Copy& copy, const KeyRange& range, const v1::Part* base) {
    ASSIGN_OR_RETURN(const ClusterKeys::Piece piece, copy.keys->Export(range));
    if (piece.end != piece.region_end) AddRange(copy, {piece.end, piece.region_end}, base);
    if (piece.region_end != range.end) AddRange(copy, {piece.region_end, range.end}, base);
    v1::Part part;
    part.set_start(range.start);
    part.set_end(piece.end);
    *part.mutable_sums() = piece.response.sums();
    if (part.sums().rows() > 0) RETURN_IF_ERROR(Store(copy, piece.response.rows(), base, part));
    progress_.rows += part.sums().rows();
    MutexLock lock(mutex_);
    *contents_.mutable_sets(copy.index)->add_parts() = std::move(part);
    return absl::OkStatus();
  }

  // Sets the files of `part`, whose rows are in `frame`.
  absl::Status Store(const Copy& copy, const std::string& frame, const v1::Part* base,
                     v1::Part& part) const {
    if (base != nullptr && AreEqual(base->sums(), part.sums())) {
      *part.mutable_files() = base->files();
      return absl::OkStatus();
    }
    std::string changes;
    if (base != nullptr && !base->files().empty() && base->files_size() < kMaxFilesOfPart) {
      ASSIGN_OR_RETURN(const PartRows before, archive_.ReadPart(*copy.older, *base));
      ASSIGN_OR_RETURN(const std::string bytes, Decompress(frame));
      ASSIGN_OR_RETURN(const std::vector<Row> now, DecodeRows(bytes));
      const std::string difference = Difference(before.rows, now, {part.start(), part.end()});
      if (difference.size() < bytes.size() / 2) *part.mutable_files() = base->files();
      if (difference.empty()) return absl::OkStatus();
      if (!part.files().empty()) changes = Compress(difference);
    }
    ASSIGN_OR_RETURN(*part.add_files(),
                     archive_.WriteFile(summary_.id(), changes.empty() ? frame : changes));
    return absl::OkStatus();
  }

  const Cluster& cluster_;
  const Archive& archive_;
  const CreateOptions& options_;
  const env::Clock& clock_;
  Progress& progress_;
  client::Admin* admin_ = nullptr;
  // These two are constant while pieces are copied.
  v1::Summary summary_;
  Manifest parent_;
  env::Instant next_save_;
  Mutex mutex_;
  // Its parts are in any order.
  v1::Contents contents_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

std::string BarrierOf(const std::string& backup_id) { return "backup-" + backup_id; }

absl::StatusOr<Manifest> CreateBackup(const Cluster& cluster, const Archive& archive,
                                      const CreateOptions& options, const env::Clock& clock,
                                      Progress& progress, const Tick& tick) {
  return Creator(cluster, archive, options, clock, progress).Run(tick);
}

}  // namespace flotilla::backup
