#include "store/peer/region_manager.h"

#include <utility>
#include <variant>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/errors/region_error.h"
#include "store/operation/merge.h"
#include "store/region/message_context.h"
#include "store/region/region_storage.h"

namespace flotilla::store {
namespace {

constexpr uint64_t kBusyBackoffMs = 100;
// The minimum time between two flushes for merges, so that one flush can serve several.
constexpr env::Duration kFlushInterval = std::chrono::milliseconds(500);

RegionPeer& PeerOf(multiraft::PeerDelegate& delegate) {
  return static_cast<RegionPeer&>(delegate);  // This tenant makes no others.
}

RegionViewPtr ViewOf(const PersistedRegion& persisted) {
  Region region(persisted.state.region, persisted.state.merge);
  const metapb::Peer* self = region.FindPeer(persisted.state.peer_id);
  CHECK(self != nullptr) << "region " << region.id() << " without its own peer";
  metapb::Peer copy = *self;
  auto published = std::make_shared<PublishedPeer>();
  published->Publish(region.served_version());
  return std::make_shared<const RegionView>(
      RegionView{std::move(region), std::move(copy), std::move(published)});
}

}  // namespace

RegionManager::RegionManager(const RegionManagerDependencies& dependencies,
                             const RegionPeerConfig& config)
    : deps_(dependencies),
      peer_environment_{.config = config,
                        .engine = deps_.engine,
                        .clock = deps_.clock,
                        .pd = deps_.pd,
                        .index = deps_.index,
                        .manager = this,
                        .snapshots = deps_.snapshots,
                        .room = deps_.room,
                        .members = deps_.members} {}

void RegionManager::Connect(multiraft::Host* host, SplitChecker* split_checker,
                            LoadSplitter* load) {
  host_ = host;
  peer_environment_.split_checker = split_checker;
  peer_environment_.load = load;
}

void RegionManager::Start(const std::vector<PersistedRegion>& regions,
                          std::vector<RegionState> tombstones) {
  std::vector<std::pair<RegionViewPtr, raft::EntryId>> started;
  {
    MutexLock lock(mutex_);
    for (RegionState& tombstone : tombstones) {
      const RegionId id(tombstone.region.id());
      tombstones_.insert_or_assign(id, std::move(tombstone));
    }
    for (const PersistedRegion& persisted : regions) {
      groups_[RegionId(persisted.state.region.id())] = {persisted.state.peer_id, Life::kRunning};
      started.emplace_back(ViewOf(persisted), persisted.applied);
    }
  }
  for (const auto& [view, applied] : started) {
    deps_.index->Put({view});
    AddGroup(view, applied, /*campaign=*/false);
  }
}

void RegionManager::AddGroup(const RegionViewPtr& view, raft::EntryId applied, bool campaign) {
  const PeerIdentity self{view->region.id(), PeerId(view->self.id()), deps_.store_id};
  multiraft::GroupSpec spec;
  spec.region_id = self.region_id;
  spec.peer_id = self.peer_id;
  spec.conf_state = view->region.conf_state();
  spec.applied = applied;
  // A crash may have taken the log of a region whose state was flushed, or the other way round.
  spec.init_log_if_absent = applied == kInitialPosition;
  spec.campaign_at_start = campaign;
  spec.lease = std::shared_ptr<multiraft::LeaderLease>(view->peer, &view->peer->lease);
  spec.shown_log = std::shared_ptr<multiraft::ShownLog>(view->peer, &view->peer->log);
  spec.delegate = std::make_unique<RegionPeer>(self, view, view->peer, peer_environment_);
  spec.state_machine = MakeStateMachine(self, view->region, view->peer);
  host_->AddGroup(std::move(spec));
}

std::unique_ptr<multiraft::StateMachine> RegionManager::MakeStateMachine(
    const PeerIdentity& self, std::optional<Region> region,
    std::shared_ptr<PublishedPeer> published) const {
  if (deps_.codec != nullptr) published->expiry.raw_keys = deps_.codec->RawPartOf({});
  auto machine = std::make_unique<RegionStateMachine>(
      self, std::move(region), deps_.engine, deps_.snapshots, deps_.hashes, std::move(published));
  machine->SetSafePoints(safe_points_);
  machine->SetCodec(deps_.codec);
  return machine;
}

void RegionManager::AddUninitialized(RegionId region_id, PeerId peer) {
  const PeerIdentity self{region_id, peer, deps_.store_id};
  auto published = std::make_shared<PublishedPeer>();
  multiraft::GroupSpec spec;
  spec.region_id = region_id;
  spec.peer_id = peer;
  spec.lease = std::shared_ptr<multiraft::LeaderLease>(published, &published->lease);
  spec.shown_log = std::shared_ptr<multiraft::ShownLog>(published, &published->log);
  spec.delegate = std::make_unique<RegionPeer>(self, nullptr, published, peer_environment_);
  spec.state_machine = MakeStateMachine(self, std::nullopt, published);
  host_->AddGroup(std::move(spec));
}

// --- Messages -----------------------------------------------------------------------------------

void RegionManager::OnEnvelope(net::Envelope envelope) {
  if (envelope.context.empty() || net::IsFrame(envelope) || net::IsProbe(envelope)) [[likely]]
    return host_->Step(std::move(envelope));
  auto context = DecodeContext(envelope.context.view());
  if (!context.ok()) return;
  const RegionId region_id = envelope.region_id;
  if (auto* notice = std::get_if<RemovedNotice>(&*context)) {
    host_->WithPeer(region_id, [notice = std::move(*notice)](multiraft::PeerDelegate& delegate,
                                                             multiraft::PeerHandle&) {
      PeerOf(delegate).OnRemovedNotice(notice.region, notice.removed);
    });
  } else if (const auto* report = std::get_if<HashReport>(&*context)) {
    if (on_hash_report_) on_hash_report_(region_id, envelope.message.from, *report);
  } else if (const auto* ready = std::get_if<MergeReady>(&*context)) {
    host_->WithPeer(region_id, [replica = envelope.message.from, version = ready->version](
                                   multiraft::PeerDelegate& delegate, multiraft::PeerHandle&) {
      PeerOf(delegate).OnMergeReady(replica, version);
    });
  } else if (auto* yielded = std::get_if<MergeYielded>(&*context)) {
    OnYielded(region_id, std::move(yielded->source));
  } else if (std::holds_alternative<MembershipQuestion>(*context)) {
    bool known = false;
    {
      MutexLock lock(mutex_);
      known = groups_.contains(region_id);
    }
    if (!known) return OnMessageToUnknownGroup(std::move(envelope));
    host_->WithPeer(region_id, [peer = envelope.message.from, store = envelope.from_store](
                                   multiraft::PeerDelegate& delegate, multiraft::PeerHandle&) {
      PeerOf(delegate).OnMembershipQuestion(peer, store);
    });
  } else {
    host_->Step(std::move(envelope));
  }
}

void RegionManager::OnMessageToUnknownGroup(net::Envelope envelope) {
  const auto context = DecodeContext(envelope.context.view());
  if (!context.ok()) return;
  const RegionId region_id = envelope.region_id;
  const PeerId to = envelope.message.to;
  const auto* hint = std::get_if<RangeHint>(&*context);
  const bool range_taken = hint != nullptr && (!deps_.index->Overlapping(hint->range, 1).empty() ||
                                               orphaned_logs_.Blocks(region_id));
  std::optional<RegionState> tombstone;
  UnknownRegionAction action = UnknownRegionAction::kDrop;
  bool is_starting = false;
  {
    MutexLock lock(mutex_);
    const auto group = groups_.find(region_id);
    is_starting = group != groups_.end() && group->second.life == Life::kRunning;
    // It is being stopped, or was just created by another message: the sender will repeat the
    // message.
    if (group != groups_.end() && !is_starting) return;
    if (const auto it = tombstones_.find(region_id); it != tombstones_.end()) {
      tombstone = it->second;
    }
    const bool may_be_retired = !retired_stores_ || retired_stores_->contains(envelope.from_store);
    if (!is_starting && !may_be_retired) {
      action = DecideUnknown(envelope, *context, tombstone ? &*tombstone : nullptr, range_taken);
    }
    if (action == UnknownRegionAction::kKeepVote) {
      votes_.Keep(std::move(envelope), deps_.clock->Now());
    } else if (action == UnknownRegionAction::kCreatePeer) {
      groups_[region_id] = {to, Life::kMadeByMessage};
    }
  }
  // It was moved only where it is kept. NOLINTBEGIN(bugprone-use-after-move)
  if (is_starting) {
    // The worker adds the group only after this message, so the message is queued again behind
    // that: a lost vote would leave a new region without a leader for an election timeout.
    host_->Step(std::move(envelope));
  } else if (action == UnknownRegionAction::kTellRemoved) {
    TellRemoved(envelope.from_store, tombstone->region, envelope.message.from);
  } else if (action == UnknownRegionAction::kTellCommitted) {
    SendToStore(MakeCommittedAnswer(envelope, deps_.store_id, tombstone->removed_at));
  } else if (action == UnknownRegionAction::kCreatePeer) {
    LOG_INFO("region {} peer {}: created, requested by store {}", region_id, to,
             envelope.from_store);
    AddUninitialized(region_id, to);
    host_->Step(std::move(envelope));
  }
  // NOLINTEND(bugprone-use-after-move)
}

void RegionManager::StepPendingVotes(RegionId region_id) {
  std::vector<net::Envelope> votes;
  {
    MutexLock lock(mutex_);
    votes = votes_.Take(region_id, deps_.clock->Now());
  }
  for (net::Envelope& vote : votes) host_->Step(std::move(vote));
}

// --- Life of peers ------------------------------------------------------------------------------

void RegionManager::StartChild(const RegionViewPtr& child, bool campaign) {
  const RegionId id = child->region.id();
  const PeerId peer(child->self.id());
  bool stop_uninitialized = false;
  {
    MutexLock lock(mutex_);
    const auto it = groups_.find(id);
    if (it == groups_.end()) {
      groups_[id] = {peer, Life::kRunning};
    } else {
      // A message arrived first. The peer that it created has no state, but perhaps a vote, which
      // the log keeps for the child.
      CHECK(it->second.life != Life::kRunning) << "region " << id << " exists before its split";
      stop_uninitialized = it->second.life == Life::kMadeByMessage;
      it->second.life = Life::kStopping;
      waiting_[id] = {child, campaign};
      if (!stop_uninitialized) return;
    }
  }
  if (stop_uninitialized) {
    host_->RemoveGroup(id, /*clear_log=*/false, {}, [this, id] { OnRemoved(id, std::nullopt); });
    return;
  }
  AddGroup(child, kInitialPosition, campaign);
  StepPendingVotes(id);
}

void RegionManager::OnSplitApplied(const SplitEffect& effect, const RegionView& parent,
                                   bool is_leader) {
  LOG_INFO("region {}: split, {} new regions, version {}", parent.region.id(),
           effect.outcome.children.size(), effect.outcome.parent.version());
  std::vector<RegionViewPtr> views;
  views.push_back(std::make_shared<const RegionView>(
      RegionView{effect.outcome.parent, parent.self, parent.peer}));
  // Until they are measured, the pieces count as equal.
  const uint64_t pieces = effect.outcome.children.size() + 1;
  const uint64_t bytes = parent.peer->approximate_bytes.load() / pieces;
  const uint64_t keys = parent.peer->approximate_keys.load() / pieces;
  parent.peer->approximate_bytes = bytes;
  parent.peer->approximate_keys = keys;
  std::vector<RegionViewPtr> children;
  for (const Region& child : effect.outcome.children) {
    const metapb::Peer* self = child.FindPeerOn(StoreId(parent.self.store_id()));
    CHECK(self != nullptr);
    if (IsTombstone(child.id(), PeerId(self->id()))) {
      // The child was removed from here already and this is a replay: its replayed state is deleted
      // again.
      DropReplayedPeer(child);
      continue;
    }
    auto published = std::make_shared<PublishedPeer>();
    published->Publish(child.version());
    published->approximate_bytes = bytes;
    published->approximate_keys = keys;
    published->live_share = parent.peer->live_share.load();
    published->expiry.Inherit(parent.peer->expiry, pieces);
    children.push_back(
        std::make_shared<const RegionView>(RegionView{child, *self, std::move(published)}));
  }
  views.insert(views.end(), children.begin(), children.end());
  deps_.index->Put(std::move(views));
  for (const RegionViewPtr& child : children) StartChild(child, is_leader);
}

bool RegionManager::Restart(RegionId region_id, absl::AnyInvocable<void() &&> between) {
  {
    MutexLock lock(mutex_);
    const auto it = groups_.find(region_id);
    if (it == groups_.end() || it->second.life == Life::kStopping) return false;
    it->second.life = Life::kStopping;
  }
  host_->RemoveGroup(region_id, /*clear_log=*/false, {},
                     [this, region_id, between = std::move(between)]() mutable {
                       std::move(between)();
                       StartAgain(region_id);
                     });
  return true;
}

void RegionManager::StartAgain(RegionId region_id) {
  const auto persisted = LoadRegion(*deps_.engine, region_id);
  CHECK_OK(persisted.status());
  CHECK(persisted->has_value()) << "region " << region_id << " lost its state while it was down";
  const RegionState& state = (*persisted)->state;
  {
    MutexLock lock(mutex_);
    groups_[region_id].life = Life::kRunning;
  }
  if (state.kind == RegionState::Kind::kTombstone) {
    // Its removal was under way to the data, and could not stop a peer that was being stopped.
    return Stop(region_id, state,
                [this, region_id, self = state.peer_id] { ForgetState(region_id, self); });
  }
  const RegionViewPtr view = ViewOf(**persisted);
  // A source whose range its neighbour has by now is not in the index, and stays out of it.
  deps_.index->Update(view);
  AddGroup(view, (*persisted)->applied, /*campaign=*/false);
}

void RegionManager::OnRemoved(RegionId region_id, std::optional<RegionState> tombstone) {
  std::optional<WaitingChild> child;
  bool is_removed = false;
  {
    MutexLock lock(mutex_);
    if (tombstone.has_value()) tombstones_.insert_or_assign(region_id, *std::move(tombstone));
    groups_.erase(region_id);
    if (const auto it = waiting_.find(region_id); it != waiting_.end()) {
      child = std::move(it->second);
      waiting_.erase(it);
      const PeerId peer(child->view->self.id());
      const auto buried = tombstones_.find(region_id);
      is_removed = buried != tombstones_.end() && buried->second.peer_id >= peer;
      if (!is_removed) groups_[region_id] = {peer, Life::kRunning};
    }
  }
  if (!child.has_value()) return;
  if (is_removed) {
    // It was notified of its removal before the split that creates it was applied here.
    DropReplayedPeer(child->view->region);
    deps_.index->Remove(region_id);
    return;
  }
  AddGroup(child->view, kInitialPosition, child->campaign);
  StepPendingVotes(region_id);
}

void RegionManager::DropReplayedPeer(const Region& child) {
  const auto batch = deps_.engine->NewBatch();
  DeleteData(*batch, child.range());
  DeleteRegionRecords(*batch, child.id());
  CHECK_OK(deps_.engine->Write(*batch));
}

void RegionManager::Stop(RegionId region_id, const RegionState& tombstone,
                         absl::AnyInvocable<void() &&> before_free) {
  {
    MutexLock lock(mutex_);
    const auto it = groups_.find(region_id);
    CHECK(it != groups_.end()) << "region " << region_id << " is destroyed and was never started";
    if (it->second.life == Life::kStopping) return;
    it->second.life = Life::kStopping;
  }
  host_->RemoveGroup(region_id, /*clear_log=*/true,
                     {{std::string(kTombstoneRecord), EncodeRegionState(tombstone)}},
                     [this, region_id, tombstone, before_free = std::move(before_free)]() mutable {
                       std::move(before_free)();
                       OnRemoved(region_id, tombstone);
                     });
}

void RegionManager::DestroyPeer(const Region& region, PeerId self,
                                std::optional<raft::EntryId> removed_at) {
  LOG_INFO("region {} peer {}: removed from this store", region.id(), self);
  const RegionState tombstone{RegionState::Kind::kTombstone, self, region.meta(),
                              removed_at.value_or(raft::EntryId{})};
  Stop(region.id(), tombstone, [this, id = region.id(), self] { ForgetState(id, self); });
}

void RegionManager::DestroyUninitialized(const metapb::Region& region, PeerId self) {
  const RegionId id(region.id());
  Stop(id, {RegionState::Kind::kTombstone, self, region},
       [this, id, self] { ForgetState(id, self); });
}

// The range that the peer had when it was removed may be older than its data, because a split or a
// snapshot was being applied. That has ended, so the engine's record is current.
void RegionManager::ForgetState(RegionId region_id, PeerId self) {
  const auto state = LoadRegionState(*deps_.engine, region_id);
  CHECK_OK(state.status());
  // None: the peer never got one. A later peer's: a split made it, and it waits for this one's end.
  if (state->has_value() && (*state)->peer_id <= self) {
    // Reads that were already admitted must check again.
    if (const RegionViewPtr view = deps_.index->Find(region_id)) view->peer->Unpublish();
    const auto batch = deps_.engine->NewBatch();
    // A peer that applied its own removal deleted its data with that.
    const auto taken_in = IsTakenIn(*deps_.engine, region_id, /*flushed=*/false);
    CHECK_OK(taken_in.status());
    if ((*state)->kind == RegionState::Kind::kNormal && !*taken_in) {
      if (safe_points_ != nullptr) safe_points_->CountDroppedReplica();
      DeleteData(*batch, Region((*state)->region).range());
    }
    DeleteRegionRecords(*batch, region_id);
    CHECK_OK(deps_.engine->Write(*batch));
    // No other region may take the range before its data are deleted.
    deps_.index->Remove(region_id);
  }
  deps_.index->Release(region_id);
}

// --- Merges -------------------------------------------------------------------------------------

void RegionManager::StartFlush() {
  {
    MutexLock lock(mutex_);
    const env::Instant now = deps_.clock->Now();
    if (now < next_flush_) return;
    next_flush_ = now + kFlushInterval;
  }
  CHECK_OK(deps_.engine->StartFlush()) << "the data engine refuses to flush";
}

void RegionManager::MergeMoved(RegionId region, RegionId by) {
  host_->WithPeer(region, [by](multiraft::PeerDelegate& delegate, multiraft::PeerHandle&) {
    PeerOf(delegate).OnMergeMoved(by);
  });
}

void RegionManager::OnYielded(RegionId target, metapb::Region source) {
  host_->WithPeer(target, [source = std::move(source)](multiraft::PeerDelegate& delegate,
                                                       multiraft::PeerHandle&) {
    PeerOf(delegate).OnYielded(source);
  });
}

void RegionManager::TellYielded(const Region& source) {
  const metapb::Region& target = source.merge().other;
  const metapb::Peer* self = source.FindPeerOn(deps_.store_id);
  CHECK(self != nullptr);
  for (const metapb::Peer& peer : target.peers()) {
    const StoreId store(peer.store_id());
    if (store == deps_.store_id) {
      OnYielded(RegionId(target.id()), source.meta());
      continue;
    }
    // From the source's peer: this store may have none of the target.
    const PeerIdentity from{RegionId(target.id()), PeerId(self->id()), deps_.store_id};
    SendToStore(
        MakeWord(from, PeerId(peer.id()), store, source.epoch(), MergeYielded{source.meta()}));
  }
}

void RegionManager::BurySource(const Region& source, PeerId self) {
  LOG_INFO("region {} peer {}: destroyed, merged into region {}", source.id(), self,
           source.merge().other_id());
  const RegionState tombstone{RegionState::Kind::kTombstone, self, BuriedSource(source.meta())};
  Stop(source.id(), tombstone, [this, id = source.id(), self] { ForgetState(id, self); });
}

// --- Notices to others --------------------------------------------------------------------------

absl::Status RegionManager::GroupNotFound(RegionId region_id) const {
  return errors::RegionNotFound(region_id);
}

absl::Status RegionManager::Busy() const {
  return errors::ServerIsBusy("too many requests wait for a raft worker", kBusyBackoffMs);
}

void RegionManager::ReportAll() {
  for (const RegionViewPtr& view : deps_.index->All()) {
    host_->WithPeer(view->region.id(), [](multiraft::PeerDelegate& delegate,
                                          multiraft::PeerHandle&) { PeerOf(delegate).Report(); });
  }
}

size_t RegionManager::TransferLeadersAway(size_t attempt) {
  is_leaving_ = true;
  size_t led = 0;
  for (const RegionViewPtr& view : deps_.index->All()) {
    if (view->peer->leader.load() != view->self.id()) continue;
    if (view->region.conf_state().voters.size() < 2) continue;
    ++led;
    host_->WithPeer(view->region.id(),
                    [attempt](multiraft::PeerDelegate& delegate, multiraft::PeerHandle&) {
                      PeerOf(delegate).TransferAway(attempt);
                    });
  }
  return led;
}

void RegionManager::TellRemoved(StoreId store, const metapb::Region& region, PeerId removed) {
  // The sender is any other peer id, because this store may have no peer of the region.
  const PeerIdentity from{RegionId(region.id()), PeerId(removed.value() + 1), deps_.store_id};
  SendToStore(MakeWord(from, removed, store, EpochOf(region), RemovedNotice{region, removed}));
}

void RegionManager::SendToStore(net::Envelope envelope) {
  if (envelope.to_store == deps_.store_id) return;
  deps_.transport->Send(std::move(envelope));
}

}  // namespace flotilla::store
