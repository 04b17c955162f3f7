// Prewrite: the first phase of a commit, which is the only one of async and one-phase commits.
#include <algorithm>

#include "absl/container/fixed_array.h"
#include "absl/strings/str_cat.h"
#include "common/base/coding.h"
#include "common/base/status_macros.h"
#include "store/txn/command/key_errors.h"
#include "store/txn/command/key_writes.h"
#include "store/txn/commands.h"

namespace flotilla::store::txn {
namespace {

using engine::ColumnFamily;
using kvrpcpb::PrewriteRequest;

absl::Status CheckMutations(const PrewriteRequest& request) {
  for (const kvrpcpb::Mutation& mutation : request.mutations()) {
    RETURN_IF_ERROR(CheckSupported(mutation));
    const kvrpcpb::Op op = mutation.op();
    if (op != kvrpcpb::Put && op != kvrpcpb::Del && op != kvrpcpb::Lock && op != kvrpcpb::Insert &&
        op != kvrpcpb::CheckNotExists) {
      return absl::InvalidArgumentError(
          absl::StrCat("prewrite of key ", QuotedKey(mutation.key()), " has op ", op,
                       "; supported are Put, Del, Lock, Insert and CheckNotExists"));
    }
  }
  if (request.mutations_size() < 2) return absl::OkStatus();
  std::vector<std::string_view> keys;
  keys.reserve(request.mutations_size());
  for (const kvrpcpb::Mutation& mutation : request.mutations()) keys.push_back(mutation.key());
  std::sort(keys.begin(), keys.end());
  const auto twice = std::adjacent_find(keys.begin(), keys.end());
  if (twice == keys.end()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("prewrite has key ", QuotedKey(*twice), " twice; send one mutation per key"));
}

absl::Status CheckPrewrite(const PrewriteRequest& request) {
  RETURN_IF_ERROR(CheckTimestamp("start_version", request.start_version()));
  if (request.min_commit_ts() != 0) {
    RETURN_IF_ERROR(CheckTimestamp("min_commit_ts", request.min_commit_ts()));
  }
  if (request.primary_lock().empty()) {
    return absl::InvalidArgumentError("prewrite needs a primary_lock");
  }
  if (!kvrpcpb::AssertionLevel_IsValid(request.assertion_level())) {
    return errors::kUnsupported.Status("assertion level ", request.assertion_level(),
                                       " is not supported; use Off, Fast or Strict");
  }
  if (request.for_update_ts() != 0) {
    RETURN_IF_ERROR(CheckTimestamp("for_update_ts", request.for_update_ts()));
    const auto& actions = request.pessimistic_actions();
    // client-rust sends the actions of the whole transaction, all alike, with each part of it.
    if (actions.size() < request.mutations_size() ||
        !std::all_of(actions.begin(), actions.end(), PrewriteRequest::PessimisticAction_IsValid)) {
      return absl::InvalidArgumentError(
          absl::StrCat("a pessimistic prewrite needs a known pessimistic action for each of its ",
                       request.mutations_size(), " mutations; it has ", actions.size()));
    }
  }
  for (const auto& constraint : request.for_update_ts_constraints()) {
    if (constraint.index() >= static_cast<uint32_t>(request.mutations_size())) {
      return absl::InvalidArgumentError(absl::StrCat("a for_update_ts constraint names mutation ",
                                                     constraint.index(), ", but there are only ",
                                                     request.mutations_size()));
    }
  }
  return CheckMutations(request);
}

class Prewriter {
 public:
  Prewriter(const engine::KvEngine& engine, const PrewriteRequest& request,
            kvrpcpb::PrewriteResponse* response)
      : request_(request),
        start_ts_(request.start_version()),
        response_(response),
        reader_(engine),
        keys_(request.mutations_size()) {}

  absl::Status Run(std::optional<Timestamp> max_ts, Writes* writes) {
    // A commit on any key answers the request before another key can fail it: the client would
    // report a committed transaction as failed.
    ASSIGN_OR_RETURN(const Timestamp commit_ts, LoadKeys());
    if (commit_ts != 0) {
      response_->set_min_commit_ts(commit_ts);
      if (request_.try_one_pc()) response_->set_one_pc_commit_ts(commit_ts);
      return absl::OkStatus();
    }
    RETURN_IF_ERROR(CheckKeys());
    if (response_->errors_size() > 0 || keys_.empty()) return absl::OkStatus();
    return Write(max_ts, writes);
  }

