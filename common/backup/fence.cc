#include "common/backup/fence.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <string>

#include "common/base/key_range.h"

namespace flotilla::backup {
namespace {

constexpr int kFenceField = 10'001;

const std::string* FenceBytesOf(const metapb::Region& region) {
  const auto& fields = metapb::Region::GetReflection()->GetUnknownFields(region);
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() == kFenceField && field.type() == field.TYPE_LENGTH_DELIMITED) {
      return &field.length_delimited();
    }
  }
  return nullptr;
}

}  // namespace

bool IsFenced(const metapb::Region& region) { return FenceBytesOf(region) != nullptr; }

v1::Fence FenceOf(const metapb::Region& region) {
  v1::Fence fence;
  if (const std::string* bytes = FenceBytesOf(region)) fence.ParseFromString(*bytes);
  return fence;
}

void SetFence(metapb::Region& region, const v1::Fence& fence) {
  auto* const fields = metapb::Region::GetReflection()->MutableUnknownFields(&region);
  fields->DeleteByNumber(kFenceField);
  if (fence.phase() != v1::Fence::NONE) {
    fields->AddLengthDelimited(kFenceField, fence.SerializeAsString());
  }
}

void DropFenceIfOutside(metapb::Region& region) {
  if (!IsFenced(region)) return;
  const KeyRange own{region.start_key(), region.end_key()};
  v1::Fence fence = FenceOf(region);
  auto& covered = *fence.mutable_covered();
  covered.erase(std::remove_if(covered.begin(), covered.end(),
                               [&](const kvrpcpb::KeyRange& range) {
                                 return !own.Overlaps({range.start_key(), range.end_key()});
                               }),
                covered.end());
  SetFence(region, covered.empty() ? v1::Fence() : fence);
}

}  // namespace flotilla::backup
