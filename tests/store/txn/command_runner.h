// Runs transactional commands on an engine in memory and applies their writes, and builds requests.
#ifndef FLOTILLA_TESTS_STORE_TXN_COMMAND_RUNNER_H_
#define FLOTILLA_TESTS_STORE_TXN_COMMAND_RUNNER_H_

#include <optional>
#include <string>
#include <vector>

#include "store/txn/commands.h"
#include "tests/memory/memory_file_system.h"
#include "tests/memory/memory_kv_engine.h"

namespace flotilla::store::txn {

using Keys = std::vector<std::string>;

constexpr Timestamp AtMillis(uint64_t ms) { return ms << 18; }
inline constexpr uint64_t kTestTtlMs = 100;

kvrpcpb::Mutation MutationOf(kvrpcpb::Op op, const std::string& key, const std::string& value = "");
// The primary is the first key.
kvrpcpb::PrewriteRequest PrewriteOf(Timestamp start_ts,
                                    const std::vector<kvrpcpb::Mutation>& mutations);
kvrpcpb::PrewriteRequest PutOf(Timestamp start_ts, const std::string& key, const std::string& value,
                               const std::string& primary = "");
kvrpcpb::PrewriteRequest AsAsync(kvrpcpb::PrewriteRequest request, const Keys& secondaries = {});
kvrpcpb::PrewriteRequest AsPessimistic(kvrpcpb::PrewriteRequest request, Timestamp for_update_ts,
                                       kvrpcpb::PrewriteRequest::PessimisticAction action =
                                           kvrpcpb::PrewriteRequest::DO_PESSIMISTIC_CHECK);
kvrpcpb::CommitRequest CommitOf(Timestamp start_ts, Timestamp commit_ts, const Keys& keys);
kvrpcpb::BatchRollbackRequest RollbackOf(Timestamp start_ts, const Keys& keys);
kvrpcpb::ResolveLockRequest ResolveOf(Timestamp start_ts, Timestamp commit_ts, const Keys& keys);
kvrpcpb::CheckTxnStatusRequest StatusOf(Timestamp start_ts, const std::string& primary,
                                        Timestamp current_ts);
kvrpcpb::CheckSecondaryLocksRequest SecondariesOf(Timestamp start_ts, const Keys& keys);
kvrpcpb::PessimisticLockRequest LockOf(Timestamp start_ts, Timestamp for_update_ts,
                                       const std::string& key, const std::string& primary = "");
kvrpcpb::PessimisticLockRequest AsForced(kvrpcpb::PessimisticLockRequest request);
kvrpcpb::PessimisticRollbackRequest UnlockOf(Timestamp start_ts, Timestamp for_update_ts,
                                             const Keys& keys);
kvrpcpb::GetRequest GetOf(const std::string& key, Timestamp version);
kvrpcpb::ScanRequest ScanOf(Timestamp version, uint32_t limit);

class CommandRunner {
 public:
  // A status other than OK fails the test, and so does a key error that comes with writes.
  kvrpcpb::GetResponse Run(const kvrpcpb::GetRequest& request);
  kvrpcpb::BatchGetResponse Run(const kvrpcpb::BatchGetRequest& request);
  // Scans the keys below "c" and the others as two ranges.
  kvrpcpb::ScanResponse Run(const kvrpcpb::ScanRequest& request);
  kvrpcpb::PrewriteResponse Run(const kvrpcpb::PrewriteRequest& request);
  kvrpcpb::CommitResponse Run(const kvrpcpb::CommitRequest& request);
  kvrpcpb::BatchRollbackResponse Run(const kvrpcpb::BatchRollbackRequest& request);
  kvrpcpb::CleanupResponse Run(const kvrpcpb::CleanupRequest& request);
  kvrpcpb::CheckTxnStatusResponse Run(const kvrpcpb::CheckTxnStatusRequest& request);
  kvrpcpb::CheckSecondaryLocksResponse Run(const kvrpcpb::CheckSecondaryLocksRequest& request);
  kvrpcpb::TxnHeartBeatResponse Run(const kvrpcpb::TxnHeartBeatRequest& request);
  kvrpcpb::ResolveLockResponse Run(const kvrpcpb::ResolveLockRequest& request);
  kvrpcpb::PessimisticLockResponse Run(const kvrpcpb::PessimisticLockRequest& request);
  kvrpcpb::PessimisticRollbackResponse Run(const kvrpcpb::PessimisticRollbackRequest& request);

  // These expect success.
  void Must(const kvrpcpb::PrewriteRequest& request);
  void Must(const kvrpcpb::CommitRequest& request);
  void Must(const kvrpcpb::BatchRollbackRequest& request);
  void Must(const kvrpcpb::ResolveLockRequest& request);
  void Must(const kvrpcpb::PessimisticLockRequest& request);
  // A whole transaction on one key.
  void Write(Timestamp start_ts, Timestamp commit_ts, const kvrpcpb::Mutation& mutation);

  // The value, "(none)" or "(locked)".
  std::string Read(const std::string& key, Timestamp version = kMaxTimestamp);
  kvrpcpb::MvccInfo Stored(const std::string& key);
  std::vector<kvrpcpb::LockInfo> Locks();
  size_t CountEngineKeys();

  // One step of the collector, with both of its calls. Returns where to resume.
  std::optional<std::string> CollectStep(const std::string& from, Timestamp safe_point,
                                         uint64_t max_steps);
  // Returns the number of steps.
  int Collect(Timestamp safe_point, uint64_t max_steps = 1000);

  void Apply(const Writes& writes);

  env::MemoryFileSystem files;
  engine::MemoryKvEngine engine{&files};
  std::optional<Timestamp> max_ts = 0;
  Writes last_writes;

 private:
  template <typename Response, typename Request, typename Command>
  Response RunWrite(const Request& request, const Command& command);
};

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_TESTS_STORE_TXN_COMMAND_RUNNER_H_
