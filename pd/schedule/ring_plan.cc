#include "pd/schedule/ring_plan.h"

#include <algorithm>
#include <cmath>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "pd/schedule/checker/checker.h"
#include "pd/schedule/scheduler/scheduler.h"

namespace flotilla::pd {
namespace {

constexpr size_t kMaxPlannedRegions = 20'000;
// The checker may first finish a change that is under way.
constexpr int kMaxChecksOfRegion = 4;

// The region once the operator is done. Its epoch stays, which nothing in a plan reads.
RegionPtr RegionAfter(const Operator& op, const RegionInfo& before) {
  auto region = std::make_shared<RegionInfo>(before);
  auto& peers = *region->meta.mutable_peers();
  const auto peer_on = [&peers](StoreId store) {
    return std::find_if(peers.begin(), peers.end(),
                        [store](const auto& peer) { return peer.store_id() == store.value(); });
  };
  for (const OpStep& step : op.steps) {
    if (const auto* add = std::get_if<AddLearner>(&step)) {
      if (region->PeerOn(add->store) != nullptr) continue;
      metapb::Peer* const peer = peers.Add();
      peer->set_id(add->peer.value());
      peer->set_store_id(add->store.value());
      peer->set_role(metapb::Learner);
    } else if (const auto* promote = std::get_if<PromoteLearner>(&step)) {
      peer_on(promote->store)->set_role(metapb::Voter);
    } else if (const auto* change = std::get_if<ChangeRoles>(&step)) {
      for (const auto& member : change->promote) peer_on(member.store)->set_role(metapb::Voter);
      for (const auto& member : change->demote) peer_on(member.store)->set_role(metapb::Learner);
    } else if (const auto* transfer = std::get_if<TransferLeader>(&step)) {
      region->leader = *peer_on(transfer->to);
    } else if (const auto* remove = std::get_if<RemovePeer>(&step)) {
      peers.erase(peer_on(remove->store));
      const uint64_t id = remove->peer.value();
      std::erase_if(region->down_peers, [id](const auto& down) { return down.peer().id() == id; });
    }
  }
  return region;
}

class RingPlanner {
 public:
  RingPlanner(const Cluster& cluster, const Directives& directives, const HashRing& ring);

  absl::Status ChangeStores(double added_weight, StoreId removed);
  absl::StatusOr<steering::v1::GetRingPlanResponse> Plan(StoreId removed, int64_t max_steps);

 private:
  // Adds or subtracts what the stores have in `regions`. Where stores are compared, a MiB weighs as
  // much as an empty replica (CostOf).
  void CountOutside(const RegionTree& regions, int sign);
  void Drain(const ScheduleView& view, StoreId store, int64_t& steps_left);
  void CarryOut(Operator op);

