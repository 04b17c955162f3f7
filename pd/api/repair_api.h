// Inconsistent replicas, and admin requests for damaged or lost replicas and stores.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_REPAIR_API_H_
#define FLOTILLA_PD_API_REPAIR_API_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "flotilla/quarantine.pb.h"
#include "flotilla/recovery.pb.h"
#include "flotilla/repair.pb.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"
#include "pd/schedule/operator.h"

namespace flotilla::pd {

class RepairApi {
 public:
  // All must outlive the API.
  RepairApi(const RequestGuard* guard, MetaStore* store, const env::Clock* clock)
      : guard_(guard), store_(store), clock_(clock) {}

  // The replica checker then recreates the store's replicas elsewhere.
  void DeclareLost(const repair::v1::DeclareLostRequest& request,
                   repair::v1::DeclareLostResponse* response, rpc::Done done);
  // Declares several stores lost, even if regions lose their majority with them. All of them or,
  // while one still sends heartbeats, none.
  void GiveUpStores(const recovery::v1::GiveUpStoresRequest& request,
                    recovery::v1::GiveUpStoresResponse* response, rpc::Done done);
  // Starts an operator; GetOperator returns its progress.
  void RebuildReplica(const repair::v1::RebuildReplicaRequest& request,
                      repair::v1::RebuildReplicaResponse* response, rpc::Done done);

  // That replicas differ is kept until a check finds all of them equal.
  void ReportCheck(const repair::v1::ReportCheckRequest& request,
                   repair::v1::ReportCheckResponse* response, rpc::Done done);
  // Regions that were checked, or whose replicas differ.
  void GetChecks(const repair::v1::GetChecksRequest& request,
                 repair::v1::GetChecksResponse* response, rpc::Done done);
  void GetFindings(const quarantine::v1::GetFindingsRequest& request,
                   quarantine::v1::GetFindingsResponse* response, rpc::Done done);
  // Records a finding against all other replicas, which the region's leader then follows.
  void TrustReplica(const quarantine::v1::TrustReplicaRequest& request,
                    quarantine::v1::TrustReplicaResponse* response, rpc::Done done);

 private:
  // One after the other, from the last.
  void GiveUp(std::shared_ptr<LeaderState> state, std::vector<uint64_t> stores,
              pdpb::ResponseHeader* header, rpc::Done done);
  absl::StatusOr<Operator> Plan(LeaderState& state, RegionId region, StoreId store) const;

  const RequestGuard* const guard_;
  MetaStore* const store_;
  const env::Clock* const clock_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_REPAIR_API_H_
