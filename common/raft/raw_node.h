// The public API of the Raft core: a pure state machine. Messages, ticks and proposals go in; a
// Ready comes out; no clock, thread, file or network inside. The same calls give the same Readys.
//
// Thread: one owner. Nothing here blocks.
#ifndef FLOTILLA_COMMON_RAFT_RAW_NODE_H_
#define FLOTILLA_COMMON_RAFT_RAW_NODE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/vector_pool.h"
#include "common/raft/conf_change.h"
#include "common/raft/log_reader.h"
#include "common/raft/message.h"
#include "common/raft/node_status.h"
#include "common/raft/ready.h"
#include "common/raft/types.h"

namespace flotilla::raft {

inline constexpr uint64_t kNoLimit = UINT64_MAX;

// Where Raft implementations differ. Servers use the defaults; the scenario scripts of tests/raft
// describe another implementation's choices.
struct Dialect {
  // If two pre-candidates meet, the one with the older log (or, with equal logs, the lower id)
  // gives up. Otherwise both would get the other's pre-vote and vote for themselves, and a group of
  // three whose leader died would wait for a second election timeout.
  bool yield_pre_votes = true;
  // Vote requests wait until their term and log are durable. Otherwise a candidate that crashes may
  // forget both, campaign in the same term with a shorter log, and win by votes that were given for
  // the longer one (docs/internals/raft.md).
  bool durable_vote_requests = true;
  // Candidates and voters exchange their commit positions. A leader that has just removed or
  // demoted itself may be the only peer that knows that this is committed; its followers then need
  // its vote, and it refuses them because its log is longer, for ever.
  bool commit_by_vote = true;
  // Thesis 3.3: a request of an old term, also for a vote, is answered with the current term. A
  // candidate may need the vote of a peer with a newer term, and learn that term from no other
  // peer. False: old vote requests are ignored, and old leaders are answered only with check_quorum
  // or pre_vote.
  bool answer_old_terms = true;
  // Thesis 6.2: a leader without responses from a quorum steps down after two election timeouts: by
  // then the others could elect another one, and one response lost on a slow link costs no leader.
  // False: it checks once per election timeout, and may step down after a single one.
  bool bear_silence = true;
  // False: committed entries may be handed out in the Ready that also persists them, because the
  // host persists before it applies. True: only entries already reported durable are handed out.
  bool async_storage_writes = true;
  // Followers pass proposals on to their leader; otherwise FailedPrecondition.
  bool forward_proposals = false;
  bool step_down_on_removal = true;
  // Refuse to propose a conf change while another one is pending, or one that does not fit. False:
  // the host serializes and checks them itself; one that does not fit must not be applied.
  bool validate_conf_changes = true;
  // What becomes of a conf change that is refused. False: FailedPrecondition. True: an empty entry
  // is proposed in its place, with success.
  bool blank_refused_conf_changes = false;
  // Answer ReadIndex from the leader's lease instead of a round of heartbeats. Trusts the ticks of
  // all members; hosts that measure time use QuorumHeartbeatRound() instead.
  bool lease_based_reads = false;
};

struct Config {
  PeerId id;
  // A follower that receives nothing from a leader for a random time in [election, 2 * election)
  // ticks campaigns.
  uint32_t election_timeout_ticks = 10;
  // Must be less than the election timeout.
  uint32_t heartbeat_ticks = 1;
  // Draws the randomized election timeouts.
  uint64_t random_seed = 0;

  // Thesis 9.6: a candidate first asks whether it could win, so that a node that was cut off does
  // not depose a leader when it comes back.
  bool pre_vote = true;
  // Thesis 6.2: a leader without responses from a quorum for max_silence_ticks() steps down,
  // and followers with a live leader ignore vote requests. Leases depend on it.
  bool check_quorum = true;

  // Bytes of entries in one append message, at least one entry.
  uint64_t max_append_bytes = 1 << 20;
  // Append messages, and their bytes, on the way to one follower.
  uint32_t max_inflight_messages = 256;
  uint64_t max_inflight_bytes = kNoLimit;
  // Bytes of proposed entries that are not committed yet; beyond it proposals are refused.
  uint64_t max_uncommitted_bytes = kNoLimit;
  // Bytes of committed entries handed out and not applied yet.
  uint64_t max_unapplied_bytes = kNoLimit;

  // A leader sends a new commit index immediately, by empty appends if there is nothing else to
  // send. Otherwise followers learn it from the next append or heartbeat: fewer messages.
  bool tell_commits_at_once = true;
  // For so many ticks after its creation, and after a message from a leader, the node ignores vote
  // requests, except those of a leadership transfer: before its restart, or before its term moved
  // on, it may have acknowledged a leader that holds a lease. Leases by real time need it to be the
  // election timeout, which it may not exceed; 0: only a known leader holds votes off.
  uint32_t vote_hold_off_ticks = 0;

  // The lists of messages of a Ready borrow from it, and the host returns them. It may be null.
  VectorPool<Message>* message_pool = nullptr;

  Dialect dialect{};

  uint32_t max_silence_ticks() const { return 2 * election_timeout_ticks; }
  absl::Status Validate() const;
};

using Payloads = absl::InlinedVector<Bytes, 1>;

class Raft;

class RawNode {
 public:
  // `log` must outlive the node. `conf_state` is the configuration as of `applied`, the last entry
  // that the tenant has durably applied. What is applied counts as committed, even if the hard
  // state lags. InvalidArgument for a bad config or configuration; DataLoss when the log is shorter
  // than what was committed or applied.
  static absl::StatusOr<std::unique_ptr<RawNode>> Create(const Config& config,
                                                         const HardState& hard_state,
                                                         const ConfState& conf_state, Index applied,
                                                         LogReader* log);
  ~RawNode();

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

  // --- Views ------------------------------------------------------------------------------------
  NodeStatus Status() const;
  Term term() const;
  Role role() const;
  PeerId leader() const;
  PeerId lead_transferee() const;
  Index last_index() const;
  Index commit() const;
  Term TermAt(Index index) const;  // 0 when unknown.
  // True once this leader has committed an entry of its own term: its commit index is current.
  bool CommittedInOwnTerm() const;
  const ConfState& conf_state() const;

  // Leases by real time (thesis 6.4.1). Every broadcast of heartbeats has a number, which the
  // followers echo. HeartbeatRound() is the number of the last broadcast in this term (0: none);
  // QuorumHeartbeatRound() the newest one that a quorum of each half, this node included, has
  // answered. A host that noted the clock *before* a round began holds the lease for less than an
  // election timeout from then on. Both are reset by a change of term. The latter is 0 for the rest
  // of a term in which this leader has sent a peer TimeoutNow (TransferLeadership), even if the
  // transfer was aborted: that message may still arrive. Expire a lease when starting one.
  uint64_t HeartbeatRound() const;
  uint64_t QuorumHeartbeatRound() const;
  // On a leader: the last index that all members, learners included, have acknowledged. Else 0.
  Index MinMatch() const;

  // Replaces the randomized election timeout until it is redrawn (with the next change of role
  // or term). For scenario scripts.
  void SetRandomizedElectionTimeout(uint32_t ticks);

 private:
  explicit RawNode(std::unique_ptr<Raft> raft);

  std::unique_ptr<Raft> raft_;
  // As of the last Ready.
  SoftState told_soft_state_;
  HardState told_hard_state_;
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_COMMON_RAFT_RAW_NODE_H_
