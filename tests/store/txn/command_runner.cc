#include "tests/store/txn/command_runner.h"

#include <gtest/gtest.h>

#include "common/base/check.h"
#include "common/base/coding.h"
#include "tests/store/txn/whole_scan.h"

namespace flotilla::store::txn {
namespace {

template <typename Response>
bool HasKeyError(const Response& response) {
  if constexpr (requires { response.errors(); }) {
    return response.errors_size() > 0;
  } else {
    return response.has_error();
  }
}

template <typename Response>
void ExpectSuccess(const Response& response) {
  EXPECT_FALSE(HasKeyError(response)) << response.ShortDebugString();
}

template <typename Request>
Request RequestForKeys(Timestamp start_ts, const Keys& keys) {
  Request request;
  request.set_start_version(start_ts);
  for (const std::string& key : keys) request.add_keys(key);
  return request;
}

}  // namespace

kvrpcpb::Mutation MutationOf(kvrpcpb::Op op, const std::string& key, const std::string& value) {
  kvrpcpb::Mutation mutation;
  mutation.set_op(op);
  mutation.set_key(key);
  mutation.set_value(value);
  return mutation;
}

kvrpcpb::PrewriteRequest PrewriteOf(Timestamp start_ts,
                                    const std::vector<kvrpcpb::Mutation>& mutations) {
  kvrpcpb::PrewriteRequest request;
  request.set_start_version(start_ts);
  request.set_primary_lock(mutations.front().key());
  request.set_lock_ttl(kTestTtlMs);
  for (const kvrpcpb::Mutation& mutation : mutations) *request.add_mutations() = mutation;
  return request;
}

kvrpcpb::PrewriteRequest PutOf(Timestamp start_ts, const std::string& key, const std::string& value,
                               const std::string& primary) {
  kvrpcpb::PrewriteRequest request = PrewriteOf(start_ts, {MutationOf(kvrpcpb::Put, key, value)});
  if (!primary.empty()) request.set_primary_lock(primary);
  return request;
}

kvrpcpb::PrewriteRequest AsAsync(kvrpcpb::PrewriteRequest request, const Keys& secondaries) {
  request.set_use_async_commit(true);
  for (const std::string& key : secondaries) request.add_secondaries(key);
  return request;
}

kvrpcpb::PrewriteRequest AsPessimistic(kvrpcpb::PrewriteRequest request, Timestamp for_update_ts,
                                       kvrpcpb::PrewriteRequest::PessimisticAction action) {
  request.set_for_update_ts(for_update_ts);
  request.mutable_pessimistic_actions()->Resize(request.mutations_size(), action);
  return request;
}

kvrpcpb::CommitRequest CommitOf(Timestamp start_ts, Timestamp commit_ts, const Keys& keys) {
  auto request = RequestForKeys<kvrpcpb::CommitRequest>(start_ts, keys);
  request.set_commit_version(commit_ts);
  return request;
}

kvrpcpb::BatchRollbackRequest RollbackOf(Timestamp start_ts, const Keys& keys) {
  return RequestForKeys<kvrpcpb::BatchRollbackRequest>(start_ts, keys);
}

kvrpcpb::ResolveLockRequest ResolveOf(Timestamp start_ts, Timestamp commit_ts, const Keys& keys) {
  auto request = RequestForKeys<kvrpcpb::ResolveLockRequest>(start_ts, keys);
  request.set_commit_version(commit_ts);
  return request;
}

kvrpcpb::CheckTxnStatusRequest StatusOf(Timestamp start_ts, const std::string& primary,
                                        Timestamp current_ts) {
  kvrpcpb::CheckTxnStatusRequest request;
  request.set_lock_ts(start_ts);
  request.set_primary_key(primary);
  request.set_current_ts(current_ts);
  request.set_verify_is_primary(true);
  return request;
}

kvrpcpb::CheckSecondaryLocksRequest SecondariesOf(Timestamp start_ts, const Keys& keys) {
  return RequestForKeys<kvrpcpb::CheckSecondaryLocksRequest>(start_ts, keys);
}

kvrpcpb::PessimisticLockRequest LockOf(Timestamp start_ts, Timestamp for_update_ts,
                                       const std::string& key, const std::string& primary) {
  kvrpcpb::PessimisticLockRequest request;
  request.set_start_version(start_ts);
  request.set_for_update_ts(for_update_ts);
  request.set_primary_lock(primary.empty() ? key : primary);
  request.set_lock_ttl(kTestTtlMs);
  *request.add_mutations() = MutationOf(kvrpcpb::PessimisticLock, key);
  return request;
}

kvrpcpb::PessimisticLockRequest AsForced(kvrpcpb::PessimisticLockRequest request) {
  request.set_wake_up_mode(kvrpcpb::WakeUpModeForceLock);
  return request;
}

kvrpcpb::PessimisticRollbackRequest UnlockOf(Timestamp start_ts, Timestamp for_update_ts,
                                             const Keys& keys) {
  auto request = RequestForKeys<kvrpcpb::PessimisticRollbackRequest>(start_ts, keys);
  request.set_for_update_ts(for_update_ts);
  return request;
}

kvrpcpb::GetRequest GetOf(const std::string& key, Timestamp version) {
  kvrpcpb::GetRequest request;
  request.set_key(key);
  request.set_version(version);
  return request;
}

kvrpcpb::ScanRequest ScanOf(Timestamp version, uint32_t limit) {
  kvrpcpb::ScanRequest request;
  request.set_version(version);
  request.set_limit(limit);
  return request;
}

template <typename Response, typename Request, typename Command>
Response CommandRunner::RunWrite(const Request& request, const Command& command) {
  Response response;
  last_writes = {};
  EXPECT_EQ(command(engine, request, &response, &last_writes), absl::OkStatus());
  Keys unlocked;
  for (const Writes::Operation& operation : last_writes.operations) {
    EXPECT_FALSE(HasKeyError(response)) << response.ShortDebugString();
    if (operation.cf == engine::ColumnFamily::kLock && !operation.value) {
      unlocked.push_back(operation.key);
    }
  }
  EXPECT_EQ(last_writes.unlocked, unlocked);
  Apply(last_writes);
  return response;
}

kvrpcpb::GetResponse CommandRunner::Run(const kvrpcpb::GetRequest& request) {
  kvrpcpb::GetResponse response;
  EXPECT_EQ(Get(engine, request, &response), absl::OkStatus());
  return response;
}

kvrpcpb::BatchGetResponse CommandRunner::Run(const kvrpcpb::BatchGetRequest& request) {
  kvrpcpb::BatchGetResponse response;
  EXPECT_EQ(BatchGet(engine, request, {}, &response), absl::OkStatus());
  return response;
}

kvrpcpb::ScanResponse CommandRunner::Run(const kvrpcpb::ScanRequest& request) {
  const auto bound = [](const std::string& key) {
    return key.empty() ? key : EncodeMemcomparable(key);
  };
  KeyRange wanted{bound(request.start_key()), bound(request.end_key())};
  if (request.reverse()) std::swap(wanted.start, wanted.end);
  std::vector<KeyRange> ranges = {Intersection(wanted, {"", bound("c")}),
                                  Intersection(wanted, {bound("c"), ""})};
  std::erase_if(ranges, [](const KeyRange& range) { return range.IsEmpty(); });
  kvrpcpb::ScanResponse response;
  EXPECT_EQ(WholeScan(engine, request, ranges, {}, &response), absl::OkStatus());
  return response;
}

kvrpcpb::PrewriteResponse CommandRunner::Run(const kvrpcpb::PrewriteRequest& request) {
  return RunWrite<kvrpcpb::PrewriteResponse>(
      request, [&](auto&, auto&, auto* response, Writes* writes) {
        return Prewrite(engine, request, max_ts, response, writes);
      });
}

kvrpcpb::CommitResponse CommandRunner::Run(const kvrpcpb::CommitRequest& request) {
  return RunWrite<kvrpcpb::CommitResponse>(request, Commit);
}

kvrpcpb::BatchRollbackResponse CommandRunner::Run(const kvrpcpb::BatchRollbackRequest& request) {
  return RunWrite<kvrpcpb::BatchRollbackResponse>(request, Rollback);
}

kvrpcpb::CleanupResponse CommandRunner::Run(const kvrpcpb::CleanupRequest& request) {
  return RunWrite<kvrpcpb::CleanupResponse>(request, Cleanup);
}

kvrpcpb::CheckTxnStatusResponse CommandRunner::Run(const kvrpcpb::CheckTxnStatusRequest& request) {
  return RunWrite<kvrpcpb::CheckTxnStatusResponse>(
      request, [](auto&&... all) { return CheckTxnStatus(all...); });
}

kvrpcpb::CheckSecondaryLocksResponse CommandRunner::Run(
    const kvrpcpb::CheckSecondaryLocksRequest& request) {
  return RunWrite<kvrpcpb::CheckSecondaryLocksResponse>(request, CheckSecondaryLocks);
}

kvrpcpb::TxnHeartBeatResponse CommandRunner::Run(const kvrpcpb::TxnHeartBeatRequest& request) {
  return RunWrite<kvrpcpb::TxnHeartBeatResponse>(request, HeartBeat);
}

kvrpcpb::ResolveLockResponse CommandRunner::Run(const kvrpcpb::ResolveLockRequest& request) {
  return RunWrite<kvrpcpb::ResolveLockResponse>(request, ResolveLock);
}

kvrpcpb::PessimisticLockResponse CommandRunner::Run(
    const kvrpcpb::PessimisticLockRequest& request) {
  return RunWrite<kvrpcpb::PessimisticLockResponse>(
      request, [](const auto& store, const auto& asked, auto* response, Writes* writes) {
        return PessimisticLock(store, asked, {}, response, writes);
      });
}

kvrpcpb::PessimisticRollbackResponse CommandRunner::Run(
    const kvrpcpb::PessimisticRollbackRequest& request) {
  return RunWrite<kvrpcpb::PessimisticRollbackResponse>(request, PessimisticRollback);
}

void CommandRunner::Must(const kvrpcpb::PrewriteRequest& request) { ExpectSuccess(Run(request)); }
void CommandRunner::Must(const kvrpcpb::CommitRequest& request) { ExpectSuccess(Run(request)); }
void CommandRunner::Must(const kvrpcpb::BatchRollbackRequest& request) {
  ExpectSuccess(Run(request));
}
void CommandRunner::Must(const kvrpcpb::ResolveLockRequest& request) {
  ExpectSuccess(Run(request));
}
void CommandRunner::Must(const kvrpcpb::PessimisticLockRequest& request) {
  ExpectSuccess(Run(request));
}

void CommandRunner::Write(Timestamp start_ts, Timestamp commit_ts,
                          const kvrpcpb::Mutation& mutation) {
  Must(PrewriteOf(start_ts, {mutation}));
  Must(CommitOf(start_ts, commit_ts, {mutation.key()}));
}

std::string CommandRunner::Read(const std::string& key, Timestamp version) {
  const kvrpcpb::GetResponse response = Run(GetOf(key, version));
  if (response.error().has_locked()) return "(locked)";
  return response.not_found() ? "(none)" : response.value();
}

kvrpcpb::MvccInfo CommandRunner::Stored(const std::string& key) {
  kvrpcpb::MvccInfo info;
  CHECK_OK(MvccByKey(engine, key, {}, &info));
  return info;
}

std::vector<kvrpcpb::LockInfo> CommandRunner::Locks() {
  std::vector<kvrpcpb::LockInfo> locks;
  CHECK_OK(VisitLocks(engine, {}, [&](kvrpcpb::LockInfo& lock) {
    locks.push_back(std::move(lock));
    return true;
  }));
  return locks;
}

size_t CommandRunner::CountEngineKeys() {
  size_t count = 0;
  for (const engine::ColumnFamily cf : engine::kDataColumnFamilies) {
    const auto it = engine.NewIterator(cf);
    for (it->SeekToFirst(); it->Valid(); it->Next()) ++count;
  }
  return count;
}

std::optional<std::string> CommandRunner::CollectStep(const std::string& from, Timestamp safe_point,
                                                      uint64_t max_steps) {
  const Garbage found = FindGarbage(engine, {from, ""}, safe_point, max_steps).value();
  const Garbage latched =
      FindGarbage(engine, {from, ""}, safe_point, max_steps, &found.keys).value();
  EXPECT_EQ(latched.resume, found.resume);
  EXPECT_EQ(latched.keys, found.keys);
  last_writes = latched.writes;
  Apply(last_writes);
  return latched.resume;
}

int CommandRunner::Collect(Timestamp safe_point, uint64_t max_steps) {
  int steps = 0;
  for (std::optional<std::string> from = ""; from; ++steps) {
    CHECK_LT(steps, 100'000) << "the collector makes no progress";
    from = CollectStep(*from, safe_point, max_steps);
  }
  return steps;
}

void CommandRunner::Apply(const Writes& writes) {
  const auto batch = engine.NewBatch();
  for (const auto& [cf, key, value] : writes.operations) {
    value ? batch->Put(cf, key, *value) : batch->Delete(cf, key);
  }
  CHECK_OK(engine.Write(*batch));
}

}  // namespace flotilla::store::txn
