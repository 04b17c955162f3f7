#include "common/multiraft/host.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/multiraft/apply_worker.h"
#include "common/multiraft/host_metrics.h"
#include "common/multiraft/log_truncation.h"
#include "common/multiraft/peer_context.h"
#include "common/multiraft/raft_worker.h"
#include "common/multiraft/store_liveness.h"
#include "common/multiraft/worker_inbox.h"
#include "common/raftlog/log_engine.h"
#include "common/raftlog/log_writer.h"

namespace flotilla::multiraft {
namespace {

// With another number of workers, the sender has divided the groups differently.
bool IsForOneWorker(const net::FrameHead& head, const Router& router) {
  return head.kind == net::FrameKind::kAcknowledgement ||
         head.workers == static_cast<uint64_t>(router.workers());
}

// Returns the approximate memory that a message takes. Only entries and frames make it large.
uint64_t BytesOf(const net::Envelope& envelope) {
  uint64_t bytes = sizeof(net::Envelope) + envelope.context.size();
  if (const auto* append = std::get_if<raft::AppendRequest>(&envelope.message.body)) {
    for (const raft::Entry& entry : append->entries) {
      bytes += sizeof(raft::Entry) + entry.data.size();
    }
  }
  return bytes;
}

}  // namespace

// The stages and what they share, in an order in which each is destroyed before what it points to.
class Host::Impl {
 public:
  Impl(const HostConfig& config, HostDependencies dependencies)
      : config_(config),
        deps_(dependencies),
        metrics_(*dependencies.metrics),
        liveness_(&config_, &metrics_, dependencies.random.Fork("sessions")),
        slow_log_(config.slow_after),
        router_(config.raft_workers, config.inbox_capacity, config.max_received_bytes),
        flusher_(dependencies.kv_engine, config.truncate_interval, &metrics_),
        log_writer_(dependencies.log_engine, dependencies.clock, dependencies.fail_stop,
                    dependencies.metrics),
        ticker_(config.tick_interval, dependencies.clock, [this] { Tick(); }),
        queue_lengths_(std::in_place, dependencies.metrics,
                       [this](metrics::Samples& samples) { DescribeQueues(samples); }) {
    env::Scheduler* scheduler = dependencies.scheduler;
    log_writer_.SetWaker(scheduler->Add(&log_writer_));
    WorkerSinks sinks{.transport = dependencies.transport,
                      .log_writer = &log_writer_,
                      .apply_workers = {},
                      .tenant = deps_.tenant};
    install_worker_.SetWaker(scheduler->Add(&install_worker_));
    for (int i = 0; i < config.apply_workers; ++i) {
      const ApplyDependencies apply{
          .engine = dependencies.kv_engine,
          .router = &router_,
          .installer = &install_worker_,
          .clock = deps_.clock,
          .metrics = &metrics_,
          .slow_log = config.logs_slow_writes ? &slow_log_ : nullptr,
          .response_gate = &gates_.responses,
          .max_unsaved_bytes =
              config.max_total_log_bytes / 12 / static_cast<uint64_t>(config.apply_workers),
          .max_unsaved_time = 2 * config.truncate_interval};
      apply_workers_.push_back(std::make_unique<ApplyWorker>(i, apply));
      apply_workers_.back()->SetWaker(scheduler->Add(apply_workers_.back().get()));
      sinks.apply_workers.push_back(apply_workers_.back().get());
    }
    for (int i = 0; i < config.raft_workers; ++i) {
      PeerEnvironment environment;
      environment.config = &config_;
      environment.clock = dependencies.clock;
      environment.logs.engine = dependencies.log_engine;
      environment.logs.fetcher = &fetchers_.emplace_back(
          i,
          raftlog::LogFetcher::Parts{deps_.log_engine, deps_.clock, scheduler, &metrics_.fetches},
          config.max_round_read_bytes, [inbox = &router_.worker(i)](raftlog::FetchedEntries read) {
            inbox->Push(std::move(read));
          });
      environment.health.monitor = &health_;
      environment.sessions = SessionBook(&liveness_, i);
      environment.flusher = &flusher_;
      environment.logs.usage = &log_usage_;
      environment.disk = dependencies.disk;
      environment.metrics = &metrics_;
      environment.slow_log = &slow_log_;
      environment.random = env::Random(dependencies.random.Next());
      raft_workers_.push_back(
          std::make_unique<RaftWorker>(i, &router_.worker(i), sinks, std::move(environment)));
      env::Waker* const waker = scheduler->Add(raft_workers_.back().get());
      router_.worker(i).SetWaker(&gated_wakers_.emplace_back(&gates_.requests, waker));
    }
    scheduler->Add(&ticker_);
    deps_.log_engine->SetFlushPreparation(
        [this, disk = dependencies.disk, last = LastFlush()]() mutable {
          const env::Instant began = deps_.clock->Now();
          if (MaybeFlush(disk, last)) TruncateLogs(began);
        });
  }
  ~Impl() { Stop(); }

