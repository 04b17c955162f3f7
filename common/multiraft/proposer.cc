#include "common/multiraft/proposer.h"

#include "common/base/log.h"
#include "common/errors/region_error.h"
#include "common/multiraft/command_frame.h"
#include "common/multiraft/transferee.h"

namespace flotilla::multiraft {

absl::Status Proposer::Check(const Proposal& proposal) const {
  if (peer_.node->role() != raft::Role::kLeader)
    return peer_.delegate->NotLeader(peer_.node->leader());
  if (peer_.node->lead_transferee() != PeerId())
    return peer_.delegate->NotLeader(peer_.node->lead_transferee());
  if (proposal.term && *proposal.term != peer_.node->term()) return errors::StaleCommand();
  if (proposal.deadline <= peer_.env->round.now) {
    return absl::DeadlineExceededError("proposal came after its deadline");
  }
  const uint64_t limit = peer_.env->config->max_entry_bytes;
  if (proposal.command.size() > limit) {
    return errors::RaftEntryTooLarge(peer_.region_id, proposal.command.size(), limit);
  }
  return peer_.delegate->CheckProposal(proposal);
}

void Proposer::ProposeWaiting(Transfer transfer) {
  // The callers answered here are not affected by a stop in the middle of it.
  std::vector<Proposal> proposing = std::exchange(waiting_, {});
  Frames frames;
  CommandFrameBuilder& builder = peer_.env->spare.frame;
  ProposalWaiters waiters;
  env::Instant came;
  const auto close_frame = [&] {
    if (builder.empty()) return;
    const raft::EntryId id{peer_.node->term(), peer_.node->last_index() + (frames.size() + 1)};
    frames.push_back({builder.TakeEntry(peer_.region_id, id), std::exchange(waiters, {}), came});
  };
  double refused = 0;
  for (Proposal& proposal : proposing) {
    absl::Status status = Check(proposal);
    if (!status.ok()) {
      ++refused;
      std::move(proposal.callback)(std::move(status));
      continue;
    }
    if (proposal.conf_change) {
      close_frame();
      ProposeFrames(frames);
      ProposeConfChange(std::move(proposal), transfer);
      continue;
    }
    const bool full =
        builder.ByteSize() + proposal.command.size() > peer_.env->config->max_merged_bytes;
    if (full || proposal.own_entry) close_frame();
    if (builder.empty()) came = proposal.came;
    builder.Add(proposal.command);
    waiters.push_back(
        {proposal.deadline, std::move(proposal.callback), std::move(proposal.settled)});
    if (proposal.own_entry) close_frame();
  }
  close_frame();
  ProposeFrames(frames);
  peer_.env->spare.proposals.Return(proposing);
  if (refused > 0) peer_.env->metrics->proposals_refused.Increment(refused);
}

void Proposer::ProposeFrames(Frames& frames) {
  if (frames.empty()) return;
  raft::EntryList entries;
  for (Frame& frame : frames) entries.push_back(std::move(frame.entry));
  const absl::Status status = peer_.node->ProposeEntries(std::move(entries));
  size_t proposals = 0;
  if (status.ok()) {
    Index index = peer_.node->last_index() - (frames.size() - 1);
    for (Frame& frame : frames) {
      proposals += frame.waiters.size();
      appended_.Add({{peer_.node->term(), index},
                     std::move(frame.waiters),
                     peer_.env->round.now,
                     frame.came});
      ++index;
    }
    peer_.env->round.counts.proposals += proposals;
    peer_.env->round.counts.entries += frames.size();
  } else {
    const absl::Status error = ProposalError(status);
    for (Frame& frame : frames) {
      proposals += frame.waiters.size();
      PendingEntry{{}, std::move(frame.waiters), {}}.Answer(error);
    }
    peer_.env->metrics->proposals_refused.Increment(static_cast<double>(proposals));
  }
  frames.clear();
}

void Proposer::ProposeConfChange(Proposal proposal, Transfer transfer) {
  if (const auto successor = SuccessorFor(*proposal.conf_change, peer_.node->Status())) {
    LOG_INFO(
        "region {} peer {}: transferring leadership to peer {}, because it will not be a voter any "
        "more",
        peer_.region_id, peer_.id, *successor);
    transfer(*successor);
    peer_.env->metrics->proposals_refused.Increment();
    std::move(proposal.callback)(peer_.delegate->NotLeader(*successor));
    return;
  }
  const absl::Status status = peer_.node->ProposeConfChange(*proposal.conf_change);
  if (!status.ok()) {
    peer_.env->metrics->proposals_refused.Increment();
    std::move(proposal.callback)(ProposalError(status));
    return;
  }
  PendingEntry pending{.at = {peer_.node->term(), peer_.node->last_index()},
                       .waiters = {},
                       .since = peer_.env->round.now,
                       .came = proposal.came};
  pending.waiters.push_back(
      {proposal.deadline, std::move(proposal.callback), std::move(proposal.settled)});
  appended_.Add(std::move(pending));
  ++peer_.env->round.counts.proposals;
  ++peer_.env->round.counts.entries;
}

absl::Status Proposer::ProposalError(const absl::Status& status) const {
  if (absl::IsResourceExhausted(status)) return peer_.env->tenant->Busy();
  if (absl::IsUnavailable(status)) return peer_.delegate->NotLeader(peer_.node->lead_transferee());
  if (peer_.node->role() != raft::Role::kLeader)
    return peer_.delegate->NotLeader(peer_.node->leader());
  return status;
}

// Most likely there is no quorum: the outcome is unknown to the waiting clients.
void Proposer::Expire() {
  const size_t expired = appended_.Expire(peer_.env->round.now);
  if (expired == 0) return;
  peer_.env->metrics->proposals_expired.Increment(static_cast<double>(expired));
  peer_.env->slow_log->Write(peer_.env->round.now, std::nullopt, [&] {
    return fmt::format("region {}: {} writes were not committed within their deadlines",
                       peer_.region_id, expired);
  });
}

void Proposer::FailAll(const absl::Status& status) {
  for (Proposal& proposal : waiting_) std::move(proposal.callback)(status);
  waiting_.clear();
  appended_.FailAll();
}

}  // namespace flotilla::multiraft
