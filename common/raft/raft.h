// The algorithm itself, behind RawNode: one node's state and how messages and ticks change it. Its
// output (messages, writes, notifications) is collected here until RawNode makes a Ready of it.
//
// raft.cc holds terms, ticks and changes of role; raft_election.cc votes; raft_replication.cc
// appends, heartbeats and snapshots; raft_membership.cc proposals and changes of membership;
// raft_read.cc linearizable reads; raft_parking.cc the exchange with a ParkedNode.
#ifndef FLOTILLA_COMMON_RAFT_RAFT_H_
#define FLOTILLA_COMMON_RAFT_RAFT_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/base/prefetch.h"
#include "common/raft/conf_change.h"
#include "common/raft/config.h"
#include "common/raft/membership.h"
#include "common/raft/node_status.h"
#include "common/raft/parked_node.h"
#include "common/raft/raft_log.h"
#include "common/raft/role.h"
#include "common/raft/types.h"

namespace flotilla::raft {

// What waits for the next Ready. Its order is the order in which it arose.
struct Outbox {
  std::vector<Message> messages;
  // Votes and append responses, which must not be sent before the state they promise is durable.
  // Those addressed to the node itself are stepped then, and count only from then on.
  std::vector<Message> after_persist;
  std::vector<ReadState> reads;
  std::vector<ReadId> dropped_reads;
};

class Raft {
 public:
  // REQUIRES: a valid config, and a state that RawNode::Check accepts.
  Raft(const Config& config, const HardState& hard_state, const ConfState& conf_state,
       Index applied, LogReader* reader);

  // --- Inputs; contracts as in RawNode ---
  void Tick();
  absl::Status Step(Message&& message);
  void Campaign();
  absl::Status Propose(EntryList&& entries);
  absl::Status ReadIndex(ReadId read_id);
  void TransferLeadership(PeerId target);
  void Resign(PeerId successor);
  void SetReluctant(bool is_reluctant) { is_reluctant_ = is_reluctant; }
  void ForgetLeader();
  void TellCommit();
  void LearnCommit(EntryId committed);
  void SendHeartbeats();
  void SendPostponed();
  void ReportUnreachable(PeerId peer);
  void ReportSilence(PeerId peer, uint32_t ticks);
  void ReportSnapshot(PeerId peer, bool succeeded);
  void OnPersisted(const PersistToken& token);
  void OnApplied(Index index);
  ConfState ApplyConfChange(const ConfChange& change, Index index);
  bool MayPark() const;
  ParkedNode Park() const;
  void Resume(const ParkedNode& parked, EntryList&& waiting);
  void SetRandomizedElectionTimeout(uint32_t ticks) { randomized_timeout_ticks_ = ticks; }

  // --- Outputs ---
  RaftLog& log() { return log_; }
  const RaftLog& log() const { return log_; }
  Outbox& outbox() { return outbox_; }
  const Outbox& outbox() const { return outbox_; }

  // --- Views ---
  const Config& config() const { return config_; }
  PeerId id() const { return config_.id; }
  Term term() const { return term_; }
  Role role() const { return static_cast<Role>(role_.index()); }
  PeerId leader() const {
    if (const auto* follower = std::get_if<FollowerRole>(&role_)) return follower->leader;
    return role() == Role::kLeader ? id() : PeerId(0);
  }
  bool HasMember(PeerId peer) const;
  HardState hard_state() const { return {term_, vote_, log_.committed()}; }
  SoftState soft_state() const { return {leader(), role()}; }
  const ConfState& conf_state() const { return conf_; }
  ElectionTimer election_timer() const {
    return {election_elapsed_ticks_, randomized_timeout_ticks_};
  }
  const LeaderRole* leader_role() const { return std::get_if<LeaderRole>(&role_); }
  bool CommittedInOwnTerm() const;
  uint64_t QuorumHeartbeatRound() const;

  // These load what a steady append needs into the CPU's cache: in any role, and on top of that in
  // a leader. A variant has its index at the end.
  void Prefetch() const {
    PrefetchRange(this, reinterpret_cast<const char*>(&role_) + sizeof(PeerId));
    PrefetchRange(reinterpret_cast<const char*>(&config_) - 8, &config_.election_timeout_ticks);
  }
  void PrefetchLeadership() const { PrefetchRange(&role_, &conf_ + 1); }

