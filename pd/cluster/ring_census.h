// How much of a hashed keyspace each store has and leads. An arc counts as 1, however many regions
// it has been split into.
//
// Not thread-safe.
#ifndef FLOTILLA_PD_CLUSTER_RING_CENSUS_H_
#define FLOTILLA_PD_CLUSTER_RING_CENSUS_H_

#include <cstdint>
#include <vector>

#include "absl/container/btree_map.h"
#include "pd/cluster/region_info.h"
#include "pd/cluster/region_set.h"
#include "pd/keyspace/hash_ring.h"

namespace flotilla::pd {

class RingCensus {
 public:
  struct Store {
    RegionSet regions;
    double arcs = 0;
    double led_arcs = 0;
  };

  explicit RingCensus(const HashRing& ring) : ring_(ring), arcs_(ring.arcs) {}

  // Adds a region that begins in the ring if `sign` is 1, and takes it out if it is -1.
  void Count(const RegionInfo& region, int sign);
  // Brings the stores' arcs up to date. A split changes the shares of all regions in its arc, so
  // Count leaves that to this.
  void Settle();

  // Whether each arc has regions of its own.
  bool IsCut() const { return cut_arcs_ == ring_.arcs; }
  double ShareOf(const RegionInfo& region) const;
  // A lower bound of ShareOf.
  double SmallestShare() const {
    return 1.0 / static_cast<double>(regions_.size() - cut_arcs_ + 1);
  }
  const RegionSet& regions() const { return regions_; }
  const Store& On(StoreId store) const;

 private:
  struct Counts {
    int replicas = 0;
    int leaders = 0;
  };
  struct Arc {
    int regions = 0;
    // It is part of the stores' figures.
    bool is_settled = true;
    absl::btree_map<StoreId, Counts> stores;
  };

  void AddToStores(const Arc& arc, double sign);

  const HashRing ring_;
  std::vector<Arc> arcs_;
  std::vector<uint32_t> unsettled_;
  uint32_t cut_arcs_ = 0;
  RegionSet regions_;
  absl::flat_hash_map<StoreId, Store> stores_;
  const Store none_ = {};
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_RING_CENSUS_H_
