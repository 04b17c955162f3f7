// PessimisticLock and PessimisticRollback: locks that are taken before the prewrite.
#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "store/txn/command/key_errors.h"
#include "store/txn/command/key_writes.h"
#include "store/txn/commands.h"

namespace flotilla::store::txn {
namespace {

absl::Status CheckLockRequest(const kvrpcpb::PessimisticLockRequest& request) {
  RETURN_IF_ERROR(CheckTimestamp("start_version", request.start_version()));
  RETURN_IF_ERROR(CheckTimestamp("for_update_ts", request.for_update_ts()));
  if (request.min_commit_ts() != 0) {
    RETURN_IF_ERROR(CheckTimestamp("min_commit_ts", request.min_commit_ts()));
  }
  if (request.primary_lock().empty()) {
    return absl::InvalidArgumentError("a pessimistic lock needs a primary_lock");
  }
  if (request.lock_only_if_exists() && !request.return_values()) {
    return absl::InvalidArgumentError("lock_only_if_exists needs return_values");
  }
  if (request.wake_up_mode() == kvrpcpb::WakeUpModeForceLock && request.mutations_size() != 1) {
    return absl::InvalidArgumentError(
        absl::StrCat("WakeUpModeForceLock takes one key, not ", request.mutations_size()));
  }
  if (!kvrpcpb::PessimisticLockWakeUpMode_IsValid(request.wake_up_mode())) {
    return errors::kUnsupported.Status(
        "wake-up mode ", request.wake_up_mode(),
        " is not supported; use WakeUpModeNormal or WakeUpModeForceLock");
  }
  for (const kvrpcpb::Mutation& mutation : request.mutations()) {
    RETURN_IF_ERROR(CheckSupported(mutation));
    if (mutation.op() != kvrpcpb::PessimisticLock) {
      return absl::InvalidArgumentError(absl::StrCat("pessimistic lock of key ",
                                                     QuotedKey(mutation.key()), " has op ",
                                                     mutation.op(), "; use PessimisticLock"));
    }
  }
  return absl::OkStatus();
}

class PessimisticLocker {
 public:
  PessimisticLocker(const engine::KvEngine& engine, const kvrpcpb::PessimisticLockRequest& request,
                    kvrpcpb::PessimisticLockResponse* response, Writes* writes)
      : request_(request),
        is_forced_(request.wake_up_mode() == kvrpcpb::WakeUpModeForceLock),
        response_(response),
        writes_(writes),
        reader_(engine) {}

  absl::Status Run(const ReadLimits& limits) {
    for (const kvrpcpb::Mutation& mutation : request_.mutations()) {
      state_.Reset(mutation.key());
      ASSIGN_OR_RETURN(const bool may_lock, CheckLockAndMark());
      if (may_lock) RETURN_IF_ERROR(LockKey(mutation));
      RETURN_IF_ERROR(CheckResponseBytes(value_bytes_, limits));
      if (response_->errors_size() == 0) continue;
      response_->clear_values();
      response_->clear_not_founds();
      if (is_forced_) response_->add_results()->set_type(kvrpcpb::LockResultFailed);
      *writes_ = {};
      break;
    }
    return absl::OkStatus();
  }

 private:
  absl::StatusOr<bool> CheckLockAndMark() {
    const Timestamp start_ts = request_.start_version();
    RETURN_IF_ERROR(reader_.LoadLock(state_));
    if (!state_.lock) {
      ASSIGN_OR_RETURN(const bool is_marked, reader_.IsMarked(state_, start_ts));
      if (!is_marked) return true;
      SetAbort(errors::kPessimisticLockRolledBack, start_ts, "was rolled back on key", state_.key,
               response_->add_errors());
    } else if (state_.lock->start_ts != start_ts) {
      FillLockInfo(state_.key, *state_.lock, response_->add_errors()->mutable_locked());
    } else if (state_.lock->kind != Kind::kPessimistic) {
      SetAbort(errors::kLockTypeNotMatch, start_ts, "has already prewritten key", state_.key,
               response_->add_errors());
    }
    return response_->errors_size() == 0;
  }

  // REQUIRES: the key has no lock, or the transaction's pessimistic one.
  absl::Status LockKey(const kvrpcpb::Mutation& mutation) {
    RETURN_IF_ERROR(reader_.LoadNewest(state_));
    const bool is_held = state_.lock.has_value();
    const bool must_be_absent = mutation.assertion() == kvrpcpb::NotExist;
    Timestamp for_update_ts = request_.for_update_ts();
    if (is_held && is_forced_) for_update_ts = std::max(for_update_ts, state_.lock->for_update_ts);
    if (!is_held && state_.newest && state_.newest->commit_ts > for_update_ts) {
      // ForceLock locks the key at that newer commit instead of failing. If the key would not be
      // locked, it is still a conflict: the reason may be the commit that the client has not seen.
      const bool would_lock = state_.Exists() ? !must_be_absent : !request_.lock_only_if_exists();
      if (!is_forced_ || !would_lock) {
        SetConflict({kvrpcpb::WriteConflict::PessimisticRetry, state_.key, request_.primary_lock(),
                     request_.start_version(), state_.newest->start_ts, state_.newest->commit_ts},
                    response_->add_errors());
        return absl::OkStatus();
      }
      for_update_ts = state_.newest->commit_ts;
    }
    std::optional<CommitRecord> put;
    if (must_be_absent || request_.return_values() || request_.check_existence() ||
        for_update_ts > request_.for_update_ts()) {
      ASSIGN_OR_RETURN(put, reader_.PutAt(state_.engine_key, state_.newest, for_update_ts));
    }
    if (must_be_absent && put) {
      response_->add_errors()->mutable_already_exist()->set_key(mutation.key());
      return absl::OkStatus();
    }
    // A lock that is held is rewritten only to raise its for_update_ts, which never falls.
    if (is_held ? for_update_ts > state_.lock->for_update_ts
                : put || !request_.lock_only_if_exists()) {
      WriteLock(for_update_ts);
    }
    return is_forced_ ? AddResult(put, for_update_ts) : AddValue(put);
  }

