#include "common/multiraft/fast_path.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "common/base/check.h"

namespace flotilla::multiraft {
namespace {

// The entries that wait here are not in the entry cache, so they have a limit of their own.
constexpr uint64_t kMaxWaitingBytes = 8 << 20;
// It replaces the link to a draft's next proposal.
constexpr uint32_t kAppended = ParkedPeer::kNone - 1;

uint64_t MaxEntryBytes(const HostConfig& config) {
  const uint64_t of_window = std::min(
      {config.max_inflight_bytes, config.max_uncommitted_bytes, config.max_unapplied_bytes});
  return std::min(
      {of_window / raft::ParkedNode::kWindow, config.max_entry_bytes, uint64_t{net::kMaxRowBytes}});
}

uint64_t CostOf(const raft::Entry& entry) { return sizeof(WaitingEntry) + entry.data.size(); }

}  // namespace

FastPath::FastPath(PeerEnvironment* environment)
    : env_(environment), max_entry_bytes_(MaxEntryBytes(*env_->config)) {}

std::unique_ptr<ParkedPeer> FastPath::MaybePark(Peer& peer) {
  if (spare_.empty()) spare_.push_back(std::make_unique<ParkedPeer>());
  if (!peer.TryPark(*spare_.back())) return nullptr;
  std::unique_ptr<ParkedPeer> parked = std::move(spare_.back());
  spare_.pop_back();
  return parked;
}

void FastPath::Resume(Peer& peer, std::unique_ptr<ParkedPeer> parked) {
  // The peer may truncate entries that the usage does not have yet.
  Account();
  absl::InlinedVector<WaitingEntry*, raft::ParkedNode::kWindow> waiting;
  while (parked->first_waiting != ParkedPeer::kNone) waiting.push_back(&PopWaiting(*parked));
  peer.Resume(*parked, waiting);
  spare_.push_back(std::move(parked));
}

void FastPath::Account() {
  if (unaccounted_.entries == 0) return;
  const auto [entries, bytes] = std::exchange(unaccounted_, {});
  env_->logs.usage->Move(0, bytes + entries * raftlog::kEntryOverheadBytes);
  env_->logs.usage->MoveEntries(0, entries);
  env_->metrics->entries_on_fast_path.Increment(static_cast<double>(entries));
}

// --- The leader ----------------------------------------------------------------------------------

bool FastPath::IsRoutine(const ParkedPeer& peer, const Proposal& proposal) const {
  return !proposal.conf_change.has_value() &&
         proposal.term.value_or(peer.node.term()) == peer.node.term() &&
         proposal.deadline > env_->round.now && proposal.epoch_version == peer.epoch.version &&
         env_->tenant->IsRoutine(proposal.command);
}

bool FastPath::HasRoomFor(uint64_t bytes) const {
  return bytes <= max_entry_bytes_ && waiting_bytes_ < kMaxWaitingBytes;
}

void FastPath::Propose(std::span<ProposeRequest> requests,
                       absl::FunctionRef<ParkedPeer*(RegionId)> find,
                       absl::FunctionRef<void(ProposeRequest&)> leave) {
  next_proposal_.assign(requests.size(), ParkedPeer::kNone);
  ParkedPeer* peer = nullptr;
  for (uint32_t i = 0; i < requests.size(); ++i) {
    const auto& [region_id, proposal] = requests[i];
    if (i == 0 || region_id != requests[i - 1].region_id) peer = find(region_id);
    if (peer == nullptr) continue;
    const uint64_t bytes = proposal.command.size() + kCommandFrameOverhead;
    if (peer->draft == ParkedPeer::kNone) {
      peer->draft = static_cast<uint32_t>(drafts_.size());
      drafts_.push_back({peer, i, i, bytes, IsRoutine(*peer, proposal)});
      continue;
    }
    Draft& draft = drafts_[peer->draft];
    next_proposal_[std::exchange(draft.last, i)] = i;
    draft.bytes += bytes;
    draft.fits = draft.fits && draft.bytes <= env_->config->max_merged_bytes &&
                 !proposal.own_entry && !requests[draft.first].proposal.own_entry &&
                 IsRoutine(*peer, proposal);
  }
  for (const Draft& draft : drafts_) {
    draft.peer->draft = ParkedPeer::kNone;
    if (draft.fits && HasRoomFor(draft.bytes) && draft.peer->node.TryPropose())
      ProposeDraft(draft, requests);
  }
  drafts_.clear();
  for (uint32_t i = 0; i < requests.size(); ++i) {
    if (next_proposal_[i] != kAppended) leave(requests[i]);
  }
}

void FastPath::ProposeDraft(const Draft& draft, std::span<ProposeRequest> requests) {
  ParkedPeer& peer = *draft.peer;
  Round& round = env_->round;
  const RegionId region_id = requests[draft.first].region_id;
  const raft::EntryId at = peer.node.last();
  for (uint32_t i = draft.first; i != ParkedPeer::kNone; i = next_proposal_[i])
    env_->spare.frame.Add(requests[i].proposal.command);
  WaitingEntry& waiting = Append(region_id, peer, env_->spare.frame.TakeEntry(region_id, at));

  PendingEntry& pending = waiting.pending;
  pending.at = at;
  pending.since = round.now;
  pending.came = requests[draft.first].proposal.came;
  if (pending.came == env::Instant()) pending.came = round.now;
  for (uint32_t i = draft.first; i != ParkedPeer::kNone;) {
    Proposal& proposal = requests[i].proposal;
    pending.waiters.push_back(
        {proposal.deadline, std::move(proposal.callback), std::move(proposal.settled)});
    i = std::exchange(next_proposal_[i], kAppended);
  }

  // No commit index beyond the applied one is sent: see the head of peer.h.
  const Index commit = std::min(peer.node.applied(), peer.commit.due());
  for (const raft::ParkedNode::Partner& follower : peer.node.partners()) {
    env_->frame_sender->Add(follower.store,
                            {region_id, peer.epoch, peer.node.id(), follower.id, at},
                            {{at.term, at.index - 1}, commit, {&waiting.entry, 1}});
  }
  round.counts.messages += peer.node.partners().size();
  round.counts.proposals += pending.waiters.size();
  ++round.counts.entries;
}

bool FastPath::TryAcknowledge(ParkedPeer& peer, const net::Row& row) {
  const Index committed = peer.node.committed();
  if (row.from != peer.node.id() || !peer.node.TryAcknowledge(row.to, row.last)) return false;
  peer.is_commit_unwritten |= peer.node.committed() != committed;
  HandAppliable(row.region_id, peer);
  return true;
}

// --- The follower --------------------------------------------------------------------------------

bool FastPath::TryAppend(ParkedPeer& peer, net::Envelope& row) {
  auto& append = std::get<raft::AppendRequest>(row.message.body);
  raft::Entry& entry = append.entries.front();
  CommandFrameReader commands(entry.data.view());
  std::string_view command;
  const Index committed = peer.node.committed();
  if (row.epoch != peer.epoch || !HasRoomFor(entry.data.size()) || !commands.Next(command) ||
      !env_->tenant->IsRoutine(command) || !peer.node.TryAppend(row.message, append)) {
    return false;
  }
  peer.is_commit_unwritten |= peer.node.committed() != committed;
  Append(row.region_id, peer, std::move(entry));
  env_->frame_receiver->Acknowledge();
  ++env_->round.counts.messages;
  HandAppliable(row.region_id, peer);
  return true;
}

bool FastPath::TryLearnCommit(ParkedPeer& peer, const net::Row& row) {
  const Index committed = peer.node.committed();
  if (!peer.node.TryLearnCommit(row.last)) return false;
  peer.is_commit_unwritten |= peer.node.committed() != committed;
  HandAppliable(row.region_id, peer);
  return true;
}

// --- Both ----------------------------------------------------------------------------------------

WaitingEntry& FastPath::Append(RegionId region_id, ParkedPeer& peer, raft::Entry&& entry) {
  raftlog::LogChange& change = env_->round.changes.emplace_back();
  change.region_id = region_id;
  change.entries.push_back(entry);
  if (std::exchange(peer.is_commit_unwritten, false)) change.hard_state = peer.node.hard_state();
  PersistedAppend& done = env_->round.appends.emplace_back();
  done.region_id = region_id;
  done.incarnation = peer.incarnation;
  done.token.term = entry.term;
  done.token.last = {entry.term, entry.index};
  done.is_of_parked_leader = peer.node.leads();

  const uint64_t footprint = entry.data.size() + raftlog::kEntryOverheadBytes;
  peer.bytes_until_duties -= std::min<uint64_t>(peer.bytes_until_duties, footprint);
  peer.entries_until_duties -= std::min<uint16_t>(peer.entries_until_duties, 1);
  waiting_bytes_ += CostOf(entry);

  if (first_unused_ == ParkedPeer::kNone) {
    first_unused_ = static_cast<uint32_t>(pool_.size());
    pool_.emplace_back();
  }
  const uint32_t place = first_unused_;
  WaitingEntry& waiting = pool_[place];
  first_unused_ = std::exchange(waiting.next, ParkedPeer::kNone);
  waiting.entry = std::move(entry);
  (peer.first_waiting == ParkedPeer::kNone ? peer.first_waiting : pool_[peer.last_waiting].next) =
      place;
  peer.last_waiting = place;
  return waiting;
}

WaitingEntry& FastPath::PopWaiting(ParkedPeer& peer) {
  const uint32_t place = peer.first_waiting;
  WaitingEntry& waiting = pool_[place];
  peer.first_waiting = std::exchange(waiting.next, std::exchange(first_unused_, place));
  waiting_bytes_ -= CostOf(waiting.entry);
  return waiting;
}

bool FastPath::TryPersisted(ParkedPeer& peer, const PersistedAppend& append) {
  if (append.incarnation != peer.incarnation) return false;
  const Index committed = peer.node.committed();
  CHECK_EQ(append.token.last.index, peer.node.durable() + 1) << "region " << append.region_id;
  peer.node.OnPersisted(append.token.last.index);
  peer.is_commit_unwritten |= peer.node.committed() != committed;
  HandAppliable(append.region_id, peer);
  return true;
}

void FastPath::HandAppliable(RegionId region_id, ParkedPeer& peer) {
  const Index end = peer.node.appliable();
  const auto has_next = [&] {
    return peer.first_waiting != ParkedPeer::kNone && pool_[peer.first_waiting].entry.index <= end;
  };
  if (!has_next()) return;
  ApplyRound& round = env_->ApplyRoundOf(region_id);
  auto& task = std::get<ApplyEntries>(round.tasks.emplace_back(std::in_place_type<ApplyEntries>));
  task.region_id = region_id;
  task.may_defer = true;
  uint32_t bytes = 0;
  do {
    WaitingEntry& waiting = PopWaiting(peer);
    bytes += static_cast<uint32_t>(waiting.entry.data.size());
    task.entries.push_back(std::move(waiting.entry));
    if (!peer.node.leads()) continue;
    env_->MeasureCommit(task.pending.emplace_back(std::exchange(waiting.pending, {})));
  } while (has_next());
  task.bytes = bytes + task.entries.size() * sizeof(raft::Entry);
  round.bytes += task.bytes;
  peer.handed_bytes += bytes;
  unaccounted_.entries += task.entries.size();
  unaccounted_.bytes += bytes;
  if (peer.node.leads())
    peer.commit.Withhold(end, task.bytes, env_->config->max_withheld_bytes, env_->withheld_bytes);
}

bool FastPath::TryApplied(ParkedPeer& peer, const GroupApplied& applied) {
  if (applied.incarnation != peer.incarnation || !applied.events.empty() ||
      peer.bytes_until_duties == 0 || peer.entries_until_duties == 0) {
    return false;
  }
  peer.node.OnApplied(applied.at.index);
  if (peer.shown_log != nullptr) peer.shown_log->Show(peer.node.committed(), applied.at.index);
  return true;
}

}  // namespace flotilla::multiraft
