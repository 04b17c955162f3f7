// The admin API of PD's schedulers (proto/flotilla/steering.proto).
//
// Every call waits for its answer: never on a thread of the client's. Thread-safe. NotFound names
// what does not exist, AlreadyExists what is in the way, InvalidArgument a value with its limit,
// Unknown why it cannot be done now.
#ifndef FLOTILLA_CLIENT_SDK_STEERING_H_
#define FLOTILLA_CLIENT_SDK_STEERING_H_

#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/pdclient/pd_client.h"
#include "flotilla/steering.pb.h"

namespace flotilla::client {

// Such as "timed out".
std::string_view StatusText(pdpb::OperatorStatus status);

class Steering {
 public:
  // `pd` must outlive it.
  explicit Steering(pdclient::PdClient* pd) : pd_(pd) {}

  // An operator without steps: the region is already in the requested state.
  absl::StatusOr<steering::v1::Operator> Start(steering::v1::StartOperatorRequest request);
  // What Start would answer. Changes nothing.
  absl::StatusOr<steering::v1::Operator> Preview(steering::v1::StartOperatorRequest request);
  absl::StatusOr<steering::v1::GetOperatorsResponse> Operators(
      steering::v1::GetOperatorsRequest request);
  absl::StatusOr<steering::v1::Operator> Cancel(RegionId region, pdpb::RequestHeader header = {});

  // All but tombstones.
  absl::StatusOr<std::vector<steering::v1::StoreDetail>> Stores(
      liveness::v1::HealthReport* health = nullptr);
  // Tombstones too.
  absl::StatusOr<steering::v1::StoreDetail> StoreById(StoreId store);
  absl::StatusOr<steering::v1::StoreDetail> UpdateStore(steering::v1::UpdateStoreRequest request);
  // Starts or cancels draining the store; returns how many replicas it still has.
  absl::StatusOr<uint64_t> RemoveStore(StoreId store, bool cancel);

  // `range`: of region keys. Regions that have not reported to PD's leader are left out.
  absl::StatusOr<std::vector<steering::v1::RegionSize>> RegionSizes(KeyRange range);

  // The busiest first, with region keys.
  absl::StatusOr<std::vector<registry::v1::HotKey>> HotKeys();

  absl::StatusOr<steering::v1::GetRingPlanResponse> RingPlan(
      steering::v1::GetRingPlanRequest request);

  absl::StatusOr<std::vector<steering::v1::Scheduler>> Schedulers();
  absl::StatusOr<steering::v1::Scheduler> SetScheduler(steering::v1::SetSchedulerRequest request);

  // In the order in which PD looks at them.
  absl::StatusOr<std::vector<steering::v1::PlacementRule>> PlacementRules();
  absl::Status SetPlacementRule(steering::v1::PlacementRule rule);
  absl::Status DeletePlacementRule(std::string_view group, std::string_view id);

  absl::StatusOr<std::vector<steering::v1::Option>> Options();
  // Returns those that changed; all are set or none.
  absl::StatusOr<std::vector<steering::v1::Option>> SetOptions(
      steering::v1::SetOptionsRequest request);

 private:
  template <typename Response, typename Request>
  absl::StatusOr<Response> Ask(std::string_view method, Request request);

  pdclient::PdClient* const pd_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_STEERING_H_
