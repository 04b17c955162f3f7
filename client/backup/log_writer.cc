#include "client/backup/log_writer.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "client/backup/create.h"
#include "client/backup/log_files.h"
#include "client/backup/log_scrubber.h"
#include "client/backup/replay.h"
#include "client/backup/settings.h"
#include "client/feed/follow.h"
#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/feed_name.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"

namespace flotilla::backup {
namespace {

constexpr env::Duration kSegmentInterval = std::chrono::seconds(3);
constexpr env::Duration kBackupCheckInterval = std::chrono::seconds(10);
// Even a running log may lack a keyspace's last seconds, so shorter pauses are not recorded.
constexpr std::chrono::milliseconds kLongestListingPause{5000};
constexpr size_t kSegmentBytes = 8 * kMiB;

bool NeedsNewLog(const absl::Status& ended) {
  return client::IsSnapshotTooOld(ended) || absl::IsAborted(ended);
}

// A segment gets the rights if they have changed, so that a restore knows of revocations.
class RightsRecorder {
 public:
  StatusTask Update(Cluster& cluster, const Scope& scope) {
    // TLS is not turned on while servers run.
    if (version_.has_value() && !rights_.state && !rights_.is_withheld) co_return absl::OkStatus();
    CO_ASSIGN_OR_RETURN(v1::Settings settings,
                        co_await ReadRightsToSave(cluster, !scope.keyspace, rights_));
    const std::pair version(settings.rights().head().version(), settings.rights_are_withheld());
    if (std::exchange(version_, version) != version) changed_ = std::move(settings);
    co_return absl::OkStatus();
  }
  v1::Settings TakeChanged() { return std::exchange(changed_, {}); }

 private:
  ReadableRights rights_;
  // Of the last rights that were read, and whether those were withheld.
  std::optional<std::pair<uint64_t, bool>> version_;
  v1::Settings changed_;
};

class LogWriter {
 public:
  LogWriter(Cluster& cluster, const Archive& archive, const Scope& scope, LogControl& control)
      : cluster_(cluster),
        runtime_(cluster.runtime()),
        archive_(archive),
        scope_(scope),
        control_(control),
        scrubber_(&archive, scope.keyspace) {}

  StatusTask Run(bool may_continue) {
    control_.has_backup = false;
    bool continues = false;
    if (may_continue) {
      CO_ASSIGN_OR_RETURN(continues, co_await Continue());
    }
    if (continues) {
      OpenFeeds();
    } else {
      CO_RETURN_IF_ERROR(co_await Begin());
    }
    was_stopped_ = continues;
    CO_RETURN_IF_ERROR(co_await EnsureBackup());
    const absl::Status ended = co_await Follow();
    // A deleted keyspace ends its log, and the last changes cannot be read again.
    if (!ended.ok() && !absl::IsCancelled(ended) && !is_flushing_ && !changes_.empty()) {
      (co_await Flush()).IgnoreError();
    }
    if (NeedsNewLog(ended)) {
      // It expires if this fails.
      (co_await cluster_.DeleteBarrier(BarrierOfFeed(header_.log()))).IgnoreError();
      runtime_.Notify(
          client::IsSnapshotTooOld(ended)
              ? fmt::format("the stores have lost changes that {} needs, so a new log begins",
                            header_.log())
              : fmt::format("{}, so a new log begins", FromAbsl(ended.message())));
    }
    co_return ended;
  }

  // Writes the first segment of a new log.
  StatusTask Begin() {
    const absl::Status begun = co_await WriteFirstSegment();
    // It expires if this fails.
    if (!begun.ok()) (co_await cluster_.DeleteBarrier(BarrierOfFeed(header_.log()))).IgnoreError();
    co_return begun;
  }

  // Why the log cannot be restored to its end, if Run has found that.
  const absl::Status& damage() const { return damage_; }

