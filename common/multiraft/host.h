// Any number of Raft groups in one process: a store runs thousands, PD runs one.
//
// The host owns the stages (RaftWorkers, LogWriter, LogFetchers, ApplyWorkers, Ticker) and the way
// between them; tenants see groups by id. All methods are thread-safe and never block; what they
// start is finished by callbacks. ARCHITECTURE.md follows a Put through the folders.
#ifndef FLOTILLA_COMMON_MULTIRAFT_HOST_H_
#define FLOTILLA_COMMON_MULTIRAFT_HOST_H_

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <variant>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "common/base/tunable.h"
#include "common/disk/disk_reserve.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/env/fail_stop.h"
#include "common/env/random.h"
#include "common/env/stage.h"
#include "common/env/wake_gate.h"
#include "common/metrics/registry.h"
#include "common/multiraft/lease.h"
#include "common/multiraft/peer_delegate.h"
#include "common/multiraft/proposal.h"
#include "common/multiraft/shown_log.h"
#include "common/multiraft/state_machine.h"
#include "common/multiraft/tenant.h"
#include "common/net/transport.h"
#include "common/raftlog/log_engine.h"
#include "flotilla/liveness.pb.h"

namespace flotilla::multiraft {

struct HostConfig {
  StoreId store_id;
  int raft_workers = 1;
  int apply_workers = 1;
  env::Duration tick_interval = std::chrono::milliseconds(100);
  uint32_t election_timeout_ticks = 10;
  uint32_t heartbeat_ticks = 3;
  // Probes pass it on to the partners (health_monitor.h).
  uint32_t leader_priority = 0;
  // A group hibernates (hibernation.h) when it has been steady for so long; 0: never. A follower
  // wakes after max_hibernation_ticks without a heartbeat.
  uint32_t hibernate_after_ticks = 0;
  uint32_t max_hibernation_ticks = 6000;
  uint64_t max_append_bytes = 1 << 20;
  uint32_t max_inflight_messages = 256;
  uint64_t max_inflight_bytes = 16 << 20;
  uint64_t max_uncommitted_bytes = 64 << 20;
  uint64_t max_unapplied_bytes = 64 << 20;
  // Largest entry; proposals are merged up to `max_merged_bytes`.
  uint64_t max_entry_bytes = 8 << 20;
  uint64_t max_merged_bytes = 256 << 10;
  // After a round of so many proposals, the next ones may wait so long (proposal_gatherer.h).
  size_t gather_from = 16;
  env::Duration max_gather_time = std::chrono::milliseconds(5);
  // Followers learn that entries are committed with the next heartbeat, and then apply many at
  // once. They learn it with the next append if a group has more bytes of them than this, or all
  // groups of a worker four times as many from one tick.
  uint64_t max_withheld_bytes = 256 << 10;
  // Requests that may wait for one raft worker; beyond it they are refused with ServerIsBusy.
  size_t inbox_capacity = 40'960;
  // Recent entries of all groups, kept for followers and the applier.
  uint64_t entry_cache_bytes = 256ull << 20;
  // Interval at which each group's log is checked for truncation.
  env::Duration truncate_interval = std::chrono::seconds(2);
  // Entries and bytes kept for slow followers before a log is truncated beneath them; four times
  // as much for those that get a snapshot.
  Tunable<uint64_t> max_log_entries = 100'000;
  Tunable<uint64_t> max_log_bytes = 64 << 20;
  // Total log size kept for slow followers, all groups. Beyond it logs are truncated although
  // followers need them, the largest first.
  uint64_t max_total_log_bytes = 192 << 20;
  // The logs may grow beyond that, up to these limits, as far as the disk allows (TotalLogLimit),
  // but not for a follower that has been silent for `max_absence`.
  uint64_t max_grown_log_bytes = 0;
  uint64_t max_grown_log_entries = UINT64_MAX;
  env::Duration max_absence = std::chrono::minutes(30);
  // An engine that prefers large flushes may lag the log by so much, which a restart has to replay.
  // 0: each full segment of the log starts a flush.
  uint64_t max_replay_bytes = 0;
  // A log is not truncated for fewer entries than that.
  uint64_t min_truncated_entries = 128;
  // Committed entries that may wait for all apply workers; beyond it proposals are refused with
  // ServerIsBusy, and beyond twice that the entries of leaders elsewhere are dropped until it
  // caught up.
  uint64_t max_apply_queue_bytes = 256ull << 20;
  // Entries that may wait for the log's disk, in bytes; the consequences beyond it are those of
  // max_apply_queue_bytes.
  uint64_t max_log_queue_bytes = 64 << 20;
  // Messages of other stores that may wait for one raft worker; beyond it they are dropped.
  uint64_t max_received_bytes = 64 << 20;
  // Writes slower than this are logged, with their time by stage; 0: none.
  env::Duration slow_after{0};
  // False: the tenant logs them, together with their requests.
  bool logs_slow_writes = true;
  // Entries read from the log's disk that may wait for a round of one raft worker.
  uint64_t max_round_read_bytes = 2 << 20;
  // Entries in flight to followers that are far behind, all groups together. More would overflow
  // the queues of a store that returns, which drop them.
  uint64_t max_catch_up_bytes = 16 << 20;

