#include "store/quorum_loss/revival.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/multiraft/command_frame.h"
#include "common/pdclient/majority.h"
#include "store/operation/conf_change.h"
#include "store/operation/erase.h"

namespace flotilla::store {
namespace {

using StepType = raft::ConfChangeStep::Type;

constexpr uint64_t kPageBytes = 1 << 20;
// The lost stores may have run on for a while in isolation, and have elected leaders in later
// terms. If one of them returns, its terms must be outdated.
constexpr uint64_t kTermLeap = 1000;

bool Removes(const raft::Entry& entry, PeerId peer) {
  if (entry.type != raft::EntryType::kConfChange) return false;
  const auto change = raft::DecodeConfChange(entry.data.view());
  CHECK_OK(change.status());
  return std::any_of(change->steps.begin(), change->steps.end(), [peer](const auto& step) {
    return step.type == StepType::kRemove && step.peer == peer;
  });
}

// Changes the region's metadata step by step.
class Forcing {
 public:
  Forcing(const Region& region, const RevivalOrder& order) : meta_(region.meta()) {
    const KeyRange range = region.Clip(order.range);
    meta_.set_start_key(range.start);
    meta_.set_end_key(range.end);
    metapb::RegionEpoch& epoch = *meta_.mutable_region_epoch();
    epoch.set_version(std::max(region.version(), order.known_epoch.version) + 1);
    epoch.set_conf_ver(std::max(region.epoch().conf_ver, order.known_epoch.conf_ver));
  }

  void Promote(PeerId peer) {
    for (metapb::Peer& member : *meta_.mutable_peers()) {
      if (member.id() == peer.value()) member.set_role(metapb::Voter);
    }
    Add({StepType::kAddVoter, peer});
  }
  void Remove(PeerId peer) {
    auto& peers = *meta_.mutable_peers();
    peers.erase(
        std::remove_if(peers.begin(), peers.end(),
                       [peer](const metapb::Peer& member) { return member.id() == peer.value(); }),
        peers.end());
    Add({StepType::kRemove, peer});
  }
  std::vector<raft::ConfChange> Take() { return std::move(changes_); }

 private:
  void Add(const raft::ConfChangeStep& step) {
    metapb::RegionEpoch& epoch = *meta_.mutable_region_epoch();
    epoch.set_conf_ver(epoch.conf_ver() + 1);
    changes_.push_back(MakeForcedChange(step, meta_));
  }

  metapb::Region meta_;
  std::vector<raft::ConfChange> changes_;
};

// Either step may be the last, because the log may itself remove the lost stores. So both end with
// this entry, which every leader applies before it serves a read. It commits the whole log.
void AppendLoss(const RevivalOrder& order, Term term, Index last, raftlog::LogChange& change) {
  multiraft::CommandFrameBuilder frame;
  frame.Add(EncodeRecordLoss(order.range, order.lost_at));
  change.entries.push_back({term, last + 1, raft::EntryType::kNormal, frame.Take()});
  change.hard_state = {term, order.peer_id, last + 1};
}

}  // namespace

bool HasMajorityWithout(const Region& region, const std::set<StoreId>& lost) {
  return HasMajority(region.meta(), [&](const metapb::Peer& peer) {
    return !lost.contains(StoreId(peer.store_id()));
  });
}

absl::StatusOr<std::optional<Index>> FindOwnRemoval(const raftlog::LogEngine& log,
                                                    RegionId region_id, PeerId self, Index applied,
                                                    Index last) {
  for (Index low = applied + 1; low <= last;) {
    ASSIGN_OR_RETURN(const auto page, log.Entries(region_id, low, last + 1, kPageBytes));
    for (const raft::Entry& entry : page) {
      if (Removes(entry, self)) return entry.index;
    }
    low += page.size();
  }
  return std::nullopt;
}

std::vector<raft::ConfChange> ForcedChanges(const Region& region, const RevivalOrder& order) {
  if (region.InJointState()) {
    const raft::ConfChange leave;
    const auto left = ChangeMembers(region, leave);
    CHECK_OK(left.status());
    std::vector<raft::ConfChange> changes = ForcedChanges(*left, order);
    changes.insert(changes.begin(), leave);
    return changes;
  }
  const metapb::Peer* const self = region.FindPeer(order.peer_id);
  CHECK(self != nullptr) << "region " << region.id() << " without peer " << order.peer_id;
  Forcing forcing(region, order);
  // First, because there must always be a voter.
  if (self->role() == metapb::Learner) forcing.Promote(order.peer_id);
  for (const metapb::Peer& peer : region.meta().peers()) {
    if (order.lost.contains(StoreId(peer.store_id()))) forcing.Remove(PeerId(peer.id()));
  }
  return forcing.Take();
}

absl::StatusOr<raftlog::LogChange> NextLogChange(const RevivalOrder& order,
                                                 const PersistedRegion& data,
                                                 const raftlog::LogEngine& log) {
  ASSIGN_OR_RETURN(const raftlog::GroupState state, log.Load(order.region_id));
  const Term later(std::max(state.hard_state.term, order.known_term).value() + kTermLeap);
  raftlog::LogChange change;
  change.region_id = order.region_id;
  if (data.applied.index < state.last.index) {
    ASSIGN_OR_RETURN(const auto removal, FindOwnRemoval(log, order.region_id, order.peer_id,
                                                        data.applied.index, state.last.index));
    if (removal.has_value()) {
      change.entries.push_back({later, *removal, raft::EntryType::kNormal, {}});
    }
    AppendLoss(order, later, removal.value_or(state.last.index), change);
    return change;
  }
  Index index = state.last.index;
  for (const raft::ConfChange& forced :
       ForcedChanges(Region(data.state.region, data.state.merge), order)) {
    ++index;
    change.entries.push_back(
        {later, index, raft::EntryType::kConfChange, raft::EncodeConfChange(forced)});
  }
  AppendLoss(order, later, index, change);
  return change;
}

}  // namespace flotilla::store
