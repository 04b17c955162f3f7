#include "pd/schedule/operator_builder.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/status_macros.h"
#include "pd/schedule/placement/region_fit.h"
#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {
namespace {

using Members = std::vector<ChangeRoles::Member>;

// What has to happen, in no order yet.
struct PeerChanges {
  std::vector<StoreId> add;
  Members promote;  // New ones too, with id 0.
  Members demote;   // Including those removed afterwards.
  std::vector<RemovePeer> remove;
};

PeerChanges Compare(const RegionInfo& region, const WantedPeers& wanted) {
  PeerChanges changes;
  for (const auto& [store, role] : wanted) {
    const metapb::Peer* peer = region.PeerOn(store);
    if (peer == nullptr) changes.add.push_back(store);
    if (role == metapb::Voter && (peer == nullptr || peer->role() == metapb::Learner)) {
      changes.promote.push_back({store, peer == nullptr ? PeerId() : PeerId(peer->id())});
    }
  }
  for (const metapb::Peer& peer : region.meta.peers()) {
    const StoreId store(peer.store_id());
    const auto it = wanted.find(store);
    if (it == wanted.end()) changes.remove.push_back({store, PeerId(peer.id())});
    const bool stays_voter = it != wanted.end() && it->second == metapb::Voter;
    if (peer.role() == metapb::Voter && !stays_voter) {
      changes.demote.push_back({store, PeerId(peer.id())});
    }
  }
  return changes;
}

absl::Status CheckCanChange(const ScheduleView& view, const RegionInfo& region,
                            const WantedPeers& wanted) {
  const std::string name = absl::StrCat("region ", region.meta.id());
  if (!region.HasLeader()) {
    return absl::FailedPreconditionError(absl::StrCat("PD knows no leader of ", name));
  }
  if (region.IsJoint()) {
    return absl::FailedPreconditionError(absl::StrCat(name, " is changing its members"));
  }
  int voters = 0;
  int sound = 0;
  for (const auto& [store, role] : wanted) {
    if (role != metapb::Voter) continue;
    ++voters;
    if (FailsRegion(view, region, store)) continue;
    const metapb::Peer* peer = region.PeerOn(store);
    // New ones and learners have caught up before they count.
    const bool lags =
        peer != nullptr && peer->role() == metapb::Voter && region.IsPending(PeerId(peer->id()));
    sound += peer == nullptr || (!lags && !region.IsDown(PeerId(peer->id())));
  }
  if (sound * 2 > voters) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(name, " would have ", voters, " voters, of which ", sound,
                   " can be reached and are up to date: no majority"));
}

bool Demotes(const PeerChanges& changes, StoreId store) {
  return std::any_of(changes.demote.begin(), changes.demote.end(),
                     [store](const ChangeRoles::Member& member) { return member.store == store; });
}

// One change alone needs no joint configuration, and a lone voter being removed need not be a
// learner first.
void AddRoleSteps(const PeerChanges& changes, std::vector<OpStep>& steps) {
  const size_t count = changes.promote.size() + changes.demote.size();
  if (count == 0) return;
  if (count == 1 && changes.promote.size() == 1) {
    steps.push_back(PromoteLearner{changes.promote[0].store, changes.promote[0].peer});
    return;
  }
  const bool goes =
      !changes.demote.empty() &&
      std::any_of(changes.remove.begin(), changes.remove.end(),
                  [&](const auto& gone) { return gone.store == changes.demote[0].store; });
  if (count == 1 && goes) return;
  steps.push_back(ChangeRoles{changes.promote, changes.demote});
}

// Takes out the new voter that is closest to the leader. The two swap last, so that they never both
// vote in one zone.
ChangeRoles::Member TakeClosest(const ScheduleView& view, const RegionInfo& region,
                                Members& members) {
  const StoreList leader = StoresOf(view, {&region.leader});
  const auto closest = std::ranges::min_element(members, {}, [&](const ChangeRoles::Member& one) {
    const StoreInfo* const store = view.Store(one.store);
    double isolation = 0;
    for (const PlacementRule& rule : view.directives.rules.At(region.start()))
      isolation += store == nullptr ? 0 : IsolationFrom(rule, *store, leader);
    return isolation;
  });
  const ChangeRoles::Member taken = *closest;
  members.erase(closest);
  return taken;
}

StoreId BestLeaderAmong(const ScheduleView& view, const Members& members) {
  const auto rank = [&](const ChangeRoles::Member& one) {
    const StoreInfo* const store = view.Store(one.store);
    return store != nullptr && WhyNoLeader(view, *store).empty() ? LeaderScore(view, *store)
                                                                 : HUGE_VAL;
  };
  return std::ranges::min(members, {}, rank).store;
}