 private:
  struct Key {
    KeyState state;
    const kvrpcpb::Mutation* mutation = nullptr;
    PrewriteRequest::PessimisticAction action = PrewriteRequest::SKIP_PESSIMISTIC_CHECK;
    std::optional<Timestamp> expected_for_update_ts;
    // If the transaction has a lock on the key, one of these points to it.
    const Lock* prewritten = nullptr;
    const Lock* pessimistic = nullptr;

    bool NeedsLock() const {
      return prewritten == nullptr && mutation->op() != kvrpcpb::CheckNotExists;
    }
  };

  bool IsPessimistic() const { return request_.for_update_ts() != 0; }

  // Returns the commit timestamp if the transaction has committed on one of the keys, else 0.
  absl::StatusOr<Timestamp> LoadKeys() {
    for (int i = 0; i < request_.mutations_size(); ++i) {
      Key& key = keys_[i];
      key.mutation = &request_.mutations(i);
      if (IsPessimistic()) key.action = request_.pessimistic_actions(i);
      key.state.Reset(key.mutation->key());
      RETURN_IF_ERROR(reader_.LoadLock(key.state));
      if (const Lock* own = key.state.LockOf(start_ts_)) {
        (own->kind == Kind::kPessimistic ? key.pessimistic : key.prewritten) = own;
      }
      if (key.prewritten != nullptr) continue;
      RETURN_IF_ERROR(reader_.LoadNewest(key.state));
      ASSIGN_OR_RETURN(const Timestamp commit_ts, reader_.CommitTsOf(key.state, start_ts_));
      if (commit_ts != 0) return commit_ts;
    }
    for (const auto& constraint : request_.for_update_ts_constraints()) {
      keys_[constraint.index()].expected_for_update_ts = constraint.expected_for_update_ts();
    }
    return Timestamp{0};
  }

  // An error that ends the transaction is reported alone. Failing that, a failed assertion is.
  // Otherwise the response lists all locks in the way, so that the client resolves them at once.
  absl::Status CheckKeys() {
    const Key* failed_assertion = nullptr;
    for (const Key& key : keys_) {
      if (key.prewritten != nullptr) continue;
      if (key.state.lock && key.pessimistic == nullptr &&
          key.action != PrewriteRequest::DO_PESSIMISTIC_CHECK) {
        kvrpcpb::LockInfo* info = response_->add_errors()->mutable_locked();
        FillLockInfo(key.state.key, *key.state.lock, info);
        // A pessimistic transaction must not wait here, unseen by the deadlock detector. A TTL of 0
        // makes its client roll the holder back instead.
        if (IsPessimistic()) info->set_lock_ttl(0);
        continue;
      }
      ASSIGN_OR_RETURN(const bool passes,
                       key.pessimistic != nullptr ? CheckOwnLock(key) : CheckWithoutOwnLock(key));
      if (!passes) return absl::OkStatus();
      if (failed_assertion == nullptr && !AssertionHolds(key)) failed_assertion = &key;
    }
    return failed_assertion == nullptr ? absl::OkStatus() : FailAssertion(*failed_assertion);
  }

  absl::StatusOr<bool> CheckOwnLock(const Key& key) {
    if (!IsPessimistic()) {
      SetAbort(errors::kLockTypeNotMatch, start_ts_,
               "is optimistic but has a pessimistic lock on key", key.state.key, OnlyError());
      return false;
    }
    if (key.action == PrewriteRequest::DO_PESSIMISTIC_CHECK && key.expected_for_update_ts &&
        *key.expected_for_update_ts != key.pessimistic->for_update_ts) {
      return FailLockLost(key);
    }
    return key.mutation->op() != kvrpcpb::CheckNotExists || CheckAbsent(key);
  }

