#include "store/peer/region_peer.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/engine/read_attempt.h"
#include "common/errors/region_error.h"
#include "common/pdclient/quarantine.h"
#include "store/format/command.h"
#include "store/operation/conf_change.h"
#include "store/operation/fence.h"
#include "store/operation/merge.h"
#include "store/operation/quarantine.h"
#include "store/operation/split.h"
#include "store/peer/region_manager.h"
#include "store/region/message_context.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

// Messages that reach peers which do not exist yet: votes, and heartbeats to those that hold
// nothing beyond a new region's start.
bool MayReachNobody(const raft::MessageBody& body) {
  if (std::holds_alternative<raft::VoteRequest>(body)) return true;
  const auto* heartbeat = std::get_if<raft::Heartbeat>(&body);
  return heartbeat != nullptr && heartbeat->commit <= kInitialPosition.index;
}

}  // namespace

RegionPeer::RegionPeer(PeerIdentity self, RegionViewPtr view,
                       std::shared_ptr<PublishedPeer> published,
                       const RegionPeerEnvironment& environment)
    : self_(self),
      env_(environment),
      published_(std::move(published)),
      snapshots_(self, env_.index, env_.snapshots),
      merge_(self, {.engine = env_.engine,
                    .clock = env_.clock,
                    .manager = env_.manager,
                    .index = env_.index,
                    .timeout = &env_.config.merge_timeout}),
      growth_({.bytes = *env_.config.check_after_bytes, .keys = *env_.config.check_after_keys}) {
  if (view != nullptr) Publish(view->region);
}

void RegionPeer::Publish(Region region) {
  const metapb::Peer* self = region.FindPeer(self_.peer_id);
  CHECK(self != nullptr) << "region " << self_.region_id << " without peer " << self_.peer_id;
  addresses_ = region.addresses();
  range_hint_ = EncodeContext(RangeHint{region.range()});
  metapb::Peer copy = *self;
  view_ = std::make_shared<const RegionView>(
      RegionView{std::move(region), std::move(copy), published_});
}

void RegionPeer::OnStart(multiraft::PeerHandle* handle) {
  handle_ = handle;
  replay_end_ = handle->node().commit();
  now_ = leaderless_.since = env_.clock->Now();
  published_->term = handle->node().term().value();
}

// --- Proposals ----------------------------------------------------------------------------------

absl::Status RegionPeer::CheckProposal(const multiraft::Proposal& proposal) {
  if (view_ == nullptr) return errors::RegionNotInitialized(self_.region_id);
  const Region& region = view_->region;
  // What a quarantined leader proposes may derive from its data.
  if (region.has_quarantined() && !DecidesQuarantine(proposal.command)) [[unlikely]]
    RETURN_IF_ERROR(CheckNotQuarantined(*view_));
  if (proposal.conf_change.has_value()) {
    return ChangeMembers(region, *proposal.conf_change).status();
  }
  if (proposal.epoch_version != region.version()) {
    return errors::EpochNotMatch(
        absl::StrCat("region ", region.id().value(), " is at version ", region.version(),
                     ", the request at ", proposal.epoch_version),
        env_.index->WithSiblings(*view_));
  }
  std::string_view command = proposal.command;
  const auto header = TakeCommandHeader(command);
  CHECK_OK(header.status());
  if (header->kind == CommandKind::kMerge) {
    if (handle_->hibernated()) HearMembers();
    return merge_.CheckProposal(region, header->version, command, followers_, *handle_);
  }
  if (region.is_merge_source()) return region.CheckNotMerging();
  // The disk may have filled up since the write was accepted.
  if (proposal.adds_data) return env_.room->CheckGrowth(region);
  if (proposal.uses_reserve) return env_.room->TakeReserve(command.size());
  if (header->kind != CommandKind::kSplit) [[likely]]
    return absl::OkStatus();
  const auto split = DecodeSplit(header->version, command);
  CHECK_OK(split.status());
  return CheckSplit(region, *split);
}

bool RegionPeer::IsRoutine(std::string_view command, DiskRoom& room) {
  return !command.starts_with(static_cast<char>(CommandKind::kSplit)) &&
         !command.starts_with(static_cast<char>(CommandKind::kMerge)) && room.AcceptsAll();
}

absl::Status RegionPeer::NotLeader(PeerId leader) const {
  if (view_ == nullptr) return errors::RegionNotInitialized(self_.region_id);
  return errors::NotLeader(self_.region_id, view_->region.FindPeer(leader));
}