  // A follower that has answered its leader does not vote for at least so long (LeaseKeeper).
  env::Duration PromiseLength() const { return tick_interval * (election_timeout_ticks - 1); }
  // A tenth is left for clocks that run at different speeds.
  env::Duration LeaseLength() const { return PromiseLength() * 9 / 10; }
};

struct GroupSpec {
  RegionId region_id;
  PeerId peer_id;
  // As of `applied`, which is what the data engine holds. Empty and 0 for a peer that waits for its
  // first snapshot.
  raft::ConfState conf_state;
  raft::EntryId applied;
  // Records and log state that must be durable before the group starts and are written only if the
  // log engine holds no log of the group yet (a child made by a split, a bootstrapped region). A
  // term and a vote that it does hold are kept.
  bool init_log_if_absent = false;
  // Only together with a log that was absent. A group's only voter campaigns anyway.
  bool campaign_at_start = false;
  std::unique_ptr<PeerDelegate> delegate;
  std::unique_ptr<StateMachine> state_machine;
  std::shared_ptr<LeaderLease> lease;
  std::shared_ptr<ShownLog> shown_log;  // May be null.
};

// A thread has stalled if it has work, and its steps do not grow.
struct StageState {
  bool has_work = false;
  uint64_t steps = 0;
};

struct HostDependencies {
  const env::Clock* clock = nullptr;
  env::Random random{0};
  env::Scheduler* scheduler = nullptr;
  raftlog::LogEngine* log_engine = nullptr;
  engine::KvEngine* kv_engine = nullptr;
  net::Transport* transport = nullptr;
  Tenant* tenant = nullptr;
  metrics::Registry* metrics = nullptr;
  // Called when the Raft log cannot be written; null: the process aborts.
  env::FailStop* fail_stop = nullptr;
  // The disk of the log; null: it has room.
  const disk::DiskReserve* disk = nullptr;
  // Of the tenant's threads that read the disk; null: it has none.
  std::function<StageState()> readers = nullptr;
  // Whether all other hosts know of sessions (store_liveness.h); null: they do.
  std::function<bool()> allows_sessions = nullptr;
};

// By the index of the type in raft::MessageBody.
using MessageCounts = std::array<uint64_t, std::variant_size_v<raft::MessageBody>>;

struct GroupStatus {
  raft::NodeStatus node;
  raft::EntryId log_truncated;
  uint64_t pending_proposals = 0;
  uint64_t pending_reads = 0;
  bool hibernated = false;
  // To other peers, since the peer was started.
  MessageCounts messages_sent = {};
};

// Queue lengths: the maximum over the stages of each kind.
struct QueueLengths {
  uint64_t inbox_messages = 0;  // For a raft worker.
  uint64_t log_bytes = 0;       // For the log's disk.
  uint64_t log_writes = 0;      // For the log's disk; some have only answers that wait for others.
  uint64_t apply_bytes = 0;     // For an apply worker.
};

class Host final : public Replicator {
 public:
  // Adds its stages to the scheduler; nothing runs before Scheduler::Start.
  Host(const HostConfig& config, HostDependencies dependencies);
  // Stops. REQUIRES: the scheduler was stopped, and no thread calls the host any more, callbacks
  // included.
  ~Host() override;

  // Answers all pending requests: those already appended are undetermined. Later calls, from any
  // thread, fail because the host is stopping. Idempotent. REQUIRES: the scheduler was stopped, and
  // Queues is not called any more.
  void Stop();

  // Starts a group, before or after Scheduler::Start. A group of that id must not exist.
  void AddGroup(GroupSpec spec);
  // Stops a group; proposals under way become undetermined. `clear_log` also forgets its log and
  // leaves `records` in its place. When `done` runs (on the log writer's thread) that is durable,
  // the state machine is gone and the group may be added again; until then it must not.
  void RemoveGroup(RegionId region_id, bool clear_log,
                   std::vector<std::pair<std::string, std::string>> records,
                   absl::AnyInvocable<void() &&> done);

  void Propose(RegionId region_id, Proposal proposal) override;
  void Read(RegionId region_id, ReadRequest request) override;
  void NoteUse(RegionId region_id) override;
  void Step(net::Envelope envelope);
  // Raft workers are woken through `requests`, and each apply round holds `responses`.
  env::BatchGates& gates();

  // Offers the leadership to `target`, which takes it unless it has much to apply before it could
  // lead. `done` gets whether it was offered.
  void TransferLeadership(RegionId region_id, PeerId target,
                          absl::AnyInvocable<void(absl::Status) &&> done);
  // Ignored on a peer that has received a leader's message, or was restarted, within the last
  // election timeout: it may have promised that leader a lease.
  void Campaign(RegionId region_id);
  // Asks for a truncation now, up to `index` or what the data engine has flushed, whichever is
  // less.
  void TruncateLog(RegionId region_id, Index index);
  void ReportSnapshot(RegionId region_id, PeerId to, bool succeeded);
  // Messages to that store were probably lost.
  void ReportUnreachable(StoreId store_id);
  // How slow the log's disk is, from 1 to 100: see raftlog::SlowScore. Thread-safe.
  double SlowScore();
  // It has no symptoms before the first tick.
  liveness::v1::ServerHealth Health() const;
  // A store calls it twice a second. If that ends only here, its leaders resign.
  void OnPdAnswered();
  // Thread-safe. The numbers are not read at the same moment.
  QueueLengths Queues() const;
  void Inspect(RegionId region_id, absl::AnyInvocable<void(absl::StatusOr<GroupStatus>) &&> done);
  // Runs `work` on the group's raft worker. Not called when the group does not exist.
  void WithPeer(RegionId region_id, absl::AnyInvocable<void(PeerDelegate&, PeerHandle&) &&> work);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_HOST_H_
