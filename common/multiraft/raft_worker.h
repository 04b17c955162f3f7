// The stage that owns peers: it drains its inbox, lets each message change its peer, then takes
// from every touched peer what its node wants done, and hands all of it on in one piece.
//
// Thread: its own, or for a small round the one that woke it (env::LentThread). A worker owns the
// groups of its shard (net::ShardOf) for life, so that no peer needs a lock. Place in the pipeline:
// callers and transport -> RaftWorker -> transport, LogWriter, ApplyWorker -> completions back to
// RaftWorker.
#ifndef FLOTILLA_COMMON_MULTIRAFT_RAFT_WORKER_H_
#define FLOTILLA_COMMON_MULTIRAFT_RAFT_WORKER_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/env/clock.h"
#include "common/env/stage.h"
#include "common/multiraft/apply_worker.h"
#include "common/multiraft/fast_path.h"
#include "common/multiraft/peer.h"
#include "common/multiraft/peer_message.h"
#include "common/multiraft/proposal_gatherer.h"
#include "common/multiraft/worker_inbox.h"
#include "common/raftlog/log_writer.h"

namespace flotilla::multiraft {

// Where a raft worker hands its work to.
struct WorkerSinks {
  net::Transport* transport = nullptr;
  raftlog::LogWriter* log_writer = nullptr;
  std::vector<ApplyWorker*> apply_workers;
  Tenant* tenant = nullptr;
};

class RaftWorker final : public env::Stage, private FramedPeers {
 public:
  // `environment` holds what the worker's peers share; its sinks' fields are filled in here. All
  // pointers must outlive the worker.
  RaftWorker(int number, WorkerInbox* inbox, WorkerSinks sinks, PeerEnvironment environment);
  // Answers what still waits in the inbox and stops all peers.
  ~RaftWorker() override;

  std::string_view name() const override { return name_; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return gatherer_.deadline(); }
  bool is_brief() const override { return inbox_->is_light(); }

 private:
  struct StopRequest {
    bool clear_log = false;
    LogRecords records;
    DurableCallback done;
    // Retired; still gets the results of entries that were being applied.
    std::unique_ptr<Peer> peer;
  };

  struct Slot {
    std::unique_ptr<Peer> peer;
    // The peer's, so that both can be loaded into the CPU's cache at once.
    const PeerDelegate* delegate = nullptr;
    // Unless this is null, it stands for the peer.
    std::unique_ptr<ParkedPeer> parked = nullptr;
  };

  void Handle(ProposeRequest& message);
  void Handle(IndexRead& message);
  void Handle(Received& message);
  void Handle(StartGroup& message);
  void Handle(StopGroup& message);
  void Handle(TransferRequest& message);
  void Handle(CampaignRequest& message);
  void Handle(TruncateRequest& message);
  void Handle(TruncateAll& message);
  void Handle(SnapshotReport& message);
  void Handle(UnreachableReport& message);
  void Handle(InspectRequest& message);
  void Handle(PeerWork& message);
  void Handle(TickAll& message);
  void Handle(Persisted& message);
  void Handle(AppliedGroups& message);
  void Handle(GroupStopped& message);
  void Handle(raftlog::FetchedEntries& message);

  // Frames (raft_worker_frames.cc).
  void OnFrame(const net::Envelope& frame);
  bool HasApplied(const net::Row& row) override;
  bool TryTellCommit(const net::Row& row) override;
  void LearnCommit(const net::Row& row) override;
  void OnAccepted(const net::Row& row, StoreId by) override;
  void Watch(RegionId region_id) override;
  void Prefetch(RegionId region_id, bool as_leader) override;

  void OnMessageToAbsent(net::Envelope&& envelope);
  // Null when the group is not here. A parked peer is resumed.
  Peer* Find(RegionId region_id);
  // The peer that the completion belongs to; null when it left meanwhile.
  Peer* Find(RegionId region_id, Incarnation incarnation);
  // Null unless the group is parked.
  ParkedPeer* FindParked(RegionId region_id) const {
    const auto it = peers_.find(region_id);
    return it == peers_.end() ? nullptr : it->second.parked.get();
  }
  Peer& Resumed(Peer& peer) { return peer.is_parked() ? *Find(peer.region_id()) : peer; }
  void ParkQuietPeers();
  // True if the apply queue or the log write queue exceeds `times` its limit.
  bool IsBehind(uint64_t times) const;
  void SendDelayedResponses();
  void ProposeGathered();
  void Propose(ProposeRequest& message);
  void FinishStop(RegionId region_id, StopRequest request);
  void FollowSessions();
  void TickInTurn();
  void TruncateLogs();
  void ReportUnreachableStores();
  void Flush();
  void SubmitLogWrite();

  const size_t number_;
  const std::string name_;
  WorkerInbox* const inbox_;
  const WorkerSinks sinks_;
  raftlog::EntryCache entry_cache_;
  double reported_cache_bytes_ = 0;
  uint64_t fetched_bytes_ = 0;  // Taken in this round.
  PeerEnvironment env_;
  FrameSender frame_sender_;
  FrameReceiver frame_receiver_{this, &env_.round.after_durable};
  FastPath fast_path_{&env_};
  // The groups that may be parked at the end of this round.
  std::vector<RegionId> to_park_;
  std::vector<PeerMessage> taken_;
  ProposalGatherer gatherer_;
  RegionId last_proposed_;
  absl::flat_hash_map<RegionId, Slot> peers_;
  // Peers in the order in which they were added, so that work on all of them is deterministic.
  std::vector<Peer*> in_order_;
  std::vector<StoreId> unreachable_;      // Reported in this round.
  std::vector<TruncateAll> truncations_;  // Requests whose time has not come yet.
  // Groups whose state machine has not answered the StopApplying yet.
  absl::flat_hash_map<RegionId, StopRequest> stopping_;
};

// The stage that counts Raft time: one message a worker each tick_interval, whatever the number of
// groups.
//
// Two ticks are never closer than the interval, and none is made up for after a pause: a follower's
// count of ticks must not run faster than the time that a leader's lease is measured in.
//
// Thread: its own.
class Ticker final : public env::Stage {
 public:
  Ticker(env::Duration interval, const env::Clock* clock, std::function<void()> tick)
      : interval_(interval), clock_(clock), tick_(std::move(tick)) {}

  std::string_view name() const override { return "raft-ticker"; }
  bool RunOnce() override {
    if (next_ && clock_->Now() >= *next_) {
      tick_();
      next_.reset();
    }
    if (!next_) next_ = clock_->Now() + interval_;
    return false;
  }
  std::optional<env::Instant> next_deadline() const override { return next_; }

 private:
  const env::Duration interval_;
  const env::Clock* const clock_;
  const std::function<void()> tick_;
  std::optional<env::Instant> next_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_RAFT_WORKER_H_
