// The part of Peer that handles the node's Readys. See peer.h.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "common/base/log.h"
#include "common/multiraft/command_frame.h"
#include "common/multiraft/peer.h"

namespace flotilla::multiraft {
namespace {

bool IsLarge(const raft::Entry& entry) { return entry.data.size() >= 64 << 10; }

bool HoldsConfChange(const raft::EntryList& entries) {
  return std::any_of(entries.begin(), entries.end(), [](const raft::Entry& entry) {
    return entry.type == raft::EntryType::kConfChange;
  });
}

}  // namespace

void Peer::Advance() {
  listed_.touched = false;
  if (std::exchange(listed_.has_proposals, false)) {
    const Index last = node_->last_index();
    proposer_->ProposeWaiting([this](PeerId successor) { StartTransfer(successor).IgnoreError(); });
    listed_.has_appended = !proposer_->appended().empty();
    // What has refused them may be a reason to wake.
    if (node_->last_index() == last) NoteUse();
  }
  StartReads();
  while (node_->HasReady()) {
    // Before anything leaves: what is sent now must find the lease as it is.
    OnRoleMayHaveChanged();
    UpdateLease();
    HandleReady(node_->TakeReady());
    StartReads();
    TellOwedCommit();
  }
  OnRoleMayHaveChanged();
  MaybeLeaderReady();
  UpdateLease();
  if (std::exchange(listed_.has_fetched, false)) log_->DropFetched();
  TrimCache();
  listed_.has_reads = listed_.has_reads && !reads_.empty();
  if (node_->last_index() > listed_.framed || listed_.has_reads) NoteUse();
}

// Drops the cached entries that are applied and that no follower needs. The log keeps them much
// longer, until the data engine flushes.
void Peer::TrimCache() {
  if (writes_.uncached == applied_.index) return;
  writes_.uncached = applied_.index;
  if (node_->role() == raft::Role::kLeader)
    writes_.uncached = std::min(applied_.index, node_->MinMatch());
  log_->Uncache(writes_.uncached);
}

// --- Reads ---------------------------------------------------------------------------------------

void Peer::StartReads() {
  if (!listed_.has_reads || !reads_.WantsRound()) return;
  const raft::ReadId id(++env_->next_read_id);
  if (node_->ReadIndex(id).ok()) {
    reads_.BeginRound(id);
  } else {
    reads_.FailWaiting(delegate_->NotLeader(node_->leader()));
  }
}

// --- Ready ---------------------------------------------------------------------------------------

// It is called many times for each entry, and is small enough to be inlined.
void Peer::OnRoleMayHaveChanged() {
  if (raft::SoftState{node_->leader(), node_->role()} != soft_state_ || node_->term() != term_)
    OnRoleChanged();
}

void Peer::OnRoleChanged() {
  const raft::SoftState now{node_->leader(), node_->role()};
  const auto leads = [](const raft::SoftState& state) { return state.role == raft::Role::kLeader; };
  if (leads(now) != leads(soft_state_)) {
    env_->metrics->leaders.Increment(leads(now) ? 1 : -1);
    LOG_INFO("region {} peer {} {} term {}", region_id_, peer_id_,
             leads(now) ? "leads" : "no longer leads; now in", node_->term());
  }
  if (now.role == raft::Role::kCandidate) env_->metrics->elections_started.Increment();
  if (!leads(now)) lease_.OnNotLeader();
  soft_state_ = now;
  term_ = node_->term();
  commit_ = {};
  owed_commit_ = Index();
  delegate_->OnRoleChange(soft_state_, term_);
}

void Peer::UpdateLease() {
  // During hibernation sessions renew the lease, and the peer wakes before anything could end it.
  if (node_->role() != raft::Role::kLeader || hibernated()) return;
  lease_.OnLeader(node_->term());
  if (node_->lead_transferee() != PeerId()) lease_.OnTransferBegun();
  lease_.OnRoundBegun(node_->HeartbeatRound(), env_->round.now);
  if (ready_term_ != node_->term() || lease_.pending_rounds() == 0) return;
  lease_.OnQuorum(node_->QuorumHeartbeatRound());
}

void Peer::MaybeLeaderReady() {
  const Term term = node_->term();
  if (node_->role() != raft::Role::kLeader || ready_term_ == term || applied_.term != term) return;
  ready_term_ = term;
  delegate_->OnLeaderReady(term);
}

void Peer::HandleReady(raft::Ready&& ready) {
  ++env_->round.counts.readies;
  for (raft::Message& message : ready.messages) Send(std::move(message));
  env_->spare.messages.Return(ready.messages);
  DeferCommit(ready.append, HoldsConfChange(ready.committed) || OutlivesSnapshots(ready.committed));
  HandleAppend(std::move(ready.append));
  if (!ready.committed.empty()) HandleCommitted(std::move(ready.committed));
  for (raft::ReadId id : ready.dropped_reads) {
    reads_.OnDropped(id, delegate_->NotLeader(node_->leader()));
  }
  if (ready.reads.empty()) return;
  for (const raft::ReadState& read : ready.reads) reads_.OnIndex(read.read_id, read.index);
  reads_.Serve(applied_.index, env_->round.now);
}

// A commit index is not worth a sync: a restarted peer learns it again from its leader. It is
// written along with the next entries, term or vote, and must be:
//  1. A, the only member, adds B: the change is committed and applied, but not flushed. A adds C.
//  2. A is killed. B and C, two of {A, B, C}, elect B.
//  3. A restarts with the configuration {A}, which is what its data know. Only a commit index that
//     covers the addition of B, durable since the entry that adds C is, keeps it from electing
//     itself: a node does not campaign before it has applied what it knows to be committed.
// A change of members is worth a sync of its own:
//  1. A leads {A, B} and removes B: that is committed and applied, but not flushed. B is
//     notified, destroys itself, and votes no more.
//  2. A is killed, and restarts with the configuration {A, B}. If it has forgotten that the removal
//     is committed, it needs B's vote, for ever.
// So is a command with effects that a snapshot of this group does not contain, a split:
//  1. A follower applies the split of P, and makes the child C with a log of its own. In C's log it
//     votes and acknowledges entries. It is killed before its data are flushed: they know no split
//     and no C.
//  2. It restarts. If it has forgotten that the split is committed, it waits for P's leader,
//     which has truncated its log past the split and sends a snapshot: of P as it is now, without
//     C's range.
//  3. C is never created, although its log exists and its leader relies on it.
// LogTruncator::MayReplaceState is the other half of it.
void Peer::DeferCommit(raft::LogAppend& append, bool worth_a_sync) {
  const bool writes = worth_a_sync || !append.entries.empty() || append.snapshot;
  if (append.hard_state) {
    writes_.deferred.reset();
  } else if (writes_.deferred && writes) {
    append.hard_state = std::exchange(writes_.deferred, std::nullopt);
  }
  if (!append.hard_state) return;
  const raft::HardState& state = *append.hard_state;
  const bool promises = state.term != writes_.term || state.vote != writes_.vote;
  if (!promises && !writes) {
    writes_.deferred = std::exchange(append.hard_state, std::nullopt);
    return;
  }
  writes_.term = state.term;
  writes_.vote = state.vote;
}

bool Peer::OutlivesSnapshots(const raft::EntryList& entries) const {
  return std::any_of(entries.begin(), entries.end(), [this](const raft::Entry& entry) {
    if (entry.type != raft::EntryType::kNormal || entry.data.empty()) return false;
    CommandFrameReader reader(entry.data.view());
    std::string_view command;
    return reader.Next(command) && delegate_->OutlivesSnapshots(command);
  });
}

// A follower that catches up writes its log faster than it applies it. Its apply queue would fill
// until the store refuses proposals and drops entries. So it delays the responses that no commit
// waits for, which keeps the leaders' windows closed (RaftWorker::SendDelayedResponses).
bool Peer::DelaysResponse(raft::Message& message) {
  const auto* response = std::get_if<raft::AppendResponse>(&message.body);
  if (response == nullptr || message.to == peer_id_ || response->index > node_->commit()) {
    return false;
  }
  net::Envelope envelope;
  if (Outgoing(message, envelope)) env_->delayed_responses[region_id_] = std::move(envelope);
  return true;
}

void Peer::HandleAppend(raft::LogAppend&& append) {
  if (append.empty()) return;
  std::vector<raft::Message>& messages = append.messages;
  if (env_->IsApplyBusy()) {
    std::erase_if(messages, [this](raft::Message& message) { return DelaysResponse(message); });
  }
  const bool writes = append.snapshot || !append.entries.empty() || append.hard_state;
  if (!writes && writes_.under_way == 0) {
    // What the messages acknowledge is durable already.
    for (raft::Message& message : messages) Send(std::move(message));
    env_->spare.messages.Return(messages);
    node_->OnPersisted(append.token);
    return;
  }
  // Messages alone would pile up behind a hung write. They may be lost, and that write has the same
  // token.
  if (!writes && env_->IsLogStalled()) return;
  if (std::ranges::any_of(append.entries, IsLarge))
    writes_.last_large = append.entries.back().index;
  PersistedAppend& done = env_->round.appends.emplace_back();
  done.region_id = region_id_;
  done.incarnation = incarnation_;
  done.token = append.token;
  if (append.snapshot) done.snapshot = std::make_unique<raft::Snapshot>(*append.snapshot);
  raftlog::LogChange change = log_->Submit(append);
  if (done.snapshot) {
    truncator_->set_installing(true);
    change.records = delegate_->SnapshotRecords(*done.snapshot);
  }
  if (writes) env_->round.changes.push_back(std::move(change));
  for (raft::Message& message : messages) {
    if (message.to == peer_id_) {
      env_->spare.messages.Lend(done.to_self);
      done.to_self.push_back(std::move(message));
    } else {
      SendWhenDurable(std::move(message));
    }
  }
  env_->spare.messages.Return(messages);
  ++writes_.under_way;
}

void Peer::SendWhenDurable(raft::Message&& message) {
  net::Envelope envelope;
  if (Outgoing(message, envelope) && !env_->frame_receiver->TryAcknowledge(envelope))
    env_->round.after_durable.push_back(std::move(envelope));
}

void Peer::HandleCommitted(raft::EntryList&& entries) {
  ApplyRound& round = env_->ApplyRoundOf(region_id_);
  auto& task = std::get<ApplyEntries>(round.tasks.emplace_back(std::in_place_type<ApplyEntries>));
  task.region_id = region_id_;
  task.entries = std::move(entries);
  task.may_defer = hibernated();
  if (task.may_defer) writes_.unsaved = task.entries.back().index;
  for (const raft::Entry& entry : task.entries) {
    task.bytes += entry.data.size() + sizeof(raft::Entry);
    if (!listed_.has_appended) continue;
    if (auto pending = proposer_->appended().TakeCommitted({entry.term, entry.index})) {
      env_->MeasureCommit(task.pending.emplace_back(*std::move(pending)));
    }
  }
  listed_.has_appended = listed_.has_appended && !proposer_->appended().empty();
  if (node_->role() == raft::Role::kLeader) {
    commit_.Withhold(task.entries.back().index, task.bytes, env_->config->max_withheld_bytes,
                     env_->withheld_bytes);
  }
  ticks_.committed_bytes += task.bytes;
  round.bytes += task.bytes;
}

bool Peer::Outgoing(raft::Message& message, net::Envelope& envelope) {
  // No commit index beyond the applied one is sent: see the head of peer.h.
  if (auto* append = std::get_if<raft::AppendRequest>(&message.body)) {
    append->commit = std::min(append->commit, CommitToSendWith(*append));
  } else if (auto* heartbeat = std::get_if<raft::Heartbeat>(&message.body)) {
    heartbeat->commit = std::min(heartbeat->commit, applied_.index);
    envelope.log_needed_from = truncator_->UpdateNeededFrom();
    commit_.Release(applied_.index);
  } else if (auto* request = std::get_if<raft::VoteRequest>(&message.body)) {
    if (request->commit.index > applied_.index) request->commit = applied_;
  } else if (auto* response = std::get_if<raft::VoteResponse>(&message.body)) {
    if (response->commit.index > applied_.index) response->commit = applied_;
  } else if (const auto* read = std::get_if<raft::ReadIndexResponse>(&message.body)) {
    owed_commit_ = std::max(owed_commit_, read->index);
  } else if (std::holds_alternative<raft::HeartbeatResponse>(message.body)) {
    envelope.lease_ms = static_cast<uint32_t>(env::Millis(lease_.length()));
  }
  envelope.region_id = region_id_;
  envelope.from_store = env_->config->store_id;
  envelope.message = std::move(message);
  if (delegate_->AddressMessage(envelope)) {
    hibernation_->AddNotice(envelope);
    ++env_->round.counts.messages;
    ++messages_sent_[envelope.message.body.index()];
    return true;
  }
  env_->metrics->messages_dropped.Increment();
  return false;
}

void Peer::Send(raft::Message&& message) {
  const PeerId to = message.to;
  if (to == peer_id_) {
    node_->Step(std::move(message)).IgnoreError();
    return;
  }
  const bool carries_snapshot = std::holds_alternative<raft::InstallSnapshot>(message.body);
  net::Envelope envelope;
  if (!Outgoing(message, envelope)) {
    if (carries_snapshot) node_->ReportSnapshot(to, false);
    return;
  }
  if (carries_snapshot && delegate_->SendSnapshot(envelope)) return;
  if (hibernated() && env_->frame_sender->TryAdd(envelope)) {
    listed_.framed = std::get<raft::AppendRequest>(envelope.message.body).entries.back().index;
    return;
  }
  env_->round.messages.push_back(std::move(envelope));
  NoteUse();
  // An inline snapshot that is lost is found out by the probe that follows it.
  if (carries_snapshot) truncator_->OnSnapshotSent(to, true);
}

// An append without entries is sent to tell the commit index. One with a change of members must
// tell that the previous change is committed (DeferCommit).
Index Peer::CommitToSendWith(const raft::AppendRequest& append) const {
  if (append.entries.empty() || HoldsConfChange(append.entries)) return applied_.index;
  return std::min(applied_.index, std::max(commit_.due(), owed_commit_));
}

// A follower whose read waits for a commit index gets it as soon as it is applied here.
void Peer::TellOwedCommit() {
  if (owed_commit_ <= commit_.told() || applied_.index < owed_commit_) return;
  commit_.OnTold(owed_commit_);
  node_->TellCommit();
}

}  // namespace flotilla::multiraft
