#include "common/multiraft/log_truncator.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace flotilla::multiraft {

void LogTruncator::TruncateTo(Index index) {
  const Index flushed = std::min(peer_.delegate->FlushedApplied(), peer_.applied->index);
  Truncate(std::min(index, flushed));
}

TruncationLimits LogTruncator::Limits() const {
  return {.max_entries = peer_.env->config->max_log_entries,
          .max_bytes = peer_.env->config->max_log_bytes,
          .min_entries = peer_.env->config->min_truncated_entries};
}

void LogTruncator::MaybeTruncate() {
  const env::Instant now = peer_.env->round.now;
  history_.MaybeSample(peer_.applied->index, now);
  if (now < next_check_ && peer_.env->log_usage->bytes() <= peer_.env->config->max_total_log_bytes)
    return;
  next_check_ = now + peer_.env->config->truncate_interval;
  Truncate(Tighten(Limits(), *peer_.env->log_usage, peer_.env->config->max_total_log_bytes),
           history_.Old());
}

void LogTruncator::TruncateBeforeFlush() {
  TruncationLimits limits = Limits();
  limits.min_entries = 1;
  Truncate(limits, history_.Recent());
}

void LogTruncator::Truncate(const TruncationLimits& limits, Index kept_after) {
  // Idle groups stop here: the rest asks the data engine and copies the node's status.
  if (peer_.log->entry_count() < limits.min_entries &&
      peer_.log->footprint() <= limits.max_bytes / 2)
    return;
  const TruncationView view{
      .truncated = peer_.log->truncated().index,
      .entries = peer_.log->entry_count(),
      .bytes = peer_.log->footprint(),
      .applied = peer_.applied->index,
      .flushed = std::min(peer_.delegate->FlushedApplied(), peer_.applied->index),
      .applied_before = kept_after,
      .snapshots = snapshots_.BeginningsAt(peer_.env->round.now)};
  const raft::NodeStatus status = peer_.node->Status();
  Truncate(TruncationPoint(view, status, limits));
  if (WantsFlush(view, status, limits)) peer_.env->flusher->MaybeStart(peer_.env->round.now);
}

void LogTruncator::Truncate(Index index) {
  const Index truncated = peer_.log->truncated().index;
  if (installing_ || index <= truncated) return;
  absl::StatusOr<raftlog::LogChange> change = peer_.log->Truncate(index);
  CHECK_OK(change.status()) << "region " << peer_.region_id << " log truncation to " << index;
  peer_.env->round.changes.push_back(*std::move(change));
  peer_.env->metrics->entries_truncated.Increment(static_cast<double>(index - truncated));
}

absl::StatusOr<raft::Snapshot> LogTruncator::SnapshotFor(PeerId to, Index min_index) {
  absl::StatusOr<raft::Snapshot> snapshot = peer_.delegate->SnapshotFor(to, min_index);
  if (!snapshot.ok()) {
    snapshots_.OnAsked(to, min_index, peer_.applied->index, peer_.env->round.now);
  }
  return snapshot;
}

// Raft forgets here which one it was, and knows only later that it was taken in.
void LogTruncator::OnSnapshotSent(PeerId to, bool succeeded) {
  const auto progress = peer_.node->Status().progress;
  if (const auto it = progress.find(to); it != progress.end()) {
    const Index sent = it->second.pending_snapshot;
    if (sent != Index(0)) snapshots_.OnSent(to, sent, peer_.env->round.now);
  }
  peer_.node->ReportSnapshot(to, succeeded);
}

// A snapshot has the group's state, but not what its log created outside it (DeferCommit). So first
// the log is applied up to the known commit index and the result is flushed, because the snapshot
// replaces the log, which then cannot be replayed. The leader will send another one.
bool LogTruncator::MayReplaceState() {
  if (peer_.applied->index < peer_.node->commit()) return false;
  if (last_effect_ == Index() || peer_.delegate->FlushedApplied() >= last_effect_) {
    return true;
  }
  peer_.env->flusher->MaybeStart(peer_.env->round.now);
  return false;
}

}  // namespace flotilla::multiraft
