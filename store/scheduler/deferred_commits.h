// Commits of decided transactions that wait to share the next log entry of their region. With many
// regions nearly every command is an entry of its own, and an entry costs more than its command.
//
// A waiting commit has done nothing and is not answered, as if the network delayed it. It starts
// before any other command of its region, and before a read of its keys.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_SCHEDULER_DEFERRED_COMMITS_H_
#define FLOTILLA_STORE_SCHEDULER_DEFERRED_COMMITS_H_

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <map>
#include <vector>

#include "common/base/mutex.h"
#include "store/concurrency/read_guard.h"
#include "store/scheduler/txn_command.h"

namespace flotilla::store {

class DeferredCommits {
 public:
  // The locks of a waiting commit hold the region's safe timestamp back.
  static constexpr env::Duration kMaxWait = std::chrono::milliseconds(200);
  static constexpr size_t kMaxCommits = 4096;
  // Each read of the region is compared with so many keys at most.
  static constexpr size_t kMaxKeysOfRegion = 16;

  using Commits = std::vector<TxnCommand>;

  // False: too much waits, and `commit` is still the caller's.
  bool Add(TxnCommand& commit, env::Instant now);
  Commits Take(RegionId region_id);
  // All of the region, if one has a key in `span`.
  Commits TakeIfRead(const ReadSpan& span);
  Commits TakeDue(env::Instant now);
  size_t size() const { return size_.load(); }

 private:
  struct Waiting {
    env::Instant due;
    size_t keys = 0;
    Commits commits;
  };
  using ByRegion = std::map<RegionId, Waiting>;
  struct alignas(64) Shard {
    Mutex mutex;
    ByRegion regions ABSL_GUARDED_BY(mutex);
  };

  Shard& ShardOf(RegionId region_id) { return shards_[region_id.value() % shards_.size()]; }
  Commits Take(ByRegion& regions, ByRegion::iterator region);

  std::atomic<size_t> size_{0};
  std::array<Shard, 31> shards_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SCHEDULER_DEFERRED_COMMITS_H_
