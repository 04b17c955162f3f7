// Resolves the locks that clients have left behind, as a client would: it asks the primary key for
// the transaction's state, which rolls back an expired one, and then commits or rolls back the
// locks of the region. A step that fails ends the attempt; the locks are found again.
//
// Thread-safe. Its steps run on the event loop.
#ifndef FLOTILLA_STORE_RESOLVE_LOCK_RESOLVER_H_
#define FLOTILLA_STORE_RESOLVE_LOCK_RESOLVER_H_

#include <cstddef>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "store/format/key_codec.h"
#include "store/resolve/store_caller.h"
#include "store/txn/commands.h"

namespace flotilla::store {

// The locks of one transaction in one region, whose TTL has passed.
struct ExpiredLocks {
  StoreCaller::Route route;
  // One of them.
  kvrpcpb::LockInfo lock;
  // If `lock` is pessimistic: the keys of all pessimistic locks with the same primary.
  std::vector<std::string> pessimistic_keys;
  // The time by which the primary is judged; the maximum timestamp ends a live transaction too.
  txn::Timestamp now = 0;
};

class LockResolver {
 public:
  static constexpr size_t kMaxRunning = 32;

  // Both must outlive it.
  LockResolver(StoreCaller* caller, const KeyCodec* codec) : caller_(caller), codec_(codec) {}

  // Replaces those that have not been begun.
  void Resolve(std::vector<ExpiredLocks> found);
  // Resolves these next, unless kMaxRunning others wait already.
  void ResolveSoon(ExpiredLocks locks);

 private:
  struct Job;
  using JobPtr = std::unique_ptr<Job>;

  void StartJobs();
  void CheckPrimary(JobPtr job, bool force_sync_commit);
  void OnStatus(bool force_sync_commit, JobPtr job, const kvrpcpb::CheckTxnStatusResponse& status);
  // Checks the secondary keys of an expired async commit, a region at a time.
  void CheckSecondaries(JobPtr job);
  void ResolvePrimary(JobPtr job);
  void ResolveRegion(JobPtr job);
  template <typename Response, typename Request, typename Next>
  void Call(JobPtr job, const StoreCaller::Route& route, std::string_view method, Request request,
            Next next);

  StoreCaller* const caller_;
  const KeyCodec* const codec_;
  Mutex mutex_;
  std::deque<ExpiredLocks> waiting_ ABSL_GUARDED_BY(mutex_);
  // By region and start timestamp.
  std::set<std::pair<uint64_t, txn::Timestamp>> running_ ABSL_GUARDED_BY(mutex_);
  bool is_starting_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_LOCK_RESOLVER_H_
