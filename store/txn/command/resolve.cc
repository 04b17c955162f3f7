// Commit, Rollback and ResolveLock: carry out the decision about a transaction on its keys.
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "store/txn/command/key_errors.h"
#include "store/txn/command/key_writes.h"
#include "store/txn/commands.h"

namespace flotilla::store::txn {
namespace {

// The functions for one key need its lock loaded. They return false after setting `error`.

absl::StatusOr<bool> CommitKey(Reader& reader, KeyState& state, Timestamp start_ts,
                               Timestamp commit_ts, kvrpcpb::KeyError& error, Writes* writes) {
  if (commit_ts <= start_ts) {
    SetAbort(errors::kInvalidTxnTso, start_ts,
             absl::StrCat("must commit above its start, not at ", commit_ts, ", on key"), state.key,
             &error);
    return false;
  }
  const Lock* lock = state.LockOf(start_ts);
  if (lock != nullptr && lock->kind == Kind::kPessimistic) {
    // The key was never prewritten, or a late request locked it again: there is nothing to record.
    RemoveLock(state, writes);
    return true;
  }
  // Readers below min_commit_ts may have passed the lock, and must not have missed this commit.
  if (lock != nullptr && commit_ts < lock->min_commit_ts) {
    kvrpcpb::CommitTsExpired& expired = *error.mutable_commit_ts_expired();
    expired.set_start_ts(start_ts);
    expired.set_attempted_commit_ts(commit_ts);
    expired.mutable_key()->assign(state.key);
    expired.set_min_commit_ts(lock->min_commit_ts);
    return false;
  }
  RETURN_IF_ERROR(reader.LoadNewest(state));
  if (lock != nullptr) {
    RETURN_IF_ERROR(AddRecord(reader, state, *lock, commit_ts, writes));
    RemoveLock(state, writes);
    return true;
  }
  // Without a lock, the request is a repetition, or the transaction was rolled back.
  ASSIGN_OR_RETURN(const Timestamp committed_ts, reader.CommitTsOf(state, start_ts));
  if (committed_ts != 0) return true;
  error.mutable_txn_lock_not_found()->mutable_key()->assign(state.key);
  error.set_retryable(errors::kTxnLockNotFound.Text("transaction ", start_ts,
                                                    " has no lock on key ", QuotedKey(state.key),
                                                    "; it may have expired and been rolled back"));
  return false;
}

// A key without a lock gets a mark too, because its prewrite may still arrive.
absl::StatusOr<bool> RollBackUnlessCommitted(Reader& reader, KeyState& state, Timestamp start_ts,
                                             kvrpcpb::KeyError& error, Writes* writes) {
  const Lock* lock = state.LockOf(start_ts);
  // A late request can leave a pessimistic lock on a key that the transaction has committed.
  if (lock == nullptr || lock->kind == Kind::kPessimistic) {
    RETURN_IF_ERROR(reader.LoadNewest(state));
    ASSIGN_OR_RETURN(const Timestamp commit_ts, reader.CommitTsOf(state, start_ts));
    if (commit_ts != 0) {
      SetAbort(errors::kCommitted, start_ts,
               absl::StrCat("cannot be rolled back: it committed at ", commit_ts, " on key"),
               state.key, &error);
      return false;
    }
  }
  if (lock == nullptr) {
    ASSIGN_OR_RETURN(const bool is_marked, reader.IsMarked(state, start_ts));
    if (is_marked) return true;
  }
  RollBackKey(state, start_ts, writes);
  return true;
}

// Calls `decide(reader, state, error)` for each key; after a key error, nothing is written.
template <typename Request, typename Response, typename Decide>
absl::Status DecideKeys(const engine::KvEngine& engine, const Request& request, Response* response,
                        Writes* writes, const Decide& decide) {
  Reader reader(engine);
  KeyState state;
  kvrpcpb::KeyError error;
  for (const std::string_view key : DistinctKeys(request.keys())) {
    state.Reset(key);
    RETURN_IF_ERROR(reader.LoadLock(state));
    ASSIGN_OR_RETURN(const bool succeeded, decide(reader, state, error));
    if (!succeeded) {
      *response->mutable_error() = std::move(error);
      *writes = {};
      return absl::OkStatus();
    }
  }
  return absl::OkStatus();
}

absl::Status CheckDecision(Timestamp start_ts, Timestamp commit_ts) {
  RETURN_IF_ERROR(CheckTimestamp("start_version", start_ts));
  return commit_ts == 0 ? absl::OkStatus() : CheckTimestamp("commit_version", commit_ts);
}

}  // namespace

absl::Status Commit(const engine::KvEngine& engine, const kvrpcpb::CommitRequest& request,
                    kvrpcpb::CommitResponse* response, Writes* writes) {
  RETURN_IF_ERROR(CheckDecision(request.start_version(), request.commit_version()));
  writes->operations.reserve(3 * request.keys().size());
  RETURN_IF_ERROR(DecideKeys(engine, request, response, writes,
                             [&](Reader& reader, KeyState& state, kvrpcpb::KeyError& error) {
                               return CommitKey(reader, state, request.start_version(),
                                                request.commit_version(), error, writes);
                             }));
  if (!response->has_error()) response->set_commit_version(request.commit_version());
  return absl::OkStatus();
}

absl::Status Rollback(const engine::KvEngine& engine, const kvrpcpb::BatchRollbackRequest& request,
                      kvrpcpb::BatchRollbackResponse* response, Writes* writes) {
  RETURN_IF_ERROR(CheckTimestamp("start_version", request.start_version()));
  return DecideKeys(engine, request, response, writes,
                    [&](Reader& reader, KeyState& state, kvrpcpb::KeyError& error) {
                      return RollBackUnlessCommitted(reader, state, request.start_version(), error,
                                                     writes);
                    });
}

absl::Status ResolveLock(const engine::KvEngine& engine, const kvrpcpb::ResolveLockRequest& request,
                         kvrpcpb::ResolveLockResponse* response, Writes* writes) {
  std::map<Timestamp, Timestamp> decisions;
  for (const kvrpcpb::TxnInfo& info : request.txn_infos()) {
    RETURN_IF_ERROR(CheckDecision(info.txn(), info.status()));
    decisions[info.txn()] = info.status();
  }
  if (decisions.empty()) {
    RETURN_IF_ERROR(CheckDecision(request.start_version(), request.commit_version()));
  }
  return DecideKeys(
      engine, request, response, writes,
      [&](Reader& reader, KeyState& state, kvrpcpb::KeyError& error) -> absl::StatusOr<bool> {
        Timestamp start_ts = request.start_version();
        Timestamp commit_ts = request.commit_version();
        if (!decisions.empty()) {
          const auto it = state.lock ? decisions.find(state.lock->start_ts) : decisions.end();
          if (it == decisions.end()) return true;
          start_ts = it->first;
          commit_ts = it->second;
        }
        return commit_ts == 0 ? RollBackUnlessCommitted(reader, state, start_ts, error, writes)
                              : CommitKey(reader, state, start_ts, commit_ts, error, writes);
      });
}

}  // namespace flotilla::store::txn
