// The public API of the Raft core: a pure state machine. Messages, ticks and proposals go in; a
// Ready comes out; no clock, thread, file or network inside. The same calls give the same Readys.
//
// Thread: one owner. Nothing here blocks.
#ifndef FLOTILLA_COMMON_RAFT_RAW_NODE_H_
#define FLOTILLA_COMMON_RAFT_RAW_NODE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/raft/conf_change.h"
#include "common/raft/config.h"
#include "common/raft/log_reader.h"
#include "common/raft/message.h"
#include "common/raft/node_status.h"
#include "common/raft/raft.h"
#include "common/raft/ready.h"
#include "common/raft/types.h"

namespace flotilla::raft {

using Payloads = absl::InlinedVector<Bytes, 1>;

class RawNode {
 public:
  // `conf_state` is the configuration as of `applied`, the last entry that the tenant has durably
  // applied. What is applied counts as committed, even if the hard state lags. InvalidArgument for
  // a bad config or configuration; DataLoss when the log is shorter than what was committed or
  // applied.
  static absl::Status Check(const Config& config, const HardState& hard_state,
                            const ConfState& conf_state, Index applied, const LogReader& log);
  // `log` must outlive the node. REQUIRES: Check accepts the arguments.
  RawNode(const Config& config, const HardState& hard_state, const ConfState& conf_state,
          Index applied, LogReader* log);
  // Does both.
  static absl::StatusOr<std::unique_ptr<RawNode>> Create(const Config& config,
                                                         const HardState& hard_state,
                                                         const ConfState& conf_state, Index applied,
                                                         LogReader* log);

  // --- Inputs -----------------------------------------------------------------------------------
  // Advances the logical clock by one tick.
  void Tick();
  // A message from another peer, or one of this node's own that waited for its write.
  // NotFound: an answer of a peer that is not a member, and of no use (this node's own too, after
  // its removal). For forwarded proposals the errors of Propose. All of them may be ignored.
  absl::Status Step(Message&& message);
  absl::Status Step(const Message& message) { return Step(Message(message)); }
  // As if the election timeout had fired. Nothing happens on a leader, on a peer that may not vote,
  // or while a committed conf change is not applied. A node that has acknowledged a leader's
  // heartbeat within the last election timeout breaks that leader's lease by campaigning: hosts
  // with leases call it only where no leader was.
  absl::Status Campaign();

  // FailedPrecondition: not leader (and not forwarding). Unavailable: leadership is being
  // transferred. ResourceExhausted: too many bytes are uncommitted. On success the entries were
  // appended to this leader's log at (term, last_index] and will commit or be overwritten.
  absl::Status Propose(Payloads payloads);
  // The same for entries that were made for the positions which they will get. REQUIRES: some.
  absl::Status ProposeEntries(EntryList&& entries) { return raft_.Propose(std::move(entries)); }
  // FailedPrecondition also while another change may be pending (so it is at the beginning of a
  // leader's term until all that it found in its log is applied), or when the change does not fit
  // the present configuration.
  absl::Status ProposeConfChange(const ConfChange& change);
  // Asks for an index at which a read is linearizable; it comes back in Ready::reads or
  // Ready::dropped_reads (step-down; on followers also when the leader does not answer within an
  // election timeout). FailedPrecondition: no leader is known.
  absl::Status ReadIndex(ReadId read_id);
  // Moves leadership to `target` (thesis 3.10); aborted after an election timeout.
  void TransferLeadership(PeerId target);
  // A leader steps down, and `successor` campaigns with the log that it has. Expire a lease first.
  void Resign(PeerId successor);
  // A reluctant node campaigns only after all others have had their turn.
  void SetReluctant(bool is_reluctant);
  // A follower that knows that its leader is gone need not wait for the timeout to help to elect
  // another one. Not on leaders, nor with lease_based_reads.
  void ForgetLeader();
  // Leader: sends every follower an append, empty if there is nothing new, with the commit index.
  // Only needed without Config::tell_commits_at_once, for a follower that should not wait.
  void TellCommit();
  // Follower: a leader has committed this entry. Nothing happens if the log does not have it.
  void LearnCommit(EntryId committed) { raft_.LearnCommit(committed); }
  // Leader: a round of heartbeats now, and not only when it is due.
  void SendHeartbeats();
  // Leader: sends what its LogReader did not have in memory before (BytesForFollower).
  void SendPostponed();
  // The last messages to `peer` were probably lost.
  void ReportUnreachable(PeerId peer);
  // For a leader that was not ticked for a while: `peer` was last heard so many ticks ago.
  void ReportSilence(PeerId peer, uint32_t ticks);
  // A snapshot sent to `peer` arrived or failed.
  void ReportSnapshot(PeerId peer, bool succeeded);

