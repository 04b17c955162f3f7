#include "pd/schedule/replica_rebuild.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/pdclient/quarantine.h"
#include "pd/schedule/placement/region_fit.h"
#include "pd/schedule/placement/store_choice.h"
#include "pd/schedule/store_loss.h"

namespace flotilla::pd {
namespace {

bool IsTrusted(const ClusterView& view, const RegionInfo& region, const RebuildRequest& request,
               const metapb::Peer& peer) {
  return StoreId(peer.store_id()) != request.store &&
         !request.differing.contains(PeerId(peer.id())) && !IsQuarantined(peer) &&
         IsSound(view, region, peer);
}

absl::Status CheckMayRebuild(const ClusterView& view, const RegionInfo& region,
                             const RebuildRequest& request) {
  const metapb::Peer* peer = region.PeerOn(request.store);
  if (peer == nullptr) {
    return absl::NotFoundError(absl::StrCat("region ", region.meta.id(),
                                            " has no replica on store ", request.store.value()));
  }
  if (!region.HasLeader()) {
    return absl::FailedPreconditionError(
        absl::StrCat("PD knows no leader of region ", region.meta.id()));
  }
  for (const metapb::Peer& other : region.meta.peers()) {
    if (other.role() == metapb::Voter || other.role() == metapb::Learner) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("region ", region.meta.id(), " is changing its members"));
  }
  if (!HasTrustedVoter(region.meta)) {
    return absl::FailedPreconditionError(
        absl::StrCat("no replica of region ", region.meta.id(),
                     " is known to be right: choose one with `flotilla region repair ",
                     region.meta.id(), " --trust STORE`"));
  }
  // The log of a quarantined replica is sound, and its data cannot spread.
  const auto is_out = [&](const metapb::Peer& other) {
    return &other == peer || (!IsQuarantined(other) && !IsTrusted(view, region, request, other));
  };
  if (HasMajorityWithout(view, region, is_out)) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "region ", region.meta.id(), " has no majority of sound voters without its replica on store ",
      request.store.value(), ": bring its other replicas back first"));
}

// The voter to lead: where fewest regions are led.
std::optional<StoreId> PickLeader(const ClusterView& view, const RegionInfo& region,
                                  const RebuildRequest& request) {
  std::optional<StoreId> best;
  for (const metapb::Peer& peer : region.meta.peers()) {
    const StoreId store(peer.store_id());
    if (peer.role() != metapb::Voter || !IsTrusted(view, region, request, peer)) continue;
    if (view.stores.at(store).IsUnreachable(view.now)) continue;
    if (!best.has_value() || view.regions.LeaderCount(store) < view.regions.LeaderCount(*best)) {
      best = store;
    }
  }
  return best;
}

// For a replica that stands for the same placement rule.
std::optional<StoreId> PickOtherStore(const ScheduleView& view, const RegionInfo& region,
                                      const metapb::Peer& old) {
  const RegionFit fit = FitRegion(view, region);
  for (const RuleFit& one : fit.rules) {
    if (std::find(one.peers.begin(), one.peers.end(), &old) == one.peers.end()) continue;
    Peers others = one.peers;
    std::erase(others, &old);
    const StoreChoice choice = PickStore(view, {region, *one.rule, StoresOf(view, others)});
    // An administrator's operator does not wait for the limits of a store.
    const StoreInfo* const store = choice.store;
    if (store != nullptr && store->IsServing(view.now()) && !store->IsUnreachable(view.now()))
      return store->id();
  }
  return std::nullopt;
}

bool HasRoom(const ClusterView& view, StoreId store) {
  const auto it = view.stores.find(store);
  return it != view.stores.end() && it->second.IsServing(view.now) && !it->second.IsFull();
}

}  // namespace

absl::StatusOr<Operator> PlanRebuild(const ScheduleView& view, const RegionInfo& region,
                                     const RebuildRequest& request) {
  if (absl::Status status = CheckMayRebuild(view.cluster, region, request); !status.ok()) {
    return status;
  }
  const metapb::Peer& old = *region.PeerOn(request.store);
  std::vector<OpStep> steps;
  // The new replica is a copy of the leader's: it must not be one that differs.
  if (!IsTrusted(view.cluster, region, request, region.leader)) {
    const std::optional<StoreId> leader = PickLeader(view.cluster, region, request);
    if (!leader.has_value()) {
      return absl::FailedPreconditionError(
          absl::StrCat("region ", region.meta.id(), " has no other voter that could lead"));
    }
    steps.push_back(TransferLeader{region.leader_store(), *leader});
  }
  const RemovePeer remove{request.store, PeerId(old.id())};
  if (old.role() == metapb::Learner) {
    // The replica checker makes another one if there are too few voters.
    steps.push_back(remove);
  } else if (const auto target = PickOtherStore(view, region, old); target.has_value()) {
    steps.push_back(AddLearner{*target, PeerId()});
    steps.push_back(PromoteLearner{*target, PeerId()});
    steps.push_back(remove);
  } else if (HasRoom(view.cluster, request.store)) {
    steps.push_back(remove);
    steps.push_back(AddLearner{request.store, PeerId()});
    steps.push_back(PromoteLearner{request.store, PeerId()});
  } else {
    return absl::FailedPreconditionError(
        absl::StrCat("no store has room for another replica of region ", region.meta.id()));
  }
  Operator op =
      MakeOperator(kRebuildReplica, OperatorKind::kReplica, region, std::move(steps), "asked for");
  op.priority = Priority::kUrgent;
  return op;
}

std::optional<Operator> CheckQuarantine(const ScheduleView& view, const RegionInfo& region,
                                        std::string& blocker) {
  for (const metapb::Peer& peer : region.meta.peers()) {
    if (!IsQuarantined(peer)) continue;
    absl::StatusOr<Operator> op = PlanRebuild(view, region, {StoreId(peer.store_id()), {}});
    if (op.ok()) {
      op->reason = absl::StrCat("the replica on store ", peer.store_id(), " differs");
      return *std::move(op);
    }
    blocker = FromAbsl(op.status().message());
  }
  return std::nullopt;
}

}  // namespace flotilla::pd
