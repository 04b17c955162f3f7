// Hand-written requests of transactions, without a context, and the handlers that they go to.
#ifndef FLOTILLA_TESTS_SIM_SCENARIOS_TXN_REQUESTS_H_
#define FLOTILLA_TESTS_SIM_SCENARIOS_TXN_REQUESTS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/kv/txn_api.h"

namespace flotilla::sim {

using store::txn::kMaxTimestamp;
using store::txn::Timestamp;
using Keys = std::vector<std::string>;

// In request form.
inline std::string Key(std::string_view name, char keyspace = 1) {
  return std::string{'x', 0, 0, keyspace}.append(name);
}

template <typename Request>
struct Method;
#define FLOTILLA_METHOD(NAME, MESSAGE)                     \
  template <>                                              \
  struct Method<kvrpcpb::MESSAGE##Request> {               \
    using Response = kvrpcpb::MESSAGE##Response;           \
    static constexpr auto kHandler = &store::TxnApi::NAME; \
  }
FLOTILLA_METHOD(KvGet, Get);
FLOTILLA_METHOD(KvBatchGet, BatchGet);
FLOTILLA_METHOD(KvScan, Scan);
FLOTILLA_METHOD(KvScanLock, ScanLock);
FLOTILLA_METHOD(MvccGetByKey, MvccGetByKey);
FLOTILLA_METHOD(KvPrewrite, Prewrite);
FLOTILLA_METHOD(KvPessimisticLock, PessimisticLock);
FLOTILLA_METHOD(KvDeleteRange, DeleteRange);
FLOTILLA_METHOD(KvCommit, Commit);
FLOTILLA_METHOD(KvBatchRollback, BatchRollback);
FLOTILLA_METHOD(KvCheckTxnStatus, CheckTxnStatus);
FLOTILLA_METHOD(KvCheckSecondaryLocks, CheckSecondaryLocks);
FLOTILLA_METHOD(KvTxnHeartBeat, TxnHeartBeat);
FLOTILLA_METHOD(KvResolveLock, ResolveLock);
FLOTILLA_METHOD(KVPessimisticRollback, PessimisticRollback);
#undef FLOTILLA_METHOD

// The key by which a request is routed.
template <typename Request>
std::string FirstKeyOf(const Request& request) {
  if constexpr (requires { request.mutations(); }) {
    return request.mutations(0).key();
  } else if constexpr (requires { request.keys(); }) {
    return request.keys(0);
  } else if constexpr (requires { request.key(); }) {
    return request.key();
  } else if constexpr (requires { request.start_key(); }) {
    return request.start_key();
  } else if constexpr (requires { request.primary_key(); }) {
    return request.primary_key();
  } else {
    return request.primary_lock();
  }
}

kvrpcpb::GetRequest Get(const std::string& key, Timestamp version);
kvrpcpb::GetRequest StaleGet(const std::string& key, Timestamp version);
kvrpcpb::GetRequest FollowerGet(const std::string& key, Timestamp version);
kvrpcpb::ScanRequest Scan(const std::string& start, Timestamp version);
kvrpcpb::DeleteRangeRequest DeleteRange(const std::string& start, const std::string& end);

// Its client waits no longer than that.
template <typename Request>
Request Within(uint64_t ms, Request request) {
  request.mutable_context()->set_max_execution_duration_ms(ms);
  return request;
}

struct Txn {
  kvrpcpb::PrewriteRequest Prewrite(const Keys& keys, const std::string& value = "new") const;
  kvrpcpb::PrewriteRequest AsyncPrewrite(const Keys& keys, const Keys& secondaries = {}) const;
  kvrpcpb::PrewriteRequest OnePhase(const Keys& keys, const std::string& value = "new") const;
  // Of keys that it has locked.
  kvrpcpb::PrewriteRequest PessimisticPrewrite(const Keys& keys) const;
  kvrpcpb::PessimisticLockRequest Lock(const std::string& key, int64_t wait_ms = 0) const;
  kvrpcpb::PessimisticLockRequest ForceLock(const std::string& key) const;
  kvrpcpb::PessimisticRollbackRequest Unlock(const Keys& keys) const;
  kvrpcpb::CommitRequest Commit(const Keys& keys, Timestamp commit_ts) const;
  kvrpcpb::BatchRollbackRequest Rollback(const Keys& keys) const;
  kvrpcpb::TxnHeartBeatRequest HeartBeat(uint64_t new_ttl_ms) const;
  // As others ask.
  kvrpcpb::CheckTxnStatusRequest CheckStatus(Timestamp caller) const;
  kvrpcpb::CheckSecondaryLocksRequest CheckSecondaries(const Keys& keys) const;
  // Of all its locks in a region; 0: rolls back.
  kvrpcpb::ResolveLockRequest Resolve(Timestamp commit_ts) const;

  Timestamp start_ts = 0;
  std::string primary;
  uint64_t ttl_ms = 0;
  Timestamp for_update_ts = 0;
};

}  // namespace flotilla::sim

#endif  // FLOTILLA_TESTS_SIM_SCENARIOS_TXN_REQUESTS_H_
