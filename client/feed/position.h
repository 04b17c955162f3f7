// A position is a timestamp that identifies the cluster whose feed has reported it. Each cluster
// has one in every millisecond: its logical part is a hash of the cluster's id and the millisecond,
// in a range that PD reaches only above 180 million timestamps a second.
//
// So a position still orders with revisions, and works wherever a timestamp does. Readers save
// positions, so these functions must never change.
#ifndef FLOTILLA_CLIENT_FEED_POSITION_H_
#define FLOTILLA_CLIENT_FEED_POSITION_H_

#include <cstdint>

#include "common/base/ids.h"

namespace flotilla::feed {

// The cluster's last position up to `timestamp`, or 0.
uint64_t PositionUpTo(ClusterId cluster, uint64_t timestamp);
// The cluster's first position from `timestamp` on.
uint64_t PositionFrom(ClusterId cluster, uint64_t timestamp);

enum class Origin {
  kThisCluster,
  kOtherCluster,
  // The last timestamp of a millisecond, for which a time such as '5m ago' stands.
  kTime,
  // Any other timestamp, such as that of a commit.
  kUnknown,
};
// One in 32,768 positions of another cluster is also one of this cluster.
Origin OriginOf(ClusterId cluster, uint64_t timestamp);

}  // namespace flotilla::feed

#endif  // FLOTILLA_CLIENT_FEED_POSITION_H_
