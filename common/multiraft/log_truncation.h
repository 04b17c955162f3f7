// Truncation of a group's log. The truncation index is a pure function, evaluated once per
// truncate_interval; LogTruncator performs the truncation.
#ifndef FLOTILLA_COMMON_MULTIRAFT_LOG_TRUNCATION_H_
#define FLOTILLA_COMMON_MULTIRAFT_LOG_TRUNCATION_H_

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

#include "common/base/ids.h"
#include "common/env/clock.h"
#include "common/env/file_system.h"
#include "common/multiraft/peer_context.h"
#include "common/raft/raw_node.h"
#include "common/raftlog/log_engine.h"

namespace flotilla::multiraft {

struct TruncationLimits {
  // A log over one of these limits is truncated past followers that need more than half of it.
  // Until then it is kept for them even if they are down: catching up from the log is cheaper than
  // a snapshot of the region.
  uint64_t max_entries = 0;
  uint64_t max_bytes = 0;
  // The limits are multiplied by this for a follower that waits for a snapshot or installs one.
  // Without the log after it the snapshot would be useless, and so would the next one while writes
  // continue at that rate.
  uint64_t snapshot_factor = 4;
  // A truncation that frees fewer entries is skipped, unless the log is over a limit.
  uint64_t min_entries = 128;
};

// How much all logs together may hold now: max_total_log_bytes, and more up to the limits for grown
// logs, a twentieth of the disk, and half of its free space. So the logs are back at
// max_total_log_bytes before the disk is full.
uint64_t TotalLogLimit(const HostConfig& config, const raftlog::LogUsage& usage,
                       const env::DiskSpace& disk);

// How much of the log may wait for a flush of the data. The logs must stay within their limit
// meanwhile, and the disk must have room for eight such flushes and for their compaction.
uint64_t ReplayLimit(const HostConfig& config, const engine::FlushState& flushes,
                     uint64_t available_bytes);

// The limits of each group while all logs of the process together hold `usage` of
// `max_total_bytes`.
//  - Beyond half of it every cut is worth its write.
//  - Beyond all of it a log that is larger than the mean is beyond its limit. There is always one
//    such log, and each cut is seen in the usage at once, so that no more logs are cut beneath slow
//    followers than necessary.
TruncationLimits Tighten(TruncationLimits limits, const raftlog::LogUsage& usage,
                         uint64_t max_total_bytes);

// Tracks on a leader the indexes of the snapshots that are being made or sent for its followers, or
// were just sent. Without the log after them the snapshots would be useless.
class SnapshotsUnderWay {
 public:
  // A follower repeats its request at least every second, and installs a snapshot it was sent.
  static constexpr env::Duration kForgotten = std::chrono::seconds(30);

  // `to` needs a snapshot at `min_index` or later, which is not ready yet. Unless it was requested
  // earlier, the snapshot will cover at least `applied`.
  void OnAsked(PeerId to, Index min_index, Index applied, env::Instant now);
  // The one at `index` was sent, or will have to be sent once more.
  void OnSent(PeerId to, Index index, env::Instant now);
  // By follower.
  std::map<PeerId, Index> BeginningsAt(env::Instant now);

 private:
  struct Snapshot {
    Index begins;
    env::Instant forgotten{};
  };
  std::map<PeerId, Snapshot> snapshots_;
};

// A group's applied positions of the last seconds.
class AppliedHistory {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(100);
  static constexpr size_t kRecent = 5;
  static constexpr size_t kOld = 20;

  explicit AppliedHistory(Index applied) { samples_.fill(applied); }
  // Takes a sample if kInterval has gone by since the last one. Intervals that were skipped get the
  // value of the last one.
  void MaybeSample(Index applied, env::Instant now);
  // These return the index that was applied kOld intervals or one ago, or one interval earlier.
  Index Old() const { return samples_[kOld]; }
  Index Previous() const { return samples_[1]; }

 private:
  env::Instant next_{};
  std::array<Index, kOld + 1> samples_;  // Newest first.
};

struct TruncationView {
  Index truncated;
  uint64_t entries = 0;
  uint64_t bytes = 0;
  Index applied;
  // What the data engine has flushed: the log below it is never needed for replay.
  Index flushed;
  // What was applied some time ago, or less if the leader has reported that a member lags.
  Index applied_before;
  // Where the snapshots of followers begin, SnapshotsUnderWay.
  std::map<PeerId, Index> snapshots{};
};

// The position to truncate at; `view.truncated` if there is nothing to truncate.
//  - Never above flushed.
//  - A leader keeps what its followers have not got yet, within the limits: a follower that needs
//    few entries keeps them even if another needs too many.
//  - A follower keeps what follows `applied_before`: if it becomes the leader, the others need no
//    snapshot.
Index TruncationPoint(const TruncationView& view, const raft::NodeStatus& status,
                      const TruncationLimits& limits);

// True if a data engine flush would allow more truncation and the log is halfway to a limit.
bool WantsFlush(const TruncationView& view, const raft::NodeStatus& status,
                const TruncationLimits& limits);

// Truncates a group's log where that decision allows it, and tracks the snapshots that replace
// the log or need it.
//
// Thread: the raft worker that owns the group.
class LogTruncator {
 public:
  LogTruncator(const PeerContext& peer, env::Instant first_check)
      : peer_(peer), next_check_(first_check), history_(peer.applied->index) {}

  // Truncates once per HostConfig::truncate_interval, or if all logs together are too large.
  void MaybeTruncate();
  // False: MaybeTruncate has nothing to do until this log or all logs together have grown. It is
  // static, so that a write need not load the truncator into the CPU's cache.
  static bool HasWork(const raftlog::GroupLog& log, const HostConfig& config);
  bool has_entries() const { return peer_.log->entry_count() > 0; }
  // Up to `index`, as far as the data are flushed.
  void TruncateTo(Index index);
  // Drops all entries that are not needed any more, however few.
  void TruncateBeforeFlush();

  // On a leader: the first entry that a lagging member lacks; 0: none. Heartbeats carry it, so that
  // followers keep their logs too. Leaders move while a store is away, to balance the others.
  Index UpdateNeededFrom();
  void OnNeededFrom(Index index) { needed_from_ = index; }

  // On a leader: the log after a follower's snapshot is kept.
  absl::StatusOr<raft::Snapshot> SnapshotFor(PeerId to, Index min_index);
  void OnSnapshotSent(PeerId to, bool succeeded);

  // The entry at `index` had an effect outside the group, which no snapshot contains.
  void OnEffect(Index index) { last_effect_ = index; }
  // May a snapshot take the place of log and data? If a flush is missing, it is started.
  bool MayReplaceState();
  // While a snapshot is installed, the log must not be truncated by its old positions.
  bool installing() const { return installing_; }
  void set_installing(bool installing) { installing_ = installing; }

 private:
  TruncationLimits Limits() const;
  // On a leader: notes whether a lagging follower is silent.
  void WatchAbsence(env::Instant now);
  bool IsAbsenceLong() const;
  // A follower keeps the entries after `kept_after`, and those that a lagging member needs.
  void Truncate(const TruncationLimits& limits, Index kept_after);
  void Truncate(Index index);

  const PeerContext peer_;
  env::Instant next_check_;
  AppliedHistory history_;
  SnapshotsUnderWay snapshots_;
  Index last_effect_;
  Index needed_from_{1};  // Until the first heartbeat, any member may lag.
  std::optional<env::Instant> absent_since_;
  bool installing_ = false;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_LOG_TRUNCATION_H_
