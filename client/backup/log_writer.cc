#include "client/backup/log_writer.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <utility>

#include "client/backup/create.h"
#include "client/backup/log_files.h"
#include "client/backup/replay.h"
#include "client/feed/follow.h"
#include "common/base/bytes.h"
#include "common/base/feed_name.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/env/random.h"

namespace flotilla::backup {
namespace {

constexpr env::Duration kSegmentInterval = std::chrono::seconds(3);
constexpr size_t kSegmentBytes = 8 * kMiB;

class LogWriter {
 public:
  LogWriter(const Cluster& cluster, const Archive& archive, const Scope& scope,
            const env::Clock& clock, const Tick& tick, const Notice& notice)
      : cluster_(cluster),
        archive_(archive),
        scope_(scope),
        clock_(clock),
        tick_(tick),
        notice_(notice) {}

  absl::Status Run(bool may_continue,
                   const std::function<void(const v1::SegmentHeader&)>& on_written) {
    on_written_ = on_written;
    const std::unique_ptr<client::Session> session = cluster_.open_session(cluster_.options);
    ASSIGN_OR_RETURN(admin_, session->admin());
    ASSIGN_OR_RETURN(const bool continues, may_continue ? Continue() : false);
    if (!continues) RETURN_IF_ERROR(Begin());
    ClusterFeed feeds(cluster_, admin_, scope_,
                      {.after = header_.after(),
                       .by_commit = false,
                       .progress_interval = std::chrono::seconds(2)},
                      &clock_, notice_);
    if (!continues) {
      RETURN_IF_ERROR(Poll(feeds));
      RETURN_IF_ERROR(feed::SavePosition(admin_->gc(), header_.log(), header_.after()));
      RETURN_IF_ERROR(Flush(feeds));
    }
    RETURN_IF_ERROR(EnsureBackup());
    const absl::Status ended = Follow(feeds);
    // A deleted keyspace ends its log, and the last changes cannot be read again.
    if (!absl::IsCancelled(ended) && !is_flushing_ && !changes_.empty()) Flush(feeds).IgnoreError();
    if (client::IsSnapshotTooOld(ended)) {
      // It expires if this fails.
      admin_->gc().DeleteBarrier(BarrierOfFeed(header_.log())).IgnoreError();
      notice_(fmt::format("the stores have lost changes that {} needs, so a new log begins",
                          header_.log()));
    }
    return ended;
  }

 private:
  absl::Status Follow(ClusterFeed& feeds) {
    const auto is_gone = [&](const auto& entry) { return !feeds.sets().contains(entry.first); };
    while (true) {
      RETURN_IF_ERROR(tick_());
      RETURN_IF_ERROR(Poll(feeds));
      // A segment without the set follows at once, and shows the interruption if it returns.
      const bool has_lost_set = std::ranges::any_of(changes_, is_gone);
      if (has_lost_set) RETURN_IF_ERROR(Flush(feeds));
      if (has_lost_set || clock_.Now() >= next_flush_) RETURN_IF_ERROR(Flush(feeds));
    }
  }

  // False: there is no log to continue.
  absl::StatusOr<bool> Continue() {
    absl::StatusOr<std::vector<Log>> logs = ListLogs(archive_);
    if (absl::IsNotFound(logs.status())) return false;
    RETURN_IF_ERROR(logs.status());
    for (auto log = logs->rbegin(); log != logs->rend(); ++log) {
      if (log->last.cluster_id() != admin_->cluster_id()) continue;
      ASSIGN_OR_RETURN(const Segment last, ReadSegment(archive_, log->segments.back()));
      if (last.body.has_only() != scope_.keyspace.has_value() ||
          last.body.only() != scope_.keyspace.value_or("")) {
        continue;
      }
      header_ = last.header;
      Advance();
      const absl::Status held = feed::SavePosition(admin_->gc(), header_.log(), header_.after());
      if (held.ok()) return true;
      ASSIGN_OR_RETURN(const gc::v1::GetStatusResponse gc, admin_->gc().Status());
      if (gc.txn_safe_point() <= header_.after()) return held;
      notice_(fmt::format("garbage collection has passed the end of {}, so a new log begins",
                          header_.log()));
      break;
    }
    return false;
  }

  absl::Status Begin() {
    ASSIGN_OR_RETURN(const uint64_t now, NewTimestamp(*admin_));
    header_.Clear();
    header_.set_format(kFormat);
    header_.set_log(NewLogName(client::UnixTimeOf(now).count(), env::Random::SystemSeed()));
    header_.set_cluster_id(admin_->cluster_id());
    header_.set_key_id(archive_.key_id());
    header_.set_start(now);
    header_.set_after(now);
    header_.set_newest(now);
    return absl::OkStatus();
  }

  void Advance() {
    header_.set_number(header_.number() + 1);
    header_.set_after(header_.resolved());
  }

