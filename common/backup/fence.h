// The fence of a region, which lies in its metadata (region_field.h). Pure functions.
#ifndef FLOTILLA_COMMON_BACKUP_FENCE_H_
#define FLOTILLA_COMMON_BACKUP_FENCE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/key_range.h"
#include "flotilla/backup.pb.h"
#include "tikv/metapb.pb.h"

namespace flotilla::backup {

// With this Context::request_source, a fenced region also exports the sums of its rows.
inline constexpr char kRestoreSource[] = "flotilla-restore";
// The requests of a mirror have this source, followed by the number of its writer.
inline constexpr std::string_view kMirrorSource = "flotilla-mirror-";

std::string SourceOfMirror(uint64_t writer);
inline bool IsOfMirror(v1::Fence::Phase phase) { return phase >= v1::Fence::COPYING; }

bool IsFenced(const metapb::Region& region);
// Without a fence its phase is NONE.
v1::Fence FenceOf(const metapb::Region& region);
void SetFence(metapb::Region& region, const v1::Fence& fence);
// A restore finds its regions by their ranges, but a standby's regions are all alike.
bool FencesAllowMerge(const metapb::Region& a, const metapb::Region& b);
// After a split: removes the fence if it covers none of the region's keys.
void DropFenceIfOutside(metapb::Region& region);

// Whether the request keys or engine keys lie among those of TiDB's tables. TiDB erases such a
// range only after garbage collection has passed the table's DROP, when no snapshot needs it.
bool IsOfTidbTables(const KeyRange& range);

}  // namespace flotilla::backup

#endif  // FLOTILLA_COMMON_BACKUP_FENCE_H_
