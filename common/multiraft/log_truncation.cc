#include "common/multiraft/log_truncation.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace flotilla::multiraft {
namespace {

// Returns whether the part of the log after `index` exceeds `share` of the limits.
bool Beyond(const TruncationView& view, const TruncationLimits& limits, double share, Index index) {
  const uint64_t before = std::max(index, view.truncated) - view.truncated;
  const uint64_t after = view.entries - std::min(before, view.entries);
  if (after == 0) return false;
  const double bytes = static_cast<double>(view.bytes) * static_cast<double>(after) /
                       static_cast<double>(view.entries);
  return static_cast<double>(after) > share * static_cast<double>(limits.max_entries) ||
         bytes > share * static_cast<double>(limits.max_bytes);
}

bool Beyond(const TruncationView& view, const TruncationLimits& limits, double share) {
  return Beyond(view, limits, share, view.truncated);
}

// After which position a follower needs the log, and how much of the limits it may take.
struct Need {
  Index after;
  double share = 1;
};

Need NeedOf(PeerId peer, const raft::PeerProgress& progress, const TruncationView& view,
            const TruncationLimits& limits) {
  // A snapshot in progress may be older than the request: one serves several.
  Index snapshot = progress.pending_snapshot;
  const auto it = view.snapshots.find(peer);
  if (snapshot == Index(0) && it != view.snapshots.end()) snapshot = it->second;
  // A follower that has the entries before the log's start needs no snapshot.
  if (progress.match < view.truncated && snapshot >= view.truncated) {
    return {.after = snapshot, .share = static_cast<double>(limits.snapshot_factor)};
  }
  return {.after = progress.match};
}

Index NeededByFollowers(const TruncationView& view, const raft::NodeStatus& status,
                        const TruncationLimits& limits) {
  Index needed = view.applied;
  for (const auto& [peer, progress] : status.progress) {
    if (peer == status.id) continue;
    const Need need = NeedOf(peer, progress, view, limits);
    if (Beyond(view, limits, need.share) && Beyond(view, limits, need.share / 2, need.after)) {
      continue;
    }
    needed = std::min(needed, need.after);
  }
  return needed;
}

}  // namespace

uint64_t TotalLogLimit(const HostConfig& config, const raftlog::LogUsage& usage,
                       const env::DiskSpace& disk) {
  uint64_t grown = std::min({config.max_grown_log_bytes, disk.capacity / 20, disk.available / 2});
  if (const uint64_t entries = usage.entries(); entries > config.max_grown_log_entries) {
    grown = std::min(grown, usage.bytes() / entries * config.max_grown_log_entries);
  }
  return std::max(config.max_total_log_bytes, grown);
}

uint64_t ReplayLimit(const HostConfig& config, const engine::FlushState& flushes,
                     uint64_t available_bytes) {
  return std::min({flushes.preferred_bytes, config.max_replay_bytes,
                   config.max_total_log_bytes / 3 * 2, available_bytes / 32});
}

TruncationLimits Tighten(TruncationLimits limits, const raftlog::LogUsage& usage,
                         uint64_t max_total_bytes) {
  const uint64_t total = usage.bytes();
  if (total <= max_total_bytes / 2) return limits;
  limits.min_entries = 1;
  if (total <= max_total_bytes) return limits;
  const uint64_t mean = total / std::max<uint64_t>(1, usage.groups());
  limits.max_bytes = std::min(limits.max_bytes, std::max<uint64_t>(1, mean) - 1);
  limits.snapshot_factor = 1;
  return limits;
}

void SnapshotsUnderWay::OnAsked(PeerId to, Index min_index, Index applied, env::Instant now) {
  Snapshot& snapshot = snapshots_[to];
  if (snapshot.begins < min_index || now >= snapshot.forgotten) snapshot.begins = applied;
  snapshot.forgotten = now + kForgotten;
}

void SnapshotsUnderWay::OnSent(PeerId to, Index index, env::Instant now) {
  snapshots_[to] = {.begins = index, .forgotten = now + kForgotten};
}

std::map<PeerId, Index> SnapshotsUnderWay::BeginningsAt(env::Instant now) {
  std::erase_if(snapshots_, [now](const auto& item) { return now >= item.second.forgotten; });
  std::map<PeerId, Index> beginnings;
  for (const auto& [peer, snapshot] : snapshots_) beginnings[peer] = snapshot.begins;
  return beginnings;
}

void AppliedHistory::MaybeSample(Index applied, env::Instant now) {
  if (now < next_) return;
  const auto passed = std::min<int64_t>(1 + (now - next_) / kInterval, kOld);
  next_ = now + kInterval;
  std::copy_backward(samples_.begin(), samples_.end() - passed, samples_.end());
  std::fill_n(samples_.begin(), passed, samples_[passed]);
  samples_[0] = applied;
}

