// What stores and PD agree on when they count usage (proto/flotilla/usage.proto).
#ifndef FLOTILLA_COMMON_BASE_USAGE_H_
#define FLOTILLA_COMMON_BASE_USAGE_H_

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace flotilla {

// These two stand in the place of a keyspace's id: for the keys of API V1, and for the keyspaces
// beyond those that a store tells apart.
inline constexpr uint32_t kPlainKeys = 0xFFFF'FFFF;
inline constexpr uint32_t kOtherKeyspaces = 0xFFFF'FFFE;
// Likewise for names.
inline constexpr char kOtherNames[] = "(others)";

// The first bucket ends at kFirstLatencyMicros, and each further one at twice the one before.
inline constexpr size_t kLatencyBuckets = 20;
inline constexpr uint64_t kFirstLatencyMicros = 32;

inline size_t LatencyBucketOf(uint64_t micros) {
  return std::min<size_t>(std::bit_width(micros / kFirstLatencyMicros), kLatencyBuckets - 1);
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_USAGE_H_
