#include "client/web/playground/node.h"

#include <utility>
#include <variant>

#include "common/base/check.h"
#include "common/raft/membership.h"
#include "common/raft/raft_log.h"

namespace flotilla::playground {
namespace {

using raft::Role;

template <typename Id>
std::string Decimal(Id id) {
  return std::to_string(id.value());
}

// "entry 3" or "entries 3 to 5".
std::string EntryRange(Index first, Index last) {
  if (first == last) return "entry " + Decimal(first);
  return "entries " + Decimal(first) + " to " + Decimal(last);
}

std::string NodeNames(const std::vector<PeerId>& ids) {
  std::string names;
  for (PeerId id : ids) names += (names.empty() ? "" : " ") + NodeName(id);
  return "{" + names + "}";
}

}  // namespace

std::string NodeName(PeerId id) { return "n" + Decimal(id); }

Node::Node(const raft::Config& config, raft::ConfState initial, Outputs outputs)
    : config_(config),
      outputs_(std::move(outputs)),
      random_(config.random_seed),
      conf_state_(std::move(initial)) {
  Restart();
}

void Node::Restart() {
  auto raw = raft::RawNode::Create(config_, hard_state_, conf_state_, applied_, this);
  CHECK_OK(raw.status());
  raw_ = *std::move(raw);
  role_ = Role::kFollower;
  stopped_ = false;
  DrawTimeout();
}

// --- Inputs -------------------------------------------------------------------------------------

void Node::Tick() {
  raw_->Tick();
  HandleReadys();
}

void Node::Receive(const raft::Message& message) {
  const uint64_t answered = votes_answered_;
  // Fails only for a response from a node that was removed.
  raw_->Step(message).IgnoreError();
  HandleReadys();
  if (std::holds_alternative<raft::VoteRequest>(message.body) && votes_answered_ == answered) {
    outputs_.narrate("ignored the election of " + NodeName(message.from) + ": " +
                     NodeName(raw_->leader()) + " is an active leader");
  }
}

void Node::Campaign() {
  raw_->Campaign().IgnoreError();
  HandleReadys();
}

void Node::TransferLeadership(PeerId target) {
  raw_->TransferLeadership(target);
  HandleReadys();
}

absl::Status Node::Propose(std::string_view value) {
  absl::Status status = raw_->Propose({Bytes(value)});
  HandleReadys();
  return status;
}

absl::Status Node::ProposeConfChange(const raft::ConfChange& change) {
  absl::Status status = raw_->ProposeConfChange(change);
  HandleReadys();
  return status;
}

// --- Readys -------------------------------------------------------------------------------------

void Node::HandleReadys() {
  while (raw_->HasReady()) {
    raft::Ready ready = raw_->TakeReady();
    const Role old_role = std::exchange(role_, raw_->role());
    if (role_ != old_role || raw_->term() != hard_state_.term) {
      OnRoleOrTermChanged(old_role, hard_state_.term);
    }
    Persist(ready.append);
    if (!ready.append.token.empty()) raw_->OnPersisted(ready.append.token);
    for (raft::Message& message : ready.messages) outputs_.send(std::move(message));
    for (raft::Message& message : ready.append.messages) {
      if (message.to == id()) {
        raw_->Step(std::move(message)).IgnoreError();
      } else {
        NarrateResponse(message);
        outputs_.send(std::move(message));
      }
    }
    if (!ready.committed.empty()) Apply(ready.committed);
  }
}

void Node::Persist(const raft::LogAppend& append) {
  if (append.hard_state.has_value()) hard_state_ = *append.hard_state;
  if (append.entries.empty()) return;
  const Index first = append.entries.front().index;
  CHECK_GT(first, applied_) << "a committed entry is overwritten";
  if (first <= last_index()) {
    outputs_.narrate("discarded conflicting " + EntryRange(first, last_index()));
    log_.resize(first.value() - 1);
  }
  log_.insert(log_.end(), append.entries.begin(), append.entries.end());
}

void Node::Apply(const raft::EntryList& entries) {
  if (role_ == Role::kLeader) {
    outputs_.narrate("committed " + EntryRange(entries.front().index, entries.back().index));
  }
  for (const raft::Entry& entry : entries) {
    if (entry.type != raft::EntryType::kConfChange) continue;
    const auto change = raft::DecodeConfChange(entry.data.view());
    CHECK_OK(change.status());
    conf_state_ = raw_->ApplyConfChange(*change, entry.index);
    if (role_ != Role::kLeader) continue;
    const std::string old_voters =
        raft::IsJoint(conf_state_) ? NodeNames(conf_state_.voters_outgoing) + " and " : "";
    outputs_.narrate("now needs a majority of " + old_voters + NodeNames(conf_state_.voters));
  }
  applied_ = entries.back().index;
  raw_->OnApplied(applied_);
}

void Node::OnRoleOrTermChanged(Role old_role, Term old_term) {
  const std::string term = Decimal(raw_->term());
  // A pre-vote keeps the timeout, and so does a pre-candidate that has yielded.
  if (role_ != Role::kPreCandidate && raw_->Status().election_timer.elapsed_ticks == 0)
    DrawTimeout();
  switch (role_) {
    case Role::kPreCandidate:
      return outputs_.narrate("started a pre-vote for term " + Decimal(raw_->term() + 1));
    case Role::kCandidate:
      return outputs_.narrate("became a candidate in term " + term);
    case Role::kLeader:
      return outputs_.narrate("became the leader of term " + term);
    case Role::kFollower:
      break;
  }
  if (old_role == Role::kFollower) return;
  if (raw_->term() != old_term) return outputs_.narrate("stepped down: term " + term + " is newer");
  if (old_role != Role::kLeader) return outputs_.narrate("ended its campaign without a majority");
  outputs_.narrate(raft::IsVoter(conf_state_, id()) ? "stepped down: no majority responds"
                                                    : "stepped down: it is no longer a voter");
}

void Node::NarrateResponse(const raft::Message& response) {
  if (const auto* rejection = std::get_if<raft::AppendRejection>(&response.body)) {
    outputs_.narrate("rejected an append: its log does not match at index " +
                     Decimal(rejection->rejected_index));
  }
  const auto* vote = std::get_if<raft::VoteResponse>(&response.body);
  if (vote == nullptr) return;
  ++votes_answered_;
  const std::string candidate = NodeName(response.to);
  if (vote->rejected) {
    outputs_.narrate((vote->pre_vote ? "refused a pre-vote for " : "refused to vote for ") +
                     candidate);
  } else if (!vote->pre_vote) {
    outputs_.narrate("voted for " + candidate + " in term " + Decimal(response.term));
  }
}

// Guides and shared links replay a seed, so they must not depend on how Raft draws its numbers.
void Node::DrawTimeout() {
  const uint32_t min = config_.election_timeout_ticks;
  raw_->SetRandomizedElectionTimeout(min + static_cast<uint32_t>(random_.Uniform(min)));
}

// --- LogReader ----------------------------------------------------------------------------------

absl::StatusOr<Term> Node::TermAt(Index index) const {
  if (index > last_index()) return absl::OutOfRangeError("beyond the end of the log");
  return index == Index(0) ? Term(0) : log_[index.value() - 1].term;
}

absl::StatusOr<raft::EntryList> Node::Entries(Index low, Index high, uint64_t max_bytes) const {
  raft::EntryList entries;
  uint64_t bytes = 0;
  for (Index index = low; index < high; ++index) {
    const raft::Entry& entry = log_[index.value() - 1];
    bytes += raft::EncodedBytes(entry);
    if (!entries.empty() && bytes > max_bytes) break;
    entries.push_back(entry);
  }
  return entries;
}

absl::StatusOr<raft::Snapshot> Node::SnapshotFor(PeerId /*to*/, Index /*min_index*/) {
  return absl::UnavailableError("the log is never compacted");
}

}  // namespace flotilla::playground
