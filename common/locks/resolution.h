// The decisions of lock resolution. Clients and stores both resolve locks, each with its own
// requests and retries, and atomicity depends on their deciding alike. Pure functions.
#ifndef FLOTILLA_COMMON_LOCKS_RESOLUTION_H_
#define FLOTILLA_COMMON_LOCKS_RESOLUTION_H_

#include <algorithm>
#include <cstdint>
#include <optional>

#include "common/errors/errors.h"
#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::locks {

// A TTL counts from the transaction's start. At the maximum timestamp every lock has expired.
constexpr bool HasExpired(uint64_t start_ts, uint64_t ttl_ms, uint64_t now) {
  constexpr int kLogicalBits = 18;
  if (now == UINT64_MAX) return true;
  return now > start_ts && (now >> kLogicalBits) - (start_ts >> kLogicalBits) > ttl_ms;
}
inline bool HasExpired(const kvrpcpb::LockInfo& lock, uint64_t now) {
  return HasExpired(lock.lock_version(), lock.lock_ttl(), now);
}

inline bool IsPessimistic(const kvrpcpb::LockInfo& lock) {
  return lock.lock_type() == kvrpcpb::PessimisticLock;
}

// Asks the primary key of `lock` for its transaction's status, and rolls back one that has expired
// by `now`. `force_sync_commit` treats the primary lock of an async commit as one of two phases.
inline kvrpcpb::CheckTxnStatusRequest StatusRequest(const kvrpcpb::LockInfo& lock, uint64_t now,
                                                    bool force_sync_commit) {
  kvrpcpb::CheckTxnStatusRequest request;
  request.set_primary_key(lock.primary_lock());
  request.set_lock_ts(lock.lock_version());
  request.set_current_ts(now);
  // Until the lock expires, the prewrite of the primary key may still be in flight.
  request.set_rollback_if_not_exist(HasExpired(lock, now));
  request.set_force_sync_commit(force_sync_commit);
  request.set_resolving_pessimistic_lock(IsPessimistic(lock));
  request.set_verify_is_primary(true);
  return request;
}

enum class Verdict {
  kRunning,  // The transaction may still commit, so the lock stays.
  kDecided,  // The transaction has committed at commit_version, or is rolled back if that is 0.
  kUnlock,   // This pessimistic lock can be removed. That says nothing about other locks.
  kRecover,  // An async commit has expired. Its secondary keys decide: see AsyncRecovery.
  kError,    // The response has an unexpected key error.
};

// What the response to a StatusRequest with the same arguments means for `lock`.
inline Verdict Judge(const kvrpcpb::LockInfo& lock, uint64_t now, bool force_sync_commit,
                     const kvrpcpb::CheckTxnStatusResponse& status) {
  if (status.has_error()) {
    const kvrpcpb::KeyError& error = status.error();
    // The transaction has chosen another primary key since, and left this lock behind.
    if (error.has_primary_mismatch() && IsPessimistic(lock)) return Verdict::kUnlock;
    // After OutcomeUnknown the lock is gone already, or garbage collection is about to remove it.
    const bool is_missing =
        error.has_txn_not_found() || errors::Is(error.abort(), errors::kOutcomeUnknown);
    return is_missing ? Verdict::kRunning : Verdict::kError;
  }
  if (status.lock_ttl() != 0 || status.has_lock_info()) {
    const bool is_async = status.lock_info().use_async_commit() && !force_sync_commit;
    // Heartbeats renew only the primary lock, so its TTL counts.
    const bool has_expired = HasExpired(lock.lock_version(), status.lock_ttl(), now);
    return is_async && has_expired ? Verdict::kRecover : Verdict::kRunning;
  }
  if (status.commit_version() != 0) return Verdict::kDecided;
  // A pessimistic lock may name a former primary key, so not even a rollback mark there proves that
  // the transaction is rolled back.
  if (IsPessimistic(lock)) return Verdict::kUnlock;
  // These two actions leave no mark, and without one the transaction can still commit.
  const bool is_unmarked = status.action() == kvrpcpb::TTLExpirePessimisticRollback ||
                           status.action() == kvrpcpb::LockNotExistDoNothing;
  return is_unmarked ? Verdict::kRunning : Verdict::kDecided;
}

// Finds the outcome of an expired async commit. It is committed if and only if all its keys were
// prewritten, at the greatest min_commit_ts of their locks. The responses may come in any order.
class AsyncRecovery {
 public:
  explicit AsyncRecovery(const kvrpcpb::LockInfo& primary)
      : min_commit_ts_(primary.min_commit_ts()) {}

  // Adds the response to a check of `asked` secondary keys. REQUIRES: it has no error.
  void Add(size_t asked, const kvrpcpb::CheckSecondaryLocksResponse& response) {
    // A key without a lock is committed, or the store has now marked it so that its prewrite fails.
    if (static_cast<size_t>(response.locks_size()) < asked) {
      decided_ = std::max(decided_.value_or(0), response.commit_ts());
    }
    for (const kvrpcpb::LockInfo& lock : response.locks()) {
      has_fallen_back_ |= !lock.use_async_commit();
      min_commit_ts_ = std::max(min_commit_ts_, lock.min_commit_ts());
    }
  }

  // True if the remaining keys need not be checked.
  bool is_conclusive() const { return decided_ || has_fallen_back_; }

  // The commit timestamp, or 0 for a rollback. Nothing if the transaction fell back to two phases:
  // then its primary key decides, when asked with force_sync_commit.
  // REQUIRES: all secondary keys were checked, or is_conclusive().
  std::optional<uint64_t> Outcome() const { return is_conclusive() ? decided_ : min_commit_ts_; }

 private:
  uint64_t min_commit_ts_;
  std::optional<uint64_t> decided_;
  bool has_fallen_back_ = false;
};

}  // namespace flotilla::locks

#endif  // FLOTILLA_COMMON_LOCKS_RESOLUTION_H_
