#include "client/feed/position.h"

namespace flotilla::feed {
namespace {

constexpr uint64_t kMillisecond = uint64_t{1} << 18;
constexpr uint64_t kFirstMark = 0x2c000;
constexpr int kMarkBits = 15;
// Marks are even, so that a position plus or minus one is not mistaken for another cluster's.
constexpr uint64_t kMarkStep = 2;

// The position in the millisecond of `timestamp`.
uint64_t PositionBeside(ClusterId cluster, uint64_t timestamp) {
  constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  const uint64_t millisecond = timestamp / kMillisecond;
  uint64_t hash = cluster.value() * kGoldenRatio + millisecond;
  for (int round = 0; round < 2; ++round) hash = (hash ^ (hash >> 32)) * kGoldenRatio;
  return millisecond * kMillisecond + kFirstMark + kMarkStep * (hash >> (64 - kMarkBits));
}

}  // namespace

uint64_t PositionUpTo(ClusterId cluster, uint64_t timestamp) {
  const uint64_t position = PositionBeside(cluster, timestamp);
  if (position <= timestamp) return position;
  return timestamp < kMillisecond ? 0 : PositionBeside(cluster, timestamp - kMillisecond);
}

uint64_t PositionFrom(ClusterId cluster, uint64_t timestamp) {
  const uint64_t position = PositionBeside(cluster, timestamp);
  return position >= timestamp ? position : PositionBeside(cluster, timestamp + kMillisecond);
}

Origin OriginOf(ClusterId cluster, uint64_t timestamp) {
  const uint64_t logical = timestamp % kMillisecond;
  if (logical == kMillisecond - 1) return Origin::kTime;
  if (logical < kFirstMark || logical >= kFirstMark + (kMarkStep << kMarkBits) ||
      logical % kMarkStep != 0)
    return Origin::kUnknown;
  return timestamp == PositionBeside(cluster, timestamp) ? Origin::kThisCluster
                                                         : Origin::kOtherCluster;
}

}  // namespace flotilla::feed
