// The model's commands that take locks.
#include <algorithm>

#include "tests/store/txn/model_errors.h"
#include "tests/store/txn/txn_model.h"

namespace flotilla::store::txn {
namespace {

using Request = kvrpcpb::PrewriteRequest;

// REQUIRES: the key is neither prewritten nor committed by the transaction.
MaybeError PrewriteError(const Request& request, int index, const ModelKey& key) {
  const kvrpcpb::Mutation& mutation = request.mutations(index);
  const uint64_t start_ts = request.start_version();
  const bool is_optimistic = request.for_update_ts() == 0;
  const auto action =
      is_optimistic ? Request::SKIP_PESSIMISTIC_CHECK : request.pessimistic_actions(index);
  const kvrpcpb::KeyError lost = ModelAbort("PessimisticLockNotFound");
  const auto conflict = [&](kvrpcpb::WriteConflict::Reason reason, const ModelVersion& other) {
    return ModelConflict(reason, mutation.key(), request.primary_lock(), start_ts, other);
  };
  if (key.HasPessimistic(start_ts)) {
    if (is_optimistic) return ModelAbort("LockTypeNotMatch");
    for (const auto& constraint : request.for_update_ts_constraints()) {
      if (action == Request::DO_PESSIMISTIC_CHECK &&
          static_cast<int>(constraint.index()) == index &&
          constraint.expected_for_update_ts() != key.lock->lock_for_update_ts()) {
        return lost;
      }
    }
  } else if (action == Request::DO_PESSIMISTIC_CHECK) {
    if (key.lock || key.marks.contains(start_ts) || key.Newest().commit_ts >= start_ts) return lost;
  } else if (key.lock) {
    kvrpcpb::KeyError locked = ModelLocked(key);
    if (!is_optimistic) locked.mutable_locked()->set_lock_ttl(0);
    return locked;
  } else if (key.marks.contains(start_ts)) {
    return conflict(kvrpcpb::WriteConflict::SelfRolledBack,
                    {kvrpcpb::Rollback, start_ts, start_ts, ""});
  } else if (key.Newest().commit_ts > start_ts && is_optimistic) {
    return conflict(kvrpcpb::WriteConflict::Optimistic, key.Newest());
  } else if (key.Newest().commit_ts > start_ts && action == Request::DO_CONSTRAINT_CHECK) {
    return conflict(kvrpcpb::WriteConflict::LazyUniquenessCheck, key.Newest());
  } else if (!is_optimistic && key.Newest().commit_ts > request.for_update_ts()) {
    return lost;
  } else if (mutation.op() == kvrpcpb::Insert && key.Exists()) {
    return ModelExists(mutation.key());
  }
  if (mutation.op() == kvrpcpb::CheckNotExists && key.Exists()) return ModelExists(mutation.key());
  const bool asserts =
      request.assertion_level() == kvrpcpb::Strict ||
      (request.assertion_level() == kvrpcpb::Fast && !key.HasPessimistic(start_ts));
  if (!asserts || mutation.assertion() == kvrpcpb::None ||
      (mutation.assertion() == kvrpcpb::Exist) == key.Exists()) {
    return std::nullopt;
  }
  kvrpcpb::KeyError error;
  kvrpcpb::AssertionFailed& failed = *error.mutable_assertion_failed();
  failed.set_start_ts(start_ts);
  failed.set_key(mutation.key());
  failed.set_assertion(mutation.assertion());
  failed.set_existing_start_ts(key.DataAt(UINT64_MAX).start_ts);
  failed.set_existing_commit_ts(key.DataAt(UINT64_MAX).commit_ts);
  return error;
}

template <typename LockingRequest>
void TakeLock(const LockingRequest& request, const kvrpcpb::Mutation& mutation,
              uint64_t for_update_ts, ModelKey& key) {
  const kvrpcpb::LockInfo before = key.lock.value_or(kvrpcpb::LockInfo());
  kvrpcpb::LockInfo& lock = key.lock.emplace();
  lock.set_key(mutation.key());
  lock.set_primary_lock(request.primary_lock());
  lock.set_lock_version(request.start_version());
  lock.set_lock_type(mutation.op() == kvrpcpb::Insert ? kvrpcpb::Put : mutation.op());
  lock.set_lock_ttl(std::max({uint64_t{1}, request.lock_ttl(), before.lock_ttl()}));
  lock.set_lock_for_update_ts(std::max(for_update_ts, before.lock_for_update_ts()));
  lock.set_min_commit_ts(std::max(request.min_commit_ts(), before.min_commit_ts()));
  key.locked_value = lock.lock_type() == kvrpcpb::Put ? mutation.value() : "";
}

// Locks the key; `read_ts` becomes the version of the value that is returned.
MaybeError LockOneKey(const kvrpcpb::PessimisticLockRequest& request,
                      const kvrpcpb::Mutation& mutation, ModelKey& key, uint64_t& read_ts) {
  const uint64_t start_ts = request.start_version();
  const bool is_forced = request.wake_up_mode() == kvrpcpb::WakeUpModeForceLock;
  const bool must_be_absent = mutation.assertion() == kvrpcpb::NotExist;
  if (key.lock && !key.Owns(start_ts)) return ModelLocked(key);
  if (key.HasPrewritten(start_ts)) return ModelAbort("LockTypeNotMatch");
  if (key.marks.contains(start_ts)) return ModelAbort("PessimisticLockRolledBack");
  if (key.lock) {
    if (is_forced) read_ts = std::max(read_ts, key.lock->lock_for_update_ts());
    if (must_be_absent && key.DataAt(read_ts).op == kvrpcpb::Put)
      return ModelExists(mutation.key());
    if (read_ts > key.lock->lock_for_update_ts()) TakeLock(request, mutation, read_ts, key);
    return std::nullopt;
  }
  const bool is_duplicate = must_be_absent && key.Exists();
  const bool is_skipped = request.lock_only_if_exists() && !key.Exists();
  if (key.Newest().commit_ts > read_ts && (!is_forced || is_duplicate || is_skipped)) {
    return ModelConflict(kvrpcpb::WriteConflict::PessimisticRetry, mutation.key(),
                         request.primary_lock(), start_ts, key.Newest());
  }
  if (is_duplicate) return ModelExists(mutation.key());
  read_ts = std::max(read_ts, key.Newest().commit_ts);
  if (!is_skipped) TakeLock(request, mutation, read_ts, key);
  return std::nullopt;
}

}  // namespace

kvrpcpb::PrewriteResponse TxnModel::Run(const kvrpcpb::PrewriteRequest& request) {
  kvrpcpb::PrewriteResponse response;
  std::vector<kvrpcpb::KeyError> locked, assertions, others;
  for (int i = 0; i < request.mutations_size(); ++i) {
    const ModelKey& key = keys[request.mutations(i).key()];
    if (key.HasPrewritten(request.start_version())) continue;
    if (const uint64_t commit_ts = key.CommitTsOf(request.start_version())) {
      response.set_min_commit_ts(commit_ts);
      response.set_one_pc_commit_ts(request.try_one_pc() ? commit_ts : 0);
      return response;
    }
    if (const MaybeError error = PrewriteError(request, i, key)) {
      (error->has_locked()             ? locked
       : error->has_assertion_failed() ? assertions
                                       : others)
          .push_back(*error);
    }
  }
  if (!others.empty() || !assertions.empty()) {
    *response.add_errors() = others.empty() ? assertions.front() : others.front();
  } else if (!locked.empty()) {
    response.mutable_errors()->Add(locked.begin(), locked.end());
  } else {
    WritePrewrite(request, response);
  }
  return response;
}

void TxnModel::WritePrewrite(const kvrpcpb::PrewriteRequest& request,
                             kvrpcpb::PrewriteResponse& response) {
  const uint64_t start_ts = request.start_version();
  const uint64_t min =
      std::max({request.min_commit_ts(), start_ts + 1, request.for_update_ts() + 1});
  uint64_t commit_ts = std::max(min, max_ts.value_or(0) + 1);
  bool is_one_phase = request.try_one_pc();
  bool is_async = request.use_async_commit();
  std::vector<kvrpcpb::Mutation> fresh;
  for (const kvrpcpb::Mutation& mutation : request.mutations()) {
    const ModelKey& key = keys[mutation.key()];
    if (key.HasPrewritten(start_ts)) {
      is_one_phase = false;
      is_async = is_async && key.lock->use_async_commit();
      continue;
    }
    if (key.lock)
      commit_ts =
          std::max({commit_ts, key.lock->min_commit_ts(), key.lock->lock_for_update_ts() + 1});
    if (mutation.op() != kvrpcpb::CheckNotExists) fresh.push_back(mutation);
  }
  if (!max_ts || (request.max_commit_ts() != 0 && commit_ts > request.max_commit_ts())) {
    is_async = is_async && fresh.empty() && !is_one_phase;
    is_one_phase = false;
  }
  for (const kvrpcpb::Mutation& mutation : fresh) {
    ModelKey& key = keys[mutation.key()];
    TakeLock(request, mutation, request.for_update_ts(), key);
    key.lock->set_txn_size(request.txn_size());
    if (is_one_phase)
      key.AddVersion({key.lock->lock_type(), start_ts, commit_ts, key.locked_value});
    if (!is_async) continue;
    key.lock->set_use_async_commit(true);
    key.lock->set_min_commit_ts(commit_ts);
    if (mutation.key() == request.primary_lock())
      *key.lock->mutable_secondaries() = request.secondaries();
  }
  uint64_t greatest = 0;
  for (const kvrpcpb::Mutation& mutation : request.mutations()) {
    ModelKey& key = keys[mutation.key()];
    if (is_one_phase) key.lock.reset();
    if (key.HasPrewritten(start_ts)) greatest = std::max(greatest, key.lock->min_commit_ts());
  }
  if (is_one_phase) {
    response.set_one_pc_commit_ts(commit_ts);
    response.set_min_commit_ts(commit_ts);
  } else if (is_async) {
    response.set_min_commit_ts(greatest == 0 ? min : greatest);
  }
}

kvrpcpb::PessimisticLockResponse TxnModel::Run(const kvrpcpb::PessimisticLockRequest& request) {
  kvrpcpb::PessimisticLockResponse response;
  const bool is_forced = request.wake_up_mode() == kvrpcpb::WakeUpModeForceLock;
  std::map<std::string, ModelKey> changed;
  for (const kvrpcpb::Mutation& mutation : request.mutations()) {
    ModelKey& key = changed.try_emplace(mutation.key(), keys[mutation.key()]).first->second;
    uint64_t read_ts = request.for_update_ts();
    if (const MaybeError error = LockOneKey(request, mutation, key, read_ts)) {
      response.Clear();
      *response.add_errors() = *error;
      if (is_forced) response.add_results()->set_type(kvrpcpb::LockResultFailed);
      return response;
    }
    const ModelVersion seen = key.DataAt(read_ts);
    const bool has_conflict = read_ts > request.for_update_ts();
    const bool wants_value = request.return_values() || has_conflict;
    const bool wants_existence = wants_value || request.check_existence();
    if (!is_forced) {
      if (wants_value) response.add_values(seen.value);
      if (wants_existence) response.add_not_founds(seen.op != kvrpcpb::Put);
      continue;
    }
    kvrpcpb::PessimisticLockKeyResult& result = *response.add_results();
    if (wants_value) result.set_value(seen.value);
    if (wants_existence) result.set_existence(seen.op == kvrpcpb::Put);
    if (has_conflict) {
      result.set_type(kvrpcpb::LockResultLockedWithConflict);
      result.set_locked_with_conflict_ts(read_ts);
    }
  }
  for (const auto& [name, key] : changed) keys[name] = key;
  return response;
}

kvrpcpb::PessimisticRollbackResponse TxnModel::Run(
    const kvrpcpb::PessimisticRollbackRequest& request) {
  for (const std::string& name : request.keys()) {
    ModelKey& key = keys[name];
    if (key.HasPessimistic(request.start_version()) &&
        key.lock->lock_for_update_ts() <= request.for_update_ts()) {
      key.lock.reset();
    }
  }
  return {};
}

}  // namespace flotilla::store::txn