 private:
  void OpenFeeds() {
    header_.set_writer(runtime_.RandomNumber());
    header_.set_writer_since(header_.number());
    const feed::Options options{
        .after = header_.after(), .by_commit = false, .progress_interval = std::chrono::seconds(2)};
    feeds_.emplace(&cluster_, scope_, header_.has_raw_history(), options,
                   std::bind_front(&LogWriter::Add, this));
    listed_at_ = header_.after();
    if (header_.has_last_keyspace_number()) {
      feeds_->ContinueAfterKeyspace(header_.last_keyspace_number());
    }
    if (header_.has_raw_history() && scope_.keyspace != "") runtime_.Notify(HistoryNotice("log"));
  }

  StatusTask Follow() {
    const auto is_gone = [&](const auto& entry) { return !feeds_->sets().contains(entry.first); };
    for (uint64_t end = UINT64_MAX; feeds_->resolved() < end;) {
      if (control_.must_stop && end == UINT64_MAX) {
        CO_RETURN_IF_ERROR(co_await CheckBackup());
        CO_ASSIGN_OR_RETURN(end, co_await cluster_.NewTimestamp());
        feeds_->CatchUpWith(end);
      }
      CO_RETURN_IF_ERROR(co_await feeds_->Poll());
      NoteListing();
      // A segment without the set follows at once, and shows the interruption if it returns.
      const bool has_lost_set = std::ranges::any_of(changes_, is_gone);
      if (has_lost_set) CO_RETURN_IF_ERROR(co_await Flush());
      const env::Instant now = runtime_.clock().Now();
      if (now >= next_flush_) (co_await rights_.Update(cluster_, scope_)).IgnoreError();
      if (has_lost_set || now >= next_flush_) CO_RETURN_IF_ERROR(co_await Flush());
      if (now >= next_backup_check_ && !control_.must_stop) {
        CO_RETURN_IF_ERROR(co_await CheckBackup());
        CO_RETURN_IF_ERROR(co_await Scrub());
      }
    }
    CO_RETURN_IF_ERROR(co_await rights_.Update(cluster_, scope_));
    co_return co_await Flush();
  }

  // The newest log of these keys, if there is one. It blocks.
  absl::StatusOr<std::optional<Log>> FindOwnLog(std::vector<UnreadableLog>& unreadable) const {
    absl::StatusOr<std::vector<Log>> logs = ListLogs(archive_, &unreadable);
    if (absl::IsNotFound(logs.status())) return std::nullopt;
    RETURN_IF_ERROR(logs.status());
    for (auto log = logs->rbegin(); log != logs->rend(); ++log) {
      if (log->last.cluster_id() != cluster_.id()) continue;
      ASSIGN_OR_RETURN(const Segment last, ReadSegment(archive_, log->segments.back()));
      if (last.body.has_only() == scope_.keyspace.has_value() &&
          last.body.only() == scope_.keyspace.value_or("")) {
        return *log;
      }
    }
    return std::nullopt;
  }

  // Returns false if there is no log to continue.
  TaskOr<bool> Continue() {
    std::vector<UnreadableLog> unreadable;
    CO_ASSIGN_OR_RETURN(const auto last,
                        co_await runtime_.Offload([&] { return FindOwnLog(unreadable); }));
    for (const UnreadableLog& log : unreadable) {
      runtime_.Notify(fmt::format("{}; that log is not continued", FromAbsl(log.damage.message())));
    }
    if (!last.has_value()) co_return false;
    if (!last->damage.ok() || last->last.key_id() != archive_.key_id()) {
      runtime_.Notify(fmt::format(
          "{}, so a new log begins",
          last->damage.ok() ? "the key has changed" : FromAbsl(last->damage.message())));
      // It expires if this fails.
      (co_await cluster_.DeleteBarrier(BarrierOfFeed(last->last.log()))).IgnoreError();
      co_return false;
    }
    header_ = last->last;
    AdvanceHeader(header_);
    const absl::Status held = co_await SavePosition(header_.after());
    if (held.ok() && last->last.gaps_since() == 0)
      CO_RETURN_IF_ERROR(co_await BackUpUnlogged(*last));
    if (held.ok()) {
      for (const SegmentName& name : last->segments) scrubber_.Add(name);
      co_return true;
    }
    CO_ASSIGN_OR_RETURN(const uint64_t safe_point, co_await cluster_.SafePoint());
    if (safe_point <= header_.after()) co_return held;
    runtime_.Notify(fmt::format("garbage collection has passed the end of {}, so a new log begins",
                                header_.log()));
    co_return false;
  }

