// Keeps every region at the replicas that the placement rules want: makes missing ones, promotes
// learners that were left behind, replaces replicas on stores that are lost or being removed,
// removes surplus ones, and moves what could be kept further apart.
#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/config/value.h"
#include "pd/schedule/checker/checker.h"
#include "pd/schedule/operator_builder.h"
#include "pd/schedule/placement/region_fit.h"
#include "pd/schedule/placement/store_choice.h"
#include "pd/schedule/placement/store_filter.h"

namespace flotilla::pd {
namespace {

constexpr char kNoStore[] = "no store for a replica: ";

// Looks at one region; each step answers the first thing to do, or nothing.
class RegionRepair {
 public:
  RegionRepair(const ScheduleView& view, const RegionInfo& region, Postponed* postponed)
      : view_(view), region_(region), postponed_(postponed), fit_(FitRegion(view, region)) {}

  std::optional<Operator> Next();

 private:
  // Another role for a replica that is there.
  std::optional<Operator> FixRole(const RuleFit& fit);
  // A learner is catching up: moving a voter meanwhile would leave the region with too few for
  // long.
  bool GetsVoter(const RuleFit& fit) const;
  std::optional<Operator> Complete(const RuleFit& fit);
  std::optional<Operator> ReplaceGone(const RuleFit& fit);
  std::optional<Operator> RemoveOrphan();
  // An interrupted move has left it on a store that is being removed, so it will never vote.
  std::optional<Operator> RemoveDrainedLearner();
  std::optional<Operator> FixLeader();
  std::optional<Operator> KeepApart(const RuleFit& fit);
  // A store that has failed may return, so its replica stays until the store counts as lost.
  void AwaitFailedStore(const RuleFit& fit);

  static metapb::PeerRole RoleOf(const RuleFit& fit) {
    return fit.rule->role() == PlacementRule::LEARNER ? metapb::Learner : metapb::Voter;
  }
  // Names the repair that the following calls of Copy, Make and Wait are about.
  void Need(const char* desc, std::string reason) {
    desc_ = desc;
    reason_ = std::move(reason);
  }
  ReplicaWish WishFor(const RuleFit& fit, const metapb::Peer* old) const;
  // Whether any store could take it with more than this isolation. That is cheaper than picking
  // one.
  bool HasStore(const ReplicaWish& wish, double isolation) const;
  // Makes a replica instead of `old`, which may be null. The kind kRegion means that it still
  // serves.
  std::optional<Operator> Copy(const RuleFit& fit, const metapb::Peer* old, OperatorKind kind);
  std::optional<Operator> Make(OperatorKind kind, const WantedPeers& wanted);
  // Nothing can be done now.
  std::nullopt_t Wait(const std::string& what, bool is_brief = false) {
    if (postponed_ != nullptr && (!waits_ || (is_brief && !postponed_->is_brief))) {
      *postponed_ = {desc_, reason_, absl::StrCat("region ", region_.meta.id(), ": ", what),
                     is_brief};
    }
    waits_ = true;
    return std::nullopt;
  }

  // The same for an improvement that is not worth a diagnosis. No report says when it is possible.
  std::nullopt_t WaitSilently() {
    if (postponed_ != nullptr) postponed_->until = view_.now();
    return std::nullopt;
  }