bool RegionPeer::MayLead() const { return !env_.manager->is_leaving() && !MustYield(); }

// --- Messages -----------------------------------------------------------------------------------

bool RegionPeer::AcceptMessage(const net::Envelope& envelope) {
  if (destroying_) return false;
  const raft::Message& message = envelope.message;
  if (message.to != self_.peer_id) {
    // The region has a later peer on this store, so this one was removed without notice.
    if (message.to > self_.peer_id && envelope.epoch.conf_ver > conf_ver() && !is_replaying()) {
      LOG_INFO("region {} peer {}: replaced by peer {}", self_.region_id, self_.peer_id,
               message.to);
      destroying_ = true;
      if (view_ == nullptr) {
        metapb::Region unknown;
        unknown.set_id(self_.region_id.value());
        env_.manager->DestroyUninitialized(unknown, self_.peer_id);
      } else {
        env_.manager->DestroyPeer(view_->region, self_.peer_id, std::nullopt);
      }
    }
    return false;
  }
  if (view_ != nullptr && addresses_.StoreOf(message.from) == StoreId()) {
    if (envelope.epoch.conf_ver < conf_ver()) {
      // A peer that was removed without notice.
      TellRemoved(envelope.from_store, message.from);
      return false;
    }
    learnt_stores_[message.from] = envelope.from_store;
  } else if (view_ == nullptr) {
    learnt_stores_[message.from] = envelope.from_store;
    addresses_.epoch.conf_ver = std::max(conf_ver(), envelope.epoch.conf_ver);
  }
  // During hibernation, HearMembers does both.
  if (!handle_->hibernated()) {
    if (leads()) followers_.Heard(message.from, now_);
    // A learner's Raft node never clears its leader, because it never campaigns.
    if (multiraft::IsFromLeader(message.body)) SawLeader(now_);
  }
  env_.room->Heard(envelope.from_store, envelope.disk_full);
  return !env_.room->Drops(message.body, view_ == nullptr ? nullptr : &view_->region);
}

bool RegionPeer::AddressMessage(net::Envelope& envelope) {
  const PeerId to = envelope.message.to;
  envelope.to_store = addresses_.StoreOf(to);
  if (envelope.to_store == StoreId()) {
    const auto learnt = learnt_stores_.find(to);
    if (learnt == learnt_stores_.end()) return false;
    envelope.to_store = learnt->second;
  }
  envelope.disk_full = env_.room->IsFull();
  envelope.epoch = addresses_.epoch;
  if (MayReachNobody(envelope.message.body)) envelope.context = range_hint_;
  return true;
}

// --- Snapshots ----------------------------------------------------------------------------------

absl::StatusOr<raft::Snapshot> RegionPeer::SnapshotFor(PeerId, Index min_index) {
  if (view_ != nullptr && IsQuarantined(view_->self)) {
    return absl::UnavailableError("the replica is quarantined");
  }
  return snapshots_.ToSend(min_index);
}

bool RegionPeer::SendSnapshot(net::Envelope& envelope) {
  env_.snapshots->Send(std::move(envelope));
  return true;
}

absl::Status RegionPeer::CheckSnapshot(const raft::Snapshot& snapshot) {
  if (destroying_) return absl::UnavailableError("the peer is being removed");
  return snapshots_.Check(snapshot, view_ == nullptr ? nullptr : &view_->region);
}

std::vector<std::pair<std::string, std::string>> RegionPeer::SnapshotRecords(
    const raft::Snapshot& snapshot) {
  return snapshots_.OnTaken(snapshot);
}

void RegionPeer::OnInstalled(const Region& region, Index at) {
  LOG_INFO("region {} peer {}: installed a snapshot at version {}", self_.region_id, self_.peer_id,
           region.version());
  PublishJoined(region);
  learnt_stores_.clear();
  snapshots_.OnInstalled(at, *handle_);  // The installer has flushed.
}

bool RegionPeer::OutlivesSnapshots(std::string_view command) const {
  const auto header = TakeCommandHeader(command);
  return header.ok() && header->kind == CommandKind::kSplit;
}

Index RegionPeer::FlushedApplied() const {
  const auto applied = LoadFlushedApplied(*env_.engine, self_.region_id);
  CHECK_OK(applied.status());
  return applied->index;
}

// --- What happened ------------------------------------------------------------------------------

