#include "common/multiraft/raft_worker.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/multiraft/peer_context.h"

namespace flotilla::multiraft {

RaftWorker::RaftWorker(int number, WorkerInbox* inbox, WorkerSinks sinks,
                       PeerEnvironment environment)
    : number_(number),
      name_(absl::StrCat("raft-", number)),
      inbox_(inbox),
      sinks_(std::move(sinks)),
      entry_cache_(environment.config->entry_cache_bytes / environment.config->raft_workers),
      env_(std::move(environment)),
      frame_sender_(env_.config->store_id, env_.config->raft_workers, env_.random.Fork("frames"),
                    this, &env_.round.messages),
      gatherer_(env_.config->gather_from, env_.config->max_gather_time) {
  env_.tenant = sinks_.tenant;
  env_.logs.cache = &entry_cache_;
  env_.logs.follower_read_bytes = env_.config->max_append_bytes;
  env_.logs.apply_read_bytes = env_.config->max_round_read_bytes / raftlog::LogFetcher::kReaders;
  env_.logs.catch_up_bytes = env_.config->max_catch_up_bytes;
  env_.frame_sender = &frame_sender_;
  env_.frame_receiver = &frame_receiver_;
  env_.next_read_id = env_.random.Next() >> 1;
  env_.duty_ticks = static_cast<uint32_t>(
      std::clamp<int64_t>(std::chrono::seconds(1) / env_.config->tick_interval, 1, 10));
  env_.round.apply.resize(sinks_.apply_workers.size());
}

RaftWorker::~RaftWorker() {
  // Only the peers answer their proposals.
  for (Peer* peer : in_order_) Resumed(*peer);
  // Each peer would search the list for itself.
  env_.with_entries.clear();
}

bool RaftWorker::RunOnce() {
  inbox_->TakeAll(taken_);
  env_.round.now = env_.clock->Now();
  env_.round.apply_queue_bytes = 0;
  for (const ApplyWorker* applier : sinks_.apply_workers) {
    env_.round.apply_queue_bytes += applier->queued_bytes();
  }
  if (!env_.IsApplyBusy()) SendDelayedResponses();
  if (!taken_.empty()) env_.metrics->rounds.Increment();
  for (const PeerMessage& message : taken_) {
    if (const auto* request = std::get_if<ProposeRequest>(&message))
      peers_.prefetch(request->region_id);
  }
  for (PeerMessage& message : taken_) {
    std::visit([this](auto& m) { Handle(m); }, message);
  }
  taken_.clear();
  ProposeGathered();
  ReportUnreachableStores();
  // Advancing a peer may touch it again: what it asks of itself is done in the same round.
  for (size_t i = 0; i < env_.touched.size(); ++i) {
    if (env_.touched[i] != nullptr) env_.touched[i]->Advance();
  }
  ParkQuietPeers();
  env_.touched.clear();
  Flush();
  if (fetched_bytes_ > 0) env_.logs.fetcher->Release(std::exchange(fetched_bytes_, 0));
  return false;
}

// Through the log writer, because what they acknowledge may not be durable yet.
void RaftWorker::SendDelayedResponses() {
  if (env_.IsLogStalled()) return;
  for (auto& [region_id, envelope] : env_.delayed_responses) {
    env_.round.after_durable.push_back(std::move(envelope));
  }
  env_.delayed_responses.clear();
}

void RaftWorker::ProposeGathered() {
  gatherer_.MaybeRelease(env_.round.now, env_.commit_time, [&](std::span<ProposeRequest> requests) {
    const env::Instant first_came = requests.front().proposal.came;
    env_.metrics->propose_seconds.Observe(env::Seconds(env_.round.now - first_came));
    const auto find = [this, is_behind = IsBehind(1)](RegionId region_id) {
      return is_behind ? nullptr : FindParked(region_id);
    };
    fast_path_.Propose(requests, find, [this](ProposeRequest& request) { Propose(request); });
  });
}

void RaftWorker::ParkQuietPeers() {
  for (const Peer* peer : env_.touched) {
    if (peer != nullptr && peer->IsQuiet()) to_park_.push_back(peer->region_id());
  }
  for (const RegionId region_id : to_park_) {
    const auto it = peers_.find(region_id);
    if (it != peers_.end() && it->second.parked == nullptr)
      it->second.parked = fast_path_.MaybePark(*it->second.peer);
  }
  to_park_.clear();
}

// Submit to the log writer first. What an applied entry writes to another group's log must not be
// durable before this group's commit of that entry is (Peer::DeferCommit).
void RaftWorker::Flush() {
  frame_sender_.EndRound();
  fast_path_.Account();
  const auto count = [](metrics::Counter& counter, uint64_t& number) {
    if (number > 0) counter.Increment(static_cast<double>(std::exchange(number, 0)));
  };
  count(env_.metrics->readies, env_.round.counts.readies);
  count(env_.metrics->messages_sent, env_.round.counts.messages);
  count(env_.metrics->proposals, env_.round.counts.proposals);
  count(env_.metrics->entries_proposed, env_.round.counts.entries);
  if (!env_.round.messages.empty()) sinks_.transport->SendAll(env_.round.messages);
  if (env_.round.HasLogWrite()) SubmitLogWrite();
  for (size_t i = 0; i < env_.round.apply.size(); ++i) {
    ApplyRound& round = env_.round.apply[i];
    if (round.tasks.empty()) continue;
    sinks_.apply_workers[i]->Submit({TakeRound(round.tasks), std::exchange(round.bytes, 0)});
  }
}

void RaftWorker::SubmitLogWrite() {
  Round& round = env_.round;
  raftlog::LogWrite write;
  write.changes = TakeRound(round.changes);
  write.on_durable = [envelopes = TakeRound(round.after_durable),
                      appends = TakeRound(round.appends),
                      callbacks = std::exchange(round.durable_callbacks, {}),
                      transport = sinks_.transport, inbox = inbox_]() mutable {
    if (!envelopes.empty()) transport->SendAll(envelopes);
    if (!appends.empty()) inbox->Push(Persisted{std::move(appends)});
    for (DurableCallback& callback : callbacks) std::move(callback)();
  };
  sinks_.log_writer->Submit(std::move(write));
}

Peer* RaftWorker::Find(RegionId region_id) {
  const auto it = peers_.find(region_id);
  if (it == peers_.end()) return nullptr;
  Slot& slot = it->second;
  if (slot.parked != nullptr) {
    fast_path_.Resume(*slot.peer, std::move(slot.parked));
    to_park_.push_back(region_id);
  }
  return slot.peer.get();
}

Peer* RaftWorker::Find(RegionId region_id, Incarnation incarnation) {
  Peer* peer = Find(region_id);
  return peer != nullptr && peer->incarnation() == incarnation ? peer : nullptr;
}

bool RaftWorker::IsBehind(uint64_t times) const {
  return env_.round.apply_queue_bytes > times * env_.config->max_apply_queue_bytes ||
         sinks_.log_writer->queued_bytes() > times * env_.config->max_log_queue_bytes;
}

void RaftWorker::Propose(ProposeRequest& message) {
  Peer* peer = Find(message.region_id);
  if (peer == nullptr) {
    std::move(message.proposal.callback)(sinks_.tenant->GroupNotFound(message.region_id));
  } else if (IsBehind(1)) {
    env_.metrics->requests_busy.Increment();
    std::move(message.proposal.callback)(sinks_.tenant->Busy());
  } else {
    peer->Propose(std::move(message.proposal));
  }
}

// A busy group has many proposals in a row.
void RaftWorker::Handle(ProposeRequest& message) {
  if (std::exchange(last_proposed_, message.region_id) != message.region_id)
    Prefetch(message.region_id, /*as_leader=*/true);
  gatherer_.Add(std::move(message));
}

void RaftWorker::Handle(IndexRead& message) {
  if (Peer* peer = Find(message.region_id)) {
    peer->AddRead(std::move(message.read));
  } else {
    std::move(message.read.callback)(sinks_.tenant->GroupNotFound(message.region_id));
  }
}

void RaftWorker::Handle(Received& message) {
  net::Envelope& envelope = message.envelope;
  if (net::IsFrame(envelope)) return OnFrame(envelope);
  if (std::holds_alternative<raft::AppendResponse>(envelope.message.body))
    env_.health.contacts.answered_appends.insert(envelope.from_store);
  Peer* const peer = Find(envelope.region_id);
  if (peer == nullptr) return OnMessageToAbsent(std::move(envelope));
  peer->Step(std::move(envelope), /*overloaded=*/IsBehind(2));
}

void RaftWorker::OnMessageToAbsent(net::Envelope&& envelope) {
  if (stopping_.contains(envelope.region_id)) return env_.metrics->messages_dropped.Increment();
  sinks_.tenant->OnMessageToUnknownGroup(std::move(envelope));
}

void RaftWorker::Handle(StartGroup& message) {
  const RegionId region_id = message.spec->region_id;
  CHECK(!peers_.contains(region_id) && !stopping_.contains(region_id))
      << "region " << region_id << " is added twice";
  auto peer = std::make_unique<Peer>(std::move(*message.spec), &env_);
  in_order_.push_back(peer.get());
  peers_[region_id] = {std::move(peer), &in_order_.back()->delegate()};
}

void RaftWorker::Handle(StopGroup& message) {
  const RegionId region_id = message.region_id;
  StopRequest request{message.clear_log, std::move(message.records), std::move(message.done), {}};
  auto it = peers_.find(region_id);
  if (it == peers_.end()) {
    CHECK(!stopping_.contains(region_id)) << "region " << region_id << " is removed twice";
    FinishStop(region_id, std::move(request));
    return;
  }
  Peer* peer = &Resumed(*it->second.peer);
  std::replace(env_.touched.begin(), env_.touched.end(), peer, static_cast<Peer*>(nullptr));
  in_order_.erase(std::find(in_order_.begin(), in_order_.end(), peer));
  request.peer = std::move(it->second.peer);
  peers_.erase(it);
  peer->Retire();
  // The log is cleared only when no entry of the group is under way to the data any more.
  env_.ApplyRoundOf(region_id).tasks.push_back(StopApplying{region_id, request.clear_log});
  stopping_.emplace(region_id, std::move(request));
}

void RaftWorker::Handle(GroupStopped& message) {
  auto it = stopping_.find(message.region_id);
  CHECK(it != stopping_.end()) << "region " << message.region_id << " was not being stopped";
  StopRequest request = std::move(it->second);
  stopping_.erase(it);
  request.peer.reset();
  FinishStop(message.region_id, std::move(request));
}

void RaftWorker::FinishStop(RegionId region_id, StopRequest request) {
  if (request.clear_log || !request.records.empty()) {
    raftlog::LogChange change;
    change.region_id = region_id;
    change.clear = request.clear_log;
    change.records = std::move(request.records);
    env_.round.changes.push_back(std::move(change));
  }
  if (request.done) env_.round.durable_callbacks.push_back(std::move(request.done));
}

void RaftWorker::Handle(TransferRequest& message) {
  Peer* peer = Find(message.region_id);
  absl::Status status = peer != nullptr ? peer->OfferLeadership(message.target)
                                        : sinks_.tenant->GroupNotFound(message.region_id);
  if (message.done) std::move(message.done)(std::move(status));
}

void RaftWorker::Handle(CampaignRequest& message) {
  if (Peer* peer = Find(message.region_id)) peer->Campaign();
}

void RaftWorker::Handle(TruncateRequest& message) {
  if (Peer* peer = Find(message.region_id)) peer->truncator().TruncateTo(message.index);
}

void RaftWorker::Handle(TruncateAll& message) { truncations_.push_back(message); }

// A hibernated group that is not used does not look at its log by itself.
void RaftWorker::TruncateLogs() {
  const auto is_due = [this](const TruncateAll& one) { return one.not_before <= env_.round.now; };
  const bool has_flushed = std::erase_if(truncations_, is_due) > 0;
  const bool is_tight = env_.schedule.now() % env_.duty_ticks == 0 &&
                        env_.logs.usage->bytes() > env_.config->max_total_log_bytes / 2;
  if (!has_flushed && !is_tight) return;
  std::erase_if(env_.with_entries, [this, has_flushed](Peer* peer) {
    LogTruncator& truncator = Resumed(*peer).truncator();
    has_flushed ? truncator.TruncateBeforeFlush() : truncator.MaybeTruncate();
    return peer->MaybeUnlistLog();
  });
}

void RaftWorker::Handle(SnapshotReport& message) {
  if (Peer* peer = Find(message.region_id)) peer->ReportSnapshot(message.to, message.succeeded);
}

void RaftWorker::Handle(UnreachableReport& message) {
  // A transport reports each message that it drops; the peers need one notification.
  if (std::find(unreachable_.begin(), unreachable_.end(), message.store_id) == unreachable_.end()) {
    unreachable_.push_back(message.store_id);
  }
}

void RaftWorker::ReportUnreachableStores() {
  for (StoreId store_id : unreachable_) {
    for (Peer* peer : in_order_) {
      if (!peer->is_parked()) peer->ReportUnreachable(store_id);
    }
  }
  unreachable_.clear();
}

void RaftWorker::Handle(InspectRequest& message) {
  if (Peer* peer = Find(message.region_id)) {
    std::move(message.done)(peer->Status());
  } else {
    std::move(message.done)(sinks_.tenant->GroupNotFound(message.region_id));
  }
}

void RaftWorker::Handle(PeerWork& message) {
  if (Peer* peer = Find(message.region_id)) {
    std::move(message.work)(peer->delegate(), *peer);
    peer->NoteUse();
  }
}

void RaftWorker::Handle(TickAll&) {
  env_.metrics->log_bytes.Set(static_cast<double>(env_.logs.usage->bytes()));
  env::DiskSpace space{.capacity = UINT64_MAX, .available = UINT64_MAX};
  if (env_.disk != nullptr) space = {env_.disk->capacity(), env_.disk->available()};
  env_.total_log_limit = TotalLogLimit(*env_.config, *env_.logs.usage, space);
  env_.metrics->log_limit_bytes.Set(static_cast<double>(env_.total_log_limit));
  env_.withheld_bytes = 0;
  // Followers catch up slowly even if other groups keep the apply queue long.
  if (env_.schedule.now() % env_.duty_ticks == 0) SendDelayedResponses();
  for (const auto& [store, groups] : env_.health.partners)
    env_.health.contacts.partners.insert(store);
  env_.health.monitor->TakeContacts(env_.health.contacts);
  env_.health.handicap = env_.health.monitor->handicap();
  // The peers that these wake get this tick too, which they must not have counted yet.
  FollowSessions();
  frame_sender_.Tick();
  frame_receiver_.Tick();
  if (env_.health.handicap != nullptr) {
    for (Peer* peer : in_order_) Resumed(*peer).MaybeResign();
  }
  TickInTurn();
  // The gauge is the sum over all workers.
  const auto cached = static_cast<double>(entry_cache_.bytes());
  env_.metrics->entry_cache_bytes.Increment(cached - std::exchange(reported_cache_bytes_, cached));
  TruncateLogs();
}

void RaftWorker::FollowSessions() {
  const bool have_changed = env_.sessions.Update([this](const Departure& departure) {
    if (Peer* peer = Find(departure.region_id)) peer->OnDeparture(departure);
  });
  if (!have_changed) return;
  for (Peer* peer : in_order_) Resumed(*peer).OnSessionsChanged();
}

// Where more heartbeats leave at once than a receiver has room for, those of the groups that are
// ticked last are lost: it must not be the same ones every time. From one heartbeat of a group to
// its next the start moves by the golden section of all groups, which spreads its turns as evenly
// as can be, whatever part is lost (Knuth, The Art of Computer Programming 3, 6.4, theorem S).
void RaftWorker::TickInTurn() {
  constexpr double kGoldenSection = 0.6180339887498949;
  env_.schedule.Advance(kGoldenSection / env_.config->heartbeat_ticks,
                        [this](Peer& peer) { Resumed(peer).Tick(); });
}

void RaftWorker::Handle(Persisted& message) {
  for (PersistedAppend& append : message.appends) {
    if (const PersistedAppend* next = std::next(&append); &append != &message.appends.back())
      Prefetch(next->region_id, /*as_leader=*/!next->to_self.empty());
    ParkedPeer* const parked = FindParked(append.region_id);
    if (parked != nullptr && fast_path_.TryPersisted(*parked, append)) continue;
    if (Peer* peer = Find(append.region_id, append.incarnation)) {
      peer->OnPersisted(std::move(append));
    }
  }
}

// A later peer of the group does not know the ticket, and drops the entries.
void RaftWorker::Handle(raftlog::FetchedEntries& message) {
  fetched_bytes_ += message.bytes;
  if (Peer* peer = Find(message.region_id)) peer->OnFetched(std::move(message));
}

void RaftWorker::Handle(AppliedGroups& message) {
  for (GroupApplied& applied : message.groups) {
    if (&applied != &message.groups.back())
      Prefetch(std::next(&applied)->region_id, /*as_leader=*/false);
    ParkedPeer* const parked = FindParked(applied.region_id);
    if (parked != nullptr && fast_path_.TryApplied(*parked, applied)) continue;
    if (Peer* peer = Find(applied.region_id, applied.incarnation)) {
      peer->OnApplied(std::move(applied));
    } else if (const auto it = stopping_.find(applied.region_id);
               it != stopping_.end() && it->second.peer->incarnation() == applied.incarnation) {
      it->second.peer->OnAppliedLate(std::move(applied));
    }
  }
}

}  // namespace flotilla::multiraft
