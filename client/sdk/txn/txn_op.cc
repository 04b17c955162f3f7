#include "client/sdk/txn/txn_op.h"

#include <algorithm>
#include <vector>

#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/lock_resolver.h"
#include "common/errors/errors.h"

namespace flotilla::client::txn {
namespace {

// Most locks last for one replicated write.
constexpr BackoffCurve kLockBackoff = {std::chrono::milliseconds(1),
                                       std::chrono::milliseconds(100)};
// Bounds the transactions that a scan's requests name as resolved or committed.
constexpr int kMaxPassedTxns = 1024;

}  // namespace

void TxnOpBase::ReadPast(Timestamp version, Locks locks) {
  auto on_resolved = [this, version](absl::StatusOr<Resolution> resolution) {
    if (!resolution.ok()) return Finish(resolution.status());
    // A read of commit timestamps cannot pass a committed lock, which is being released.
    const auto& passed = mutable_context()->committed_locks();
    const bool met_again = std::ranges::any_of(resolution->decided, [&](const auto& decided) {
      return std::find(passed.begin(), passed.end(), decided.first) != passed.end();
    });
    PassLocks(version, *resolution);
    if ((resolution->live || met_again) && ResendAfterLock(env::Duration::max())) return;
    if (!resolution->live) return Start();
    Finish(BlockedBy(services_->codec(), TxnError::Kind::kLockWaitTimeout, version,
                     *resolution->live));
  };
  ResolveLocks(services_, std::move(locks), {.reader = version}, budget(), std::move(on_resolved));
}

void TxnOpBase::PassLocks(Timestamp version, const Resolution& resolution) {
  kvrpcpb::Context& context = *mutable_context();
  for (const Timestamp start_ts : resolution.pushed) context.add_resolved_locks(start_ts);
  for (const auto& [start_ts, commit_ts] : resolution.decided) {
    if (commit_ts != 0 && commit_ts <= version) {
      context.add_committed_locks(start_ts);
    } else {
      context.add_resolved_locks(start_ts);
    }
  }
}

env::Duration TxnOpBase::PatienceLeft(env::Duration patience) {
  const env::Instant now = services_->Now();
  if (!waiting_since_) waiting_since_ = now;
  return std::min<env::Duration>(patience - (now - *waiting_since_), budget().deadline() - now);
}

bool TxnOpBase::ResendAfterLock(env::Duration patience) {
  const env::Duration wait = core().jitter().Draw(kLockBackoff, lock_waits_++);
  if (wait >= PatienceLeft(patience)) return false;
  services_->metrics().lock_waits.Increment();
  core().executor().PostAfter(wait, [this] { Start(); });
  return true;
}

void TxnOpBase::BeginNextRequest() {
  has_tried_replica_ = false;
  lock_waits_ = 0;
  waiting_since_.reset();
  kvrpcpb::Context& context = *mutable_context();
  if (context.resolved_locks_size() + context.committed_locks_size() > kMaxPassedTxns) {
    context.clear_resolved_locks();
    context.clear_committed_locks();
  }
}

// Only the first attempt goes to another replica: whatever stopped it, the leader can answer.
PeerRoute TxnOpBase::ChooseTarget(const CachedRegion& region) {
  const PeerRoute leader = region.target();
  if (read_from_ == ReadFrom::kLeader) return leader;
  const bool is_first = !std::exchange(has_tried_replica_, true);
  std::vector<PeerRoute> candidates;
  for (const PeerRoute& peer : region.route().peers) {
    const bool is_wanted = read_from_ == ReadFrom::kAnyReplica || peer.id != leader.id;
    if (is_first && is_wanted && peer.can_lead) candidates.push_back(peer);
  }
  kvrpcpb::Context& context = *mutable_context();
  context.set_stale_read(!candidates.empty() && read_from_ == ReadFrom::kAnyReplica);
  context.set_replica_read(!candidates.empty() && read_from_ == ReadFrom::kFollower);
  return candidates.empty() ? leader : candidates[core().jitter().Pick(candidates.size())];
}

Reaction TxnOpBase::ReactTo(const errorpb::Error& error) const {
  Reaction reaction = ReactToRegionError(error);
  if (error.has_stale_command()) {
    reaction.maybe_applied = true;
  } else if (errors::Is(error.message(), errors::kOutcomeUnknown)) {
    // No retry can tell more. The outcome is unknown only if an earlier attempt may have applied.
    reaction.error = WithTxnError(absl::OutOfRangeError(error.message()),
                                  {.kind = TxnError::Kind::kSnapshotTooOld});
  } else if (error.has_undetermined_result()) {
    reaction.retry = true;
    reaction.backoff = BackoffKind::kRegionMiss;
    reaction.error = absl::UnavailableError(reaction.error.message());
  } else if (error.has_data_is_not_ready()) {
    reaction.repair = Reaction::Repair::kNone;
  } else if (errors::Mentions(error.message(), errors::kTimestampAheadWords)) {
    reaction.retry = false;
    reaction.repair = Reaction::Repair::kNone;
    reaction.error = absl::InvalidArgumentError("the timestamp is ahead of PD: " + error.message());
  }
  return reaction;
}

}  // namespace flotilla::client::txn