  const Directives& directives_;
  const HashRing& ring_;
  env::Instant now_;
  StoreMap stores_;
  // Only those of the ring; what the stores have besides is in `outside_`.
  RegionTree regions_;
  Influence outside_;
  // Above all real ones.
  uint64_t next_peer_id_ = uint64_t{1} << 63;
  steering::v1::GetRingPlanResponse plan_;
};

RingPlanner::RingPlanner(const Cluster& cluster, const Directives& directives, const HashRing& ring)
    : directives_(directives), ring_(ring) {
  std::vector<RegionPtr> regions;
  cluster.WithView([&](const ClusterView& view) {
    now_ = view.now;
    stores_ = view.stores;
    regions = view.regions.Scan(ring.range(), kMaxPlannedRegions + 1);
    CountOutside(view.regions, 1);
  });
  for (const RegionPtr& region : regions) {
    // Lagging replicas, such as all followers just after a split, only delay moves.
    auto caught_up = std::make_shared<RegionInfo>(*region);
    caught_up->pending_peers.clear();
    CHECK(regions_.Put(std::move(caught_up)).ok());
  }
  CountOutside(regions_, -1);
}

void RingPlanner::CountOutside(const RegionTree& regions, int sign) {
  for (const auto& [id, store] : stores_) {
    StoreInfluence& outside = outside_.stores[id];
    outside.leaders += sign * regions.LeaderCount(id);
    outside.peers += sign * (regions.PeerCount(id) + static_cast<int>(regions.On(id).bytes / kMiB));
  }
}

absl::Status RingPlanner::ChangeStores(double added_weight, StoreId removed) {
  StoreInfo added;
  if (removed != StoreId()) {
    const auto it = stores_.find(removed);
    if (it == stores_.end() || it->second.IsTombstone()) {
      return absl::NotFoundError(absl::StrCat("store ", removed.value(), " does not exist"));
    }
    it->second.meta.set_state(metapb::Offline);
    added.labels = it->second.labels;
  }
  if (added_weight > 0) {
    added.meta.set_id(kPlannedStore.value());
    added.settings.region_weight = added_weight;
    added.last_heartbeat = now_;
    stores_[kPlannedStore] = std::move(added);
  }
  // What only delays moves does not count.
  for (auto& [id, store] : stores_) {
    store.stats.clear_is_busy();
    store.measured = {};
    store.stats.clear_sending_snap_count();
    store.stats.clear_receiving_snap_count();
    store.stats.clear_applying_snap_count();
    outside_.stores[id].transfer_window = kMaxPlannedRegions;
  }
  return absl::OkStatus();
}

absl::StatusOr<steering::v1::GetRingPlanResponse> RingPlanner::Plan(StoreId removed,
                                                                    int64_t max_steps) {
  if (regions_.size() > kMaxPlannedRegions) {
    return absl::FailedPreconditionError(
        absl::StrCat("the ring has more than ", kMaxPlannedRegions, " regions, too many to plan"));
  }
  const ClusterView cluster{now_, 0, stores_, regions_};
  const SplitBoundaries borders;
  const auto is_still = [this](RegionId id) {
    const RegionPtr region = regions_.Find(id);
    return directives_.IsStill(region->start(), region->end());
  };
  const ScheduleView view{cluster, directives_, outside_, borders, is_still, kMaxPlannedRegions};
  int64_t steps_left = max_steps;
  Drain(view, removed, steps_left);
  // The same state gives the same plan.
  env::Random random(ring_.keyspace.value());
  const std::string why = SettleRing(
      view, ring_, random, [this](Operator op) { CarryOut(std::move(op)); }, steps_left);
  if (!why.empty()) return absl::FailedPreconditionError(absl::StrCat("no plan yet: ", why));
  if (steps_left <= 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("the plan is too large: it is not complete after ", plan_.moves_size(),
                     " moves and the limit of ", max_steps, " steps"));
  }
  for (const RegionPtr& region : regions_.Scan(ring_.range(), 0)) {
    (*plan_.mutable_leaders())[region->meta.id()] = region->leader.store_id();
  }
  return std::move(plan_);
}

void RingPlanner::Drain(const ScheduleView& view, StoreId store, int64_t& steps_left) {
  // In the order of the patrol.
  for (RegionPtr region : regions_.NextById(RegionId(), regions_.size())) {
    for (int i = 0; i < kMaxChecksOfRegion && steps_left > 0; ++i) {
      if (region->PeerOn(store) == nullptr) break;
      steps_left -= kStepsOfMove + 4 * std::ssize(stores_);
      std::optional<Operator> op = CheckReplicas(view, *region, nullptr);
      if (!op.has_value()) break;
      CarryOut(*std::move(op));
      region = regions_.Find(region->id());
    }
  }
}

void RingPlanner::CarryOut(Operator op) {
  GiveIds(op, [this] { return PeerId(next_peer_id_++); });
  const RegionPtr before = regions_.Find(op.region_id);
  const RegionPtr after = RegionAfter(op, *before);
  CHECK(regions_.Put(after).ok());
  const auto only_in = [](const RegionInfo& one, const RegionInfo& other) {
    std::vector<uint64_t> stores;
    for (const metapb::Peer& peer : one.meta.peers()) {
      if (other.PeerOn(StoreId(peer.store_id())) == nullptr) stores.push_back(peer.store_id());
    }
    return stores;
  };
  const std::vector<uint64_t> from = only_in(*before, *after);
  const std::vector<uint64_t> to = only_in(*after, *before);
  for (size_t i = 0; i < std::max(from.size(), to.size()); ++i) {
    steering::v1::GetRingPlanResponse::Move& move = *plan_.add_moves();
    move.set_region_id(op.region_id.value());
    move.set_from_store(i < from.size() ? from[i] : 0);
    move.set_to_store(i < to.size() ? to[i] : 0);
  }
}

}  // namespace

absl::StatusOr<steering::v1::GetRingPlanResponse> PlanRing(
    const Cluster& cluster, const Directives& directives,
    const steering::v1::GetRingPlanRequest& request, int64_t max_steps) {
  const auto ring = directives.rings.find(KeyspaceId(request.keyspace_id()));
  if (ring == directives.rings.end()) {
    return absl::NotFoundError(absl::StrCat("keyspace ", request.keyspace_id(), " has no ring"));
  }
  if (!std::isfinite(request.added_weight()) || request.added_weight() < 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("the weight is ", request.added_weight(), ", should be 0 or more"));
  }
  const StoreId removed(request.removed_store());
  RingPlanner planner(cluster, directives, ring->second);
  RETURN_IF_ERROR(planner.ChangeStores(request.added_weight(), removed));
  return planner.Plan(removed, max_steps);
}

}  // namespace flotilla::pd