 private:
  enum class Election : uint8_t { kPreVote, kNormal, kTransfer };

  // --- raft.cc: terms, ticks, roles ---
  LeaderRole& AsLeader() { return std::get<LeaderRole>(role_); }
  FollowerRole* AsFollower() { return std::get_if<FollowerRole>(&role_); }
  void TickElection();
  void TickHeartbeat();
  bool MissesQuorum();
  // False: the message has been dealt with, by its term alone.
  bool AcceptTerm(const Message& message);
  void AnswerOldTerm(const Message& message);
  void BecomeFollower(Term term, PeerId leader);
  void BecomePreCandidate();
  void BecomeCandidate();
  void BecomeLeader();
  void ResetFor(Term term);
  void SetRole(RoleState role);
  // Called on a message from the leader of this term.
  void FollowLeader(PeerId leader);
  void Send(PeerId to, MessageBody&& body);
  void SendAt(Term term, PeerId to, MessageBody&& body);
  void SendAfterPersist(Term term, PeerId to, MessageBody&& body);
  Message& AddMessage(std::vector<Message>& list, Term term, PeerId to) const;

  // --- raft_election.cc ---
  // May votes be asked for? A member that votes, with no snapshot under way and no change of
  // membership that is committed and not applied.
  bool MayCampaign() const;
  void StartElection(Election election);
  bool IgnoresVoteRequests() const;
  void OnVoteRequest(const Message& message, const VoteRequest& request);
  // `other`, whose log ends at `last`, was granted a pre-vote.
  void YieldPreVote(PeerId other, EntryId last);
  void OnVoteResponse(const Message& message, const VoteResponse& response);
  // A vote message carried its sender's commit position.
  void CommitByVote(const Message& message);
  EntryId KnownCommit() const;
  void OnTimeoutNow();
  void OnTransferLeader(PeerId target);
  void SendTimeoutNow(PeerId target);

  // --- raft_replication.cc ---
  void AppendOwn(EntryList&& entries);
  void BroadcastAppend();
  // Returns whether a message was sent.
  bool MaybeSendAppend(PeerId to, bool even_empty);
  bool MaybeSendSnapshot(PeerId to, Progress& progress);
  void BroadcastHeartbeat();
  bool MaybeCommit();
  void OnAppendRequest(PeerId from, AppendRequest&& request);
  void OnHeartbeat(PeerId from, const Heartbeat& heartbeat);
  void OnInstallSnapshot(PeerId from, const InstallSnapshot& install);
  bool Restore(const Snapshot& snapshot);
  void OnAppendResponse(PeerId from, const AppendResponse& response);
  void OnAppendRejection(PeerId from, const AppendRejection& rejection);
  void OnHeartbeatResponse(PeerId from, const HeartbeatResponse& response);

  // --- raft_membership.cc ---
  absl::Status ProposeAsLeader(EntryList&& entries);
  absl::Status OnForwardedProposal(ForwardedProposal proposal);
  // Why the change may not be proposed now; empty: it may.
  std::string_view RefusalOf(const ConfChange& change) const;
  void LeaveJointIfDue();
  void SwitchTo(const MembershipChange& change);

  // --- raft_read.cc ---
  void ReadAsLeader(PeerId from, ReadId read_id);
  void ProveRead(PeerId from, ReadId read_id);
  void AnswerRead(PeerId from, ReadId read_id, Index index);
  void ReleasePostponedReads();
  void ReleaseProvenReads();
  void OnReadIndexResponse(const ReadIndexResponse& response);
  void ExpireForwardedReads();
  void DropReadsOf(const RoleState& role);

  // What a steady append needs comes first.
  Term term_;
  PeerId vote_;
  uint64_t ticks_ = 0;  // Since creation.
  // Until this tick requests for votes are ignored (Config::vote_hold_off_ticks).
  uint64_t hold_off_until_tick_;
  // Ticks since the leader's last message, the last granted vote or (on a leader) the last check of
  // the quorum.
  uint32_t election_elapsed_ticks_ = 0;
  uint32_t randomized_timeout_ticks_ = 0;
  Outbox outbox_;
  RaftLog log_;
  RoleState role_;
  const Config config_;
  ConfState conf_;

  Index conf_restored_at_;  // Changes up to here are in conf_ already.
  bool is_reluctant_ = false;
  uint64_t random_state_;
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_COMMON_RAFT_RAFT_H_