  // A log without `gaps_since` has not followed disabled keyspaces. So a keyspace that its last
  // segment lacks may have older keys, which only a backup can supply.
  StatusTask BackUpUnlogged(const Log& log) {
    CO_ASSIGN_OR_RETURN(const Segment last, co_await runtime_.Offload([&] {
      return ReadSegment(archive_, log.segments.back());
    }));
    CO_ASSIGN_OR_RETURN(auto unlogged, co_await ListSetsWithFeeds(cluster_, scope_));
    for (const auto& changes : last.body.sets()) unlogged.erase(IdOf(changes.set()));
    if (unlogged.empty()) co_return absl::OkStatus();
    const absl::StatusOr<Manifest> made = co_await MakeBackup();
    co_return made.status();
  }

  StatusTask WriteFirstSegment() {
    header_.Clear();
    CO_ASSIGN_OR_RETURN(uint64_t now, co_await cluster_.NewTimestamp());
    header_.set_format(kFormat);
    header_.set_log(NewLogName(client::UnixTimeOf(now).count(), runtime_.RandomNumber()));
    header_.set_cluster_id(cluster_.id());
    header_.set_key_id(archive_.key_id());
    CO_RETURN_IF_ERROR(co_await SavePosition(now));
    CO_ASSIGN_OR_RETURN(const bool has_raw_history, co_await cluster_.AwaitHistory(scope_));
    header_.set_has_raw_history(has_raw_history);
    CO_ASSIGN_OR_RETURN(now, co_await cluster_.NewTimestamp());
    header_.set_start(now);
    header_.set_after(now);
    header_.set_newest(now);
    header_.set_gaps_since(now);
    OpenFeeds();
    CO_RETURN_IF_ERROR(co_await feeds_->Poll());
    co_return co_await Flush();
  }

  StatusTask SavePosition(uint64_t position) {
    return cluster_.SetBarrier(BarrierOfFeed(header_.log()), position, feed::kPositionTtl, scope_);
  }

  // The backup may have been deleted meanwhile.
  StatusTask CheckBackup() {
    next_backup_check_ = runtime_.clock().Now() + kBackupCheckInterval;
    const absl::StatusOr<bool> is_there =
        co_await runtime_.Offload([this] { return archive_.IsComplete(backup_id_); });
    if (is_there.value_or(true)) co_return absl::OkStatus();
    co_return co_await EnsureBackup();
  }

  StatusTask Scrub() {
    const absl::Status status = co_await runtime_.Offload([this] { return scrubber_.Step(); });
    if (!absl::IsDataLoss(status)) co_return absl::OkStatus();
    damage_ = status;
    co_return absl::AbortedError(status.message());
  }

  StatusTask EnsureBackup() {
    absl::StatusOr<Manifest> base = co_await runtime_.Offload(
        [this] { return FindBase(archive_, header_, scope_.keyspace, UINT64_MAX); });
    control_.has_backup = base.ok();
    if (absl::IsNotFound(base.status())) base = co_await MakeBackup();
    CO_RETURN_IF_ERROR(base.status());
    control_.has_backup = true;
    backup_id_ = base->summary.id();
    co_return absl::OkStatus();
  }

