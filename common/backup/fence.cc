#include "common/backup/fence.h"

#include <algorithm>
#include <string>

#include "common/backup/region_field.h"

namespace flotilla::backup {
namespace {

const std::string* FenceFieldOf(const metapb::Region& region) {
  return FindField(region, RegionField::kFence);
}

}  // namespace

std::string SourceOfMirror(uint64_t writer) {
  return std::string(kMirrorSource) + std::to_string(writer);
}

bool IsFenced(const metapb::Region& region) { return FenceFieldOf(region) != nullptr; }

v1::Fence FenceOf(const metapb::Region& region) {
  v1::Fence fence;
  if (const auto* field = FenceFieldOf(region)) fence.ParseFromString(*field);
  return fence;
}

void SetFence(metapb::Region& region, const v1::Fence& fence) {
  SetField(region, RegionField::kFence,
           fence.phase() == v1::Fence::NONE ? "" : fence.SerializeAsString());
}

bool FencesAllowMerge(const metapb::Region& a, const metapb::Region& b) {
  if (!IsFenced(a) || !IsFenced(b)) return IsFenced(a) == IsFenced(b);
  return *FenceFieldOf(a) == *FenceFieldOf(b) && FenceOf(a).phase() == v1::Fence::STANDBY;
}

void DropFenceIfOutside(metapb::Region& region) {
  v1::Fence fence = FenceOf(region);
  // A mirror fences only regions that have no other keys.
  if (!IsFenced(region) || IsOfMirror(fence.phase())) return;
  const KeyRange own{region.start_key(), region.end_key()};
  auto& covered = *fence.mutable_covered();
  covered.erase(std::remove_if(covered.begin(), covered.end(),
                               [&](const kvrpcpb::KeyRange& range) {
                                 return !own.Overlaps({range.start_key(), range.end_key()});
                               }),
                covered.end());
  SetFence(region, covered.empty() ? v1::Fence() : fence);
}

bool IsOfTidbTables(const KeyRange& range) {
  // The table's id follows the letter, with its sign bit flipped.
  constexpr std::string_view kTables = "t\x80";
  const size_t keyspace_bytes = range.start.starts_with('x') ? 4 : 0;
  const std::string prefix = range.start.substr(0, keyspace_bytes).append(kTables);
  return range.start.starts_with(prefix) && range.end.starts_with(prefix);
}

}  // namespace flotilla::backup