  absl::StatusOr<bool> CheckWithoutOwnLock(const Key& key) {
    ASSIGN_OR_RETURN(const bool is_marked, reader_.IsMarked(key.state, start_ts_));
    const Timestamp newest_ts = key.state.newest ? key.state.newest->commit_ts : 0;
    if (key.action == PrewriteRequest::DO_PESSIMISTIC_CHECK) {
      // A lost lock does no harm if nothing has happened to the key since the start.
      if (key.state.lock || is_marked || newest_ts >= start_ts_) return FailLockLost(key);
      return key.mutation->op() != kvrpcpb::CheckNotExists || CheckAbsent(key);
    }
    if (is_marked) {
      return FailConflict(key, kvrpcpb::WriteConflict::SelfRolledBack, start_ts_, start_ts_);
    }
    if (newest_ts > start_ts_) {
      const Timestamp other = key.state.newest->start_ts;
      if (!IsPessimistic()) {
        return FailConflict(key, kvrpcpb::WriteConflict::Optimistic, other, newest_ts);
      }
      if (key.action == PrewriteRequest::DO_CONSTRAINT_CHECK) {
        return FailConflict(key, kvrpcpb::WriteConflict::LazyUniquenessCheck, other, newest_ts);
      }
      if (newest_ts > request_.for_update_ts()) return FailLockLost(key);
    }
    const kvrpcpb::Op op = key.mutation->op();
    return (op != kvrpcpb::Insert && op != kvrpcpb::CheckNotExists) || CheckAbsent(key);
  }

  bool CheckAbsent(const Key& key) {
    if (!key.state.Exists()) return true;
    OnlyError()->mutable_already_exist()->set_key(key.mutation->key());
    return false;
  }

  bool AssertionHolds(const Key& key) const {
    if (request_.assertion_level() == kvrpcpb::Off ||
        (request_.assertion_level() == kvrpcpb::Fast && key.pessimistic != nullptr)) {
      return true;
    }
    return key.mutation->assertion() != (key.state.Exists() ? kvrpcpb::NotExist : kvrpcpb::Exist);
  }

  kvrpcpb::KeyError* OnlyError() {
    response_->clear_errors();
    return response_->add_errors();
  }

  bool FailLockLost(const Key& key) {
    SetAbort(errors::kPessimisticLockNotFound, start_ts_, "does not hold the lock it needs on key",
             key.state.key, OnlyError());
    return false;
  }

  bool FailConflict(const Key& key, kvrpcpb::WriteConflict::Reason reason, Timestamp other_start_ts,
                    Timestamp other_commit_ts) {
    SetConflict({reason, key.state.key, request_.primary_lock(), start_ts_, other_start_ts,
                 other_commit_ts},
                OnlyError());
    return false;
  }

  absl::Status FailAssertion(const Key& key) {
    std::optional<CommitRecord> data = key.state.newest;
    if (data && !IsData(data->kind)) {
      ASSIGN_OR_RETURN(data, reader_.OlderAt(key.state.engine_key, data->data_ts));
    }
    kvrpcpb::AssertionFailed& failed = *OnlyError()->mutable_assertion_failed();
    failed.set_start_ts(start_ts_);
    failed.set_key(key.mutation->key());
    failed.set_assertion(key.mutation->assertion());
    failed.set_existing_start_ts(data ? data->start_ts : 0);
    failed.set_existing_commit_ts(data ? data->commit_ts : 0);
    return absl::OkStatus();
  }

  // The lowest commit timestamp that the request itself allows.
  Timestamp RequestedMinCommitTs() const {
    return std::max({request_.min_commit_ts(), start_ts_ + 1, request_.for_update_ts() + 1});
  }

  // The commit timestamp for the keys that are written now, or 0 to fall back to two phases. It
  // must be above `max_ts`, the highest version that was read, or such a read would not repeat.
  Timestamp CalculateCommitTs(std::optional<Timestamp> max_ts) const {
    if (!max_ts || *max_ts == kMaxTimestamp) return 0;
    Timestamp commit_ts = std::max(RequestedMinCommitTs(), *max_ts + 1);
    for (const Key& key : keys_) {
      if (const Lock* lock = key.pessimistic) {
        commit_ts = std::max({commit_ts, lock->min_commit_ts, lock->for_update_ts + 1});
      }
    }
    const bool is_late = request_.max_commit_ts() != 0 && commit_ts > request_.max_commit_ts();
    return is_late || commit_ts == kMaxTimestamp ? 0 : commit_ts;
  }

