// A group's proposals, from their arrival until they are committed. Those of one round are checked,
// merged into few entries and appended together.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_MULTIRAFT_PROPOSER_H_
#define FLOTILLA_COMMON_MULTIRAFT_PROPOSER_H_

#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/multiraft/peer_context.h"
#include "common/multiraft/proposal_queue.h"

namespace flotilla::multiraft {

class Proposer {
 public:
  // Transfers the leadership, instead of a change of members that would demote the leader.
  using Transfer = absl::FunctionRef<void(PeerId successor)>;

  explicit Proposer(const PeerContext& peer) : peer_(peer) {}

  void Add(Proposal proposal) {
    peer_.env->spare.proposals.Lend(waiting_);
    waiting_.push_back(std::move(proposal));
  }
  // Appends or refuses what was added since the last call.
  void ProposeWaiting(Transfer transfer);
  // Appended proposals whose deadline has passed are undetermined.
  void Expire();
  // Proposals that wait fail with `status`; appended ones are undetermined.
  void FailAll(const absl::Status& status);

  ProposalQueue& appended() { return appended_; }
  const ProposalQueue& appended() const { return appended_; }
  bool empty() const { return waiting_.empty() && appended_.empty(); }

 private:
  struct Frame {
    raft::Entry entry;
    ProposalWaiters waiters;
    env::Instant came;  // When its first command arrived.
  };
  using Frames = absl::InlinedVector<Frame, 1>;

  absl::Status Check(const Proposal& proposal) const;
  void ProposeFrames(Frames& frames);
  void ProposeConfChange(Proposal proposal, Transfer transfer);
  absl::Status ProposalError(const absl::Status& status) const;

  std::vector<Proposal> waiting_;
  ProposalQueue appended_;
  const PeerContext peer_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_PROPOSER_H_
