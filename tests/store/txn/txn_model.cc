// The model's reads, and the commands that decide a transaction.
#include "tests/store/txn/txn_model.h"

#include <algorithm>

#include "tests/store/txn/model_errors.h"

namespace flotilla::store::txn {
namespace {

constexpr uint64_t kNever = UINT64_MAX;

bool IsExpired(const kvrpcpb::LockInfo& lock, uint64_t now) {
  return now == kNever || (lock.lock_version() >> 18) + lock.lock_ttl() < now >> 18;
}

// Commits, or rolls back if commit_ts is none.
MaybeError Decide(const std::string& name, ModelKey& key, uint64_t start_ts,
                  std::optional<uint64_t> commit_ts) {
  if (!commit_ts) {
    if (key.CommitTsOf(start_ts) != 0) return ModelAbort("Committed");
    key.RollBack(start_ts);
    return std::nullopt;
  }
  if (*commit_ts <= start_ts) return ModelAbort("InvalidTxnTso");
  kvrpcpb::KeyError error;
  if (key.HasPrewritten(start_ts)) {
    if (*commit_ts < key.lock->min_commit_ts()) {
      error.mutable_commit_ts_expired()->set_key(name);
      error.mutable_commit_ts_expired()->set_start_ts(start_ts);
      error.mutable_commit_ts_expired()->set_attempted_commit_ts(*commit_ts);
      error.mutable_commit_ts_expired()->set_min_commit_ts(key.lock->min_commit_ts());
      return error;
    }
    key.AddVersion({key.lock->lock_type(), start_ts, *commit_ts, key.locked_value});
  }
  if (key.Owns(start_ts)) {
    key.lock.reset();
  } else if (key.CommitTsOf(start_ts) == 0) {
    error.mutable_txn_lock_not_found()->set_key(name);
    error.set_retryable("TxnLockNotFound");
    return error;
  }
  return std::nullopt;
}

// All of the request's keys or none.
template <typename Response, typename Request, typename Function>
Response ForAllKeys(std::map<std::string, ModelKey>& keys, const Request& request,
                    Function decide) {
  Response response;
  std::map<std::string, ModelKey> changed;
  for (const std::string& name : request.keys()) changed[name] = keys[name];
  for (auto& [name, key] : changed) {
    if (const MaybeError error = decide(name, key)) {
      *response.mutable_error() = *error;
      return response;
    }
  }
  for (const auto& [name, key] : changed) keys[name] = key;
  return response;
}

void AnswerByLock(ModelKey& key, const kvrpcpb::CheckTxnStatusRequest& request,
                  kvrpcpb::CheckTxnStatusResponse& response) {
  const uint64_t caller = request.caller_start_ts();
  if (key.lock->use_async_commit() && !request.force_sync_commit()) {
    // Never touched.
  } else if (!IsExpired(*key.lock, request.current_ts())) {
    if (key.lock->min_commit_ts() > 0 && caller >= key.lock->min_commit_ts() && caller != kNever) {
      key.lock->set_min_commit_ts(std::max(caller + 1, request.current_ts()));
    }
    if ((key.lock->min_commit_ts() > caller && caller > 0) || caller == kNever) {
      response.set_action(kvrpcpb::MinCommitTSPushed);
    }
  } else if (key.HasPessimistic(request.lock_ts()) && request.resolving_pessimistic_lock()) {
    key.lock.reset();
    response.set_action(kvrpcpb::TTLExpirePessimisticRollback);
  } else {
    key.RollBack(request.lock_ts());
    response.set_action(kvrpcpb::TTLExpireRollback);
  }
  if (!key.lock) return;
  response.set_lock_ttl(key.lock->lock_ttl());
  *response.mutable_lock_info() = *key.lock;
}

}  // namespace

ModelVersion ModelKey::Newest() const {
  return versions.empty() ? ModelVersion{kvrpcpb::Del, 0, 0, ""} : versions.rbegin()->second;
}

ModelVersion ModelKey::DataAt(uint64_t version) const {
  ModelVersion seen{kvrpcpb::Del, 0, 0, ""};
  for (const auto& [commit_ts, stored] : versions) {
    if (commit_ts <= version && stored.op != kvrpcpb::Lock) seen = stored;
  }
  return seen;
}

uint64_t ModelKey::CommitTsOf(uint64_t start_ts) const {
  for (const auto& [commit_ts, stored] : versions) {
    if (stored.start_ts == start_ts) return commit_ts;
  }
  return 0;
}

void ModelKey::AddVersion(const ModelVersion& version) {
  if (version.op == kvrpcpb::Lock && versions.contains(version.commit_ts)) return;
  versions[version.commit_ts] = version;
}

void ModelKey::RollBack(uint64_t start_ts) {
  if (Owns(start_ts)) lock.reset();
  marks.insert(start_ts);
}

std::optional<kvrpcpb::KvPair> TxnModel::Read(const kvrpcpb::Context& context,
                                              const std::string& name, uint64_t version,
                                              bool need_commit_ts) {
  const ModelKey& key = keys[name];
  const kvrpcpb::LockInfo lock = key.lock.value_or(kvrpcpb::LockInfo());
  const auto is_in = [&](const auto& list) {
    return std::count(list.begin(), list.end(), lock.lock_version()) > 0;
  };
  const bool has_data_lock = key.lock && !is_in(context.resolved_locks()) &&
                             (lock.lock_type() == kvrpcpb::Put || lock.lock_type() == kvrpcpb::Del);
  kvrpcpb::KvPair pair;
  pair.set_key(name);
  ModelVersion seen = key.DataAt(version);
  if (context.isolation_level() == kvrpcpb::RCCheckTS) {
    constexpr auto kReason = kvrpcpb::WriteConflict::RcCheckTs;
    if (has_data_lock) {
      *pair.mutable_error() = ModelConflict(kReason, name, lock.primary_lock(), version,
                                            {kvrpcpb::Put, lock.lock_version(), 0, ""});
    } else if (key.Newest().commit_ts > version) {
      *pair.mutable_error() = ModelConflict(kReason, name, "", version, key.Newest());
    }
  } else if (context.isolation_level() == kvrpcpb::SI && has_data_lock &&
             lock.lock_version() <= version && lock.min_commit_ts() <= version &&
             !(version == kNever && lock.primary_lock() == name && !lock.use_async_commit())) {
    if (is_in(context.committed_locks()) && !need_commit_ts) {
      seen = {lock.lock_type(), 0, 0, key.locked_value};
    } else {
      *pair.mutable_error() = ModelLocked(key);
    }
  }
  if (pair.has_error()) return pair;
  if (seen.op != kvrpcpb::Put) return std::nullopt;
  pair.set_value(seen.value);
  if (need_commit_ts) pair.set_commit_ts(seen.commit_ts);
  return pair;
}

kvrpcpb::GetResponse TxnModel::Run(const kvrpcpb::GetRequest& request) {
  kvrpcpb::GetResponse response;
  const auto pair =
      Read(request.context(), request.key(), request.version(), request.need_commit_ts());
  response.set_not_found(!pair);
  if (!pair) return response;
  if (pair->has_error()) *response.mutable_error() = pair->error();
  response.set_value(pair->value());
  response.set_commit_ts(pair->commit_ts());
  return response;
}

kvrpcpb::BatchGetResponse TxnModel::Run(const kvrpcpb::BatchGetRequest& request) {
  kvrpcpb::BatchGetResponse response;
  for (const std::string& name : request.keys()) {
    const auto pair = Read(request.context(), name, request.version(), request.need_commit_ts());
    if (pair) *response.add_pairs() = *pair;
  }
  return response;
}

kvrpcpb::ScanResponse TxnModel::Run(const kvrpcpb::ScanRequest& request) {
  const std::string& low = request.reverse() ? request.end_key() : request.start_key();
  const std::string& high = request.reverse() ? request.start_key() : request.end_key();
  std::vector<std::string> names;
  for (const auto& [name, key] : keys) {
    if (name >= low && (high.empty() || name < high)) names.push_back(name);
  }
  if (request.reverse()) std::reverse(names.begin(), names.end());
  kvrpcpb::ScanResponse response;
  uint32_t rows = 0;
  for (const std::string& name : names) {
    auto pair = Read(request.context(), name, request.version(), false);
    if (!pair || static_cast<uint32_t>(response.pairs_size()) == request.limit()) continue;
    if (!pair->has_error() && request.sample_step() > 1 && rows++ % request.sample_step() != 0)
      continue;
    if (request.key_only()) pair->clear_value();
    *response.add_pairs() = *pair;
  }
  return response;
}

kvrpcpb::CommitResponse TxnModel::Run(const kvrpcpb::CommitRequest& request) {
  auto response =
      ForAllKeys<kvrpcpb::CommitResponse>(keys, request, [&](auto& name, ModelKey& key) {
        return Decide(name, key, request.start_version(), request.commit_version());
      });
  if (!response.has_error()) response.set_commit_version(request.commit_version());
  return response;
}

kvrpcpb::BatchRollbackResponse TxnModel::Run(const kvrpcpb::BatchRollbackRequest& request) {
  return ForAllKeys<kvrpcpb::BatchRollbackResponse>(keys, request, [&](auto& name, ModelKey& key) {
    return Decide(name, key, request.start_version(), std::nullopt);
  });
}

kvrpcpb::ResolveLockResponse TxnModel::Run(const kvrpcpb::ResolveLockRequest& request) {
  return ForAllKeys<kvrpcpb::ResolveLockResponse>(keys, request, [&](auto& name, ModelKey& key) {
    const auto decide = [&](uint64_t start_ts, uint64_t status) {
      return Decide(name, key, start_ts, status == 0 ? std::nullopt : std::optional(status));
    };
    for (const kvrpcpb::TxnInfo& info : request.txn_infos()) {
      if (key.Owns(info.txn())) return decide(info.txn(), info.status());
    }
    if (request.txn_infos_size() > 0) return MaybeError();
    return decide(request.start_version(), request.commit_version());
  });
}

kvrpcpb::CleanupResponse TxnModel::Run(const kvrpcpb::CleanupRequest& request) {
  kvrpcpb::CleanupResponse response;
  ModelKey& key = keys[request.key()];
  const uint64_t start_ts = request.start_version();
  response.set_commit_version(key.CommitTsOf(start_ts));
  if (response.commit_version() != 0) {
    if (key.Owns(start_ts)) key.lock.reset();
  } else if (key.Owns(start_ts) && request.current_ts() != 0 &&
             !IsExpired(*key.lock, request.current_ts())) {
    *response.mutable_error() = ModelLocked(key);
  } else {
    key.RollBack(start_ts);
  }
  return response;
}

kvrpcpb::CheckTxnStatusResponse TxnModel::Run(const kvrpcpb::CheckTxnStatusRequest& request) {
  kvrpcpb::CheckTxnStatusResponse response;
  ModelKey key = keys[request.primary_key()];
  const uint64_t start_ts = request.lock_ts();
  if (key.Owns(start_ts) && request.verify_is_primary() &&
      key.lock->primary_lock() != request.primary_key()) {
    if (key.HasPrewritten(start_ts) || request.resolving_pessimistic_lock()) {
      *response.mutable_error()->mutable_primary_mismatch()->mutable_lock_info() = *key.lock;
      return response;
    }
    key.lock.reset();
  }
  const bool is_decided = key.CommitTsOf(start_ts) != 0 || key.marks.contains(start_ts);
  if (key.HasPessimistic(start_ts) && is_decided) key.lock.reset();
  if (key.Owns(start_ts)) {
    AnswerByLock(key, request, response);
  } else if (is_decided) {
    response.set_commit_version(key.CommitTsOf(start_ts));
  } else if (!request.rollback_if_not_exist()) {
    *response.mutable_error() = ModelNotFound(request.primary_key(), start_ts);
    return response;
  } else if (request.resolving_pessimistic_lock()) {
    response.set_action(kvrpcpb::LockNotExistDoNothing);
  } else {
    key.RollBack(start_ts);
    response.set_action(kvrpcpb::LockNotExistRollback);
  }
  keys[request.primary_key()] = key;
  return response;
}

kvrpcpb::CheckSecondaryLocksResponse TxnModel::Run(
    const kvrpcpb::CheckSecondaryLocksRequest& request) {
  kvrpcpb::CheckSecondaryLocksResponse response;
  for (const std::string& name : request.keys()) {
    ModelKey& key = keys[name];
    if (key.HasPrewritten(request.start_version())) {
      *response.add_locks() = *key.lock;
      continue;
    }
    response.Clear();
    response.set_commit_ts(key.CommitTsOf(request.start_version()));
    if (response.commit_ts() == 0) key.RollBack(request.start_version());
    break;
  }
  return response;
}

kvrpcpb::TxnHeartBeatResponse TxnModel::Run(const kvrpcpb::TxnHeartBeatRequest& request) {
  kvrpcpb::TxnHeartBeatResponse response;
  ModelKey& key = keys[request.primary_lock()];
  if (key.Owns(request.start_version())) {
    key.lock->set_lock_ttl(std::max(key.lock->lock_ttl(), request.advise_lock_ttl()));
    response.set_lock_ttl(key.lock->lock_ttl());
  } else {
    *response.mutable_error() = ModelNotFound(request.primary_lock(), request.start_version());
  }
  return response;
}

kvrpcpb::MvccInfo TxnModel::Collected(const std::string& name, uint64_t safe_point) {
  const ModelKey& key = keys[name];
  std::vector<ModelVersion> kept;
  for (const auto& [commit_ts, version] : key.versions) {
    if (commit_ts > safe_point ||
        (version.op == kvrpcpb::Put && commit_ts == key.DataAt(safe_point).commit_ts)) {
      kept.push_back(version);
    }
  }
  for (const uint64_t mark : key.marks) {
    if (mark > safe_point) kept.push_back({kvrpcpb::Rollback, mark, mark, ""});
  }
  std::stable_sort(kept.begin(), kept.end(),
                   [](auto& a, auto& b) { return a.commit_ts > b.commit_ts; });
  kvrpcpb::MvccInfo info;
  std::map<uint64_t, std::string, std::greater<>> long_values;
  if (key.lock && key.locked_value.size() > 255)
    long_values[key.lock->lock_version()] = key.locked_value;
  for (const ModelVersion& version : kept) {
    kvrpcpb::MvccWrite& write = *info.add_writes();
    write.set_type(version.op);
    write.set_start_ts(version.start_ts);
    write.set_commit_ts(version.commit_ts);
    (version.value.size() > 255 ? long_values[version.start_ts] : *write.mutable_short_value()) =
        version.value;
  }
  for (const auto& [start_ts, value] : long_values) {
    kvrpcpb::MvccValue& stored = *info.add_values();
    stored.set_start_ts(start_ts);
    stored.set_value(value);
  }
  return info;
}

}  // namespace flotilla::store::txn
