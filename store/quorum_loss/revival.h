// How a region is restored from one replica when most of the others are permanently lost. In
// two steps, each a change of its log while the peer is down:
//
//   1. All that its log holds counts as committed, and is applied. Some of it may never have been
//      acknowledged, which cannot be distinguished.
//   2. Behind it come forced changes of the members (operation/conf_change.h), committed as well,
//      that leave out the lost stores. The replicas that are left are the region's voters from then
//      on; they elect this one, whose log is the longest, and follow it.
//
// The steps are two because the second needs to know what the first one makes of the region: there
// may be splits, merges and changes of members among it. docs/internals/recovery.md has the reasons
// and the races.
//
// Pure, but for reading the log.
#ifndef FLOTILLA_STORE_QUORUM_LOSS_REVIVAL_H_
#define FLOTILLA_STORE_QUORUM_LOSS_REVIVAL_H_

#include <optional>
#include <set>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/key_range.h"
#include "common/net/envelope.h"
#include "common/raft/conf_change.h"
#include "common/raftlog/log_engine.h"
#include "store/region/region.h"
#include "store/region/region_storage.h"

namespace flotilla::store {

struct RevivalOrder {
  RegionId region_id;
  PeerId peer_id;
  std::set<StoreId> lost;
  // The region's epoch and term go beyond these: all older information about it is out of date.
  net::Epoch known_epoch;
  Term known_term;
  // The part of the region's range that it keeps. Newer regions have the rest.
  KeyRange range;
  // Feeds and snapshots from before this timestamp fail.
  uint64_t lost_at = 0;
};

// Are the voters on other stores a majority, in a joint state of both halves?
bool HasMajorityWithout(const Region& region, const std::set<StoreId>& lost);

// The first entry after `applied` that removes the peer `self`: if it were applied, the last
// replica might delete itself. DataLoss when the log cannot be read.
absl::StatusOr<std::optional<Index>> FindOwnRemoval(const raftlog::LogEngine& log,
                                                    RegionId region_id, PeerId self, Index applied,
                                                    Index last);

// What makes `region` one of its survivors, in order.
std::vector<raft::ConfChange> ForcedChanges(const Region& region, const RevivalOrder& order);

// The next step. `data` is the region as it is applied, and `log` holds its log; its peer is down.
absl::StatusOr<raftlog::LogChange> NextLogChange(const RevivalOrder& order,
                                                 const PersistedRegion& data,
                                                 const raftlog::LogEngine& log);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_QUORUM_LOSS_REVIVAL_H_
