// Truncates a group's log where log_truncation.h allows it, and tracks the snapshots that replace
// the log or need it.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_MULTIRAFT_LOG_TRUNCATOR_H_
#define FLOTILLA_COMMON_MULTIRAFT_LOG_TRUNCATOR_H_

#include "common/multiraft/log_truncation.h"
#include "common/multiraft/peer_context.h"

namespace flotilla::multiraft {

class LogTruncator {
 public:
  LogTruncator(const PeerContext& peer, env::Instant first_check)
      : peer_(peer), next_check_(first_check), history_(peer.applied->index) {}

  // Truncates once per HostConfig::truncate_interval, or if all logs together are too large.
  void MaybeTruncate();
  // Up to `index`, as far as the data are flushed.
  void TruncateTo(Index index);
  // Drops all entries that are not needed any more, however few.
  void TruncateBeforeFlush();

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
  // `kept_after`: what was applied later is kept as long as this peer follows.
  void Truncate(const TruncationLimits& limits, Index kept_after);
  void Truncate(Index index);

  const PeerContext peer_;
  env::Instant next_check_;
  AppliedHistory history_;
  SnapshotsUnderWay snapshots_;
  Index last_effect_;
  bool installing_ = false;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_LOG_TRUNCATOR_H_