  void Stop() {
    // Before the workers whose queues it looks at.
    queue_lengths_.reset();
    deps_.log_engine->SetFlushPreparation(nullptr);
    for (int i = 0; i < router_.workers(); ++i) router_.worker(i).Close();
    raft_workers_.clear();
    apply_workers_.clear();
  }

  WorkerInbox& WorkerOf(RegionId region_id) { return router_.WorkerOf(region_id); }
  bool IsStalled(RegionId region_id) {
    return WorkerOf(region_id).missed_ticks() > config_.election_timeout_ticks * 3 / 2;
  }
  const Router& router() const { return router_; }
  void OnProbe(const net::Envelope& probe) {
    if (std::optional<net::Envelope> response = health_.OnProbe(probe, deps_.clock->Now()))
      deps_.transport->Send(*std::move(response));
  }
  const Tenant& tenant() const { return *deps_.tenant; }
  env::BatchGates& gates() { return gates_; }
  HealthMonitor& health() { return health_; }
  HostMetrics& metrics() { return metrics_; }
  raftlog::LogWriter& log_writer() { return log_writer_; }
  const env::Clock& clock() const { return *deps_.clock; }
  QueueLengths Queues() const {
    QueueLengths queues{.log_bytes = log_writer_.queued_bytes(),
                        .log_writes = log_writer_.queued_writes()};
    for (int i = 0; i < router_.workers(); ++i) {
      queues.inbox_messages = std::max<uint64_t>(queues.inbox_messages, router_.worker(i).size());
    }
    for (const auto& worker : apply_workers_) {
      queues.apply_bytes = std::max(queues.apply_bytes, worker->queued_bytes());
    }
    return queues;
  }

 private:
  struct LastFlush {
    uint64_t completed = 0;
    uint64_t log_bytes = 0;  // What the log writer had written when the flush was noticed.
  };

  void Tick() {
    HealthMonitor::Readings readings{.log = {log_writer_.has_work(), log_writer_.syncs()},
                                     .readers = deps_.readers ? deps_.readers() : StageState(),
                                     .fastest_sync = log_writer_.TakeFastestSync(),
                                     .last_backlog = deps_.transport->last_backlog(),
                                     .wall_ms = deps_.clock->WallMillis()};
    for (int i = 0; i < router_.workers(); ++i) {
      readings.missed_raft_ticks =
          std::max(readings.missed_raft_ticks, router_.worker(i).missed_ticks());
    }
    const bool allows_sessions = !deps_.allows_sessions || deps_.allows_sessions();
    // A worker that stands still would send no heartbeats, so its groups must get other leaders.
    liveness_.Tick(allows_sessions && config_.hibernate_after_ticks > 0 &&
                   readings.missed_raft_ticks <= config_.heartbeat_ticks);
    for (int i = 0; i < router_.workers(); ++i) router_.worker(i).PushTick();
    for (const auto& worker : apply_workers_)
      readings.appliers.push_back({worker->has_work(), worker->batches()});
    std::vector<net::Envelope> probes = health_.Tick(readings, deps_.clock->Now());
    if (!probes.empty()) deps_.transport->SendAll(probes);
    if (health_.WantsSync()) log_writer_.Probe();
  }

