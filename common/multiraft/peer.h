// One replica of one group on its raft worker: the RawNode, its log, and the requests that wait for
// it.
//
// Thread: the raft worker that owns the group. Inputs only change the node; Advance, once a round,
// takes out what the node wants done.
//
// No replica applies an entry before its leader has: a leader advertises a commit index only up to
// its own applied index (Outgoing). This prevents two anomalies:
//  1. A put is committed. A follower learns that, applies it, and serves a read of the new value.
//  2. The leader's apply worker is slower. A lease read there, begun after the follower's answer,
//     finds the old value.
// and
//  1. A split is committed. Two followers apply it; the child region on them elects a leader, which
//     acknowledges a write.
//  2. The parent's leader has not applied the split. By its lease it serves the old value of a key
//     that is the child's now.
#ifndef FLOTILLA_COMMON_MULTIRAFT_PEER_H_
#define FLOTILLA_COMMON_MULTIRAFT_PEER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "common/multiraft/commit_news.h"
#include "common/multiraft/fitness.h"
#include "common/multiraft/hibernation.h"
#include "common/multiraft/host.h"
#include "common/multiraft/lease.h"
#include "common/multiraft/log_truncation.h"
#include "common/multiraft/parked_peer.h"
#include "common/multiraft/peer_context.h"
#include "common/multiraft/proposer.h"
#include "common/multiraft/read_queue.h"
#include "common/raft/raw_node.h"
#include "common/raftlog/group_log.h"

namespace flotilla::multiraft {

class alignas(64) Peer final : public PeerHandle {
 public:
  // Loads what the log engine knows and starts the node; hands the state machine to its apply
  // worker. `environment` must outlive the peer.
  Peer(GroupSpec spec, PeerEnvironment* environment);
  ~Peer() override;
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;

  RegionId region_id() const { return region_id_; }
  Incarnation incarnation() const { return incarnation_; }
  PeerDelegate& delegate() { return *delegate_; }
  LogTruncator& truncator() { return *truncator_; }
  GroupStatus Status() const;
  // These load what a steady append needs into the CPU's cache, without waiting for it: in any
  // role, and on top of that in a leader.
  void Prefetch() const;
  void PrefetchLeadership() const;

  // --- Inputs -----------------------------------------------------------------------------------
  void AddRead(ReadRequest read);
  // `overloaded`: too much waits to be applied; entries are dropped as if the network had.
  void Step(net::Envelope&& envelope, bool overloaded);
  // The same for a row of a frame (frame_sender.h). The peer responds before it returns.
  void StepRow(net::Envelope&& append, bool overloaded);
  // These are the calls of FramedPeers.
  bool HasApplied(raft::EntryId entry) const {
    return applied_.term == entry.term && applied_.index >= entry.index;
  }
  bool TryTellCommit(raft::EntryId entry);
  void LearnCommit(raft::EntryId entry);
  void Watch();
  // Called when the worker's schedule has this peer due.
  void Tick();
  // Something has happened to the group, which may leave it periodic work.
  void NoteUse();
  void OnDeparture(const Departure& departure);
  void OnSessionsChanged();
  // Called each tick while this host has a handicap.
  void MaybeResign();
  // Takes this peer off the worker's list of logs if its own is empty, and returns whether it is.
  bool MaybeUnlistLog();
  void OnPersisted(PersistedAppend&& append);
  void OnApplied(GroupApplied&& applied);
  void OnFetched(raftlog::FetchedEntries fetched);
  // Transfers leadership only if the target confirms that it could lead immediately.
  absl::Status OfferLeadership(PeerId target);
  void ReportSnapshot(PeerId to, bool succeeded);
  void ReportUnreachable(StoreId store_id);

  // The group is being removed: pending requests are answered, and the Raft node stops.
  void Retire();
  // Other regions may depend on the effects of its last entries, such as a split. REQUIRES:
  // retired.
  void OnAppliedLate(GroupApplied applied);

  // PeerHandle.
  const raft::RawNode& node() const override { return *node_; }
  Index applied() const override { return applied_.index; }
  bool hibernated() const override { return hibernation_->hibernated(); }
  bool IsAbsent(PeerId member) const override { return hibernation_->IsAbsent(member); }
  bool IsAiling(StoreId store) const override { return env_->health.monitor->IsAiling(store); }
  void Propose(Proposal proposal) override;
  void Campaign() override;
  void TransferLeadership(PeerId target) override { OfferLeadership(target).IgnoreError(); }
  void PutRecords(LogRecords records, DurableCallback done) override;

  // --- Output -----------------------------------------------------------------------------------
  // Proposes and asks for what waits, then hands what the node wants done to the round.
  void Advance();

  // --- Parking (peer_parking.cc). A parked peer gets no other calls. ----------------------------
  bool is_parked() const { return listed_.parked; }
  // A cheap part of what TryPark requires.
  bool IsQuiet() const { return writes_.under_way == 0 && !listed_.has_appended && hibernated(); }
  bool TryPark(ParkedPeer& parked);
  void Resume(const ParkedPeer& parked, std::span<WaitingEntry* const> waiting);

