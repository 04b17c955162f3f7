// What this store knows of the safe timestamps of its replicas (resolved_timestamps.h).
//
// Thread-safe.
#ifndef FLOTILLA_STORE_RESOLVE_REPLICA_MARKS_H_
#define FLOTILLA_STORE_RESOLVE_REPLICA_MARKS_H_

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "common/base/mutex.h"
#include "store/format/key_codec.h"
#include "store/region/region_index.h"
#include "store/txn/commands.h"

namespace flotilla::store {

// A safe timestamp for the replicas that have applied `index`.
struct SafeMark {
  txn::Timestamp safe_ts = 0;
  uint64_t index = 0;
};

// The one safe timestamp of a store's quiet regions (quiet_regions.h).
using SharedSafeTs = std::atomic<txn::Timestamp>;

class ReplicaMarks {
 public:
  // 0: unknown, as for a moment after a split or merge.
  txn::Timestamp SafeTs(const RegionView& view) const;
  // The lowest SafeTs of the replicas that may hold transactional keys, or kMaxTimestamp. It looks
  // only at those that have changed or do not share a timestamp. One thread calls it.
  txn::Timestamp Lowest(const RegionIndex& index, const KeyCodec& codec);

  // These are for a leader, which has applied all that it looked at.
  SafeMark Reached(const RegionView& view) const;
  void Reach(const RegionView& view, SafeMark mark);
  // A follower may not have applied the mark's index yet.
  void Offer(const RegionView& view, SafeMark mark);

  // From now on `safe_ts` holds for the replica, once it has applied `index`.
  void Share(const RegionView& view, uint64_t index, std::shared_ptr<const SharedSafeTs> safe_ts);
  // If the replica shares `safe_ts`, it keeps the present value, and gets no later one.
  void Unshare(RegionId region_id, const SharedSafeTs* safe_ts);

  void Forget(RegionId region_id);
  void ForgetAllBut(const RegionIndex& index);

 private:
  struct Replica {
    bool IsOf(const RegionView& view) const {
      return peer_id == view.self.id() && version == view.region.version();
    }
    SafeMark Quiet() const {
      return {shared == nullptr ? quiet.safe_ts : shared->load(), quiet.index};
    }
    void Reach(SafeMark mark) {
      if (mark.safe_ts > reached.safe_ts) reached = mark;
    }

    uint64_t peer_id = 0;
    uint64_t version = 0;
    SafeMark reached = {};
    SafeMark ahead = {};
    SafeMark quiet = {};
    // If set, it replaces the timestamp of `quiet`.
    std::shared_ptr<const SharedSafeTs> shared = nullptr;
    // Its safe timestamp is `shared`, and sharers_ counts it.
    bool is_counted = false;
  };

  static txn::Timestamp SafeTsOf(const Replica& replica, const RegionView& view);
  // Returns the replica's SafeTs.
  txn::Timestamp CountOrList(const RegionView& view);
  // Before each change of a replica.
  void Uncount(RegionId region_id, Replica& replica) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Starts over if the peer or the region's version is a new one.
  Replica& ReplicaOf(const RegionView& view) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  absl::flat_hash_map<RegionId, Replica> replicas_ ABSL_GUARDED_BY(mutex_);
  // For Lowest: the number of replicas by the timestamp that they share, and all others.
  absl::flat_hash_map<const SharedSafeTs*, size_t> sharers_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_set<RegionId> uncounted_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<RegionChanges::List> changed_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_REPLICA_MARKS_H_
