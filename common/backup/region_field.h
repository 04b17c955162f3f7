// A region's metadata carry our own state in fields that the public protocol does not have. So
// splits, changes of members, snapshots and reports to PD all pass it on. Pure functions.
#ifndef FLOTILLA_COMMON_BACKUP_REGION_FIELD_H_
#define FLOTILLA_COMMON_BACKUP_REGION_FIELD_H_

#include <google/protobuf/unknown_field_set.h>

#include <string>

#include "tikv/metapb.pb.h"

namespace flotilla::backup {

// The numbers are stored.
enum class RegionField { kFence = 10'001, kHistory = 10'002 };

// Null: the region does not have it.
inline const std::string* FindField(const metapb::Region& region, RegionField number) {
  const auto& fields = metapb::Region::GetReflection()->GetUnknownFields(region);
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() == static_cast<int>(number) && field.type() == field.TYPE_LENGTH_DELIMITED) {
      return &field.length_delimited();
    }
  }
  return nullptr;
}

// Empty `bytes` remove it.
inline void SetField(metapb::Region& region, RegionField number, const std::string& bytes) {
  auto* const fields = metapb::Region::GetReflection()->MutableUnknownFields(&region);
  fields->DeleteByNumber(static_cast<int>(number));
  if (!bytes.empty()) fields->AddLengthDelimited(static_cast<int>(number), bytes);
}

}  // namespace flotilla::backup

#endif  // FLOTILLA_COMMON_BACKUP_REGION_FIELD_H_