  TaskOr<Manifest> MakeBackup() {
    runtime_.Notify(
        backup_id_.empty()
            ? "making the backup that the log begins with"
            : fmt::format("backup {} is gone, so the log makes another one", backup_id_));
    Progress progress;
    const CreateOptions options{
        .scope = scope_, .schedule = ScheduleOfLog(scope_), .is_base_of_log = true};
    CO_ASSIGN_OR_RETURN(const Manifest manifest,
                        co_await CreateBackup(cluster_, archive_, options, progress));
    for (const v1::KeySet& set : manifest.contents.sets()) {
      if (HasFeed(set, header_.has_raw_history()) || SumsOf(set).rows() == 0) continue;
      runtime_.Notify(
          fmt::format("the {} have no history, so only backups have them", NameOf(set)));
    }
    co_return manifest;
  }

  StatusTask Add(const Followed& followed, feed::Batch& batch) {
    for (feed::v1::Event& event : batch.events) {
      v1::SegmentBody::Changes& changes = ChangesOf(followed);
      bytes_ += event.ByteSizeLong();
      header_.set_newest(std::max(header_.newest(), std::max(event.timestamp(), event.until())));
      if (event.kind() == feed::v1::Event::GAP) RecordGap(event, header_);
      *changes.add_events() = std::move(event);
      if (bytes_ >= kSegmentBytes) CO_RETURN_IF_ERROR(co_await Flush());
    }
    // A keyspace may be gone before the next segment.
    ChangesOf(followed).set_resolved(batch.resolved);
    co_return absl::OkStatus();
  }

  v1::SegmentBody::Changes& ChangesOf(const Followed& followed) {
    v1::SegmentBody::Changes& changes = changes_[IdOf(followed.set)];
    if (!changes.has_set()) *changes.mutable_set() = followed.set;
    return changes;
  }

  void NoteSets() {
    for (const auto& [id, followed] : feeds_->sets()) {
      v1::SegmentBody::Changes& changes = ChangesOf(followed);
      changes.set_resolved(followed.resolved);
      changes.mutable_set()->set_is_disabled(followed.set.is_disabled());
    }
  }

  void NoteListing() {
    const uint64_t before = std::exchange(listed_at_, feeds_->listed_at());
    if (before == listed_at_ || scope_.keyspace.has_value()) return;
    const bool is_late = listed_at_ - before > client::TimestampAt(kLongestListingPause);
    if (!std::exchange(was_stopped_, false) && !is_late) return;
    if (unlisted_.first() == 0) unlisted_.set_first(before + 1);
    unlisted_.set_last(listed_at_);
    // A replay then reads this segment also if its backup is from within that time.
    header_.set_newest(std::max(header_.newest(), listed_at_));
  }

  Segment TakeSegment() {
    NoteSets();
    NoteListing();
    Segment segment;
    if (unlisted_.first() != 0) segment.body.mutable_unlisted()->Swap(&unlisted_);
    if (const std::optional<v1::Gap> missed = feeds_->TakeMissed()) {
      *segment.body.mutable_missed() = *missed;
      header_.set_newest(std::max(header_.newest(), missed->last()));
    }
    if (const auto number = feeds_->last_keyspace_number()) {
      header_.set_last_keyspace_number(*number);
    }
    if (v1::Settings changed = rights_.TakeChanged(); changed.has_rights()) {
      *segment.body.mutable_settings() = std::move(changed);
      header_.set_last_with_settings(header_.number());
    }
    if (scope_.keyspace.has_value()) segment.body.set_only(*scope_.keyspace);
    for (auto& [id, changes] : std::exchange(changes_, {})) {
      header_.set_newest(std::max(header_.newest(), changes.resolved()));
      *segment.body.add_sets() = std::move(changes);
    }
    header_.set_resolved(std::max(header_.after(), feeds_->resolved()));
    segment.header = header_;
    return segment;
  }

