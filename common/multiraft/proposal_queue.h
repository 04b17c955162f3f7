// The proposals of a group that were appended to a log and whose outcome is not known yet.
//
// A pending proposal outlives its leader's term: only committed entries decide its outcome. If its
// own is committed, it is applied. If one of a later term is committed first, it never takes
// effect, because terms in a log do not decrease. That this peer's log no longer has it decides
// nothing: a peer that still has it may be elected (figure 8 of the Raft paper).
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_MULTIRAFT_PROPOSAL_QUEUE_H_
#define FLOTILLA_COMMON_MULTIRAFT_PROPOSAL_QUEUE_H_

#include <memory>
#include <optional>

#include "absl/container/inlined_vector.h"
#include "common/base/fifo.h"
#include "common/env/clock.h"
#include "common/multiraft/proposal.h"
#include "common/raft/ready.h"

namespace flotilla::multiraft {

// One waiting caller. The callback is null after it was called.
struct ProposalWaiter {
  env::Instant deadline = env::Instant::max();
  ProposalCallback callback;
  std::unique_ptr<Settlement> settled = nullptr;
};

using ProposalWaiters = absl::InlinedVector<ProposalWaiter, 1>;

// An appended entry and its waiting callers, in the order of its commands.
struct PendingEntry {
  raft::EntryId at;
  ProposalWaiters waiters;
  // When it was proposed, then when it was committed.
  env::Instant since = {};
  // When the first of its commands came, and, once it is committed, when it was proposed.
  env::Instant came = {};
  env::Instant proposed = {};

  // Answers all waiting callers.
  void Answer(const absl::Status& status);
};

class ProposalQueue {
 public:
  ProposalQueue() = default;
  ~ProposalQueue() { FailAll(); }
  ProposalQueue(const ProposalQueue&) = delete;
  ProposalQueue& operator=(const ProposalQueue&) = delete;

  // The entry was appended to this leader's log.
  void Add(PendingEntry entry);

  // `committed` is the next committed entry. Returns its waiters, if it has any here, and answers
  // those of earlier terms with StaleCommand.
  std::optional<PendingEntry> TakeCommitted(raft::EntryId committed);

  // A snapshot replaces the log up to `index`: what was pending there cannot be known any more.
  void OnSnapshot(Index index);

  // Waiting callers get Undetermined.
  void FailAll();

  // Answers those whose deadline has come with Undetermined; returns how many.
  size_t Expire(env::Instant now);

  // Number of entries that may have waiting callers.
  size_t size() const { return entries_.size(); }
  bool empty() const { return entries_.empty(); }

 private:
  Fifo<PendingEntry> entries_;  // By term, then by index.
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_PROPOSAL_QUEUE_H_
