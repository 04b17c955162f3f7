#include "store/peer/merge_driver.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "store/peer/region_manager.h"
#include "store/region/message_context.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

using Phase = MergeState::Phase;

// A replica that has not responded for so long may be permanently lost.
constexpr env::Duration kPresence = std::chrono::seconds(2);

absl::Status Unfit(const std::string& why) { return absl::FailedPreconditionError(why); }

// Both regions have their replicas on the same stores, so either may be given.
absl::Status CheckStores(const metapb::Region& region, const multiraft::PeerHandle& peer) {
  for (const metapb::Peer& member : region.peers()) {
    if (peer.IsAiling(StoreId(member.store_id())))
      return Unfit(absl::StrCat("store ", member.store_id(), " has stalled or gets no entries"));
  }
  return absl::OkStatus();
}

std::optional<RegionState> LoadFlushed(const engine::KvEngine& engine, RegionId region) {
  const auto data = engine.GetFlushed(engine::ColumnFamily::kMeta, RegionStateKey(region));
  CHECK_OK(data.status());
  if (!data->has_value()) return std::nullopt;
  auto state = DecodeRegionState(**data);
  CHECK_OK(state.status());
  return *std::move(state);
}

}  // namespace

absl::Status MergeDriver::CheckProposal(const Region& region, uint64_t version,
                                        std::string_view body, const FollowerWatch& followers,
                                        const multiraft::PeerHandle& peer) const {
  const auto merge = DecodeMerge(version, body);
  CHECK_OK(merge.status());
  RETURN_IF_ERROR(CheckMerge(region, *merge));
  if (merge->step != MergeStep::kPrepare) return absl::OkStatus();
  return CheckBeginning(merge->other, followers, peer);
}

absl::Status MergeDriver::CheckBeginning(const metapb::Region& target,
                                         const FollowerWatch& followers,
                                         const multiraft::PeerHandle& peer) const {
  const RegionViewPtr beside = parts_.index->Find(RegionId(target.id()));
  if (beside == nullptr) {
    return Unfit(absl::StrCat("region ", target.id(), ", the target, is not on this store"));
  }
  RETURN_IF_ERROR(beside->region.CheckEpoch(EpochOf(target)));
  RETURN_IF_ERROR(beside->region.CheckNotMerging());
  RETURN_IF_ERROR(CheckStores(target, peer));
  const env::Instant now = parts_.clock->Now();
  for (const auto& [replica, heard] : followers.heard()) {
    if (!followers.pending().contains(replica) && now - heard <= kPresence) continue;
    return Unfit(absl::StrCat("peer ", replica.value(), " of region ", self_.region_id.value(),
                              " is unreachable or far behind"));
  }
  return absl::OkStatus();
}

void MergeDriver::Note(const Region& region, PeerId leader) {
  const env::Instant now = parts_.clock->Now();
  if (region.version() != noted_.version) {
    since_ = now;
    flushed_ = false;
  }
  const Phase phase = region.merge().phase;
  if (region.version() == noted_.version && phase == noted_.phase && leader == noted_.leader) {
    return;
  }
  noted_ = {region.version(), phase, leader};
  next_word_ = next_proposal_ = now;
}

bool MergeDriver::IsTimeToSpeak() {
  const env::Instant now = parts_.clock->Now();
  if (now < next_word_) return false;
  next_word_ = now + kRepeat;
  return true;
}

bool MergeDriver::Advance(const Region& region, multiraft::PeerHandle& peer) {
  Note(region, peer.node().leader());
  if (region.merge().phase == Phase::kAccepted) {
    AdvanceTarget(region, peer);
    return true;
  }
  if (parts_.index->Find(self_.region_id) == nullptr) return !LeaveToTarget(region);
  AdvanceSource(region, peer);
  return true;
}

// --- The source ---------------------------------------------------------------------------------

void MergeDriver::AdvanceSource(const Region& region, multiraft::PeerHandle& peer) {
  const bool has_yielded = region.merge().phase == Phase::kYielded;
  if (!has_yielded && !flushed_ && IsTargetAsChosen(region)) {
    flushed_ = IsFlushed(region);
    if (!flushed_) parts_.manager->StartFlush();
    // Now there is something to report.
    if (flushed_) next_word_ = parts_.clock->Now();
  }
  if (flushed_ && leads(peer)) OnReady(self_.peer_id, region.version());
  if (IsTimeToSpeak()) {
    if (!has_yielded) {
      parts_.manager->MergeMoved(region.merge().other_id(), self_.region_id);
      if (flushed_ && !leads(peer)) TellReady(region, peer.node().leader());
    } else {
      // Every replica does, because the link between the two leaders may be cut.
      parts_.manager->TellYielded(region);
    }
  }
  if (has_yielded || !leads(peer)) return;
  if (AllReady(region) && IsAccepted(region)) {
    Propose(MergeStep::kYield, region, region.merge().other, peer);
  } else if (HasTargetMovedOn(region) || !CheckStores(region.meta(), peer).ok() ||
             parts_.clock->Now() - since_ > **parts_.timeout) {
    Propose(MergeStep::kCancel, region, region.merge().other, peer);
  }
}

bool MergeDriver::IsTargetAsChosen(const Region& region) const {
  const RegionViewPtr target = parts_.index->Find(region.merge().other_id());
  return target != nullptr && target->region.epoch() == EpochOf(region.merge().other);
}