  absl::Status EnsureBackup() {
    const absl::Status found = FindBase(archive_, header_, scope_.keyspace, UINT64_MAX).status();
    if (!absl::IsNotFound(found)) return found;
    notice_("making the backup that the log begins with");
    Progress progress;
    ASSIGN_OR_RETURN(const Manifest manifest,
                     CreateBackup(cluster_, archive_, {scope_}, clock_, progress, tick_));
    for (const v1::KeySet& set : manifest.contents.sets()) {
      if (HasFeed(set) || SumsOf(set).rows() == 0) continue;
      notice_(fmt::format("the {} have no history, so only backups have them", NameOf(set)));
    }
    return absl::OkStatus();
  }

  absl::Status Poll(ClusterFeed& feeds) {
    const auto add = [&](const ClusterFeed::Followed& followed, feed::Batch& batch) {
      for (feed::v1::Event& event : batch.events) {
        v1::SegmentBody::Changes& changes = ChangesOf(followed);
        bytes_ += event.ByteSizeLong();
        header_.set_newest(std::max({header_.newest(), event.timestamp(), event.until()}));
        *changes.add_events() = std::move(event);
        if (bytes_ >= kSegmentBytes) RETURN_IF_ERROR(Flush(feeds));
      }
      // A keyspace may be gone before the next segment.
      ChangesOf(followed).set_resolved(batch.resolved);
      return absl::OkStatus();
    };
    return feeds.Poll(add, [](const ClusterFeed::Followed&) { return absl::OkStatus(); });
  }

  v1::SegmentBody::Changes& ChangesOf(const ClusterFeed::Followed& followed) {
    v1::SegmentBody::Changes& changes = changes_[IdOf(followed.set)];
    if (!changes.has_set()) *changes.mutable_set() = followed.set;
    return changes;
  }

  void NoteSets(const ClusterFeed& feeds) {
    for (const auto& [id, followed] : feeds.sets()) {
      ChangesOf(followed).set_resolved(followed.resolved);
    }
  }

  absl::Status Flush(const ClusterFeed& feeds) {
    is_flushing_ = true;
    NoteSets(feeds);
    Segment segment;
    if (scope_.keyspace.has_value()) segment.body.set_only(*scope_.keyspace);
    for (auto& [id, changes] : std::exchange(changes_, {})) {
      header_.set_newest(std::max(header_.newest(), changes.resolved()));
      *segment.body.add_sets() = std::move(changes);
    }
    header_.set_resolved(std::max(header_.after(), feeds.resolved()));
    segment.header = header_;
    RETURN_IF_ERROR(Write(segment));
    // Only now may garbage collection follow. If this fails, the next segment saves it.
    feed::SavePosition(admin_->gc(), header_.log(), header_.resolved()).IgnoreError();
    on_written_(header_);
    Advance();
    NoteSets(feeds);
    is_flushing_ = false;
    bytes_ = 0;
    next_flush_ = clock_.Now() + kSegmentInterval;
    return absl::OkStatus();
  }

  absl::Status Write(const Segment& segment) const {
    const std::string bytes = EncodeSegment(segment, archive_.cipher());
    while (true) {
      // The location has paused between its own attempts.
      const absl::Status status = WriteSegment(archive_, segment.header, bytes);
      if (absl::IsAlreadyExists(status)) {
        return absl::FailedPreconditionError(
            fmt::format("another process continues {}, so this one ends", header_.log()));
      }
      if (!absl::IsUnavailable(status)) return status;
      notice_(fmt::format("waiting for the location: {}", FromAbsl(status.message())));
      RETURN_IF_ERROR(tick_());
    }
  }

  const Cluster& cluster_;
  const Archive& archive_;
  const Scope& scope_;
  const env::Clock& clock_;
  const Tick& tick_;
  const Notice& notice_;
  std::function<void(const v1::SegmentHeader&)> on_written_;
  client::Admin* admin_ = nullptr;
  // These describe the next segment.
  v1::SegmentHeader header_;
  std::map<std::string, v1::SegmentBody::Changes> changes_;
  size_t bytes_ = 0;
  env::Instant next_flush_;
  // It stays set if a segment is lost, after which none may be written.
  bool is_flushing_ = false;
};

}  // namespace

absl::Status KeepLog(const Cluster& cluster, const Archive& archive, const Scope& scope,
                     const env::Clock& clock, const Tick& tick, const Notice& notice,
                     const std::function<void(const v1::SegmentHeader&)>& on_written) {
  for (bool may_continue = true;; may_continue = false) {
    const absl::Status ended =
        LogWriter(cluster, archive, scope, clock, tick, notice).Run(may_continue, on_written);
    if (!client::IsSnapshotTooOld(ended)) return ended;
  }
}

}  // namespace flotilla::backup