 private:
  // The flag says that nothing was stored: the peer has never voted or acknowledged.
  std::pair<raftlog::GroupState, bool> LoadLog(const GroupSpec& spec);
  void StartNode(const GroupSpec& spec);
  void Touch();
  void StartReads();
  void TrimCache();
  void NamePartners();
  void ListLog();
  // Returns false if the message is for the node.
  bool AnswersReadByLease(const raft::Message& message);

  // Time (peer_ticks.cc).
  void TickBy(uint64_t tick);
  void TickAwake();
  void TickHibernated();
  // Gives the node so many ticks, together with those that were withheld.
  void TickNode(uint32_t count);
  bool IsSteady() const;
  bool MayHibernate() const;
  void TellCommitWithoutHeartbeats();
  // Periodic work, whether the group is hibernated or not.
  void DoDuties();
  void PlanDutiesAfterApply();
  // These return the numbers of ticks, for a hibernated peer.
  uint64_t NextDuties() const;
  uint64_t NextTick() const;
  void Wake();

  // Ready.
  void HandleReady(raft::Ready&& ready);
  void UpdateLease();
  void OnRoleMayHaveChanged();
  void OnRoleChanged();
  void DeferCommit(raft::LogAppend& append, bool worth_a_sync);
  bool OutlivesSnapshots(const raft::EntryList& entries) const;
  bool DelaysResponse(raft::Message& message);
  void HandleAppend(raft::LogAppend&& append);
  void SendWhenDurable(raft::Message&& message);
  void HandleCommitted(raft::EntryList&& entries);
  void Send(raft::Message&& message);
  bool Outgoing(raft::Message& message, net::Envelope& envelope);
  Index CommitToSendWith(const raft::AppendRequest& append) const;
  void TellOwedCommit();
  void MaybeLeaderReady();

  // Leadership (peer_leadership.cc).
  void HandOverBeforeLeavingJoint();
  absl::Status CheckSuccessor(PeerId target) const;
  // Returns true if the message offers or gives leadership that this peer must not take now.
  bool DeclinesLeadership(const raft::Message& message);
  bool MayLeadSoon() const;
  absl::Status StartTransfer(PeerId target);
  // None unless this host cannot serve the group, while a quorum of the other voters could.
  std::optional<Unfitness> unfitness() const;
  PeerId FittestOf(std::vector<PeerId> successors) const;

  // All that a steady append needs lies in this one allocation, and that comes first.
  const RegionId region_id_;
  const PeerId peer_id_;
  const Incarnation incarnation_;
  PeerEnvironment* const env_;
  const std::unique_ptr<PeerDelegate> delegate_;
  const std::shared_ptr<ShownLog> shown_log_;

  raft::EntryId applied_;
  raft::SoftState soft_state_;
  Term term_;
  Term ready_term_;  // The last term for which OnLeaderReady was called.
  bool retired_ = false;
  // Where the worker's environment has this peer.
  struct {
    bool touched = false;
    bool with_entries = false;
    bool parked = false;
    // False saves a look at the proposer, the queue of reads or the log's fetched entries.
    bool has_proposals = false;
    bool has_appended = false;
    bool has_reads = false;
    bool has_fetched = false;
    // The worker's frames have the entries up to here, and will say if they need watching.
    Index framed;
  } listed_;
  struct {
    uint32_t under_way = 0;  // Appends handed to the log writer and not durable yet.
    // As last written.
    Term term;
    PeerId vote;
    // Differs from what was written by its commit index only.
    std::optional<raft::HardState> deferred;
    Index last_large;  // The end of the last append for which a narrow link would take seconds.
    // The data may have the entries up to here without their position (ApplyEntries::may_defer).
    Index unsaved;
    Index uncached;  // The cache has only later entries.
  } writes_;
  struct {
    TickSchedule<Peer>::Ticket ticket;
    uint64_t duties_at = 0;        // The tick of a hibernated peer's next periodic work.
    uint64_t committed_bytes = 0;  // Since the last periodic work.
    // Since a leader's last message; a peer that may have just answered one must not campaign.
    uint32_t since_leader = 0;
    // A follower's node gets these only when its store's promise has run out (hibernation.h).
    uint32_t withheld = 0;
    env::Instant promised_until = env::Instant::min();
  } ticks_;
  CommitNews commit_;
  Index owed_commit_;  // A follower's read waits for the news that this is committed.
  MessageCounts messages_sent_ = {};

  // These exist from StartNode on. Each begins with what an append needs of it.
  std::optional<Hibernation> hibernation_;
  std::optional<raftlog::GroupLog> log_;
  std::optional<raft::RawNode> node_;
  std::optional<Proposer> proposer_;
  LeaseKeeper lease_;
  ReadQueue reads_;
  std::optional<LogTruncator> truncator_;
  absl::InlinedVector<StoreId, 2> partners_;

  // The last time that this peer began to resign, and how often it has lately.
  struct {
    Term term;
    uint64_t tick = 0;
    uint32_t count = 0;
  } resigned_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_PEER_H_