// The target's state too: while this store is a member of it, it can continue by its log only from
// the point where it was chosen, where the source's keys are on the same store.
bool MergeDriver::IsFlushed(const Region& region) const {
  const auto source = LoadFlushed(*parts_.engine, self_.region_id);
  const auto target = LoadFlushed(*parts_.engine, region.merge().other_id());
  return source.has_value() && source->merge.IsSource() &&
         EpochOf(source->region) == region.epoch() && target.has_value() &&
         EpochOf(target->region) == EpochOf(region.merge().other);
}

void MergeDriver::TellReady(const Region& region, PeerId leader) const {
  const metapb::Peer* to = region.FindPeer(leader);
  if (to == nullptr) return;
  parts_.manager->SendToStore(MakeWord(self_, leader, StoreId(to->store_id()), region.epoch(),
                                       MergeReady{region.version()}));
}

void MergeDriver::OnReady(PeerId replica, uint64_t version) {
  if (version < ready_version_) return;
  if (version > ready_version_) ready_.clear();
  ready_version_ = version;
  ready_.insert(replica);
}

bool MergeDriver::AllReady(const Region& region) const {
  if (ready_version_ != region.version()) return false;
  const auto& peers = region.meta().peers();
  return std::all_of(peers.begin(), peers.end(), [this](const metapb::Peer& peer) {
    return ready_.contains(PeerId(peer.id()));
  });
}

// Judges by what the target's peer here has applied. An acceptance lasts until the source decides,
// and the source is deciding now.
bool MergeDriver::IsAccepted(const Region& region) const {
  const RegionViewPtr target = parts_.index->Find(region.merge().other_id());
  if (target == nullptr) return false;
  const MergeState& merge = target->region.merge();
  return merge.phase == Phase::kAccepted && merge.other_id() == region.id() &&
         EpochOf(merge.other) == region.epoch();
}

bool MergeDriver::HasTargetMovedOn(const Region& region) const {
  const RegionViewPtr target = parts_.index->Find(region.merge().other_id());
  if (target == nullptr) return false;
  const net::Epoch now = target->region.epoch();
  const net::Epoch then = EpochOf(region.merge().other);
  return now.version > then.version || now.conf_ver > then.conf_ver;
}

bool MergeDriver::WaitsForTarget(const Region& region) const {
  if (!region.merge().IsSource()) return false;
  const RegionViewPtr target = parts_.index->Find(region.merge().other_id());
  if (target != nullptr && region.MayBeTakenInBy(target->region)) return true;
  // In this order: where the target has just absorbed the range, this region left the index with
  // that.
  return parts_.index->Find(self_.region_id) == nullptr;
}

bool MergeDriver::LeaveToTarget(const Region& region) {
  const auto durable = IsTakenIn(*parts_.engine, self_.region_id, /*flushed=*/true);
  CHECK_OK(durable.status());
  if (!*durable) {
    parts_.manager->StartFlush();
    return false;
  }
  parts_.manager->BurySource(region, self_.peer_id);
  return true;
}

// --- The target ---------------------------------------------------------------------------------

void MergeDriver::MaybeAccept(const Region& region, RegionId source, multiraft::PeerHandle& peer) {
  if (!leads(peer) || region.merge().any()) return;
  const RegionViewPtr beside = parts_.index->Find(source);
  if (beside == nullptr || !beside->region.MergesInto(region.id()) ||
      EpochOf(beside->region.merge().other) != region.epoch()) {
    return;
  }
  Note(region, self_.peer_id);
  Propose(MergeStep::kAccept, region, beside->region.meta(), peer);
}

void MergeDriver::AdvanceTarget(const Region& region, multiraft::PeerHandle& peer) {
  if (leads(peer) && HasSourceComeBack(region)) {
    Propose(MergeStep::kCancel, region, region.merge().other, peer);
  }
}

// A source that has yielded stays as it is, and so does one that may still do so. Its peer here
// would not have been removed either.
bool MergeDriver::HasSourceComeBack(const Region& region) const {
  const Region source(region.merge().other);
  const RegionViewPtr beside = parts_.index->Find(source.id());
  if (beside != nullptr) return beside->region.version() > source.version();
  const metapb::Peer* peer = source.FindPeerOn(self_.store_id);
  return peer != nullptr && parts_.manager->IsTombstone(source.id(), PeerId(peer->id()));
}

void MergeDriver::OnYielded(const Region& region, const metapb::Region& source,
                            multiraft::PeerHandle& peer) {
  const MergeState& merge = region.merge();
  if (!leads(peer) || merge.phase != Phase::kAccepted || merge.other.id() != source.id() ||
      EpochOf(merge.other) != EpochOf(source)) {
    return;
  }
  Propose(MergeStep::kCommit, region, merge.other, peer);
}

void MergeDriver::Propose(MergeStep step, const Region& region, const metapb::Region& other,
                          multiraft::PeerHandle& peer) {
  const env::Instant now = parts_.clock->Now();
  if (now < next_proposal_) return;
  next_proposal_ = now + kRepeat;
  multiraft::Proposal proposal;
  proposal.command = EncodeMerge({step, region.epoch(), other});
  proposal.own_entry = true;
  proposal.epoch_version = region.version();
  proposal.deadline = now + multiraft::kOwnProposalTimeout;
  proposal.callback = [id = self_.region_id, step,
                       other = other.id()](absl::StatusOr<multiraft::Applied> applied) {
    if (applied.ok()) return;
    LOG_INFO("region {}: step {} of the merge with region {} failed: {}", id,
             static_cast<int>(step), other, applied.status().ToString());
  };
  peer.Propose(std::move(proposal));
}

}  // namespace flotilla::store
