#include "client/sdk/region_change.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "common/base/status_macros.h"

namespace flotilla::client {
namespace {

using steering::v1::GetOperatorsResponse;
using steering::v1::StartOperatorRequest;

// Stores send a heartbeat to PD at least every 10 s.
constexpr env::Duration kAcquaintance = std::chrono::seconds(30);

std::optional<metapb::PeerRole> RoleOn(const pdpb::Region& region, uint64_t store) {
  for (const metapb::Peer& peer : region.region().peers()) {
    if (peer.store_id() == store) return peer.role();
  }
  return std::nullopt;
}

bool HasSettled(const pdpb::Region& region) {
  return std::ranges::all_of(region.region().peers(), [](const metapb::Peer& peer) {
    return peer.role() == metapb::Voter || peer.role() == metapb::Learner;
  });
}

}  // namespace

bool NewLeaderExcuse::Covers(const absl::Status& refusal, env::Instant now) {
  if (!absl::IsUnknown(refusal) && !absl::IsAlreadyExists(refusal)) return false;
  if (!since_.has_value()) since_ = now;
  return now - *since_ < kAcquaintance;
}

absl::Status RegionChange::Begin() {
  // The term first: if the leader changes afterwards, the operator's id is detected as stale.
  ASSIGN_OR_RETURN(const GetOperatorsResponse before, AskForOperator());
  leadership_term_ = before.leadership_term();
  ASSIGN_OR_RETURN(operator_, admin_->steering().Start(request_));
  return absl::OkStatus();
}

absl::StatusOr<GetOperatorsResponse> RegionChange::AskForOperator() const {
  steering::v1::GetOperatorsRequest request;
  request.set_region_id(request_.region_id());
  request.set_operator_id(operator_.id());
  request.set_history(1);
  return admin_->steering().Operators(std::move(request));
}

absl::StatusOr<bool> RegionChange::Look() {
  if (operator_.steps().empty()) return true;
  ASSIGN_OR_RETURN(const GetOperatorsResponse known, AskForOperator());
  if (known.leadership_term() != leadership_term_) {
    ASSIGN_OR_RETURN(const bool is_done, LookAtRegion());
    leadership_term_ = known.leadership_term();
    return is_done;
  }
  for (const steering::v1::Operator& op : known.running()) {
    if (op.id() != operator_.id()) continue;
    operator_ = op;
    return false;
  }
  for (const steering::v1::Operator& op : known.ended()) {
    if (op.id() != operator_.id()) continue;
    if (op.status() == pdpb::SUCCESS) {
      if (op.has_result()) result_ = op.result();
      return true;
    }
    return absl::UnknownError(fmt::format("region {}: {} after {} of {} step{}{}", op.region_id(),
                                          StatusText(op.status()), op.steps_done(), op.steps_size(),
                                          op.steps_size() == 1 ? "" : "s",
                                          op.end_reason().empty() ? "" : ": " + op.end_reason()));
  }
  return LookAtRegion();
}

absl::StatusOr<bool> RegionChange::LookAtRegion() {
  // Another one may have its number by now.
  operator_.clear_id();
  const absl::StatusOr<pdpb::Region> region = admin_->RegionById(RegionId(request_.region_id()));
  if (absl::IsNotFound(region.status()) && request_.has_merge()) return true;
  RETURN_IF_ERROR(region.status());
  if (IsGranted(*region)) {
    result_ = *region;
    return true;
  }
  absl::StatusOr<steering::v1::Operator> again = admin_->steering().Start(request_);
  if (absl::IsAlreadyExists(again.status())) {
    // Another operator comes first, maybe one that repairs the region; or a replica is in the way.
    ASSIGN_OR_RETURN(const GetOperatorsResponse others, AskForOperator());
    if (!others.running().empty()) return false;
  }
  if (excuse_.Covers(again.status(), clock_->Now())) return false;
  RETURN_IF_ERROR(again.status());
  operator_ = *std::move(again);
  return operator_.steps().empty();
}

bool RegionChange::IsGranted(const pdpb::Region& now) const {
  const uint64_t leader = now.leader().store_id();
  switch (request_.what_case()) {
    case StartOperatorRequest::kTransferLeader:
      return leader == request_.transfer_leader().to_store();
    case StartOperatorRequest::kAddPeer:
      return RoleOn(now, request_.add_peer().store()) ==
             (request_.add_peer().learner() ? metapb::Learner : metapb::Voter);
    case StartOperatorRequest::kRemovePeer:
      return !RoleOn(now, request_.remove_peer().store()) && HasSettled(now);
    case StartOperatorRequest::kMovePeer:
      return !RoleOn(now, request_.move_peer().from_store()) &&
             RoleOn(now, request_.move_peer().to_store()) && HasSettled(now);
    case StartOperatorRequest::kScatter:
      return leader != 0 && leader != first_leader_;
    default:
      return false;
  }
}

}  // namespace flotilla::client
