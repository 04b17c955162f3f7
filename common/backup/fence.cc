#include "common/backup/fence.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <string>

namespace flotilla::backup {
namespace {

constexpr int kFenceField = 10'001;

const google::protobuf::UnknownField* FenceFieldOf(const metapb::Region& region) {
  const auto& fields = metapb::Region::GetReflection()->GetUnknownFields(region);
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() == kFenceField && field.type() == field.TYPE_LENGTH_DELIMITED) {
      return &field;
    }
  }
  return nullptr;
}

}  // namespace

std::string SourceOfMirror(uint64_t writer) {
  return std::string(kMirrorSource) + std::to_string(writer);
}

bool IsFenced(const metapb::Region& region) { return FenceFieldOf(region) != nullptr; }

v1::Fence FenceOf(const metapb::Region& region) {
  v1::Fence fence;
  if (const auto* field = FenceFieldOf(region)) fence.ParseFromString(field->length_delimited());
  return fence;
}

void SetFence(metapb::Region& region, const v1::Fence& fence) {
  auto* const fields = metapb::Region::GetReflection()->MutableUnknownFields(&region);
  fields->DeleteByNumber(kFenceField);
  if (fence.phase() != v1::Fence::NONE) {
    fields->AddLengthDelimited(kFenceField, fence.SerializeAsString());
  }
}

bool FencesAllowMerge(const metapb::Region& a, const metapb::Region& b) {
  if (!IsFenced(a) || !IsFenced(b)) return IsFenced(a) == IsFenced(b);
  return FenceFieldOf(a)->length_delimited() == FenceFieldOf(b)->length_delimited() &&
         FenceOf(a).phase() == v1::Fence::STANDBY;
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
