#include "pd/schedule/op_step.h"

#include <algorithm>
#include <chrono>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "common/base/units.h"

namespace flotilla::pd {
namespace {

constexpr env::Duration kFastStepTimeout = std::chrono::seconds(60);
constexpr env::Duration kSlowStepTimeout = std::chrono::minutes(10);
// Every replica of the source region is flushed, whatever else its store does.
constexpr env::Duration kMergeTimeout = std::chrono::minutes(3);
// Even a slow disk ingests a MiB within this time.
constexpr env::Duration kTimePerMib = std::chrono::seconds(6);

template <typename... Handlers>
struct Overloaded : Handlers... {
  using Handlers::operator()...;
};
// clang 14 does not find it by itself.
template <typename... Handlers>
Overloaded(Handlers...) -> Overloaded<Handlers...>;

bool HasPeer(const RegionInfo& region, StoreId store, PeerId peer) {
  const metapb::Peer* found = region.PeerOn(store);
  return found != nullptr && found->id() == peer.value();
}

bool HasRole(const RegionInfo& region, const std::vector<ChangeRoles::Member>& members,
             metapb::PeerRole role) {
  return std::all_of(members.begin(), members.end(), [&](const ChangeRoles::Member& member) {
    return HasPeer(region, member.store, member.peer) &&
           region.PeerOn(member.store)->role() == role;
  });
}

metapb::Peer MakePeer(StoreId store, PeerId id, metapb::PeerRole role) {
  metapb::Peer peer;
  peer.set_id(id.value());
  peer.set_store_id(store.value());
  peer.set_role(role);
  return peer;
}

void FillChangePeer(const metapb::Peer& peer, eraftpb::ConfChangeType type,
                    pdpb::ChangePeer* change) {
  *change->mutable_peer() = peer;
  change->set_change_type(type);
}

absl::Status CheckRolesCanChange(const ChangeRoles& step, const RegionInfo& region) {
  for (const ChangeRoles::Member& member : step.demote) {
    if (member.peer.value() == region.leader.id() && !region.IsJoint())
      return absl::FailedPreconditionError(
          absl::StrCat("peer ", member.peer.value(), " has become the leader"));
  }
  for (const auto* members : {&step.promote, &step.demote}) {
    for (const ChangeRoles::Member& member : *members) {
      if (HasPeer(region, member.store, member.peer)) continue;
      return absl::FailedPreconditionError(
          absl::StrCat("peer ", member.peer.value(), " is gone from store ", member.store.value()));
    }
  }
  return absl::OkStatus();
}

// A merge raises the version once when it is prepared, and again when it is rolled back.
absl::Status CheckMergeGoesOn(const MergeInto& step, const RegionInfo& region) {
  if (KeyRange{region.start(), region.end()} != step.range) {
    return absl::FailedPreconditionError("the region was split");
  }
  if (region.version() <= step.version + 1) return absl::OkStatus();
  return absl::FailedPreconditionError("the merge was rolled back");
}

// A neighbour that is absorbed does the work itself, and a learner that is there catches up.
bool OnlyWaits(const OpStep& step, const RegionInfo& region) {
  const auto* add = std::get_if<AddLearner>(&step);
  return std::holds_alternative<AbsorbRegion>(step) ||
         (add != nullptr && HasPeer(region, add->store, add->peer));
}

absl::Status CheckPeerMayGo(const RemovePeer& step, const RegionInfo& region) {
  if (region.leader.id() != step.peer.value()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("peer ", step.peer.value(), " has become the leader"));
}

// With several changes, each counts on entering the joint configuration and again on leaving it.
uint64_t ConfVerChange(const ChangeRoles& step, const RegionInfo& region) {
  const uint64_t whole = step.promote.size() + step.demote.size() == 1 ? 1 : 2;
  uint64_t change = 0;
  for (const ChangeRoles::Member& member : step.promote) {
    const metapb::Peer* peer = region.PeerOn(member.store);
    if (peer == nullptr || peer->role() == metapb::Learner) continue;
    change += peer->role() == metapb::IncomingVoter ? 1 : whole;
  }
  for (const ChangeRoles::Member& member : step.demote) {
    const metapb::Peer* peer = region.PeerOn(member.store);
    // It may have been removed since.
    if (peer != nullptr && peer->role() == metapb::Voter) continue;
    change += peer != nullptr && peer->role() == metapb::DemotingVoter ? 1 : whole;
  }
  return change;
}

std::string Describe(const ChangeRoles& step) {
  std::string text;
  for (const ChangeRoles::Member& member : step.promote) {
    absl::StrAppend(&text, text.empty() ? "" : ", ", "promote learner ", member.peer.value(),
                    " on store ", member.store.value());
  }
  for (const ChangeRoles::Member& member : step.demote) {
    absl::StrAppend(&text, text.empty() ? "" : ", ", "demote voter ", member.peer.value(),
                    " on store ", member.store.value());
  }
  return text;
}

}  // namespace

bool IsFinished(const OpStep& step, const RegionInfo& region) {
  return std::visit(Overloaded{
                        [&](const AddLearner& s) {
                          // The learner must have caught up before it may vote.
                          return HasPeer(region, s.store, s.peer) && !region.IsPending(s.peer);
                        },
                        [&](const PromoteLearner& s) {
                          return HasPeer(region, s.store, s.peer) &&
                                 region.PeerOn(s.store)->role() == metapb::Voter;
                        },
                        [&](const RemovePeer& s) { return !HasPeer(region, s.store, s.peer); },
                        [&](const TransferLeader& s) { return region.leader_store() == s.to; },
                        [&](const ChangeRoles& s) {
                          return HasRole(region, s.promote, metapb::Voter) &&
                                 HasRole(region, s.demote, metapb::Learner);
                        },
                        [&](const LeaveJoint&) { return !region.IsJoint(); },
                        [&](const SplitRegion& s) {
                          return std::none_of(
                              s.keys.begin(), s.keys.end(),
                              [&](const std::string& key) { return region.CanSplitAt(key); });
                        },
                        [](const MergeInto&) { return false; },
                        [&](const AbsorbRegion& s) {
                          return KeyRange{region.start(), region.end()}.ContainsRange(s.range);
                        },
                    },
                    step);
}

absl::Status CheckInProgress(const OpStep& step, const RegionInfo& region) {
  return std::visit(
      Overloaded{
          [&](const AddLearner& s) -> absl::Status {
            const metapb::Peer* peer = region.PeerOn(s.store);
            if (peer == nullptr || peer->id() == s.peer.value()) return absl::OkStatus();
            return absl::FailedPreconditionError(
                absl::StrCat("store ", s.store.value(), " has another peer already"));
          },
          [&](const PromoteLearner& s) -> absl::Status {
            return CheckRolesCanChange({.promote = {{s.store, s.peer}}, .demote = {}}, region);
          },
          [&](const RemovePeer& s) { return CheckPeerMayGo(s, region); },
          [&](const TransferLeader& s) -> absl::Status {
            const metapb::Peer* peer = region.PeerOn(s.to);
            if (peer != nullptr && peer->role() == metapb::Voter) return absl::OkStatus();
            return absl::FailedPreconditionError(
                absl::StrCat("store ", s.to.value(), " has no voter"));
          },
          [&](const ChangeRoles& s) { return CheckRolesCanChange(s, region); },
          [&](const MergeInto& s) { return CheckMergeGoesOn(s, region); },
          [&](const AbsorbRegion& s) -> absl::Status {
            if (region.version() == s.version) return absl::OkStatus();
            return absl::FailedPreconditionError("the region was split or merged with another one");
          },
          [](const auto&) { return absl::OkStatus(); },
      },
      step);
}

uint64_t ConfVerChange(const OpStep& step, const RegionInfo& region) {
  return std::visit(
      Overloaded{[&](const AddLearner& s) -> uint64_t { return HasPeer(region, s.store, s.peer); },
                 [&](const PromoteLearner& s) -> uint64_t { return IsFinished(s, region); },
                 [&](const RemovePeer& s) -> uint64_t { return IsFinished(s, region); },
                 [&](const ChangeRoles& s) { return ConfVerChange(s, region); },
                 [&](const LeaveJoint& s) { return region.IsJoint() ? 0 : s.changes; },
                 // Merges and splits change the version only.
                 [](const auto&) -> uint64_t { return 0; }},
      step);
}

bool ChangesRange(const OpStep& step) {
  return std::holds_alternative<SplitRegion>(step) || std::holds_alternative<MergeInto>(step) ||
         std::holds_alternative<AbsorbRegion>(step);
}

std::vector<StoreId> TargetsOf(const OpStep& step) {
  return std::visit(Overloaded{[](const AddLearner& s) { return std::vector{s.store}; },
                               [](const PromoteLearner& s) { return std::vector{s.store}; },
                               [](const ChangeRoles& s) {
                                 std::vector<StoreId> stores;
                                 for (const auto& member : s.promote) {
                                   stores.push_back(member.store);
                                 }
                                 return stores;
                               },
                               [](const auto&) { return std::vector<StoreId>(); }},
                    step);
}

env::Duration StepTimeout(const OpStep& step, uint64_t region_bytes) {
  if (std::holds_alternative<AddLearner>(step)) {
    return std::max<env::Duration>(kSlowStepTimeout, kTimePerMib * (region_bytes / kMiB));
  }
  const bool merges =
      std::holds_alternative<MergeInto>(step) || std::holds_alternative<AbsorbRegion>(step);
  return merges ? kMergeTimeout : kFastStepTimeout;
}

bool FillInstruction(const OpStep& step, const RegionInfo& region,
                     pdpb::RegionHeartbeatResponse* response) {
  if (OnlyWaits(step, region)) return false;
  response->set_region_id(region.meta.id());
  *response->mutable_region_epoch() = region.meta.region_epoch();
  *response->mutable_target_peer() = region.leader;
  std::visit(
      Overloaded{
          [&](const AddLearner& s) {
            FillChangePeer(MakePeer(s.store, s.peer, metapb::Learner), eraftpb::AddLearnerNode,
                           response->mutable_change_peer());
          },
          [&](const PromoteLearner& s) {
            FillChangePeer(MakePeer(s.store, s.peer, metapb::Voter), eraftpb::AddNode,
                           response->mutable_change_peer());
          },
          [&](const RemovePeer& s) {
            const metapb::Peer* peer = region.FindPeer(s.peer);
            const metapb::PeerRole role = peer == nullptr ? metapb::Voter : peer->role();
            FillChangePeer(MakePeer(s.store, s.peer, role), eraftpb::RemoveNode,
                           response->mutable_change_peer());
          },
          [&](const TransferLeader& s) {
            const metapb::Peer* peer = region.PeerOn(s.to);
            if (peer != nullptr) *response->mutable_transfer_leader()->mutable_peer() = *peer;
          },
          [&](const ChangeRoles& s) {
            pdpb::ChangePeerV2* changes = response->mutable_change_peer_v2();
            for (const auto& [store, peer] : s.promote) {
              FillChangePeer(MakePeer(store, peer, metapb::Voter), eraftpb::AddNode,
                             changes->add_changes());
            }
            for (const auto& [store, peer] : s.demote) {
              FillChangePeer(MakePeer(store, peer, metapb::Learner), eraftpb::AddLearnerNode,
                             changes->add_changes());
            }
          },
          // Without changes: leave the joint configuration.
          [&](const LeaveJoint&) { response->mutable_change_peer_v2(); },
          [&](const SplitRegion& s) {
            pdpb::SplitRegion* split = response->mutable_split_region();
            split->set_policy(pdpb::USEKEY);
            for (const std::string& key : s.keys) {
              if (region.CanSplitAt(key)) split->add_keys(key);
            }
          },
          [&](const MergeInto& s) { *response->mutable_merge()->mutable_target() = s.target; },
          [](const AbsorbRegion&) {},
      },
      step);
  return true;
}

std::string Describe(const OpStep& step) {
  return std::visit(
      Overloaded{
          [](const AddLearner& s) {
            return absl::StrCat("add learner ", s.peer.value(), " on store ", s.store.value());
          },
          [](const PromoteLearner& s) {
            return absl::StrCat("promote learner ", s.peer.value(), " on store ", s.store.value());
          },
          [](const RemovePeer& s) {
            return absl::StrCat("remove peer ", s.peer.value(), " on store ", s.store.value());
          },
          [](const TransferLeader& s) {
            return absl::StrCat("transfer leader from store ", s.from.value(), " to store ",
                                s.to.value());
          },
          [](const ChangeRoles& s) { return Describe(s); },
          [](const LeaveJoint&) { return std::string("leave the joint configuration"); },
          [](const SplitRegion& s) { return absl::StrCat("split at ", s.keys.size(), " keys"); },
          [](const MergeInto& s) { return absl::StrCat("merge into region ", s.target.id()); },
          [](const AbsorbRegion& s) { return absl::StrCat("absorb region ", s.source.value()); },
      },
      step);
}

steering::v1::Step ToProto(const OpStep& step) {
  steering::v1::Step proto;
  for (const StoreId store : TargetsOf(step)) proto.add_to_stores(store.value());
  if (std::holds_alternative<AddLearner>(step)) {
    proto.set_kind(steering::v1::Step::ADD_LEARNER);
  } else if (const auto* const transfer = std::get_if<TransferLeader>(&step)) {
    proto.set_kind(steering::v1::Step::TRANSFER_LEADER);
    proto.set_from_store(transfer->from.value());
    proto.add_to_stores(transfer->to.value());
  } else if (const auto* const remove = std::get_if<RemovePeer>(&step)) {
    proto.set_kind(steering::v1::Step::REMOVE_PEER);
    proto.set_from_store(remove->store.value());
  }
  return proto;
}

}  // namespace flotilla::pd