// A merge needs every replica, not a majority.
absl::Status CheckWell(const ScheduleView& view, const RegionInfo& region) {
  const std::string name = absl::StrCat("region ", region.meta.id());
  if (!region.HasLeader()) {
    return absl::FailedPreconditionError(absl::StrCat("PD knows no leader of ", name));
  }
  if (region.IsJoint()) {
    return absl::FailedPreconditionError(absl::StrCat(name, " is changing its members"));
  }
  if (!region.down_peers.empty() || !region.pending_peers.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat(name, " has replicas that are down or catching up"));
  }
  for (const metapb::Peer& peer : region.meta.peers()) {
    if (!FailsRegion(view, region, StoreId(peer.store_id()))) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        name, " has a replica on store ", peer.store_id(), ", which fails; see `flotilla status`"));
  }
  return absl::OkStatus();
}

}  // namespace

WantedPeers PeersOf(const RegionInfo& region) {
  WantedPeers peers;
  for (const metapb::Peer& peer : region.meta.peers()) {
    peers[StoreId(peer.store_id())] = peer.role();
  }
  return peers;
}

StoreId PickNextLeader(const ScheduleView& view, const RegionInfo& region,
                       const absl::btree_set<StoreId>& excluded, LeaderRules rules) {
  StoreId best;
  // A full one only if there is no other.
  std::pair<bool, double> best_score;
  for (const metapb::Peer& peer : region.meta.peers()) {
    const StoreId store(peer.store_id());
    if (excluded.contains(store) || !MayLead(view, region, peer, rules)) continue;
    const StoreInfo& info = *view.Store(store);
    const std::pair score(info.IsFull(), LeaderScore(view, info));
    if (best != StoreId() && score >= best_score) continue;
    best = store;
    best_score = score;
  }
  return best;
}

absl::StatusOr<std::vector<OpStep>> PlanPeers(const ScheduleView& view, const RegionInfo& region,
                                              const WantedPeers& wanted) {
  RETURN_IF_ERROR(CheckCanChange(view, region, wanted));
  PeerChanges changes = Compare(region, wanted);
  std::vector<OpStep> steps;
  for (const StoreId store : changes.add) steps.push_back(AddLearner{store, PeerId()});
  // A learner that is there already must have caught up as well.
  for (const auto& [store, peer] : changes.promote) {
    if (region.IsPending(peer)) steps.push_back(AddLearner{store, peer});
  }

  const StoreId leader = region.leader_store();
  if (!Demotes(changes, leader)) {
    AddRoleSteps(changes, steps);
  } else {
    absl::btree_set<StoreId> excluded;
    for (const ChangeRoles::Member& member : changes.demote) excluded.insert(member.store);
    const StoreId next = PickNextLeader(view, region, excluded);
    if (next != StoreId()) {
      steps.push_back(TransferLeader{leader, next});
      AddRoleSteps(changes, steps);
    } else if (!changes.promote.empty()) {
      // No remaining voter can lead: a new voter takes over, and then the old leader becomes a
      // learner.
      PeerChanges last;
      last.remove = changes.remove;
      std::erase_if(changes.demote, [&](const ChangeRoles::Member& member) {
        if (member.store == leader) last.demote.push_back(member);
        return member.store == leader;
      });
      if (changes.promote.size() > 1) last.promote = {TakeClosest(view, region, changes.promote)};
      AddRoleSteps(changes, steps);
      steps.push_back(TransferLeader{leader, BestLeaderAmong(view, changes.promote)});
      AddRoleSteps(last, steps);
    } else {
      return absl::FailedPreconditionError(
          absl::StrCat("region ", region.meta.id(), " has no other voter that may lead it"));
    }
  }
  for (const RemovePeer& remove : changes.remove) steps.push_back(remove);
  return steps;
}

std::vector<RegionPtr> Neighbours(const ScheduleView& view, const RegionInfo& region) {
  std::vector<RegionPtr> neighbours;
  const RegionTree& regions = view.cluster.regions;
  if (!region.start().empty() && !view.IsBorder(region.start())) {
    neighbours.push_back(regions.FindPrevious(region.start()));
  }
  if (!region.end().empty() && !view.IsBorder(region.end())) {
    neighbours.push_back(regions.FindByKey(region.end()));
  }
  std::erase(neighbours, nullptr);
  return neighbours;
}

absl::StatusOr<Operator> PlanMerge(const ScheduleView& view, const RegionInfo& region,
                                   const RegionInfo& target, std::string reason) {
  RETURN_IF_ERROR(CheckWell(view, region));
  RETURN_IF_ERROR(CheckWell(view, target));
  const bool before = !region.start().empty() && target.end() == region.start();
  const bool behind = !region.end().empty() && target.start() == region.end();
  if (!before && !behind) {
    return absl::FailedPreconditionError(
        absl::StrCat("region ", target.meta.id(), " is not adjacent to region ", region.meta.id()));
  }
  if (view.IsBorder(before ? region.start() : region.end())) {
    return absl::FailedPreconditionError(absl::StrCat(
        "between region ", region.meta.id(), " and region ", target.meta.id(),
        " lies the border of a keyspace, of an arc of its ring or of a placement rule"));
  }
  ASSIGN_OR_RETURN(std::vector<OpStep> steps, PlanPeers(view, region, PeersOf(target)));
  steps.push_back(MergeInto{target.meta, {region.start(), region.end()}, region.version()});
  return MakeOperator("merge-region", OperatorKind::kMerge, region, std::move(steps),
                      std::move(reason));
}

}  // namespace flotilla::pd
