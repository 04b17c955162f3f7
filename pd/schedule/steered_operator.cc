#include "pd/schedule/steered_operator.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "pd/schedule/operator_builder.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

using steering::v1::StartOperatorRequest;
using StepsOr = absl::StatusOr<std::vector<OpStep>>;

absl::Status CheckServes(const ScheduleView& view, StoreId id) {
  const StoreInfo* const store = view.Store(id);
  if (store == nullptr) {
    return absl::NotFoundError(absl::StrCat("store ", id.value(), " does not exist"));
  }
  if (store->has_failed) {
    return absl::FailedPreconditionError(
        absl::StrCat("store ", id.value(), " fails; see `flotilla status`"));
  }
  if (store->IsServing(view.now())) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("store ", id.value(), " is not in service"));
}

absl::Status CheckTakesData(const ScheduleView& view, StoreId id) {
  RETURN_IF_ERROR(CheckServes(view, id));
  if (!view.Store(id)->IsFull()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("the disk of store ", id.value(), " is full"));
}

StepsOr Plan(const ScheduleView& view, const RegionInfo& region,
             const StartOperatorRequest::TransferLeader& what) {
  const StoreId to(what.to_store());
  RETURN_IF_ERROR(CheckServes(view, to));
  if (region.leader_store() == to) return std::vector<OpStep>();
  const metapb::Peer* const peer = region.PeerOn(to);
  if (peer == nullptr || peer->role() != metapb::Voter) {
    return absl::FailedPreconditionError(absl::StrCat(
        "region ", region.meta.id(), " has no voter on store ", to.value(), " that could lead"));
  }
  return std::vector<OpStep>{TransferLeader{region.leader_store(), to}};
}

StepsOr Plan(const ScheduleView& view, const RegionInfo& region,
             const StartOperatorRequest::AddPeer& what) {
  const StoreId store(what.store());
  RETURN_IF_ERROR(CheckTakesData(view, store));
  const metapb::Peer* const peer = region.PeerOn(store);
  if (what.learner() && peer != nullptr && peer->role() == metapb::Voter) {
    return absl::AlreadyExistsError(
        absl::StrCat("region ", region.meta.id(), " has a voter on store ", store.value()));
  }
  WantedPeers wanted = PeersOf(region);
  wanted[store] = what.learner() ? metapb::Learner : metapb::Voter;
  return PlanPeers(view, region, wanted);
}

StepsOr Plan(const ScheduleView& view, const RegionInfo& region,
             const StartOperatorRequest::RemovePeer& what) {
  WantedPeers wanted = PeersOf(region);
  wanted.erase(StoreId(what.store()));
  return PlanPeers(view, region, wanted);
}

StepsOr Plan(const ScheduleView& view, const RegionInfo& region,
             const StartOperatorRequest::MovePeer& what) {
  const StoreId from(what.from_store());
  const StoreId to(what.to_store());
  RETURN_IF_ERROR(CheckTakesData(view, to));
  const metapb::Peer* const old = region.PeerOn(from);
  const metapb::Peer* const there = region.PeerOn(to);
  if (old == nullptr && there != nullptr) return std::vector<OpStep>();
  if (old == nullptr) {
    return absl::NotFoundError(
        absl::StrCat("region ", region.meta.id(), " has no replica on store ", from.value()));
  }
  // If one of them is a learner, a move may have been interrupted by a change of the PD leader,
  // which loses its operators. The repeated request then continues from there.
  if (there != nullptr && there->role() == old->role()) {
    return absl::AlreadyExistsError(absl::StrCat(
        "region ", region.meta.id(), " has a replica on store ", to.value(), " already"));
  }
  WantedPeers wanted = PeersOf(region);
  wanted[to] = there == nullptr ? old->role() : metapb::Voter;
  wanted.erase(from);
  return PlanPeers(view, region, wanted);
}

absl::StatusOr<Operator> PlanSteeredMerge(const ScheduleView& view, const RegionInfo& region,
                                          RegionId into) {
  RegionPtr target;
  if (into != RegionId()) {
    target = view.cluster.regions.Find(into);
    if (target == nullptr) {
      return absl::NotFoundError(absl::StrCat("region ", into.value(), " does not exist"));
    }
  }
  for (const RegionPtr& neighbour : Neighbours(view, region)) {
    if (into != RegionId()) break;
    if (target == nullptr || neighbour->approximate_bytes < target->approximate_bytes) {
      target = neighbour;
    }
  }
  if (target == nullptr) {
    return absl::FailedPreconditionError(
        absl::StrCat("region ", region.meta.id(), " has no neighbour that could absorb it"));
  }
  return PlanMerge(view, region, *target, "");
}

absl::StatusOr<Operator> PlanAny(const ScheduleView& view, const RegionInfo& region,
                                 const StartOperatorRequest& request) {
  StepsOr steps = absl::InvalidArgumentError("the request names no operation");
  OperatorKind kind = OperatorKind::kReplica;
  switch (request.what_case()) {
    case StartOperatorRequest::kTransferLeader:
      kind = OperatorKind::kLeader;
      steps = Plan(view, region, request.transfer_leader());
      break;
    case StartOperatorRequest::kAddPeer:
      steps = Plan(view, region, request.add_peer());
      break;
    case StartOperatorRequest::kRemovePeer:
      steps = Plan(view, region, request.remove_peer());
      break;
    case StartOperatorRequest::kMovePeer:
      steps = Plan(view, region, request.move_peer());
      break;
    case StartOperatorRequest::kMerge:
      return PlanSteeredMerge(view, region, RegionId(request.merge().into_region()));
    case StartOperatorRequest::kScatter:
      return ScatterLeader(view, region);
    case StartOperatorRequest::WHAT_NOT_SET:
      break;
  }
  RETURN_IF_ERROR(steps.status());
  return MakeOperator(kSteered, kind, region, *std::move(steps));
}

}  // namespace

absl::StatusOr<Operator> PlanSteered(const ScheduleView& view, const RegionInfo& region,
                                     const StartOperatorRequest& request) {
  if (!region.HasLeader()) {
    return absl::FailedPreconditionError(
        absl::StrCat("PD knows no leader of region ", region.meta.id()));
  }
  ASSIGN_OR_RETURN(Operator op, PlanAny(view, region, request));
  op.desc = kSteered;
  op.priority = Priority::kUrgent;
  op.reason = "asked for";
  return op;
}

}  // namespace flotilla::pd