void RegionPeer::OnRoleChange(const raft::SoftState& state, Term term) {
  const bool led = leads();
  const bool is_new_term = term != term_;
  if (state.role != role_ || is_new_term) published_->ready_term = 0;
  role_ = state.role;
  term_ = term;
  published_->ShowLeader(state.leader, term, leads());
  if (leads() != led || is_new_term) env_.index->NoteChange(self_.region_id);
  if (state.leader != PeerId()) SawLeader(env_.clock->Now());
  if (leads() != led) followers_.Clear();
  inspection_.is_needed = true;
  // Traffic from before the election does not count for this leader.
  if (leads() && !led) report_.traffic = MarkTraffic(published_->traffic, *env_.clock);
  if (leads()) ReportLeadership();
}

void RegionPeer::OnLeaderReady(Term term) {
  published_->ready_term = term.value();
  ReportLeadership();
}

void RegionPeer::ReportLeadership() {
  // A peer can be elected before its first snapshot is installed.
  if (view_ == nullptr) return;
  // PD moves regions without data in bulk, so the first report has a size too.
  if (published_->approximate_bytes.load() == 0) {
    // A raft worker must not wait for the disk. A table whose index is not in memory counts in
    // full, and one that is not open may be left out.
    const engine::ReadAttempt attempt(engine::ReadAttempt::Reach::kMemory);
    const uint64_t bytes = env_.engine->ApproximateBytes(view_->region.range());
    published_->approximate_bytes = bytes;
    growth_.OnEstimated(bytes, published_->traffic);
  }
  Report();
}

void RegionPeer::OnApplied(std::unique_ptr<multiraft::AppliedEffect> effect) {
  if (destroying_) return OnAppliedLate(*effect);
  if (const auto* split = dynamic_cast<const SplitEffect*>(effect.get())) {
    const RegionViewPtr before = view_;
    Publish(split->outcome.parent);
    snapshots_.RaiseFloor(handle_->node().commit());
    env_.manager->OnSplitApplied(*split, *before, leads());
    if (leads()) {
      // The children wait until the followers know of the commit. This entry tells them again.
      multiraft::Proposal nothing;
      nothing.command = WriteCommand(view_->region.version(), 0).Take();
      nothing.epoch_version = view_->region.version();
      nothing.callback = [](absl::StatusOr<multiraft::Applied>) {};
      handle_->Propose(std::move(nothing));
      Report();
      // It may still be too large: a split makes only so many regions.
      Measure();
    }
  } else if (const auto* merge = dynamic_cast<const MergeEffect*>(effect.get())) {
    OnMergeStep(*merge);
  } else if (const auto* change = dynamic_cast<const ConfChangeEffect*>(effect.get())) {
    OnMembersChanged(*change);
  } else if (const auto* fence = dynamic_cast<const FenceEffect*>(effect.get())) {
    Publish(fence->region);
    snapshots_.RaiseFloor(handle_->node().commit());
    env_.index->Put({view_});
    Report();
  } else if (const auto* installed = dynamic_cast<const SnapshotInstalledEffect*>(effect.get())) {
    OnInstalled(installed->region, installed->at);
  } else {
    CHECK(false) << "region " << self_.region_id << " got an effect of an unknown kind";
  }
}

void RegionPeer::OnMergeStep(const MergeEffect& effect) {
  LOG_INFO("region {}: step {} of the merge with region {} at version {}", self_.region_id,
           static_cast<int>(effect.step), effect.other, effect.region.version());
  const bool is_new = effect.region.version() != view_->region.version();
  if (effect.step == MergeStep::kCommit) {
    PublishJoined(effect.region);
    if (leads()) Measure();
  } else {
    Publish(effect.region);
    // A source whose range the target has already is not in the index, and stays out of it.
    if (env_.index->Update(view_)) env_.manager->MergeMoved(effect.other, self_.region_id);
  }
  if (is_new) {
    snapshots_.RaiseFloor(handle_->node().commit());
    Report();
  }
  AdvanceMerge();
}

void RegionPeer::PublishJoined(const Region& region) {
  Publish(region);
  for (const RegionViewPtr& source : env_.index->PutJoined(view_)) {
    published_->approximate_bytes += source->peer->approximate_bytes.load();
    published_->approximate_keys += source->peer->approximate_keys.load();
    published_->expiry.swept_ms = 0;  // Nothing is known of the keys that came.
    env_.manager->MergeMoved(source->region.id(), self_.region_id);
  }
}

void RegionPeer::AdvanceMerge() {
  if (destroying_ || view_ == nullptr || !view_->region.merge().any()) return;
  destroying_ = !merge_.Advance(view_->region, *handle_);
}

