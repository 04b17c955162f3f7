// The regions as one caller may see them. Their boundaries are keys of users, so a user sees only
// those within its grants.
//
// A region that reaches beyond the grants is cut at their edge. Each gap between them appears as
// one stand-in, which has the peers of a real region and an id that no store knows. Clients would
// take a refusal by PD for an outage; this way they go on to a store, which refuses the request
// itself.
//
// Thread-safe as Cluster is.
#ifndef FLOTILLA_PD_API_VISIBLE_REGIONS_H_
#define FLOTILLA_PD_API_VISIBLE_REGIONS_H_

#include <cstddef>
#include <string_view>
#include <vector>

#include "common/auth/caller.h"
#include "pd/cluster/cluster.h"

namespace flotilla::pd {

class VisibleRegions {
 public:
  // Both must outlive it. A null `caller` sees all.
  VisibleRegions(const Cluster* cluster, const auth::Caller* caller);

  // As those of Cluster.
  RegionPtr GetRegion(RegionId id) const;
  RegionPtr GetRegionByKey(std::string_view key) const;
  RegionPtr GetPreviousRegion(std::string_view key) const;
  std::vector<RegionPtr> ScanRegions(const KeyRange& range, size_t limit) const;

  bool Shows(std::string_view key) const { return keys_ == nullptr || keys_->Contains(key); }
  static bool IsStandIn(const RegionInfo& region);

 private:
  // Null: `region` is, or the caller sees nothing of it.
  RegionPtr Cut(const RegionPtr& region) const;
  // For the gap before the range of this index.
  RegionPtr StandIn(size_t index, const RegionInfo& model) const;

  const Cluster* const cluster_;
  const auth::KeySet* const keys_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_VISIBLE_REGIONS_H_