Index TruncationPoint(const TruncationView& view, const raft::NodeStatus& status,
                      const TruncationLimits& limits) {
  Index point = std::min(view.flushed, view.applied);
  const bool beyond = Beyond(view, limits, 1);
  if (status.soft_state.role == raft::Role::kLeader) {
    point = std::min(point, NeededByFollowers(view, status, limits));
  } else if (!beyond) {
    point = std::min(point, view.applied_before);
  }
  if (!beyond && point < view.truncated + limits.min_entries) return view.truncated;
  return std::max(point, view.truncated);
}

bool WantsFlush(const TruncationView& view, const raft::NodeStatus& status,
                const TruncationLimits& limits) {
  if (view.flushed >= view.applied || !Beyond(view, limits, 0.5)) return false;
  TruncationView flushed = view;
  flushed.flushed = view.applied;
  return TruncationPoint(flushed, status, limits) > TruncationPoint(view, status, limits);
}

void LogTruncator::TruncateTo(Index index) {
  const Index flushed = std::min(peer_.delegate->FlushedApplied(), peer_.applied->index);
  Truncate(std::min(index, flushed));
}

TruncationLimits LogTruncator::Limits() const {
  return {.max_entries = *peer_.env->config->max_log_entries,
          .max_bytes = *peer_.env->config->max_log_bytes,
          .min_entries = peer_.env->config->min_truncated_entries};
}

void LogTruncator::MaybeTruncate() {
  const env::Instant now = peer_.env->round.now;
  history_.MaybeSample(peer_.applied->index, now);
  if (now >= next_check_) {
    next_check_ = now + peer_.env->config->truncate_interval;
    peer_.log->MaybeEndCatchUp();
    WatchAbsence(now);
  } else if (peer_.env->logs.usage->bytes() <= peer_.env->total_log_limit) {
    return;
  }
  const raftlog::LogUsage& usage = *peer_.env->logs.usage;
  const uint64_t base = peer_.env->config->max_total_log_bytes;
  TruncationLimits limits = Limits();
  // Logs grow for lagging followers only, not to save small truncations.
  if (usage.bytes() > base / 2) limits.min_entries = 1;
  Truncate(Tighten(limits, usage, IsAbsenceLong() ? base : peer_.env->total_log_limit),
           history_.Old());
}

bool LogTruncator::HasWork(const raftlog::GroupLog& log, const HostConfig& config) {
  return log.entry_count() >= config.min_truncated_entries ||
         log.footprint() > *config.max_log_bytes / 2 || log.has_catch_up();
}

void LogTruncator::WatchAbsence(env::Instant now) {
  const raft::RawNode& node = *peer_.node;
  const Index applied = peer_.applied->index;
  bool is_absent = false;
  if (node.role() == raft::Role::kLeader && node.MinMatch() < applied) {
    for (const auto& [peer, progress] : node.Status().progress) {
      is_absent |= peer != peer_.id && !progress.recently_active && progress.match < applied;
    }
  }
  absent_since_ = is_absent ? std::optional(absent_since_.value_or(now)) : std::nullopt;
}

bool LogTruncator::IsAbsenceLong() const {
  return absent_since_ && peer_.env->round.now - *absent_since_ >= peer_.env->config->max_absence;
}

// The leader remembers it too, for the time between stepping down and its successor's heartbeat.
Index LogTruncator::UpdateNeededFrom() {
  const Index match = peer_.node->MinMatch();
  // The group may hibernate without a silent member, and then has no heartbeats to tell it later.
  const bool lags =
      match < history_.Previous() ||
      std::ranges::any_of(peer_.node->members(), [this](const auto& member) {
        return member.second.silent_ticks() >= peer_.env->config->election_timeout_ticks;
      });
  needed_from_ = lags && !IsAbsenceLong() ? match + 1 : Index();
  return needed_from_;
}

// What was flushed had been applied before the delay of TruncateAll.
void LogTruncator::TruncateBeforeFlush() {
  TruncationLimits limits = Limits();
  limits.min_entries = 1;
  Truncate(limits, peer_.applied->index);
}

void LogTruncator::Truncate(const TruncationLimits& limits, Index kept_after) {
  // Idle groups stop here: the rest asks the data engine and copies the node's status.
  if (peer_.log->entry_count() < limits.min_entries &&
      peer_.log->footprint() <= limits.max_bytes / 2)
    return;
  // The last quarter of the limit is for the groups that are led here, which need it for certain.
  if (needed_from_ != Index() &&
      peer_.env->logs.usage->bytes() <= peer_.env->total_log_limit / 4 * 3) {
    kept_after = std::min(kept_after, needed_from_ - 1);
  }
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

// Raft now forgets the snapshot's index, and learns only later that it was installed.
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
