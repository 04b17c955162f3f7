// Decides whether ranges of transactional keys may be erased now. Two kinds of locks forbid it:
//
//  - A lock in the ranges. Its transaction would commit without that key.
//  - A lock elsewhere, if its transaction has committed a key in the ranges. That record is how a
//    resolver learns the outcome, so without it the rest of the commit would be rolled back.
//
// All stores are asked for the second kind. A leader applies a lock before it acknowledges it, but
// its followers do so later. So the responses suffice only if every store responds, has replayed
// its log, and has dropped no replica during the round: the lock could have moved to a store that
// had responded already. Otherwise each region of the keyspace must be searched by a leader that
// may serve a linearizable read. That costs a pass over the regions, and wakes them.
//
// Thread-safe, and never blocks.
#ifndef FLOTILLA_STORE_RESOLVE_ERASURE_CHECK_H_
#define FLOTILLA_STORE_RESOLVE_ERASURE_CHECK_H_

#include <map>
#include <memory>
#include <vector>

#include "flotilla/txn.pb.h"
#include "store/format/safe_points.h"
#include "store/request/request_runner.h"
#include "store/resolve/lock_resolver.h"
#include "store/resolve/replay_watch.h"

namespace flotilla::store {

namespace txnpb = flotilla::txn::v1;

class ErasureCheck {
 public:
  // All must outlive it.
  struct Parts {
    pdclient::PdClient* pd = nullptr;
    StoreCaller* caller = nullptr;
    LockResolver* resolver = nullptr;
    const RegionIndex* index = nullptr;
    const SafePoints* safe_points = nullptr;
  };
  ErasureCheck(const KvDependencies& store, const Parts& parts)
      : store_(store), parts_(parts), started_ms_(store.clock->WallMillis()) {}

  ReplayWatch& replay() { return replay_; }

  // Unavailable: a lock is in the way. It is resolved meanwhile unless its transaction is running,
  // so the caller should try again. REQUIRES: the engine ranges ascend and are led here, and they
  // take no new locks.
  void Check(std::vector<KeyRange> ranges, rpc::Done done);
  void FindLocks(const txnpb::FindLocksRequest& request, txnpb::FindLocksResponse* response,
                 rpc::Done done);

 private:
  struct Job;
  struct Search;
  using JobPtr = std::shared_ptr<Job>;

  // Runs `step` on the scheduler's stage, where the engine may be read.
  void Post(const JobPtr& job, absl::Status (ErasureCheck::*step)(const JobPtr&));
  absl::Status CheckInside(const JobPtr& job);
  void BeginRound(const JobPtr& job);
  void AskStores(const JobPtr& job);
  void OnAllAsked(const JobPtr& job);
  absl::Status CheckOutside(const JobPtr& job);
  absl::Status Refuse(std::vector<kvrpcpb::LockInfo> locks);
  // These three serve FindLocks.
  void ConfirmLeaders(const std::shared_ptr<Search>& search);
  void OnLeaderChecked(const std::shared_ptr<Search>& search);
  absl::Status SearchEngine(const Search& search);

  const KvDependencies store_;
  const Parts parts_;
  const int64_t started_ms_;
  ReplayWatch replay_;
  Mutex mutex_;
  // Until then a store is not asked again, because each wait for it holds a region up.
  std::map<StoreId, env::Instant> silent_until_ ABSL_GUARDED_BY(mutex_);
  // The `replicas_version` that each store has reported last.
  std::map<StoreId, uint64_t> versions_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_ERASURE_CHECK_H_
