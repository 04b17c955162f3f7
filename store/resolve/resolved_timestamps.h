// The safe timestamp of each replica: no transaction will commit at or below it in the region, and
// the replica has applied all that did. Every second, for the regions that it leads, a store
//
//  1. fetches a timestamp R and raises the max-read timestamp to it;
//  2. takes the minimum of R and the start timestamps of memory locks and prewritten locks, and
//     then the applied index;
//  3. asks the other stores whether their replicas are still in its term. If a majority is, no
//     other leader was elected before R. The call also carries the last round's results.
//
// It does so only for the regions that have changed or have locks; the quiet ones share one
// timestamp (quiet_regions.h). No Raft message is sent. Regions of raw keys take no part. Expired
// locks that step 2 finds go to the LockResolver. It ends a transaction that is still undecided
// only after the lock grace, unless a request is waiting for it: a client may be slow to commit and
// send no heartbeats.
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

#include "absl/container/btree_map.h"
#include "absl/container/inlined_vector.h"
#include "common/env/inbox.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/rpc/done.h"
#include "flotilla/txn.pb.h"
#include "store/concurrency/lock_waits.h"
#include "store/concurrency/read_guard.h"
#include "store/concurrency/snapshot_readers.h"
#include "store/format/cluster_version.h"
#include "store/format/safe_points.h"
#include "store/region/leader_watch.h"
#include "store/resolve/leader_checks.h"
#include "store/resolve/lock_resolver.h"
#include "store/resolve/quiet_regions.h"
#include "store/resolve/replica_marks.h"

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
    const ClusterVersion* cluster_version = nullptr;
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
  txn::Timestamp SafeTs(const RegionView& view) const { return marks_.SafeTs(view); }
  // The least of the replicas in an engine range that may hold transactional keys.
  txn::Timestamp SafeTsIn(const KeyRange& range) const;
  // See ReplicaMarks::Lowest.
  txn::Timestamp LowestSafeTs() { return marks_.Lowest(*parts_.index, *parts_.codec); }
  void OnCheck(const txnpb::CheckLeadersRequest& request, txnpb::CheckLeadersResponse* response,
               rpc::Done done);

  std::string_view name() const override { return "resolved-ts"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_round_; }

 private:
  // A region that is led here and is not quiet, with what the present round has found.
  struct Candidate {
    RegionViewPtr view;
    // At this index the region had no locks.
    uint64_t unlocked_at = 0;
    LeaderState state = {};
    // 0: the round has no result for it, or has published it.
    txn::Timestamp safe_ts = 0;
    absl::InlinedVector<PeerId, 3> confirmed = {};
    bool has_become_quiet = false;
  };
  struct LockCensus;
  using Requests = std::map<StoreId, txnpb::CheckLeadersRequest>;

  void FollowChanges();
  void BeginRound(txn::Timestamp now);
  // False: this store does not lead the region now.
  bool Examine(Candidate& candidate, LockCensus& census);
  void AddTo(Requests& requests, const Candidate& candidate) const;
  void Send(Requests&& requests);
  void OnConfirmed(StoreId store_id, const std::vector<RegionId>& asked,
                   const txnpb::CheckLeadersResponse& response);
  void Confirm(Candidate& candidate, PeerId peer);

  const Parts parts_;
  env::Inbox<absl::AnyInvocable<void() &&>> inbox_{SIZE_MAX};
  env::Instant next_round_;
  bool awaits_timestamp_ = false;
  uint64_t round_ = 0;
  ReplicaMarks marks_;
  LeaderChecks checks_{parts_.index, &marks_};
  LeaderWatch watch_{parts_.index, LeaderWatch::Interest::kViewsAndWrites};
  QuietRegions quiet_{parts_.store_id, &marks_, &watch_};
  absl::btree_map<RegionId, Candidate> candidates_;
  metrics::Gauge& quiet_regions_;
  metrics::Gauge& locks_;
  metrics::Gauge& oldest_lock_seconds_;
  metrics::Gauge& lag_seconds_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_RESOLVED_TIMESTAMPS_H_
