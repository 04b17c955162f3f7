#include "tests/sim/scenarios/txn_requests.h"

namespace flotilla::sim {
namespace {

template <typename Request>
Request RequestOn(const Keys& keys, Timestamp start_ts) {
  Request request;
  request.set_start_version(start_ts);
  for (const std::string& key : keys) request.add_keys(key);
  return request;
}

}  // namespace

kvrpcpb::GetRequest Get(const std::string& key, Timestamp version) {
  kvrpcpb::GetRequest request;
  request.set_key(key);
  request.set_version(version);
  return request;
}

kvrpcpb::GetRequest StaleGet(const std::string& key, Timestamp version) {
  kvrpcpb::GetRequest request = Get(key, version);
  request.mutable_context()->set_stale_read(true);
  return request;
}

kvrpcpb::GetRequest FollowerGet(const std::string& key, Timestamp version) {
  kvrpcpb::GetRequest request = Get(key, version);
  request.mutable_context()->set_replica_read(true);
  return request;
}

kvrpcpb::ScanRequest Scan(const std::string& start, Timestamp version) {
  kvrpcpb::ScanRequest request;
  request.set_start_key(start);
  request.set_version(version);
  request.set_limit(20'000);
  return request;
}

kvrpcpb::DeleteRangeRequest DeleteRange(const std::string& start, const std::string& end) {
  kvrpcpb::DeleteRangeRequest request;
  request.set_start_key(start);
  request.set_end_key(end);
  return request;
}

kvrpcpb::PrewriteRequest Txn::Prewrite(const Keys& keys, const std::string& value) const {
  kvrpcpb::PrewriteRequest request;
  request.set_start_version(start_ts);
  request.set_primary_lock(primary);
  request.set_lock_ttl(ttl_ms);
  request.set_min_commit_ts(start_ts + 1);
  for (const std::string& key : keys) {
    kvrpcpb::Mutation& mutation = *request.add_mutations();
    mutation.set_op(kvrpcpb::Put);
    mutation.set_key(key);
    mutation.set_value(value);
  }
  return request;
}

kvrpcpb::PrewriteRequest Txn::AsyncPrewrite(const Keys& keys, const Keys& secondaries) const {
  kvrpcpb::PrewriteRequest request = Prewrite(keys);
  request.set_use_async_commit(true);
  for (const std::string& key : secondaries) request.add_secondaries(key);
  return request;
}

kvrpcpb::PrewriteRequest Txn::OnePhase(const Keys& keys, const std::string& value) const {
  kvrpcpb::PrewriteRequest request = Prewrite(keys, value);
  request.set_try_one_pc(true);
  return request;
}

kvrpcpb::PrewriteRequest Txn::PessimisticPrewrite(const Keys& keys) const {
  kvrpcpb::PrewriteRequest request = Prewrite(keys);
  request.set_for_update_ts(for_update_ts);
  for (size_t i = 0; i < keys.size(); ++i) {
    request.add_pessimistic_actions(kvrpcpb::PrewriteRequest::DO_PESSIMISTIC_CHECK);
  }
  return request;
}

kvrpcpb::PessimisticLockRequest Txn::Lock(const std::string& key, int64_t wait_ms) const {
  kvrpcpb::PessimisticLockRequest request;
  request.set_start_version(start_ts);
  request.set_for_update_ts(for_update_ts);
  request.set_primary_lock(primary);
  request.set_lock_ttl(ttl_ms);
  request.set_is_first_lock(key == primary);
  request.set_wait_timeout(wait_ms);
  kvrpcpb::Mutation& mutation = *request.add_mutations();
  mutation.set_op(kvrpcpb::PessimisticLock);
  mutation.set_key(key);
  return request;
}

kvrpcpb::PessimisticLockRequest Txn::ForceLock(const std::string& key) const {
  kvrpcpb::PessimisticLockRequest request = Lock(key);
  request.set_wake_up_mode(kvrpcpb::WakeUpModeForceLock);
  return request;
}

kvrpcpb::PessimisticRollbackRequest Txn::Unlock(const Keys& keys) const {
  auto request = RequestOn<kvrpcpb::PessimisticRollbackRequest>(keys, start_ts);
  request.set_for_update_ts(for_update_ts);
  return request;
}

kvrpcpb::CommitRequest Txn::Commit(const Keys& keys, Timestamp commit_ts) const {
  auto request = RequestOn<kvrpcpb::CommitRequest>(keys, start_ts);
  request.set_commit_version(commit_ts);
  return request;
}

kvrpcpb::BatchRollbackRequest Txn::Rollback(const Keys& keys) const {
  return RequestOn<kvrpcpb::BatchRollbackRequest>(keys, start_ts);
}

kvrpcpb::TxnHeartBeatRequest Txn::HeartBeat(uint64_t new_ttl_ms) const {
  kvrpcpb::TxnHeartBeatRequest request;
  request.set_primary_lock(primary);
  request.set_start_version(start_ts);
  request.set_advise_lock_ttl(new_ttl_ms);
  return request;
}

kvrpcpb::CheckTxnStatusRequest Txn::CheckStatus(Timestamp caller) const {
  kvrpcpb::CheckTxnStatusRequest request;
  request.set_primary_key(primary);
  request.set_lock_ts(start_ts);
  request.set_caller_start_ts(caller);
  request.set_current_ts(caller);
  request.set_verify_is_primary(true);
  return request;
}

kvrpcpb::CheckSecondaryLocksRequest Txn::CheckSecondaries(const Keys& keys) const {
  return RequestOn<kvrpcpb::CheckSecondaryLocksRequest>(keys, start_ts);
}

kvrpcpb::ResolveLockRequest Txn::Resolve(Timestamp commit_ts) const {
  auto request = RequestOn<kvrpcpb::ResolveLockRequest>({}, start_ts);
  request.set_commit_version(commit_ts);
  return request;
}

}  // namespace flotilla::sim
