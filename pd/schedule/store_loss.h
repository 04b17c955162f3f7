// When a store may leave the cluster: declared lost, or removed.
//
// Pure: depends only on the view.
#ifndef FLOTILLA_PD_SCHEDULE_STORE_LOSS_H_
#define FLOTILLA_PD_SCHEDULE_STORE_LOSS_H_

#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "common/base/ids.h"
#include "pd/cluster/cluster.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// Checks whether a store may be declared lost, and when that is complete.

// Its store is alive and has no failure in the health report, and the region's leader reports it
// neither as down nor as catching up.
bool IsSound(const ClusterView& view, const RegionInfo& region, const metapb::Peer& peer);

// Returns whether the sound voters, without those for which `is_out` is true, are a majority.
bool HasMajorityWithout(const ClusterView& view, const RegionInfo& region,
                        absl::FunctionRef<bool(const metapb::Peer&)> is_out);

// NotFound: no such store. FailedPrecondition: it still sends heartbeats. OK also when it is
// declared lost already.
absl::Status CheckIsSilent(const ClusterView& view, StoreId store);

// As CheckIsSilent; FailedPrecondition also when a region, which the message names, would be left
// without a majority.
absl::Status CheckMayDeclareLost(const ClusterView& view, StoreId store);

// Stores that were declared lost or removed, and have no replica left: they can be forgotten.
std::vector<StoreId> StoresToBury(const ClusterView& view);

// May a store be taken out of service: could the others hold what the placement rules want?
// NotFound: no such store. FailedPrecondition: it was declared lost, is a tombstone, or the others
// are too few, in the wrong places or too full; the message says which. OK also while it is
// removed.
absl::Status CheckMayRemove(const ScheduleView& view, StoreId store);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_STORE_LOSS_H_