  StatusTask Flush() {
    is_flushing_ = true;
    const Segment segment = TakeSegment();
    CO_RETURN_IF_ERROR(co_await Write(segment));
    scrubber_.Add(previous_);
    // Only now may garbage collection follow. If this fails, the next segment saves it.
    (co_await SavePosition(header_.resolved())).IgnoreError();
    control_.on_written(header_);
    AdvanceHeader(header_);
    NoteSets();
    is_flushing_ = false;
    bytes_ = 0;
    next_flush_ = runtime_.clock().Now() + kSegmentInterval;
    co_return absl::OkStatus();
  }

  absl::Status Superseded() const {
    return absl::FailedPreconditionError(
        fmt::format("another process continues {}, so this one ends", header_.log()));
  }

  // In a directory without hard links and locks, two processes can both succeed in writing a
  // segment. Only the one whose file has remained may go on.
  StatusTask CheckPrevious() {
    // To read large ones back would double the traffic of a busy log.
    if (previous_.bytes == 0 || previous_.bytes > kMiB) co_return absl::OkStatus();
    const absl::StatusOr<Segment> stored =
        co_await runtime_.Offload([this] { return ReadSegment(archive_, previous_); });
    if (stored.ok() && stored->header.writer() != header_.writer()) co_return Superseded();
    co_return absl::OkStatus();
  }

  StatusTask Write(const Segment& segment) {
    CO_RETURN_IF_ERROR(co_await CheckPrevious());
    const std::string bytes =
        co_await runtime_.Offload([&] { return EncodeSegment(segment, archive_.cipher()); });
    previous_ = {header_.log(), header_.number(), header_.after(), bytes.size()};
    while (true) {
      // The location has paused between its own attempts.
      const absl::Status status =
          co_await runtime_.Offload([&] { return WriteSegment(archive_, segment.header, bytes); });
      if (absl::IsAlreadyExists(status)) co_return Superseded();
      if (!absl::IsUnavailable(status)) co_return status;
      runtime_.Notify(fmt::format("waiting for the location: {}", FromAbsl(status.message())));
      CO_RETURN_IF_ERROR(runtime_.status());
    }
  }

  Cluster& cluster_;
  Runtime& runtime_;
  const Archive& archive_;
  const Scope& scope_;
  LogControl& control_;
  LogScrubber scrubber_;
  absl::Status damage_;
  std::optional<ClusterFeed> feeds_;
  // A backup that the log continues.
  std::string backup_id_;
  env::Instant next_backup_check_;
  SegmentName previous_;
  uint64_t listed_at_ = 0;
  // This process continues a log, and has not listed the keyspaces yet.
  bool was_stopped_ = false;
  RightsRecorder rights_;
  // These describe the next segment.
  v1::Gap unlisted_;
  v1::SegmentHeader header_;
  std::map<std::string, v1::SegmentBody::Changes> changes_;
  size_t bytes_ = 0;
  env::Instant next_flush_;
  // It stays set if a segment is lost, after which none may be written.
  bool is_flushing_ = false;
};

}  // namespace

std::string ScheduleOfLog(const Scope& scope) {
  // The names of keyspaces may be encrypted, and this text is not.
  return scope.keyspace ? fmt::format("(log {:x})", Xxh3(*scope.keyspace)) : "(log)";
}

StatusTask KeepLog(Cluster& cluster, const Archive& archive, const Scope& scope,
                   LogControl& control) {
  CO_RETURN_IF_ERROR(co_await cluster.runtime().Offload(
      [&] { return archive.location().CheckExclusiveWrites(); }));
  for (bool may_continue = true;; may_continue = false) {
    LogWriter writer(cluster, archive, scope, control);
    const absl::Status ended = co_await writer.Run(may_continue);
    if (!NeedsNewLog(ended)) co_return ended;
    if (writer.damage().ok() || !control.ends_after_damage) continue;
    LogWriter successor(cluster, archive, scope, control);
    CO_RETURN_IF_ERROR(co_await successor.Begin());
    co_return absl::DataLossError(fmt::format("{}; a new log has begun, and gets a backup",
                                              FromAbsl(writer.damage().message())));
  }
}

}  // namespace flotilla::backup
