// The leader's view of stores and regions: built from the stored metadata when a leadership begins,
// kept by heartbeats, gone when it ends. Leaders of regions and figures live only here.
//
// Thread-safe: one mutex. RPC threads, the leadership stage and schedulers share it.
#ifndef FLOTILLA_PD_CLUSTER_CLUSTER_H_
#define FLOTILLA_PD_CLUSTER_CLUSTER_H_

#include <deque>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "pd/cluster/health.h"
#include "pd/cluster/region_tree.h"
#include "pd/cluster/store_info.h"

namespace flotilla::pd {

// What schedulers and checkers decide by: pure functions of it.
struct ClusterView {
  env::Instant now;
  // Wall-clock time, for deadlines set by administrators, such as the end of a pause.
  int64_t wall_ms = 0;
  const StoreMap& stores;
  const RegionTree& regions;
};

class Cluster {
 public:
  // A store without a heartbeat for `store_down_after` is considered lost.
  explicit Cluster(const env::Clock* clock, env::Duration store_down_after = kStoreDownAfter)
      : clock_(clock), store_down_after_(store_down_after) {}

  // --- Stores -----------------------------------------------------------------------------------
  // May it register? AlreadyExists: its id sent a recent heartbeat from another address, so either
  // it moved a moment ago, or a second process runs with a copy of its data.
  absl::Status CheckAddress(const metapb::Store& meta) const;
  // A known store moves, and all that have registered its new address are disconnected.
  bool MayTakeAddress(const metapb::Store& meta) const;
  // Adds the store or replaces what it registered; its heartbeats are kept.
  void PutStore(const metapb::Store& meta);
  // REQUIRES: the store is known.
  void PutSettings(StoreId id, StoreSettings settings);
  // Sets the time without heartbeats after which stores are considered lost.
  void SetStoreDownAfter(env::Duration down_after);
  std::optional<StoreInfo> GetStore(StoreId id) const;
  std::vector<StoreInfo> Stores() const;
  // NotFound: the store is not registered.
  absl::Status OnStoreHeartbeat(const pdpb::StoreStats& stats);
  // Ignored if the store is not registered.
  void OnPing(StoreId id);
  // Takes what else a ping carries, and returns the stores that its sender is to look for.
  std::vector<uint64_t> OnSymptoms(const liveness::v1::PingRequest& ping);
  // See HealthJudge.
  void JudgeHealth(std::vector<HealthFinding> of_members);
  liveness::v1::HealthReport Health() const;
  // The store holds no keys of the keyspaces that were deleted up to this version.
  void OnPurged(StoreId id, uint64_t version);
  // 0 changes nothing: the store does not know it for a moment after a split or merge.
  void OnSafeTs(StoreId id, uint64_t safe_ts);

  // --- Regions ----------------------------------------------------------------------------------
  struct RegionUpdate {
    // The metadata must be stored: it is new, or an earlier attempt is not known to have succeeded,
    // or something must be deleted.
    bool must_save = false;
    // Regions that this one covers now.
    std::vector<RegionId> removed;
    // Those whose stored metadata must go with it: they, and such of earlier attempts.
    std::vector<RegionId> to_delete;
  };
  // Applies a report. FailedPrecondition: it is stale, and ignored.
  absl::StatusOr<RegionUpdate> PutRegion(const RegionPtr& region);
  // Adds a region from the stored metadata, so nothing is saved. Where two overlap, the newer wins.
  void LoadRegion(RegionPtr region);
  // The region's metadata as of this epoch is stored, and that of `deleted` is not any more.
  void OnRegionSaved(const metapb::Region& saved, const std::vector<RegionId>& deleted = {});
  // At most `limit` of the regions whose metadata is newer than what is stored.
  std::vector<RegionPtr> Unsaved(size_t limit) const;
  // An attempt to delete their stored metadata failed: the next report tries again.
  void OnNotDeleted(const std::vector<RegionId>& regions);

  RegionPtr GetRegion(RegionId id) const;
  RegionPtr GetRegionByKey(std::string_view key) const;
  RegionPtr GetPreviousRegion(std::string_view key) const;
  std::vector<RegionPtr> ScanRegions(const KeyRange& range, size_t limit) const;
  // For clients. The parts of a split region report one by one. Until all have, this returns the
  // region as it was before, whose leader then answers a request with the parts.
  std::vector<RegionPtr> ScanRoutes(const KeyRange& range, size_t limit) const;
  // The regions whose voter on `store` is down or far behind, or whose leader has not reported.
  std::vector<RegionId> LaggingOn(StoreId store) const;
  size_t region_count() const;
  // What the leaders on each store amount to, and the peers.
  int LeaderCount(StoreId store) const;
  int PeerCount(StoreId store) const;

  // What has changed that may give a checker something to do.
  struct News {
    // These have reported more than traffic and growth, border on one that has, or are gone.
    absl::btree_set<RegionId> regions;
    // A store has registered, or its state or its settings have changed.
    bool has_changed_stores = false;
  };
  // Returns the news since the last call.
  News TakeNews();

  // Runs `look` under the lock: it must be short and must not call back.
  void WithView(absl::FunctionRef<void(const ClusterView&)> look) const;

 private:
  // Null: no region with this key was split lately, or a part of it has been merged since.
  RegionPtr BeforeSplit(std::string_view key) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void AddToNews(const RegionInfo& region) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  mutable Mutex mutex_;
  env::Duration store_down_after_ ABSL_GUARDED_BY(mutex_);
  StoreMap stores_ ABSL_GUARDED_BY(mutex_);
  HealthJudge health_ ABSL_GUARDED_BY(mutex_);
  RegionTree regions_ ABSL_GUARDED_BY(mutex_);
  // Regions as they were before their splits, and when those were reported; the oldest first.
  std::deque<std::pair<RegionPtr, env::Instant>> split_ ABSL_GUARDED_BY(mutex_);
  News news_ ABSL_GUARDED_BY(mutex_);
  absl::btree_set<RegionId> unsaved_ ABSL_GUARDED_BY(mutex_);
  // Removed, but possibly still persisted.
  absl::btree_set<RegionId> undeleted_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_CLUSTER_H_
