// The fence of a region lies in its metadata, in a field that the public protocol does not have.
// So splits, changes of members, snapshots and reports to PD all carry it. Pure functions.
#ifndef FLOTILLA_COMMON_BACKUP_FENCE_H_
#define FLOTILLA_COMMON_BACKUP_FENCE_H_

#include "flotilla/backup.pb.h"
#include "tikv/metapb.pb.h"

namespace flotilla::backup {

// Context::request_source of the requests that a fenced region serves.
inline constexpr char kRestoreSource[] = "flotilla-restore";

bool IsFenced(const metapb::Region& region);
// Without a fence its phase is NONE.
v1::Fence FenceOf(const metapb::Region& region);
void SetFence(metapb::Region& region, const v1::Fence& fence);
// After a split: removes the fence if it covers none of the region's keys.
void DropFenceIfOutside(metapb::Region& region);

}  // namespace flotilla::backup

#endif  // FLOTILLA_COMMON_BACKUP_FENCE_H_
