// Spreads regions over the workers and connections of a process.
#ifndef FLOTILLA_COMMON_NET_REGION_SHARD_H_
#define FLOTILLA_COMMON_NET_REGION_SHARD_H_

#include <cstddef>
#include <cstdint>

#include "common/base/ids.h"

namespace flotilla::net {

// Returns a number below `shards`. PD takes the ids of regions and of their peers from one
// sequence, so with three replicas the regions of a split are four apart, and a remainder would
// give all of them to one of four workers. Fibonacci hashing spreads ids at any such distance.
constexpr size_t ShardOf(RegionId region_id, size_t shards) {
  const uint64_t fraction = region_id.value() * 0x9e3779b97f4a7c15 >> 32;
  return static_cast<size_t>(fraction * shards >> 32);
}

}  // namespace flotilla::net

#endif  // FLOTILLA_COMMON_NET_REGION_SHARD_H_
