// The stage that quarantines replicas for which PD has a finding, in the regions that this store
// leads. A comparison does that itself, unless its leader changes first or the cluster version is
// too low. An operator's choice of the right replica arrives only this way.
//
// Thread: its own.
#ifndef FLOTILLA_STORE_HEARTBEAT_FINDING_FOLLOWER_H_
#define FLOTILLA_STORE_HEARTBEAT_FINDING_FOLLOWER_H_

#include <chrono>

#include "common/multiraft/proposal.h"
#include "common/pdclient/pd_client.h"
#include "flotilla/quarantine.pb.h"
#include "store/format/cluster_version.h"
#include "store/heartbeat/pd_poller.h"
#include "store/region/region_index.h"

namespace flotilla::store {

class FindingFollower final : public PdPoller {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(10);

  // All must outlive the stage.
  struct Parts {
    const RegionIndex* index = nullptr;
    multiraft::Replicator* replicator = nullptr;
    pdclient::PdClient* pd = nullptr;
    const env::Clock* clock = nullptr;
    const ClusterVersion* cluster_version = nullptr;
  };
  explicit FindingFollower(const Parts& parts)
      : PdPoller("findings", parts.clock, kInterval, /*first_delay=*/kInterval), parts_(parts) {}

 private:
  void Poll() override;
  void Follow(const absl::StatusOr<quarantine::v1::GetFindingsResponse>& answer) const;

  const Parts parts_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_FINDING_FOLLOWER_H_