  // Measured here, because a stalled stage would not report its own queue.
  void DescribeQueues(metrics::Samples& samples) {
    log_writer_.SlowScoreNow();  // It sets its gauge.
    uint64_t messages = 0;
    for (int i = 0; i < router_.workers(); ++i) messages += router_.worker(i).size();
    samples.AddGauge("flotilla_raft_inbox_messages", "Messages queued for raft workers",
                     static_cast<double>(messages));
    samples.AddGauge("flotilla_raftlog_queue_bytes", "Bytes queued for writing to the Raft log",
                     static_cast<double>(log_writer_.queued_bytes()));
    uint64_t bytes = 0;
    for (const auto& worker : apply_workers_) bytes += worker->queued_bytes();
    samples.AddGauge("flotilla_apply_queue_bytes", "Bytes of committed entries queued for apply",
                     static_cast<double>(bytes));
  }

  // On a thread of the log engine. Returns whether the data have been flushed since `last`, by this
  // call or because a memtable was full.
  bool MaybeFlush(const disk::DiskReserve* disk, LastFlush& last) {
    const engine::FlushState flushes = deps_.kv_engine->flush_state();
    const uint64_t limit =
        ReplayLimit(config_, flushes, disk == nullptr ? UINT64_MAX : disk->available());
    deps_.log_engine->ExpectTruncationsOf(limit);
    const uint64_t written = log_writer_.written_bytes();
    const bool has_flushed = flushes.completed != last.completed;
    if (has_flushed) last = {flushes.completed, written};
    if (written - last.log_bytes < limit) return has_flushed;
    CHECK_OK(deps_.kv_engine->Flush()) << "the data engine refuses to flush";
    last = {deps_.kv_engine->flush_state().completed, written};
    return true;
  }

  // Most entries from before `flushed_at` are applied, so every group can truncate them.
  void TruncateLogs(env::Instant flushed_at) {
    const env::Instant not_before =
        flushed_at + (AppliedHistory::kRecent + 1) * AppliedHistory::kInterval;
    for (int i = 0; i < router_.workers(); ++i) router_.worker(i).Push(TruncateAll{not_before});
  }

