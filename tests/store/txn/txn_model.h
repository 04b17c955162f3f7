// A naive model of the transactional commands: plain maps that are searched from end to end and
// never collected. It shares no code with store/txn. Of error texts it has the part before the
// colon.
#ifndef FLOTILLA_TESTS_STORE_TXN_TXN_MODEL_H_
#define FLOTILLA_TESTS_STORE_TXN_TXN_MODEL_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tikv/kvrpcpb_txn.pb.h"

namespace flotilla::store::txn {

struct ModelVersion {
  kvrpcpb::Op op = kvrpcpb::Put;
  uint64_t start_ts = 0;
  uint64_t commit_ts = 0;
  std::string value;
};

struct ModelKey {
  std::optional<kvrpcpb::LockInfo> lock;
  std::string locked_value;
  std::map<uint64_t, ModelVersion> versions;
  std::set<uint64_t> marks;

  bool Owns(uint64_t start_ts) const { return lock && lock->lock_version() == start_ts; }
  bool HasPessimistic(uint64_t start_ts) const {
    return Owns(start_ts) && lock->lock_type() == kvrpcpb::PessimisticLock;
  }
  bool HasPrewritten(uint64_t start_ts) const {
    return Owns(start_ts) && !HasPessimistic(start_ts);
  }
  // These return a Del with timestamps 0 if there is none.
  ModelVersion Newest() const;
  ModelVersion DataAt(uint64_t version) const;
  bool Exists() const { return DataAt(UINT64_MAX).op == kvrpcpb::Put; }
  uint64_t CommitTsOf(uint64_t start_ts) const;
  void AddVersion(const ModelVersion& version);
  void RollBack(uint64_t start_ts);
};

class TxnModel {
 public:
  kvrpcpb::GetResponse Run(const kvrpcpb::GetRequest& request);
  kvrpcpb::BatchGetResponse Run(const kvrpcpb::BatchGetRequest& request);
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

  // What a complete garbage collection leaves of the key, without its lock.
  kvrpcpb::MvccInfo Collected(const std::string& key, uint64_t safe_point);

  std::map<std::string, ModelKey> keys;
  std::optional<uint64_t> max_ts = 0;

 private:
  std::optional<kvrpcpb::KvPair> Read(const kvrpcpb::Context& context, const std::string& key,
                                      uint64_t version, bool need_commit_ts);
  void WritePrewrite(const kvrpcpb::PrewriteRequest& request, kvrpcpb::PrewriteResponse& response);
};

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_TESTS_STORE_TXN_TXN_MODEL_H_
