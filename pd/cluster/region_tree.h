// All regions by key and by id. Ranges never overlap: of two reports that do, the one with the
// newer epoch wins and the other one's region is forgotten until it reports again.
//
// Pure; not thread-safe (Cluster guards it).
#ifndef FLOTILLA_PD_CLUSTER_REGION_TREE_H_
#define FLOTILLA_PD_CLUSTER_REGION_TREE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "pd/cluster/region_info.h"
#include "pd/cluster/region_past.h"
#include "pd/cluster/region_set.h"
#include "pd/cluster/ring_census.h"

namespace flotilla::pd {

// What lies on one store.
struct StoreRegions {
  RegionSet led;
  // Where it has a peer that does not lead.
  RegionSet followed;
  // Approximate, of all of them; without leaders, as long as theirs are not known.
  uint64_t bytes = 0;
  // The size and the traffic of the regions that the store leads.
  uint64_t led_bytes = 0;
  Flow flow;
  // The regions whose voter here is down or far behind, or whose leader has not reported.
  absl::btree_set<RegionId> lagging;
  // All bytes that moves have brought and taken in this leadership. Of those brought, `arriving`
  // may not be on the disk yet.
  int64_t gained = 0;
  int64_t given = 0;
  int64_t arriving = 0;
  // How many regions have voters both here and on each partner.
  absl::flat_hash_map<StoreId, int> partners;
};

class RegionTree {
 public:
  struct PutOutcome {
    // Range, epoch or peers are new: worth storing.
    bool meta_changed = false;
    // Regions that this one covers now.
    std::vector<RegionId> removed;
    // What was known of regions of which this one covers only a part.
    std::vector<RegionPtr> split;
  };

  // Applies a report. FailedPrecondition, and nothing changes: the report is older than what is
  // known, of this region (epoch, or the same epoch and an older term) or of one that overlaps it.
  absl::StatusOr<PutOutcome> Put(RegionPtr region, env::Instant now = {});

  // Null: none.
  RegionPtr Find(RegionId id) const;
  RegionPtr FindByKey(std::string_view key) const;
  // The region before the one that holds `key`.
  RegionPtr FindPrevious(std::string_view key) const;
  // The regions that overlap `range`, in key order, at most `limit` (0: all).
  std::vector<RegionPtr> Scan(const KeyRange& range, size_t limit) const;
  // What its reports showed so far; null: the region is not known.
  const RegionPast* PastOf(RegionId id) const;
  // At most `limit` regions with ids after `after`, in the order of ids: patrols walk so.
  std::vector<RegionPtr> NextById(RegionId after, size_t limit) const;

  size_t size() const { return by_id_.size(); }
  // Regions whose leader is known.
  size_t led_count() const { return led_count_; }
  // Peers, and leaders, on that store.
  int PeerCount(StoreId store) const;
  int LeaderCount(StoreId store) const;
  // Empty for a store without regions.
  const StoreRegions& On(StoreId store) const;
  // Regions that have been busy for a while, by id.
  const absl::btree_set<RegionId>& hot() const { return hot_; }
  // Whether the regions cover all keys.
  bool IsComplete() const { return size() > 0 && border_sum_ == 0; }
  // The first call counts the ring's regions. From then on, each change updates the census.
  const RingCensus& CensusOf(const HashRing& ring) const;

 private:
  struct Known {
    RegionPtr region;
    RegionPast past;
  };

  absl::Status CheckFresh(const RegionInfo& region, const RegionPtr& origin,
                          const std::vector<RegionPtr>& overlaps) const;
  void Insert(const RegionPtr& region, const RegionPast& past);
  // Returns what was known of its past.
  RegionPast Erase(const RegionPtr& region);
  // Applies a report that changes neither range, peers nor leader.
  void Refresh(RegionPtr region);
  // These add the region to the figures if `sign` is 1, and take it out if it is -1.
  void CountPlacement(const RegionInfo& region, int sign);
  void CountReport(const Known& known, int sign);
  void CountMoves(const RegionInfo& before, const RegionInfo& after);

  absl::btree_map<std::string, const Known*> by_start_;
  absl::btree_map<RegionId, std::unique_ptr<Known>> by_id_;
  absl::flat_hash_map<StoreId, StoreRegions> stores_;
  mutable std::map<KeyspaceId, RingCensus> rings_;
  absl::btree_set<RegionId> hot_;
  const StoreRegions none_ = {};
  size_t led_count_ = 0;
  // The hashes of all starts minus those of all ends. They cancel out unless there is a gap.
  size_t border_sum_ = 0;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_REGION_TREE_H_
