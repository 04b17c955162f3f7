// What a Peer and its parts depend on.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_MULTIRAFT_PEER_CONTEXT_H_
#define FLOTILLA_COMMON_MULTIRAFT_PEER_CONTEXT_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "common/base/check.h"
#include "common/base/vector_pool.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/multiraft/apply_task.h"
#include "common/multiraft/command_frame.h"
#include "common/multiraft/frame_receiver.h"
#include "common/multiraft/frame_sender.h"
#include "common/multiraft/health_monitor.h"
#include "common/multiraft/host.h"
#include "common/multiraft/host_metrics.h"
#include "common/multiraft/peer_message.h"
#include "common/multiraft/session_book.h"
#include "common/multiraft/tenant.h"
#include "common/multiraft/tick_schedule.h"
#include "common/net/envelope.h"
#include "common/net/region_shard.h"
#include "common/raft/raw_node.h"
#include "common/raftlog/entry_cache.h"
#include "common/raftlog/group_log.h"
#include "common/raftlog/log_engine.h"

namespace flotilla::multiraft {

class Peer;

// After so much was committed, a hibernated peer does not wait a second to truncate its log.
inline constexpr uint64_t kBytesUntilDuties = 64 << 10;

// What one round of a raft worker collects from all the peers that it touched, to hand it on in one
// piece: one log write, one apply round a worker.
struct Round {
  // Read after the inbox was emptied and before anything in it was handled: no read that is
  // answered in this round began later, and no heartbeat that is sent in it began earlier.
  env::Instant now;

  // What waited for all apply workers when the round began.
  uint64_t apply_queue_bytes = 0;

  std::vector<net::Envelope> messages;

  // One log write.
  std::vector<raftlog::LogChange> changes;
  std::vector<net::Envelope> after_durable;  // Votes and append responses.
  std::vector<PersistedAppend> appends;
  std::vector<DurableCallback> durable_callbacks;

  std::vector<ApplyRound> apply;  // By apply worker.

  // The metrics get these once a round, because each addition to them is an atomic operation.
  struct {
    uint64_t readies = 0;
    uint64_t messages = 0;
    uint64_t proposals = 0;
    uint64_t entries = 0;
  } counts;

  bool HasLogWrite() const {
    return !changes.empty() || !after_durable.empty() || !appends.empty() ||
           !durable_callbacks.empty();
  }
};

// Starts data engine flushes when unflushed data prevent log truncation.
//
// Thread-safe: shared by the raft workers of a host.
class LogFlusher {
 public:
  // At most one flush is started in `min_interval`.
  LogFlusher(engine::KvEngine* engine, env::Duration min_interval, HostMetrics* metrics)
      : engine_(engine), min_interval_(min_interval), metrics_(metrics) {}

  void MaybeStart(env::Instant now) {
    env::Duration::rep next = next_.load(std::memory_order_relaxed);
    const env::Duration::rep ticks = now.time_since_epoch().count();
    if (ticks < next) return;
    if (!next_.compare_exchange_strong(next, ticks + min_interval_.count())) return;
    CHECK_OK(engine_->StartFlush()) << "the data engine refuses to flush";
    metrics_->flushes_started.Increment();
  }

 private:
  engine::KvEngine* const engine_;
  const env::Duration min_interval_;
  HostMetrics* const metrics_;
  std::atomic<env::Duration::rep> next_{INT64_MIN};
};

// What the peers of a worker share.
struct PeerEnvironment {
  const HostConfig* config = nullptr;
  const env::Clock* clock = nullptr;
  const Tenant* tenant = nullptr;
  raftlog::SharedLogParts logs;
  LogFlusher* flusher = nullptr;
  const disk::DiskReserve* disk = nullptr;
  uint64_t total_log_limit = 0;  // TotalLogLimit, as of this tick.
  HostMetrics* metrics = nullptr;
  env::SlowLog* slow_log = nullptr;
  FrameSender* frame_sender = nullptr;
  FrameReceiver* frame_receiver = nullptr;
  env::Random random{0};
  uint64_t next_read_id = 0;
  Incarnation last_incarnation;
  SessionBook sessions;
  TickSchedule<Peer> schedule;
  struct {
    HealthMonitor* monitor = nullptr;
    Contacts contacts;
    // The number of groups in which each other store has a voter.
    std::map<StoreId, uint32_t> partners;
    std::shared_ptr<const Handicap> handicap;  // As of this tick; null: none.
  } health;
  // Hibernated peers that are in use do their periodic work once per this many ticks.
  uint32_t duty_ticks = 1;
  // The size of the entries committed since the last tick whose commit followers learn late.
  uint64_t withheld_bytes = 0;
  // The time that the last entry took from proposal to commit.
  env::Duration commit_time{};
  // See Peer::DelaysResponse.
  std::map<RegionId, net::Envelope> delayed_responses;
  // Peers that have something to Advance, filled by Peer::Touch; null where one left meanwhile.
  std::vector<Peer*> touched;
  // Peers whose logs may have entries to truncate.
  std::vector<Peer*> with_entries;
  Round round;
  // Storage that a peer needs only for a moment.
  struct {
    VectorPool<raft::Message> messages;
    VectorPool<Proposal> proposals;
    CommandFrameBuilder frame;
  } spare;

  ApplyRound& ApplyRoundOf(RegionId region_id) {
    return round.apply[net::ShardOf(region_id, round.apply.size())];
  }
  // The entry has just been committed.
  void MeasureCommit(PendingEntry& pending) {
    commit_time = round.now - pending.since;
    metrics->commit_seconds.Observe(env::Seconds(commit_time));
    pending.proposed = std::exchange(pending.since, round.now);
  }
  bool IsLogStalled() const {
    return health.handicap != nullptr && health.handicap->is_log_stalled;
  }
  bool IsApplyBusy() const { return round.apply_queue_bytes > config->max_apply_queue_bytes / 4; }
};

// What the parts of one peer share. The peer owns all of it but `env`.
struct PeerContext {
  RegionId region_id;
  PeerId id;
  PeerEnvironment* env = nullptr;
  PeerDelegate* delegate = nullptr;
  raftlog::GroupLog* log = nullptr;
  raft::RawNode* node = nullptr;
  const raft::EntryId* applied = nullptr;
};

// Returns 0 if the store is not known. Only the tenant maps peers to stores, so it is asked to
// address an empty message.
inline StoreId StoreOf(PeerDelegate& delegate, PeerId peer) {
  net::Envelope envelope;
  envelope.message = {.from = {}, .to = peer, .term = {}, .body = raft::AppendResponse{}};
  return delegate.AddressMessage(envelope) ? envelope.to_store : StoreId();
}

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_PEER_CONTEXT_H_