  const ScheduleView& view_;
  const RegionInfo& region_;
  Postponed* const postponed_;
  const RegionFit fit_;
  const char* desc_ = "";
  std::string reason_;
  bool waits_ = false;
};

Peers Without(const Peers& peers, const metapb::Peer* left_out) {
  Peers rest = peers;
  std::erase(rest, left_out);
  return rest;
}

bool IsFurther(const ReplicaWish& wish, const StoreInfo& store, double isolation) {
  return IsolationFrom(wish.rule, store, wish.beside) > isolation &&
         WhyNotThere(wish, store).empty();
}

std::optional<Operator> RegionRepair::Next() {
  using Step = std::optional<Operator> (RegionRepair::*)(const RuleFit&);
  for (const Step step :
       {&RegionRepair::FixRole, &RegionRepair::Complete, &RegionRepair::ReplaceGone}) {
    // A blocked rule must not block the other rules.
    for (const RuleFit& fit : fit_.rules) {
      if (std::optional<Operator> op = (this->*step)(fit); op.has_value()) return op;
    }
  }
  // No replica counts as surplus while one is missing.
  if (waits_) return RemoveDrainedLearner();
  if (std::optional<Operator> op = RemoveOrphan(); op.has_value() || waits_) return op;
  if (std::optional<Operator> op = FixLeader(); op.has_value()) return op;
  for (const RuleFit& fit : fit_.rules) {
    if (std::optional<Operator> op = KeepApart(fit); op.has_value()) return op;
  }
  for (const RuleFit& fit : fit_.rules) AwaitFailedStore(fit);
  return std::nullopt;
}

std::optional<Operator> RegionRepair::Make(OperatorKind kind, const WantedPeers& wanted) {
  absl::StatusOr<std::vector<OpStep>> steps = PlanPeers(view_, region_, wanted);
  if (!steps.ok()) return Wait(std::string(steps.status().message()));
  if (steps->empty()) return std::nullopt;
  return MakeOperator(desc_, kind, region_, *std::move(steps), reason_);
}

ReplicaWish RegionRepair::WishFor(const RuleFit& fit, const metapb::Peer* old) const {
  const bool is_gone = old != nullptr && IsGone(view_, region_, *old);
  return {region_, *fit.rule, StoresOf(view_, Without(fit.peers, old)),
          is_gone ? view_.Store(StoreId(old->store_id())) : nullptr,
          is_gone && IsDrained(view_, region_, *old)};
}

bool RegionRepair::HasStore(const ReplicaWish& wish, double isolation) const {
  return std::ranges::any_of(view_.cluster.stores, [&](const auto& entry) {
    const StoreInfo& store = entry.second;
    return IsFurther(wish, store, isolation) &&
           !WhyNoReplica(view_, store, region_.approximate_bytes, KeptFreeByRepair(region_))
                .Lasts();
  });
}

std::optional<Operator> RegionRepair::Copy(const RuleFit& fit, const metapb::Peer* old,
                                           OperatorKind kind) {
  const StoreId from(old == nullptr ? 0 : old->store_id());
  if (!CanSend(view_, region_))
    return Wait("its leader's store is sending the maximum number of snapshots", /*is_brief=*/true);
  if (kind == OperatorKind::kRegion && view_.InfluenceOn(from).removals_left <= 0) {
    return Wait(absl::StrCat("store ", from.value(),
                             " has reached its limit of replicas removed per minute"),
                /*is_brief=*/true);
  }
  const StoreChoice choice = PickStore(view_, WishFor(fit, old));
  if (!choice.is_ready) return Wait(kNoStore + choice.refusals.ToString(), choice.store != nullptr);
  WantedPeers wanted = PeersOf(region_);
  wanted.erase(from);
  wanted[choice.store->id()] = RoleOf(fit);
  return Make(kind, wanted);
}

std::optional<Operator> RegionRepair::FixRole(const RuleFit& fit) {
  for (const metapb::Peer* peer : fit.peers) {
    if (HasWantedRole(*fit.rule, *peer) || IsGone(view_, region_, *peer)) continue;
    const bool promotes = peer->role() == metapb::Learner;
    Need(promotes ? "promote-learner" : "demote-voter",
         "its role differs from the placement rules");
    if (promotes && region_.IsPending(PeerId(peer->id()))) {
      return Wait(absl::StrCat("learner ", peer->id(), " is catching up"), /*is_brief=*/true);
    }
    WantedPeers wanted = PeersOf(region_);
    wanted[StoreId(peer->store_id())] = RoleOf(fit);
    return Make(OperatorKind::kReplica, wanted);
  }
  return std::nullopt;
}

bool RegionRepair::GetsVoter(const RuleFit& fit) const {
  return std::any_of(fit.peers.begin(), fit.peers.end(), [&](const metapb::Peer* peer) {
    return !HasWantedRole(*fit.rule, *peer) && !IsGone(view_, region_, *peer);
  });
}

std::optional<Operator> RegionRepair::Complete(const RuleFit& fit) {
  if (fit.peers.size() >= fit.rule->count()) return std::nullopt;
  Need("make-up-replica",
       absl::StrCat("it has ", fit.peers.size(), " of ", fit.rule->count(), " replicas"));
  return Copy(fit, nullptr, OperatorKind::kReplica);
}

std::optional<Operator> RegionRepair::ReplaceGone(const RuleFit& fit) {
  // A draining replica still serves: lost replicas come first, and have their own limit.
  for (const bool drains : {false, true}) {
    if (drains && GetsVoter(fit)) break;
    for (const metapb::Peer* peer : fit.peers) {
      if (!IsGone(view_, region_, *peer) || IsDrained(view_, region_, *peer) != drains) continue;
      Need(drains ? "drain-replica" : "replace-lost-replica",
           absl::StrCat("store ", peer->store_id(), drains ? " is being removed" : " is lost"));
      if (auto op = Copy(fit, peer, drains ? OperatorKind::kRegion : OperatorKind::kReplica))
        return op;
    }
  }
  return std::nullopt;
}

void RegionRepair::AwaitFailedStore(const RuleFit& fit) {
  for (const metapb::Peer* peer : fit.peers) {
    const StoreInfo* const store = view_.Store(StoreId(peer->store_id()));
    if (postponed_ == nullptr || waits_ || store == nullptr) continue;
    if (!store->IsUnreachable(view_.now()) && !store->IsDisconnected(view_.now())) continue;
    Need("replace-lost-replica", absl::StrCat("store ", peer->store_id(), " is unreachable"));
    const std::string wait =
        absl::StrCat("PD waits for the store to return for ",
                     config::FormatDuration(store->down_after), " (schedule.max-store-down-time)");
    const ReplicaWish wish = WishFor(fit, peer);
    Wait(HasStore(wish, -1) ? wait
                            : wait + "; " + kNoStore + PickStore(view_, wish).refusals.ToString());
  }
}

// Lost ones first, then learners, then unhealthy ones, then those on the fullest stores; the leader
// only if unavoidable.
std::optional<Operator> RegionRepair::RemoveOrphan() {
  const auto rank = [this](const metapb::Peer* peer) {
    const StoreInfo* const store = view_.Store(StoreId(peer->store_id()));
    return std::tuple(peer->id() != region_.leader.id(), IsGone(view_, region_, *peer),
                      peer->role() == metapb::Learner, TroubleOf(view_, region_, *peer),
                      store == nullptr ? 0.0 : RegionScore(view_, *store));
  };
  const auto worst = std::max_element(
      fit_.orphans.begin(), fit_.orphans.end(),
      [&rank](const metapb::Peer* a, const metapb::Peer* b) { return rank(a) < rank(b); });
  if (worst == fit_.orphans.end()) return std::nullopt;
  WantedPeers wanted = PeersOf(region_);
  wanted.erase(StoreId((*worst)->store_id()));
  Need("remove-extra-replica", "no placement rule requires this replica");
  return Make(OperatorKind::kReplica, wanted);
}

std::optional<Operator> RegionRepair::RemoveDrainedLearner() {
  const auto learner = std::ranges::find_if(fit_.orphans, [this](const metapb::Peer* peer) {
    return peer->role() == metapb::Learner && IsDrained(view_, region_, *peer);
  });
  if (learner == fit_.orphans.end()) return std::nullopt;
  WantedPeers wanted = PeersOf(region_);
  wanted.erase(StoreId((*learner)->store_id()));
  Need("remove-extra-replica", "no placement rule requires this replica");
  return Make(OperatorKind::kReplica, wanted);
}

std::optional<Operator> RegionRepair::FixLeader() {
  if (!region_.HasLeader()) return std::nullopt;
  const RuleList& rules = view_.directives.rules.At(region_.start());
  const bool all_may = std::all_of(rules.begin(), rules.end(), [](const PlacementRule& rule) {
    return rule.role() == PlacementRule::VOTER || rule.role() == PlacementRule::LEARNER;
  });
  // Stores that shall not lead for other reasons are the scheduler's matter (EvictLeaders).
  const StoreInfo* const store = view_.Store(region_.leader_store());
  if (all_may || (store != nullptr && RulesLetLead(view_, region_, *store))) return std::nullopt;
  const StoreId next = PickNextLeader(view_, region_, {region_.leader_store()});
  if (next == StoreId()) return WaitSilently();
  return MakeOperator("fix-leader", OperatorKind::kLeader, region_,
                      {TransferLeader{region_.leader_store(), next}},
                      "the placement rules require the leader elsewhere");
}

std::optional<Operator> RegionRepair::KeepApart(const RuleFit& fit) {
  if (fit.rule->location_labels().empty() || fit.peers.size() < 2) return std::nullopt;
  struct Close {
    double isolation;
    bool leads;
    double emptiness;
    const metapb::Peer* peer;
  };
  std::vector<Close> close;
  for (const metapb::Peer* peer : fit.peers) {
    const StoreInfo* const store = view_.Store(StoreId(peer->store_id()));
    if (store == nullptr) return std::nullopt;
    const Peers others = Without(fit.peers, peer);
    const double isolation = IsolationFrom(*fit.rule, *store, StoresOf(view_, others));
    if (isolation < MaxIsolation(*fit.rule, others))
      close.push_back(
          {isolation, peer->id() == region_.leader.id(), -RegionScore(view_, *store), peer});
  }
  // Nearly all regions: no need to look through the stores.
  if (close.empty()) return std::nullopt;
  const Close closest = std::ranges::min(close, {}, [](const Close& one) {
    return std::tie(one.isolation, one.emptiness, one.leads);
  });
  const ReplicaWish wish = WishFor(fit, closest.peer);
  const auto is_further = [&](const auto& entry) {
    return !entry.second.IsLost(view_.now()) && IsFurther(wish, entry.second, closest.isolation);
  };
  if (std::ranges::none_of(view_.cluster.stores, is_further)) return std::nullopt;
  if (!HasStore(wish, closest.isolation)) return WaitSilently();
  Need("spread-replicas", "its replicas can be spread further apart");
  return Copy(fit, closest.peer, OperatorKind::kRegion);
}

}  // namespace

std::optional<Operator> CheckReplicas(const ScheduleView& view, const RegionInfo& region,
                                      Postponed* postponed) {
  // A region in a joint configuration is left to finish it. Without a leader, PlanPeers postpones
  // every repair.
  if (region.IsJoint()) return std::nullopt;
  return RegionRepair(view, region, postponed).Next();
}

std::optional<Operator> CheckJointState(const RegionInfo& region) {
  if (!region.HasLeader() || !region.IsJoint()) return std::nullopt;
  const auto& peers = region.meta.peers();
  const auto changes = std::count_if(peers.begin(), peers.end(), [](const metapb::Peer& peer) {
    return peer.role() == metapb::IncomingVoter || peer.role() == metapb::DemotingVoter;
  });
  return MakeOperator("leave-joint-state", OperatorKind::kReplica, region,
                      {LeaveJoint{static_cast<uint64_t>(changes)}},
                      "a membership change was left in a joint state");
}

}  // namespace flotilla::pd