  absl::Status Write(std::optional<Timestamp> max_ts, Writes* writes) {
    // The locks of an earlier copy of the request stay as they are, because a resolver may have
    // seen them. They rule out one phase, and if that copy fell back, this one does too.
    bool is_async = request_.use_async_commit();
    bool is_one_phase = request_.try_one_pc();
    bool needs_locks = false;
    Timestamp prewritten_ts = 0;
    for (const Key& key : keys_) {
      needs_locks |= key.NeedsLock();
      if (key.prewritten == nullptr) continue;
      is_one_phase = false;
      is_async &= key.prewritten->is_async;
      prewritten_ts = std::max(prewritten_ts, key.prewritten->min_commit_ts);
    }
    Timestamp commit_ts = 0;
    if (is_one_phase || (is_async && needs_locks)) {
      commit_ts = CalculateCommitTs(max_ts);
      if (commit_ts == 0) is_one_phase = is_async = false;
    }
    writes->operations.reserve(keys_.size() * (is_one_phase ? 2 : 1));
    for (const Key& key : keys_) {
      if (is_one_phase && key.pessimistic != nullptr) RemoveLock(key.state, writes);
      if (!key.NeedsLock()) continue;
      const Lock lock = MakeLock(key);
      if (lock.has_long_value) {
        writes->operations.push_back({ColumnFamily::kDefault,
                                      TaggedKey(key.state.engine_key, Tag::kValue, start_ts_),
                                      key.mutation->value()});
      }
      if (is_one_phase) {
        RETURN_IF_ERROR(AddRecord(reader_, key.state, lock, commit_ts, writes));
      } else if (is_async) {
        PutAsyncLock(key, lock, commit_ts, writes);
      } else {
        PutLock(key.state, lock, writes);
      }
    }
    if (is_one_phase) response_->set_one_pc_commit_ts(commit_ts);
    if (is_one_phase || is_async) {
      // A resolver commits at the greatest min_commit_ts in the locks. The client must arrive at
      // the same timestamp, so the answer must not exceed it.
      const Timestamp greatest = std::max(commit_ts, prewritten_ts);
      response_->set_min_commit_ts(greatest != 0 ? greatest : RequestedMinCommitTs());
    }
    return absl::OkStatus();
  }

  Lock MakeLock(const Key& key) const {
    // In responses, a TTL of 0 means that the transaction is over.
    Lock lock{.start_ts = start_ts_,
              .primary = request_.primary_lock(),
              .ttl_ms = std::max<uint64_t>(request_.lock_ttl(), 1),
              .txn_size = request_.txn_size(),
              .for_update_ts = request_.for_update_ts(),
              .min_commit_ts = request_.min_commit_ts()};
    if (key.mutation->op() == kvrpcpb::Del) {
      lock.kind = Kind::kDelete;
    } else if (key.mutation->op() == kvrpcpb::Lock) {
      lock.kind = Kind::kLock;
    } else if (key.mutation->value().size() > kMaxShortValueBytes) {
      lock.has_long_value = true;
    } else {
      lock.short_value = key.mutation->value();
    }
    if (const Lock* held = key.pessimistic) {
      lock.ttl_ms = std::max(lock.ttl_ms, held->ttl_ms);
      lock.for_update_ts = std::max(lock.for_update_ts, held->for_update_ts);
      lock.min_commit_ts = std::max(lock.min_commit_ts, held->min_commit_ts);
    }
    return lock;
  }

  void PutAsyncLock(const Key& key, Lock lock, Timestamp min_commit_ts, Writes* writes) const {
    std::string secondaries;
    if (key.state.key == lock.primary) {
      for (const std::string& other : request_.secondaries()) PutLengthPrefixed(secondaries, other);
    }
    lock.is_async = true;
    lock.min_commit_ts = min_commit_ts;
    lock.secondaries = secondaries;
    PutLock(key.state, lock, writes);
  }

  const PrewriteRequest& request_;
  const Timestamp start_ts_;
  kvrpcpb::PrewriteResponse* const response_;
  Reader reader_;
  absl::FixedArray<Key, 2> keys_;
};

}  // namespace

absl::Status Prewrite(const engine::KvEngine& engine, const kvrpcpb::PrewriteRequest& request,
                      std::optional<Timestamp> max_ts, kvrpcpb::PrewriteResponse* response,
                      Writes* writes) {
  RETURN_IF_ERROR(CheckPrewrite(request));
  return Prewriter(engine, request, response).Run(max_ts, writes);
}

}  // namespace flotilla::store::txn