  // --- Outputs ----------------------------------------------------------------------------------
  bool HasReady() const;
  // Takes all there is to do. REQUIRES: HasReady().
  Ready TakeReady();
  // The append of a Ready is durable, and so are those of all Readys before it. Its `messages` to
  // the node itself are stepped by the host, before or after. A snapshot counts as applied with it:
  // what is committed after it is handed out from now on.
  void OnPersisted(const PersistToken& token);
  // Committed entries up to `index` are applied. May go back: nothing happens then.
  void OnApplied(Index index);
  // A committed ConfChange at `index` is applied: call for each, before OnApplied of its index.
  // Returns the new configuration. A change that does not fit is a programmer error. One that a
  // snapshot has overtaken, which came while it was being applied, changes nothing: the
  // configuration is the snapshot's already.
  ConfState ApplyConfChange(const ConfChange& change, Index index);

  // --- Parking (parked_node.h) ------------------------------------------------------------------
  // The whole log is applied, and a leader's followers have it. A leader with learners, or with
  // more followers than a ParkedNode holds, cannot be parked.
  bool MayPark() const { return raft_.MayPark() && !HasReady(); }
  // The node gets no calls until Resume. REQUIRES: MayPark().
  ParkedNode Park() const { return raft_.Park(); }
  // The node continues as if it had handed out the entries up to parked.appliable() to be applied,
  // and `waiting`, which are those after them, to be sent and written. The completions that are
  // still due are reported to it, on a leader with its own AppendResponses. REQUIRES: the LogReader
  // has what is durable.
  void Resume(const ParkedNode& parked, EntryList&& waiting) {
    raft_.Resume(parked, std::move(waiting));
    told_hard_state_ = raft_.hard_state();
  }

  // --- Views ------------------------------------------------------------------------------------
  NodeStatus Status() const;
  Term term() const { return raft_.term(); }
  Role role() const { return raft_.role(); }
  PeerId leader() const { return raft_.leader(); }
  PeerId lead_transferee() const {
    return raft_.leader_role() == nullptr ? PeerId(0) : raft_.leader_role()->transferee;
  }
  Index last_index() const { return raft_.log().last_index(); }
  Index commit() const { return raft_.log().committed(); }
  Term TermAt(Index index) const;  // 0 when unknown.
  // True once this leader has committed an entry of its own term: its commit index is current.
  bool CommittedInOwnTerm() const;
  const ConfState& conf_state() const { return raft_.conf_state(); }

  // Leases by real time (thesis 6.4.1). Every broadcast of heartbeats has a number, which the
  // followers echo. HeartbeatRound() is the number of the last broadcast in this term (0: none);
  // QuorumHeartbeatRound() the newest one that a quorum of each half, this node included, has
  // answered. A host that noted the clock *before* a round began holds the lease for less than an
  // election timeout from then on. Both are reset by a change of term. The latter is 0 for the rest
  // of a term in which this leader has sent a peer TimeoutNow (TransferLeadership), even if the
  // transfer was aborted: that message may still arrive. Expire a lease when starting one.
  uint64_t HeartbeatRound() const {
    return raft_.leader_role() == nullptr ? 0 : raft_.leader_role()->heartbeat_round;
  }
  uint64_t QuorumHeartbeatRound() const;
  // On a leader: the last index that all members, learners included, have acknowledged. Else 0.
  Index MinMatch() const;
  // On a leader: what it knows of each member, itself included. Else it is empty.
  std::span<const Tracker::Members::value_type> members() const {
    if (raft_.leader_role() == nullptr) return {};
    return raft_.leader_role()->tracker.all();
  }

  // See Raft.
  void Prefetch() const {
    flotilla::Prefetch(&told_soft_state_);
    raft_.Prefetch();
  }
  void PrefetchLeadership() const { raft_.PrefetchLeadership(); }

  // Replaces the randomized election timeout until it is redrawn (with the next change of role
  // or term). For scenario scripts.
  void SetRandomizedElectionTimeout(uint32_t ticks);

 private:
  // As of the last Ready.
  SoftState told_soft_state_;
  HardState told_hard_state_;
  Raft raft_;
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_COMMON_RAFT_RAW_NODE_H_
