// Decides whether ranges of transactional keys may be erased now. Two kinds of locks forbid it:
//
//  - A lock in the ranges. Its transaction would commit without that key.
//  - A lock elsewhere, if its transaction has committed a key in the ranges. That record is how a
//    resolver learns the outcome, so without it the rest of the commit would be rolled back.
//
// All stores are asked for the second kind. A leader applies a lock before it acknowledges it, but
// its followers do so later. So if a store does not respond, or may have lost its memory, each
// region of the keyspace must have a leader among the others. That costs a pass over the regions.
//
// Thread-safe, and never blocks.
#ifndef FLOTILLA_STORE_RESOLVE_ERASURE_CHECK_H_
#define FLOTILLA_STORE_RESOLVE_ERASURE_CHECK_H_

#include <map>
#include <memory>
#include <vector>

#include "flotilla/txn.pb.h"
#include "store/request/request_runner.h"
#include "store/resolve/lock_resolver.h"

namespace flotilla::store {

class ErasureCheck {
 public:
  // All must outlive it.
  struct Parts {
    pdclient::PdClient* pd = nullptr;
    StoreCaller* caller = nullptr;
    LockResolver* resolver = nullptr;
    const RegionIndex* index = nullptr;
  };
  ErasureCheck(const KvDependencies& store, const Parts& parts)
      : store_(store), parts_(parts), started_(store.clock->Now()) {}

  // Unavailable: a lock is in the way. It is resolved meanwhile unless its transaction is running,
  // so the caller should try again. REQUIRES: the engine ranges ascend and are led here, and they
  // take no new locks.
  void Check(std::vector<KeyRange> ranges, rpc::Done done);
  void FindLocks(const txnpb::FindLocksRequest& request, txnpb::FindLocksResponse* response,
                 rpc::Done done);

 private:
  struct Job;
  using JobPtr = std::shared_ptr<Job>;

  // Runs `step` on the scheduler's stage, where the engine may be read.
  void Post(const JobPtr& job, absl::Status (ErasureCheck::*step)(const JobPtr&));
  absl::Status CheckInside(const JobPtr& job);
  void AskStores(const JobPtr& job);
  void OnAllAsked(const JobPtr& job);
  absl::Status CheckOutside(const JobPtr& job);
  absl::Status Refuse(std::vector<kvrpcpb::LockInfo> locks);

  const KvDependencies store_;
  const Parts parts_;
  const env::Instant started_;
  Mutex mutex_;
  // Until then a store is not asked again, because each wait for it holds a region up.
  std::map<StoreId, env::Instant> silent_until_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_ERASURE_CHECK_H_