  void WriteLock(Timestamp for_update_ts) {
    if (request_.mutations_size() > 1 && !written_.insert(state_.key).second) return;
    // In responses, a TTL of 0 means that the transaction is over.
    Lock lock{.kind = Kind::kPessimistic,
              .start_ts = request_.start_version(),
              .primary = request_.primary_lock(),
              .ttl_ms = std::max<uint64_t>(request_.lock_ttl(), 1),
              .for_update_ts = for_update_ts,
              .min_commit_ts = request_.min_commit_ts()};
    if (state_.lock) {
      lock.ttl_ms = std::max(lock.ttl_ms, state_.lock->ttl_ms);
      lock.min_commit_ts = std::max(lock.min_commit_ts, state_.lock->min_commit_ts);
    }
    PutLock(state_, lock, writes_);
  }

  absl::Status AddValue(const std::optional<CommitRecord>& put) {
    if (request_.return_values() || request_.check_existence()) response_->add_not_founds(!put);
    if (!request_.return_values()) return absl::OkStatus();
    std::string& value = *response_->add_values();
    if (put) RETURN_IF_ERROR(reader_.ReadValue(state_.engine_key, *put, value));
    value_bytes_ += value.size();
    return absl::OkStatus();
  }

  absl::Status AddResult(const std::optional<CommitRecord>& put, Timestamp for_update_ts) {
    kvrpcpb::PessimisticLockKeyResult& result = *response_->add_results();
    const bool has_conflict = for_update_ts > request_.for_update_ts();
    if (has_conflict) {
      result.set_type(kvrpcpb::LockResultLockedWithConflict);
      result.set_locked_with_conflict_ts(for_update_ts);
    }
    result.set_existence(put.has_value());
    if (!put || !(has_conflict || request_.return_values())) return absl::OkStatus();
    return reader_.ReadValue(state_.engine_key, *put, *result.mutable_value());
  }

  const kvrpcpb::PessimisticLockRequest& request_;
  const bool is_forced_;
  kvrpcpb::PessimisticLockResponse* const response_;
  Writes* const writes_;
  Reader reader_;
  KeyState state_;
  std::set<std::string_view> written_;
  uint64_t value_bytes_ = 0;
};

}  // namespace

absl::Status PessimisticLock(const engine::KvEngine& engine,
                             const kvrpcpb::PessimisticLockRequest& request,
                             const ReadLimits& limits, kvrpcpb::PessimisticLockResponse* response,
                             Writes* writes) {
  RETURN_IF_ERROR(CheckLockRequest(request));
  return PessimisticLocker(engine, request, response, writes).Run(limits);
}

absl::Status WakeUp(const engine::KvEngine& engine, const kvrpcpb::PessimisticLockRequest& request,
                    const kvrpcpb::LockInfo& awaited, kvrpcpb::PessimisticLockResponse* response,
                    Writes* writes) {
  if (request.wake_up_mode() != kvrpcpb::WakeUpModeNormal) return absl::OkStatus();
  Reader reader(engine);
  KeyState state(awaited.key());
  RETURN_IF_ERROR(reader.LoadNewest(state));
  ASSIGN_OR_RETURN(const Timestamp commit_ts, reader.CommitTsOf(state, awaited.lock_version()));
  *writes = {};
  response->Clear();
  SetConflict({kvrpcpb::WriteConflict::PessimisticRetry, state.key, request.primary_lock(),
               request.start_version(), awaited.lock_version(), commit_ts},
              response->add_errors());
  return absl::OkStatus();
}

absl::Status PessimisticRollback(const engine::KvEngine& engine,
                                 const kvrpcpb::PessimisticRollbackRequest& request,
                                 kvrpcpb::PessimisticRollbackResponse* /*response*/,
                                 Writes* writes) {
  const Reader reader(engine);
  KeyState state;
  for (const std::string_view key : DistinctKeys(request.keys())) {
    state.Reset(key);
    RETURN_IF_ERROR(reader.LoadLock(state));
    const Lock* lock = state.LockOf(request.start_version());
    // A late request must not remove a lock that was taken again or prewritten since.
    if (lock != nullptr && lock->kind == Kind::kPessimistic &&
        lock->for_update_ts <= request.for_update_ts()) {
      RemoveLock(state, writes);
    }
  }
  return absl::OkStatus();
}

}  // namespace flotilla::store::txn
