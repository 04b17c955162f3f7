// A change of the fence that keeps clients out of a region while it is being restored, and writers
// while it is a standby. Lifecycle:
//
//   1. The leader checks the change against the fence that the region has (CheckFenceChange).
//   2. Apply: the region's version grows, so that no request which was admitted before takes
//      effect, and no replica answers one. The same entry deletes the keys that a restore replaces.
//   3. OnApplied: the index shows the new fence, by which LocalReader::Admit refuses requests.
//
// A delayed copy of any request of a restore has an old version, and so has no effect.
#ifndef FLOTILLA_STORE_OPERATION_FENCE_H_
#define FLOTILLA_STORE_OPERATION_FENCE_H_

#include <string>
#include <string_view>
#include <vector>

#include "common/multiraft/state_machine.h"
#include "flotilla/backup.pb.h"
#include "store/format/safe_points.h"
#include "store/region/region_index.h"

namespace flotilla::store {

struct FenceCommand {
  backup::v1::Fence fence;
  // Engine ranges in the region.
  std::vector<KeyRange> cleared;
};

std::string EncodeFence(uint64_t version, const FenceCommand& command);
absl::StatusOr<FenceCommand> DecodeFence(std::string_view body);

// False: nothing is to be done. InvalidArgument: the region belongs to another restore, or that
// phase does not follow the present one. Pure.
absl::StatusOr<bool> CheckFenceChange(const backup::v1::Fence& present,
                                      const backup::v1::FenceRequest& request);

// The command that frees the engine keys of deleted keyspaces. Empty: they have no fence here.
std::string LiftingOf(const Region& region, const KeyRange& deleted);

class FenceEffect final : public multiraft::AppliedEffect {
 public:
  explicit FenceEffect(Region region) : region(std::move(region)) {}
  const Region region;
};

// Writes the new state of the region, whose peer here is `self`, and replaces `region`.
// `safe_points` may be null.
multiraft::CommandResult ApplyFence(multiraft::ApplyContext& context, PeerId self,
                                    const FenceCommand& command, Region& region,
                                    PublishedPeer& peer, SafePoints* safe_points);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_OPERATION_FENCE_H_