  const HostConfig config_;
  const HostDependencies deps_;
  HostMetrics metrics_;
  StoreLiveness liveness_;
  HealthMonitor health_{&config_, &liveness_};
  env::SlowLog slow_log_;
  raftlog::LogUsage log_usage_;
  env::BatchGates gates_;
  std::deque<env::GatedWaker> gated_wakers_;
  Router router_;
  LogFlusher flusher_;
  raftlog::LogWriter log_writer_;
  std::deque<raftlog::LogFetcher> fetchers_;
  InstallWorker install_worker_{deps_.kv_engine};
  std::vector<std::unique_ptr<ApplyWorker>> apply_workers_;
  std::vector<std::unique_ptr<RaftWorker>> raft_workers_;
  Ticker ticker_;
  std::optional<metrics::Source> queue_lengths_;
};

Host::Host(const HostConfig& config, HostDependencies dependencies) {
  CHECK(config.raft_workers > 0 && config.apply_workers > 0);
  CHECK_GT(config.election_timeout_ticks, config.heartbeat_ticks);
  impl_ = std::make_unique<Impl>(config, std::move(dependencies));
}

Host::~Host() = default;

void Host::Stop() { impl_->Stop(); }

void Host::AddGroup(GroupSpec spec) {
  const RegionId region_id = spec.region_id;
  impl_->WorkerOf(region_id).Push(StartGroup{std::make_unique<GroupSpec>(std::move(spec))});
}

void Host::RemoveGroup(RegionId region_id, bool clear_log,
                       std::vector<std::pair<std::string, std::string>> records,
                       absl::AnyInvocable<void() &&> done) {
  impl_->WorkerOf(region_id).Push(
      StopGroup{region_id, clear_log, std::move(records), std::move(done)});
}

void Host::Propose(RegionId region_id, Proposal proposal) {
  if (!proposal.callback) proposal.callback = [](const absl::StatusOr<Applied>&) {};
  if (impl_->IsStalled(region_id)) [[unlikely]]
    return std::move(proposal.callback)(impl_->tenant().Stalled(region_id));
  proposal.came = impl_->clock().Now();
  PeerMessage message = ProposeRequest{region_id, std::move(proposal)};
  if (impl_->WorkerOf(region_id).TryPushRequest(std::move(message))) return;
  impl_->metrics().requests_busy.Increment();
  std::move(std::get<ProposeRequest>(message).proposal.callback)(impl_->tenant().Busy());
}

env::BatchGates& Host::gates() { return impl_->gates(); }

void Host::Read(RegionId region_id, ReadRequest request) {
  if (impl_->IsStalled(region_id)) [[unlikely]]
    return std::move(request.callback)(impl_->tenant().Stalled(region_id));
  PeerMessage message = IndexRead{region_id, std::move(request)};
  if (impl_->WorkerOf(region_id).TryPushRequest(std::move(message))) return;
  impl_->metrics().requests_busy.Increment();
  std::move(std::get<IndexRead>(message).read.callback)(impl_->tenant().Busy());
}

// If the inbox is full, the group's next periodic work makes up for it.
void Host::NoteUse(RegionId region_id) {
  PeerWork nothing{region_id, [](PeerDelegate&, PeerHandle&) {}};
  std::ignore = impl_->WorkerOf(region_id).TryPushReceived(std::move(nothing), 0);
}

void Host::Step(net::Envelope envelope) {
  if (net::IsProbe(envelope)) return impl_->OnProbe(envelope);
  const auto push = [this](WorkerInbox& inbox, net::Envelope&& received) {
    const uint64_t bytes = BytesOf(received);
    if (!inbox.TryPushReceived(Received{std::move(received)}, bytes))
      impl_->metrics().messages_dropped.Increment();
  };
  const Router& router = impl_->router();
  if (!net::IsFrame(envelope) || IsForOneWorker(net::FrameReader(envelope).head(), router))
    return push(router.WorkerOf(envelope.region_id), std::move(envelope));
  for (int i = 0; i < router.workers(); ++i) push(router.worker(i), net::Envelope(envelope));
}

void Host::TransferLeadership(RegionId region_id, PeerId target,
                              absl::AnyInvocable<void(absl::Status) &&> done) {
  impl_->WorkerOf(region_id).Push(TransferRequest{region_id, target, std::move(done)});
}

void Host::Campaign(RegionId region_id) {
  impl_->WorkerOf(region_id).Push(CampaignRequest{region_id});
}

void Host::TruncateLog(RegionId region_id, Index index) {
  impl_->WorkerOf(region_id).Push(TruncateRequest{region_id, index});
}

void Host::ReportSnapshot(RegionId region_id, PeerId to, bool succeeded) {
  impl_->WorkerOf(region_id).Push(SnapshotReport{region_id, to, succeeded});
}

void Host::ReportUnreachable(StoreId store_id) {
  for (int i = 0; i < impl_->router().workers(); ++i) {
    // If the inbox is full, the worker is notified with the next message that is lost.
    if (!impl_->router().worker(i).TryPushReceived(UnreachableReport{store_id}, 0)) {
      impl_->metrics().messages_dropped.Increment();
    }
  }
}

QueueLengths Host::Queues() const { return impl_->Queues(); }

liveness::v1::ServerHealth Host::Health() const { return impl_->health().Report(); }

void Host::OnPdAnswered() { impl_->health().OnPdAnswered(); }

double Host::SlowScore() { return impl_->log_writer().SlowScoreNow(); }

void Host::Inspect(RegionId region_id,
                   absl::AnyInvocable<void(absl::StatusOr<GroupStatus>) &&> done) {
  impl_->WorkerOf(region_id).Push(InspectRequest{region_id, std::move(done)});
}

void Host::WithPeer(RegionId region_id,
                    absl::AnyInvocable<void(PeerDelegate&, PeerHandle&) &&> work) {
  impl_->WorkerOf(region_id).Push(PeerWork{region_id, std::move(work)});
}

}  // namespace flotilla::multiraft
