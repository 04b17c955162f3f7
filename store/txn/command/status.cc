// CheckTxnStatus, CheckSecondaryLocks, Cleanup and HeartBeat: find out or prolong the state of a
// transaction. Each "rolled back" that they answer is backed by a mark.
#include <algorithm>

#include "common/base/status_macros.h"
#include "common/locks/resolution.h"
#include "store/txn/command/key_errors.h"
#include "store/txn/command/key_writes.h"
#include "store/txn/commands.h"

namespace flotilla::store::txn {
namespace {

// Loads the key and returns the transaction's commit timestamp on it, or 0. A pessimistic lock does
// not rule out a commit, because a late request can lock a key again afterwards.
absl::StatusOr<Timestamp> LoadCommitTs(Reader& reader, KeyState& state, Timestamp start_ts) {
  RETURN_IF_ERROR(reader.LoadLock(state));
  const Lock* lock = state.LockOf(start_ts);
  if (lock != nullptr && lock->kind != Kind::kPessimistic) return Timestamp{0};
  RETURN_IF_ERROR(reader.LoadNewest(state));
  return reader.CommitTsOf(state, start_ts);
}

absl::Status RollBackOnce(const Reader& reader, const KeyState& state, Timestamp start_ts,
                          Writes* writes) {
  ASSIGN_OR_RETURN(const bool is_marked, reader.IsMarked(state, start_ts));
  if (!is_marked) RollBackKey(state, start_ts, writes);
  return absl::OkStatus();
}

// Rolls back an expired primary lock. A live one is made to commit above the caller's version if
// possible, so that the caller can read past the transaction's locks instead of waiting.
void CheckPrimaryLock(const KeyState& state, const kvrpcpb::CheckTxnStatusRequest& request,
                      kvrpcpb::CheckTxnStatusResponse* response, Writes* writes,
                      uint64_t grace_ms) {
  Lock lock = *state.lock;
  const uint64_t ttl_ms = lock.ttl_ms + std::min(grace_ms, UINT64_MAX - lock.ttl_ms);
  // An async commit is decided by all its keys, not by the primary's TTL.
  if (!lock.is_async || request.force_sync_commit()) {
    if (locks::HasExpired(lock.start_ts, ttl_ms, request.current_ts())) {
      if (lock.kind == Kind::kPessimistic && request.resolving_pessimistic_lock()) {
        RemoveLock(state, writes);
        response->set_action(kvrpcpb::TTLExpirePessimisticRollback);
      } else {
        RollBackKey(state, lock.start_ts, writes);
        response->set_action(kvrpcpb::TTLExpireRollback);
      }
      return;
    }
    const Timestamp caller = request.caller_start_ts();
    if (lock.min_commit_ts != 0 && caller >= lock.min_commit_ts && caller != kMaxTimestamp) {
      lock.min_commit_ts = std::max(caller + 1, request.current_ts());
      PutLock(state, lock, writes);
    }
    if (caller == kMaxTimestamp || (caller != 0 && lock.min_commit_ts > caller)) {
      response->set_action(kvrpcpb::MinCommitTSPushed);
    }
  }
  response->set_lock_ttl(ttl_ms);
  FillLockInfo(state.key, lock, response->mutable_lock_info());
}

}  // namespace

absl::Status CheckTxnStatus(const engine::KvEngine& engine,
                            const kvrpcpb::CheckTxnStatusRequest& request,
                            kvrpcpb::CheckTxnStatusResponse* response, Writes* writes,
                            uint64_t grace_ms) {
  const Timestamp start_ts = request.lock_ts();
  RETURN_IF_ERROR(CheckTimestamp("lock_ts", start_ts));
  Reader reader(engine);
  KeyState state(request.primary_key());
  ASSIGN_OR_RETURN(const Timestamp commit_ts, LoadCommitTs(reader, state, start_ts));
  if (const Lock* lock = state.LockOf(start_ts)) {
    const bool is_mismatch = request.verify_is_primary() && lock->primary != state.key;
    if (is_mismatch && (lock->kind != Kind::kPessimistic || request.resolving_pessimistic_lock())) {
      FillLockInfo(state.key, *lock,
                   response->mutable_error()->mutable_primary_mismatch()->mutable_lock_info());
      return absl::OkStatus();
    }
    if (!is_mismatch && commit_ts == 0) {
      CheckPrimaryLock(state, request, response, writes, grace_ms);
      return absl::OkStatus();
    }
    // The pessimistic lock is stale: it came after the commit, or names another primary key.
    RemoveLock(state, writes);
    state.lock.reset();
  }
  if (commit_ts != 0) {
    response->set_commit_version(commit_ts);
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(const bool is_marked, reader.IsMarked(state, start_ts));
  if (is_marked) return absl::OkStatus();
  // The key has no trace of the transaction, but its prewrite may be in flight. Only a mark, which
  // refuses that prewrite, makes "rolled back" true.
  if (!request.rollback_if_not_exist()) {
    SetTxnNotFound(state.key, start_ts, response->mutable_error());
    *writes = {};
  } else if (request.resolving_pessimistic_lock()) {
    response->set_action(kvrpcpb::LockNotExistDoNothing);
  } else {
    RollBackKey(state, start_ts, writes);
    response->set_action(kvrpcpb::LockNotExistRollback);
  }
  return absl::OkStatus();
}

absl::Status CheckSecondaryLocks(const engine::KvEngine& engine,
                                 const kvrpcpb::CheckSecondaryLocksRequest& request,
                                 kvrpcpb::CheckSecondaryLocksResponse* response, Writes* writes) {
  const Timestamp start_ts = request.start_version();
  RETURN_IF_ERROR(CheckTimestamp("start_version", start_ts));
  Reader reader(engine);
  KeyState state;
  // A repeated key is answered twice: the client compares the numbers of locks and keys.
  for (const std::string& key : request.keys()) {
    state.Reset(key);
    ASSIGN_OR_RETURN(const Timestamp commit_ts, LoadCommitTs(reader, state, start_ts));
    const Lock* lock = state.LockOf(start_ts);
    // One key that is not prewritten decides the async commit. Unless the key is committed, it gets
    // a mark, so that a late prewrite cannot complete a transaction that was reported rolled back.
    if (lock == nullptr || lock->kind == Kind::kPessimistic) {
      response->clear_locks();
      response->set_commit_ts(commit_ts);
      return commit_ts != 0 ? absl::OkStatus() : RollBackOnce(reader, state, start_ts, writes);
    }
    FillLockInfo(key, *lock, response->add_locks());
  }
  return absl::OkStatus();
}

absl::Status Cleanup(const engine::KvEngine& engine, const kvrpcpb::CleanupRequest& request,
                     kvrpcpb::CleanupResponse* response, Writes* writes) {
  const Timestamp start_ts = request.start_version();
  RETURN_IF_ERROR(CheckTimestamp("start_version", start_ts));
  Reader reader(engine);
  KeyState state(request.key());
  ASSIGN_OR_RETURN(const Timestamp commit_ts, LoadCommitTs(reader, state, start_ts));
  const Lock* lock = state.LockOf(start_ts);
  if (commit_ts != 0) {
    if (lock != nullptr) RemoveLock(state, writes);
    response->set_commit_version(commit_ts);
    return absl::OkStatus();
  }
  if (lock != nullptr && request.current_ts() != 0 &&
      !locks::HasExpired(lock->start_ts, lock->ttl_ms, request.current_ts())) {
    FillLockInfo(state.key, *lock, response->mutable_error()->mutable_locked());
    return absl::OkStatus();
  }
  return RollBackOnce(reader, state, start_ts, writes);
}

absl::Status HeartBeat(const engine::KvEngine& engine, const kvrpcpb::TxnHeartBeatRequest& request,
                       kvrpcpb::TxnHeartBeatResponse* response, Writes* writes) {
  RETURN_IF_ERROR(CheckTimestamp("start_version", request.start_version()));
  if (request.min_commit_ts() != 0) {
    RETURN_IF_ERROR(CheckTimestamp("min_commit_ts", request.min_commit_ts()));
  }
  KeyState state(request.primary_lock());
  RETURN_IF_ERROR(Reader(engine).LoadLock(state));
  if (state.LockOf(request.start_version()) == nullptr) {
    SetTxnNotFound(state.key, request.start_version(), response->mutable_error());
    return absl::OkStatus();
  }
  Lock lock = *state.lock;
  lock.ttl_ms = std::max(lock.ttl_ms, request.advise_lock_ttl());
  // The locks of an async commit have fixed its commit timestamp already.
  if (!lock.is_async) lock.min_commit_ts = std::max(lock.min_commit_ts, request.min_commit_ts());
  if (lock != *state.lock) PutLock(state, lock, writes);
  response->set_lock_ttl(lock.ttl_ms);
  return absl::OkStatus();
}

}  // namespace flotilla::store::txn
