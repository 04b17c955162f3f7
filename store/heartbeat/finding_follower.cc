#include "store/heartbeat/finding_follower.h"

#include <functional>

#include "common/base/release.h"
#include "store/operation/quarantine.h"

namespace flotilla::store {

void FindingFollower::Poll() {
  using Response = quarantine::v1::GetFindingsResponse;
  auto follow = OnAnswer(std::bind_front(&FindingFollower::Follow, this));
  if (parts_.cluster_version->Get() < kNewestClusterVersion) {
    return follow(absl::StatusOr<Response>(Response()));
  }
  parts_.pd->CallMethod<quarantine::v1::GetFindingsRequest, Response>(
      "flotilla.quarantine.v1.Quarantine/GetFindings", {}, std::move(follow));
}

void FindingFollower::Follow(
    const absl::StatusOr<quarantine::v1::GetFindingsResponse>& answer) const {
  if (!answer.ok()) return;
  for (const repair::v1::RegionCheck& finding : answer->findings()) {
    const RegionViewPtr view = parts_.index->Find(RegionId(finding.region_id()));
    if (view == nullptr) continue;
    Difference difference{.stores = {}, .is_decided = finding.has_majority()};
    for (const metapb::Peer& peer : finding.differing()) {
      if (view->region.FindPeer(PeerId(peer.id())) != nullptr) {
        difference.stores.emplace(peer.store_id());
      }
    }
    if (difference.stores.empty()) continue;
    MaybeProposeQuarantine(*view, difference, *parts_.replicator, *parts_.clock);
  }
}

}  // namespace flotilla::store