void RegionPeer::OnMergeMoved(RegionId by) {
  if (destroying_ || view_ == nullptr) return;
  AdvanceMerge();
  merge_.MaybeAccept(view_->region, by, *handle_);
}

// The peer is being removed, but entries committed before are still applied. Splits and merges
// among them affect other regions. A split's children are on this store from then on, independent
// of their parent, and the source of a merge no longer exists: its keys belong to the target.
//  1. The peer falls behind, and then receives a split and a notice of its removal.
//  2. The notice is first; the split is applied while the peer is being stopped: the child's state
//     and position are in the data, and its data are those of the parent's range.
//  3. If the child were not created now, the next start would create it over what is left there.
void RegionPeer::OnAppliedLate(const multiraft::AppliedEffect& effect) {
  if (const auto* installed = dynamic_cast<const SnapshotInstalledEffect*>(&effect)) {
    view_ == nullptr ? Publish(installed->region) : PublishJoined(installed->region);
  } else if (const auto* merge = dynamic_cast<const MergeEffect*>(&effect)) {
    merge->step == MergeStep::kCommit ? PublishJoined(merge->region) : Publish(merge->region);
  } else if (const auto* split = dynamic_cast<const SplitEffect*>(&effect)) {
    const RegionViewPtr before = view_;
    Publish(split->outcome.parent);
    env_.manager->OnSplitApplied(*split, *before, /*is_leader=*/false);
  }
}

void RegionPeer::OnMembersChanged(const ConfChangeEffect& change) {
  const Region before = view_->region;
  const Region& after = change.region;
  LOG_INFO("region {}: members changed, conf_ver {}, {} peers", self_.region_id,
           after.epoch().conf_ver, after.meta().peers_size());
  if (change.self_removed) {
    destroying_ = true;
    env_.manager->DestroyPeer(after, self_.peer_id, change.at);
    return;
  }
  Publish(after);
  for (const metapb::Peer& peer : before.meta().peers()) {
    const PeerId id(peer.id());
    if (after.FindPeer(id) != nullptr) continue;
    // Messages sent to it before the change still need its address.
    learnt_stores_[id] = StoreId(peer.store_id());
    // It may be cut off from the entry that removes it, and a learner never asks for votes.
    if (leads()) TellRemoved(StoreId(peer.store_id()), id);
  }
  snapshots_.RaiseFloor(handle_->node().commit());
  env_.index->Put({view_});
  Report();
}

// The notified peer destroys itself, and votes no more. So this peer must still know the reported
// members after a restart: the commit index that covers the change was submitted to the log writer
// before the change was applied, and the notice is sent after it.
void RegionPeer::TellRemoved(StoreId store, PeerId removed) {
  handle_->PutRecords({}, [manager = env_.manager, store, region = view_->region.meta(), removed] {
    manager->TellRemoved(store, region, removed);
  });
}

void RegionPeer::OnConfChanged(const raft::ConfState&) {}

void RegionPeer::OnRemovedNotice(const metapb::Region& region, PeerId removed) {
  if (destroying_ || removed != self_.peer_id || is_replaying()) return;
  const Region newer(region);
  if (newer.epoch().conf_ver <= conf_ver() || newer.FindPeer(self_.peer_id) != nullptr) return;
  // The sender has applied the merge, but this store has not yet: the target's peer would not find
  // the keys.
  if (IsBuriedSource(region) && view_ != nullptr && merge_.WaitsForTarget(view_->region)) return;
  LOG_INFO("region {} peer {}: removed at conf_ver {} (notified by another store)", self_.region_id,
           self_.peer_id, newer.epoch().conf_ver);
  destroying_ = true;
  if (view_ == nullptr) {
    env_.manager->DestroyUninitialized(region, self_.peer_id);
    return;
  }
  published_->Unpublish();
  env_.manager->DestroyPeer(view_->region, self_.peer_id, std::nullopt);
}

void RegionPeer::OnMembershipQuestion(PeerId peer, StoreId store) {
  if (view_ == nullptr || view_->region.FindPeer(peer) != nullptr) return;
  TellRemoved(store, peer);
}

void RegionPeer::OnStop() {
  published_->leader = 0;
  published_->ready_term = 0;
  if (leads()) env_.index->NoteChange(self_.region_id);
  // A destroyed peer keeps its range until its data are deleted.
  if (!destroying_) snapshots_.OnStop();
}

}  // namespace flotilla::store
