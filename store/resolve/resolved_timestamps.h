// The safe timestamp of each replica: no transaction will commit at or below it in the region, and
// the replica has applied all that did. Every second, for the regions that it leads, a store
//
//  1. fetches a timestamp R and raises the max-read timestamp to it;
//  2. takes the minimum of R and the start timestamps of memory locks and prewritten locks, and
//     then the applied index;
//  3. asks the other stores whether their replicas are still in its term. If a majority is, no
//     other leader was elected before R. The call also carries the last round's results.
//
// No Raft message is sent. Regions of raw keys take no part. Expired locks that step 2 finds go to
// the LockResolver. It ends a transaction that is still undecided only after the lock grace, unless
// a request is waiting for it: a client may be slow to commit and send no heartbeats.
//
// Thread: its own. SafeTs, SafeTsIn and OnCheck are thread-safe.
#ifndef FLOTILLA_STORE_RESOLVE_RESOLVED_TIMESTAMPS_H_
#define FLOTILLA_STORE_RESOLVE_RESOLVED_TIMESTAMPS_H_

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/env/inbox.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/rpc/done.h"
#include "flotilla/txn.pb.h"
#include "store/concurrency/lock_waits.h"
#include "store/concurrency/read_guard.h"
#include "store/concurrency/snapshot_readers.h"
#include "store/format/safe_points.h"
#include "store/region/region_index.h"
#include "store/resolve/lock_resolver.h"

namespace flotilla::store {

class ResolvedTimestamps final : public env::Stage {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(1);

  // All must outlive it.
  struct Parts {
    StoreId store_id;
    ClusterId cluster_id;
    const RegionIndex* index = nullptr;
    const engine::KvEngine* engine = nullptr;
    const KeyCodec* codec = nullptr;
    const env::Clock* clock = nullptr;
    const SafePoints* safe_points = nullptr;
    ReadGuard* guard = nullptr;
    StoreCaller* caller = nullptr;
    LockResolver* resolver = nullptr;
    metrics::Registry* metrics = nullptr;
    // This stage ends their windows.
    SnapshotReaders* readers = nullptr;
    // The start timestamps of the transactions for whose locks requests are waiting here.
    std::function<std::set<txn::Timestamp>()> awaited;
  };
  explicit ResolvedTimestamps(const Parts& parts);

  void SetWaker(env::Waker* waker) { inbox_.SetWaker(waker); }

  // 0: unknown, as for a moment after a split or merge.
  txn::Timestamp SafeTs(const RegionView& view) const;
  // The least of the replicas in an engine range that may hold transactional keys.
  txn::Timestamp SafeTsIn(const KeyRange& range) const;
  void OnCheck(const txnpb::CheckLeadersRequest& request, txnpb::CheckLeadersResponse* response,
               rpc::Done done);

  std::string_view name() const override { return "resolved-ts"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_round_; }

 private:
  // A safe timestamp for the replicas that have applied `index`.
  struct Mark {
    txn::Timestamp safe_ts = 0;
    uint64_t index = 0;
  };
  struct Replica {
    uint64_t peer_id = 0;
    uint64_t version = 0;
    Mark reached;
    Mark ahead;
    // At this index the region had no locks.
    uint64_t unlocked_at = 0;
  };
  struct Candidate {
    RegionViewPtr view;
    uint64_t term = 0;
    Mark mark;
    std::set<PeerId> confirmed;
  };
  struct LockCensus;

  void BeginRound(txn::Timestamp now);
  // None: this store does not lead the region.
  std::optional<Candidate> Examine(const RegionViewPtr& view, LockCensus& census);
  void AskFollowers();
  void OnConfirmed(StoreId store_id, const std::vector<RegionId>& asked,
                   const txnpb::CheckLeadersResponse& response);
  void MaybePublish(Candidate& candidate);
  // Starts over if the peer or the region's version is a new one.
  Replica& ReplicaOf(const RegionView& view) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::vector<RegionViewPtr> LedRegions() const;

  const Parts parts_;
  env::Inbox<absl::AnyInvocable<void() &&>> inbox_{SIZE_MAX};
  env::Instant next_round_;
  bool awaits_timestamp_ = false;
  uint64_t round_ = 0;
  std::map<RegionId, Candidate> candidates_;
  mutable Mutex mutex_;
  absl::flat_hash_map<RegionId, Replica> replicas_ ABSL_GUARDED_BY(mutex_);
  metrics::Gauge& locks_;
  metrics::Gauge& oldest_lock_seconds_;
  metrics::Gauge& lag_seconds_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_RESOLVED_TIMESTAMPS_H_
