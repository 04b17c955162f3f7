#include "common/multiraft/peer.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/net/region_shard.h"

namespace flotilla::multiraft {
namespace {

std::shared_ptr<LeaderLease> LeaseOf(const GroupSpec& spec) {
  return spec.lease != nullptr ? spec.lease : std::make_shared<LeaderLease>();
}

bool IsOnlyVoter(PeerId peer, const raft::ConfState& conf_state) {
  return conf_state.voters.size() == 1 && conf_state.voters[0] == peer &&
         conf_state.voters_outgoing.empty();
}

// Is there a change of membership after `applied`? It may have been committed, and the peer may
// have been led by one of the new members, though the data do not know it yet.
bool HasConfChange(const raftlog::LogEngine& engine, RegionId region_id, Index applied,
                   Index last) {
  const absl::StatusOr<bool> found = engine.HasConfChange(region_id, applied + 1, last + 1);
  CHECK_OK(found.status()) << "region " << region_id;
  return *found;
}

}  // namespace

Peer::Peer(GroupSpec spec, PeerEnvironment* environment)
    : region_id_(spec.region_id),
      peer_id_(spec.peer_id),
      incarnation_(++environment->last_incarnation),
      env_(environment),
      delegate_(std::move(spec.delegate)),
      shown_log_(std::move(spec.shown_log)),
      applied_(spec.applied),
      lease_(LeaseOf(spec), environment->config->LeaseLength()),
      reads_(environment->config->election_timeout_ticks / 2) {
  CHECK(delegate_ != nullptr && spec.state_machine != nullptr) << "region " << region_id_;
  env_->ApplyRoundOf(region_id_)
      .tasks.push_back(StartApplying{
          .region_id = region_id_,
          .incarnation = incarnation_,
          .raft_worker = static_cast<int>(net::ShardOf(region_id_, env_->config->raft_workers)),
          .applied = applied_,
          .state_machine = std::move(spec.state_machine)});
  StartNode(spec);
}

std::pair<raftlog::GroupState, bool> Peer::LoadLog(const GroupSpec& spec) {
  absl::StatusOr<raftlog::GroupState> stored = env_->logs.engine->Load(region_id_);
  bool is_new = false;
  if (absl::IsNotFound(stored.status())) {
    stored = raftlog::GroupState{};
    is_new = spec.init_log_if_absent;
  }
  CHECK_OK(stored.status()) << "region " << region_id_;
  if (spec.init_log_if_absent && stored->last == raft::EntryId{}) {
    // The log writer makes this durable before any vote or acknowledgement of the node. The term
    // and vote of an earlier peer without a state stay valid.
    stored->truncated = stored->last = applied_;
    stored->hard_state.term = std::max(stored->hard_state.term, applied_.term);
    stored->hard_state.commit = applied_.index;
    raftlog::LogChange change;
    change.region_id = region_id_;
    change.reset_to = applied_;
    change.hard_state = stored->hard_state;
    env_->round.changes.push_back(std::move(change));
  }
  CHECK(stored->truncated.index <= applied_.index && applied_.index <= stored->last.index)
      << "region " << region_id_ << ": the data are applied to " << applied_.index
      << " but the log holds (" << stored->truncated.index << ", " << stored->last.index << "]";
  // The commit index is not synced for its own sake; what is applied was committed.
  stored->hard_state.commit = std::max(stored->hard_state.commit, applied_.index);
  return {*std::move(stored), is_new};
}

void Peer::StartNode(const GroupSpec& spec) {
  const uint64_t interval = std::max<int64_t>(1, env_->config->truncate_interval.count());
  const env::Instant first_truncation =
      env_->round.now + env::Duration(env_->random.Uniform(interval));
  const auto [stored, is_new] = LoadLog(spec);
  // A snapshot's data should be no newer than its position.
  log_.emplace(region_id_, stored, &env_->logs, [this](PeerId to, Index min_index) {
    const Index exact = std::min(writes_.unsaved, node_->commit());
    return truncator_->SnapshotFor(to, std::max(min_index, exact));
  });
  const bool only_voter =
      IsOnlyVoter(peer_id_, spec.conf_state) &&
      !HasConfChange(*env_->logs.engine, region_id_, applied_.index, stored.last.index);
  const HostConfig& config = *env_->config;
  // Before its restart the peer may have answered a leader, which holds a lease for that.
  const bool may_have_promised = !is_new && !only_voter;
  if (!may_have_promised) ticks_.since_leader = config.election_timeout_ticks;
  raft::Config node_config{
      .id = peer_id_,
      .vote_hold_off_ticks = may_have_promised ? config.election_timeout_ticks : 0,
      .message_pool = &env_->spare.messages,
      .election_timeout_ticks = config.election_timeout_ticks,
      .heartbeat_ticks = config.heartbeat_ticks,
      .random_seed = env_->random.Next(),
      .max_append_bytes = config.max_append_bytes,
      .max_inflight_messages = config.max_inflight_messages,
      .max_inflight_bytes = config.max_inflight_bytes,
      .max_uncommitted_bytes = config.max_uncommitted_bytes,
      .max_unapplied_bytes = config.max_unapplied_bytes,
      // The commit index sent would be limited to what this leader has applied, which is too low at
      // that moment.
      .tell_commits_at_once = false,
  };
  const raft::HardState& state = stored.hard_state;
  CHECK_OK(raft::RawNode::Check(node_config, state, spec.conf_state, applied_.index, *log_))
      << "region " << region_id_;
  node_.emplace(node_config, state, spec.conf_state, applied_.index, &*log_);
  const PeerContext context{.region_id = region_id_,
                            .id = peer_id_,
                            .env = env_,
                            .delegate = delegate_.get(),
                            .log = &*log_,
                            .node = &*node_,
                            .applied = &applied_};
  proposer_.emplace(context);
  truncator_.emplace(context, first_truncation);
  hibernation_.emplace(context, &lease_);
  term_ = node_->term();
  writes_.term = state.term;
  writes_.vote = state.vote;
  if (config.hibernate_after_ticks > 0) writes_.unsaved = stored.last.index;
  env_->metrics->groups.Increment();

  delegate_->OnStart(this);
  NamePartners();
  ListLog();
  TickBy(env_->schedule.now() + 1);
  if (only_voter || (is_new && spec.campaign_at_start)) Campaign();
  Touch();
}

Peer::~Peer() {
  if (!retired_) Retire();
  delegate_->OnStop();
}

void Peer::Retire() {
  CHECK(!retired_) << "region " << region_id_;
  retired_ = true;
  if (soft_state_.role == raft::Role::kLeader) env_->metrics->leaders.Decrement();
  env_->metrics->groups.Decrement();
  hibernation_->Stop();
  env_->schedule.Remove(ticks_.ticket);
  if (listed_.with_entries) std::erase(env_->with_entries, this);
  NamePartners();
  env_->delayed_responses.erase(region_id_);
  const absl::Status gone = env_->tenant->GroupNotFound(region_id_);
  proposer_->FailAll(gone);
  reads_.FailAll(gone);
  lease_.OnNotLeader();
}

void Peer::OnAppliedLate(GroupApplied applied) {
  CHECK(retired_) << "region " << region_id_;
  for (AppliedEvent& event : applied.events) {
    if (event.effect != nullptr) delegate_->OnApplied(std::move(event.effect));
  }
}

GroupStatus Peer::Status() const {
  return {.node = node_->Status(),
          .log_truncated = log_->truncated(),
          .pending_proposals = proposer_->appended().size(),
          .pending_reads = reads_.size(),
          .hibernated = hibernated(),
          .messages_sent = messages_sent_};
}

void Peer::Touch() {
  CHECK(!listed_.parked) << "region " << region_id_;
  if (!std::exchange(listed_.touched, true) && !retired_) env_->touched.push_back(this);
}

void Peer::Propose(Proposal proposal) {
  if (!proposal.callback) proposal.callback = [](const absl::StatusOr<Applied>&) {};
  if (proposal.came == env::Instant()) proposal.came = env_->round.now;
  if (retired_) return std::move(proposal.callback)(env_->tenant->GroupNotFound(region_id_));
  if (proposal.conf_change || soft_state_.role != raft::Role::kLeader) Wake();
  proposer_->Add(std::move(proposal));
  listed_.has_proposals = true;
  Touch();
}

void Peer::AddRead(ReadRequest read) {
  if (read.deadline <= env_->round.now) {
    std::move(read.callback)(absl::DeadlineExceededError("read came after its deadline"));
    return;
  }
  // A follower that has stalled would keep the read until its deadline.
  if (env_->health.handicap != nullptr && node_->role() != raft::Role::kLeader) {
    if (const auto unfit = unfitness(); unfit && unfit->cause != Unfitness::Cause::kCongested)
      return std::move(read.callback)(delegate_->NotLeader(node_->leader()));
  }
  if (lease_.ValidAt(env_->round.now)) {
    env_->metrics->reads_by_lease.Increment();
    std::move(read.callback)(absl::OkStatus());
    return;
  }
  if (node_->role() == raft::Role::kLeader) Wake();
  env_->metrics->reads_by_index.Increment();
  reads_.Add(std::move(read));
  listed_.has_reads = true;
  Touch();
}

void Peer::Step(net::Envelope&& envelope, bool overloaded) {
  const bool accepted = delegate_->AcceptMessage(envelope);
  raft::Message& message = envelope.message;
  const auto* append = std::get_if<raft::AppendRequest>(&message.body);
  // Its write would only wait behind the earlier one, and the sender repeats it. A brief stall
  // drops nothing, because the leaders' windows bound the queue for so long.
  const bool waits_for_hung_log =
      env_->IsLogStalled() && writes_.under_way > 0 &&
      env_->health.handicap->stall_ms >= 3 * env_->health.handicap->election_timeout_ms &&
      (append != nullptr || std::holds_alternative<raft::VoteRequest>(message.body));
  if (!accepted || message.to != peer_id_ || waits_for_hung_log ||
      (overloaded && append != nullptr && !append->entries.empty())) {
    env_->metrics->messages_dropped.Increment();
    return;
  }
  if (DeclinesLeadership(message)) return;
  const bool wants_transfer = std::holds_alternative<raft::TransferLeaderRequest>(message.body);
  if (const auto* install = std::get_if<raft::InstallSnapshot>(&message.body)) {
    const absl::Status status = truncator_->MayReplaceState()
                                    ? delegate_->CheckSnapshot(install->snapshot)
                                    : absl::UnavailableError("applied state is not durable yet");
    if (!status.ok()) {
      LOG_WARN("region {}: refused the snapshot at index {} from peer {}: {}", region_id_,
               install->snapshot.meta.index, message.from, status.ToString());
      env_->metrics->messages_dropped.Increment();
      return;
    }
  }
  if (AnswersReadByLease(message)) return;
  const bool from_leader = IsFromLeader(message.body) && message.term >= node_->term();
  std::optional<Hibernation::Notice> notice = hibernation_->NoticeOf(envelope);
  if (notice.has_value() && from_leader && !MayHibernate()) notice.reset();
  if (!notice.has_value() && !hibernation_->Allows(message, node_->term())) Wake();
  if (from_leader && std::holds_alternative<raft::Heartbeat>(message.body)) {
    truncator_->OnNeededFrom(envelope.log_needed_from);
  }
  if (envelope.lease_ms > 0) lease_.OnFollowerLimit(std::chrono::milliseconds(envelope.lease_ms));
  if (!node_->Step(std::move(message)).ok()) env_->metrics->messages_dropped.Increment();
  if (from_leader) ticks_.since_leader = ticks_.withheld = 0;
  if (wants_transfer && node_->lead_transferee() != PeerId()) lease_.OnTransferBegun();
  if (notice.has_value()) {
    from_leader ? hibernation_->OnOffer(*notice) : hibernation_->OnAgreement(*notice);
  }
  Touch();
}

void Peer::StepRow(net::Envelope&& append, bool overloaded) {
  listed_.framed = net::Row(append).last.index;
  // As it is advanced here, the worker need not list it.
  const bool was_touched = std::exchange(listed_.touched, true);
  Step(std::move(append), overloaded);
  Advance();
  listed_.touched |= was_touched;
}

bool Peer::TryTellCommit(raft::EntryId entry) {
  if (!HasApplied(entry)) return false;
  commit_.OnNotice(entry.index, applied_.index);
  return true;
}

void Peer::LearnCommit(raft::EntryId entry) {
  if (entry.index <= applied_.index) return;
  node_->LearnCommit(entry);
  node_->commit() < entry.index ? Watch() : Touch();
}

// The lease saves a follower's read a round of heartbeats, as it does the leader's own.
bool Peer::AnswersReadByLease(const raft::Message& message) {
  const auto* read = std::get_if<raft::ReadIndexRequest>(&message.body);
  if (read == nullptr || node_->role() != raft::Role::kLeader || !lease_.ValidAt(env_->round.now))
    return false;
  Send({peer_id_, message.from, node_->term(),
        raft::ReadIndexResponse{.read_id = read->read_id, .index = node_->commit()}});
  // No heartbeat carries the commit index for which the follower now waits.
  node_->TellCommit();
  Touch();
  return true;
}

void Peer::OnPersisted(PersistedAppend&& append) {
  CHECK_GT(writes_.under_way, 0u);
  --writes_.under_way;
  log_->OnPersisted(append.token);
  ListLog();
  if (append.snapshot) {
    // Before the node is notified and returns entries that follow the snapshot.
    proposer_->appended().OnSnapshot(append.snapshot->meta.index);
    env_->ApplyRoundOf(region_id_)
        .tasks.push_back(ApplySnapshot{region_id_, std::move(*append.snapshot)});
  }
  node_->OnPersisted(append.token);
  if (append.is_of_parked_leader) {
    const raft::EntryId last = append.token.last;
    node_->Step({peer_id_, peer_id_, last.term, raft::AppendResponse{last.index}}).IgnoreError();
  }
  for (raft::Message& message : append.to_self) node_->Step(std::move(message)).IgnoreError();
  env_->spare.messages.Return(append.to_self);
  Touch();
}

void Peer::OnApplied(GroupApplied&& applied) {
  if (applied.installed != nullptr) {
    truncator_->set_installing(false);
    delegate_->OnConfChanged(*applied.installed);
  }
  if (!applied.events.empty()) Wake();
  // Members and effects (a split) should be the same everywhere soon, and not only with the next
  // heartbeat. Sent before the members change, so that removed members learn it too, and all others
  // from a leader that removes itself and steps down.
  if (!applied.events.empty() && node_->role() == raft::Role::kLeader) {
    node_->TellCommit();
    commit_.OnTold(applied.at.index);
  }
  for (AppliedEvent& event : applied.events) {
    if (event.conf_change) {
      delegate_->OnConfChanged(node_->ApplyConfChange(*event.conf_change, event.index));
    }
    if (event.effect == nullptr) continue;
    truncator_->OnEffect(event.index);
    delegate_->OnApplied(std::move(event.effect));
  }
  if (!applied.events.empty() || applied.installed != nullptr) NamePartners();
  applied_ = applied.at;
  HandOverBeforeLeavingJoint();
  node_->OnApplied(applied_.index);
  if (shown_log_ != nullptr) shown_log_->Show(node_->commit(), applied_.index);
  if (listed_.has_reads) reads_.Serve(applied_.index, env_->round.now);
  TellOwedCommit();
  PlanDutiesAfterApply();
  Touch();
}

void Peer::PutRecords(LogRecords records, DurableCallback done) {
  raftlog::LogChange change;
  change.region_id = region_id_;
  change.records = std::move(records);
  env_->round.changes.push_back(std::move(change));
  if (done) env_->round.durable_callbacks.push_back(std::move(done));
}

// The node takes what it still needs of the entries in this round, for followers or for apply.
void Peer::OnFetched(raftlog::FetchedEntries fetched) {
  const absl::Status status = log_->OnFetched(std::move(fetched));
  CHECK_OK(status) << "region " << region_id_ << ": the Raft log cannot be read";
  listed_.has_fetched = true;
  node_->SendPostponed();
  Touch();
}

void Peer::ReportSnapshot(PeerId to, bool succeeded) {
  truncator_->OnSnapshotSent(to, succeeded);
  Touch();
}

void Peer::ReportUnreachable(StoreId store_id) {
  // A hibernated group finds out by itself whether one of its writes was lost.
  if (node_->role() != raft::Role::kLeader || hibernated()) return;
  for (const auto& [peer, progress] : node_->Status().progress) {
    if (peer != peer_id_ && StoreOf(*delegate_, peer) == store_id) node_->ReportUnreachable(peer);
  }
  Touch();
}

void Peer::NamePartners() {
  std::map<StoreId, uint32_t>& partners = env_->health.partners;
  for (const StoreId store : std::exchange(partners_, {})) {
    if (--partners[store] == 0) partners.erase(store);
  }
  if (retired_) return;
  for (const PeerId voter : node_->conf_state().voters) {
    const StoreId store = voter == peer_id_ ? StoreId() : StoreOf(*delegate_, voter);
    if (store == StoreId() || store == env_->config->store_id) continue;
    partners_.push_back(store);
    ++partners[store];
  }
}

void Peer::ListLog() {
  if (!std::exchange(listed_.with_entries, true)) env_->with_entries.push_back(this);
}

bool Peer::MaybeUnlistLog() {
  listed_.with_entries = truncator_->has_entries();
  return !listed_.with_entries;
}

}  // namespace flotilla::multiraft
