#include "client/sdk/steering.h"

#include <spdlog/fmt/fmt.h>

#include <iterator>
#include <utility>

#include "client/sdk/pd_call.h"
#include "common/base/status_macros.h"

namespace flotilla::client {
namespace {

namespace pb = steering::v1;

template <typename T>
std::vector<T> ToVector(const google::protobuf::RepeatedPtrField<T>& items) {
  return {items.begin(), items.end()};
}

}  // namespace

template <typename Response, typename Request>
absl::StatusOr<Response> Steering::Ask(std::string_view method, Request request) {
  return CallPd<Response>(pd_, fmt::format("flotilla.steering.v1.Steering/{}", method),
                          std::move(request));
}

absl::StatusOr<pb::Operator> Steering::Start(pb::StartOperatorRequest request) {
  ASSIGN_OR_RETURN(auto response,
                   Ask<pb::StartOperatorResponse>("StartOperator", std::move(request)));
  return std::move(*response.mutable_operator_());
}

absl::StatusOr<pb::Operator> Steering::Preview(pb::StartOperatorRequest request) {
  ASSIGN_OR_RETURN(auto response,
                   Ask<pb::StartOperatorResponse>("GetOperatorPreview", std::move(request)));
  return std::move(*response.mutable_operator_());
}

absl::StatusOr<pb::GetOperatorsResponse> Steering::Operators(pb::GetOperatorsRequest request) {
  return Ask<pb::GetOperatorsResponse>("GetOperators", std::move(request));
}

absl::StatusOr<pb::Operator> Steering::Cancel(RegionId region, pdpb::RequestHeader header) {
  pb::CancelOperatorRequest request;
  *request.mutable_header() = std::move(header);
  request.set_region_id(region.value());
  ASSIGN_OR_RETURN(auto response,
                   Ask<pb::CancelOperatorResponse>("CancelOperator", std::move(request)));
  return std::move(*response.mutable_operator_());
}

absl::StatusOr<std::vector<pb::StoreDetail>> Steering::Stores(liveness::v1::HealthReport* health) {
  ASSIGN_OR_RETURN(const auto response,
                   Ask<pb::GetStoresResponse>("GetStores", pb::GetStoresRequest()));
  if (health != nullptr) *health = response.health();
  return ToVector(response.stores());
}

absl::StatusOr<pb::StoreDetail> Steering::StoreById(StoreId store) {
  pb::GetStoresRequest request;
  request.set_store_id(store.value());
  ASSIGN_OR_RETURN(const auto response,
                   Ask<pb::GetStoresResponse>("GetStores", std::move(request)));
  // PD takes the id 0 for all stores.
  if (response.stores().empty() || store == StoreId()) {
    return absl::NotFoundError(fmt::format("there is no store {}", store));
  }
  return response.stores(0);
}

absl::StatusOr<pb::StoreDetail> Steering::UpdateStore(pb::UpdateStoreRequest request) {
  ASSIGN_OR_RETURN(auto response, Ask<pb::UpdateStoreResponse>("UpdateStore", std::move(request)));
  return std::move(*response.mutable_store());
}

absl::StatusOr<uint64_t> Steering::RemoveStore(StoreId store, bool cancel) {
  pb::RemoveStoreRequest request;
  request.set_store_id(store.value());
  request.set_cancel(cancel);
  ASSIGN_OR_RETURN(const auto response,
                   Ask<pb::RemoveStoreResponse>("RemoveStore", std::move(request)));
  return response.peers();
}

absl::StatusOr<std::vector<pb::RegionSize>> Steering::RegionSizes(KeyRange range) {
  std::vector<pb::RegionSize> sizes;
  while (true) {
    pb::GetRegionSizesRequest request;
    request.set_start_key(range.start);
    request.set_end_key(range.end);
    ASSIGN_OR_RETURN(auto response,
                     Ask<pb::GetRegionSizesResponse>("GetRegionSizes", std::move(request)));
    sizes.insert(sizes.end(), std::make_move_iterator(response.mutable_regions()->begin()),
                 std::make_move_iterator(response.mutable_regions()->end()));
    // Without progress the loop would ask PD for ever.
    if (response.next_key() <= range.start) return sizes;
    range.start = response.next_key();
  }
}

absl::StatusOr<std::vector<registry::v1::HotKey>> Steering::HotKeys() {
  ASSIGN_OR_RETURN(const auto response,
                   Ask<pb::GetHotKeysResponse>("GetHotKeys", pb::GetHotKeysRequest()));
  return ToVector(response.keys());
}

absl::StatusOr<pb::GetRingPlanResponse> Steering::RingPlan(pb::GetRingPlanRequest request) {
  return Ask<pb::GetRingPlanResponse>("GetRingPlan", std::move(request));
}

absl::StatusOr<std::vector<pb::Scheduler>> Steering::Schedulers() {
  ASSIGN_OR_RETURN(const auto response,
                   Ask<pb::GetSchedulersResponse>("GetSchedulers", pb::GetSchedulersRequest()));
  return ToVector(response.schedulers());
}

absl::StatusOr<pb::Scheduler> Steering::SetScheduler(pb::SetSchedulerRequest request) {
  ASSIGN_OR_RETURN(auto response,
                   Ask<pb::SetSchedulerResponse>("SetScheduler", std::move(request)));
  return std::move(*response.mutable_scheduler());
}

absl::StatusOr<std::vector<pb::PlacementRule>> Steering::PlacementRules() {
  ASSIGN_OR_RETURN(const auto response, Ask<pb::GetPlacementRulesResponse>(
                                            "GetPlacementRules", pb::GetPlacementRulesRequest()));
  return ToVector(response.rules());
}

absl::Status Steering::SetPlacementRule(pb::PlacementRule rule) {
  pb::SetPlacementRuleRequest request;
  *request.mutable_rule() = std::move(rule);
  return Ask<pb::SetPlacementRuleResponse>("SetPlacementRule", std::move(request)).status();
}

absl::Status Steering::DeletePlacementRule(std::string_view group, std::string_view id) {
  pb::DeletePlacementRuleRequest request;
  request.set_group(std::string(group));
  request.set_id(std::string(id));
  return Ask<pb::DeletePlacementRuleResponse>("DeletePlacementRule", std::move(request)).status();
}

absl::StatusOr<std::vector<pb::Option>> Steering::Options() {
  ASSIGN_OR_RETURN(const auto response,
                   Ask<pb::GetOptionsResponse>("GetOptions", pb::GetOptionsRequest()));
  return ToVector(response.options());
}

absl::StatusOr<std::vector<pb::Option>> Steering::SetOptions(pb::SetOptionsRequest request) {
  ASSIGN_OR_RETURN(const auto response,
                   Ask<pb::SetOptionsResponse>("SetOptions", std::move(request)));
  return ToVector(response.changed());
}

std::string_view StatusText(pdpb::OperatorStatus status) {
  switch (status) {
    case pdpb::SUCCESS:
      return "done";
    case pdpb::TIMEOUT:
      return "timed out";
    case pdpb::CANCEL:
      return "cancelled";
    case pdpb::REPLACE:
      return "replaced";
    case pdpb::RUNNING:
      return "running";
    default:
      return "unknown";
  }
}

}  // namespace flotilla::client
