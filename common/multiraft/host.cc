#include "common/multiraft/host.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/multiraft/apply_worker.h"
#include "common/multiraft/host_metrics.h"
#include "common/multiraft/log_truncation.h"
#include "common/multiraft/peer_context.h"
#include "common/multiraft/raft_worker.h"
#include "common/multiraft/worker_inbox.h"
#include "common/raftlog/log_engine.h"
#include "common/raftlog/log_writer.h"

namespace flotilla::multiraft {
namespace {

// Returns the approximate memory that a message takes. Only entries make it large.
uint64_t BytesOf(const net::Envelope& envelope) {
  uint64_t bytes = sizeof(net::Envelope);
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
        clock_(dependencies.clock),
        tenant_(dependencies.tenant),
        log_engine_(dependencies.log_engine),
        kv_engine_(dependencies.kv_engine),
        metrics_(*dependencies.metrics),
        slow_log_(config.slow_after),
        router_(config.raft_workers, config.inbox_capacity, config.max_received_bytes),
        flusher_(dependencies.kv_engine, config.truncate_interval, &metrics_),
        log_writer_(dependencies.log_engine, dependencies.clock, dependencies.fail_stop,
                    dependencies.metrics),
        ticker_(
            config.tick_interval, dependencies.clock,
            [this, transport = dependencies.transport, readers = std::move(dependencies.readers)] {
              Tick(*transport, readers ? readers() : StageState());
            }),
        queue_lengths_(std::in_place, dependencies.metrics,
                       [this](metrics::Samples& samples) { DescribeQueues(samples); }) {
    env::Scheduler* scheduler = dependencies.scheduler;
    log_writer_.SetWaker(scheduler->Add(&log_writer_));
    WorkerSinks sinks{.transport = dependencies.transport,
                      .log_writer = &log_writer_,
                      .apply_workers = {},
                      .tenant = tenant_};
    install_worker_.SetWaker(scheduler->Add(&install_worker_));
    for (int i = 0; i < config.apply_workers; ++i) {
      const ApplyDependencies apply{.engine = dependencies.kv_engine,
                                    .router = &router_,
                                    .installer = &install_worker_,
                                    .clock = clock_,
                                    .metrics = &metrics_,
                                    .slow_log = config.logs_slow_writes ? &slow_log_ : nullptr,
                                    .response_gate = &gates_.responses};
      apply_workers_.push_back(std::make_unique<ApplyWorker>(i, apply));
      apply_workers_.back()->SetWaker(scheduler->Add(apply_workers_.back().get()));
      sinks.apply_workers.push_back(apply_workers_.back().get());
    }
    for (int i = 0; i < config.raft_workers; ++i) {
      PeerEnvironment environment;
      environment.config = &config_;
      environment.clock = dependencies.clock;
      environment.log_engine = dependencies.log_engine;
      environment.fetcher = &fetchers_.emplace_back(
          i, raftlog::LogFetcher::Parts{log_engine_, clock_, scheduler, &metrics_.fetches},
          config.max_round_read_bytes, [inbox = &router_.worker(i)](raftlog::FetchedEntries read) {
            inbox->Push(std::move(read));
          });
      environment.health.monitor = &health_;
      environment.flusher = &flusher_;
      environment.log_usage = &log_usage_;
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
    log_engine_->SetFlushPreparation(
        [this, disk = dependencies.disk, last = LastFlush()]() mutable {
          const env::Instant began = clock_->Now();
          if (MaybeFlush(disk, last)) TruncateLogs(began);
        });
  }
  ~Impl() { Stop(); }

  void Stop() {
    // Before the workers whose queues it looks at.
    queue_lengths_.reset();
    log_engine_->SetFlushPreparation(nullptr);
    for (int i = 0; i < router_.workers(); ++i) router_.worker(i).Close();
    raft_workers_.clear();
    apply_workers_.clear();
  }

  WorkerInbox& WorkerOf(RegionId region_id) { return router_.WorkerOf(region_id); }
  bool IsStalled(RegionId region_id) {
    return WorkerOf(region_id).missed_ticks() > config_.election_timeout_ticks * 3 / 2;
  }
  const Router& router() const { return router_; }
  // Any worker may have groups that rely on the pulse. If it is lost because an inbox is full,
  // heartbeats would have been lost too.
  void OnPulse(const PulseBook::Worker& from) {
    for (int i = 0; i < router_.workers(); ++i) {
      if (!router_.worker(i).TryPushReceived(Pulse{from}, sizeof(Pulse))) {
        metrics_.messages_dropped.Increment();
      }
    }
  }
  const Tenant& tenant() const { return *tenant_; }
  env::BatchGates& gates() { return gates_; }
  HealthMonitor& health() { return health_; }
  HostMetrics& metrics() { return metrics_; }
  raftlog::LogWriter& log_writer() { return log_writer_; }
  const env::Clock& clock() const { return *clock_; }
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

  void Tick(net::Transport& transport, const StageState& readers) {
    HealthMonitor::Readings readings{.log = {log_writer_.has_work(), log_writer_.syncs()},
                                     .readers = readers,
                                     .fastest_sync = log_writer_.TakeFastestSync(),
                                     .last_backlog = transport.last_backlog(),
                                     .wall_ms = clock_->WallMillis()};
    for (int i = 0; i < router_.workers(); ++i) {
      WorkerInbox& inbox = router_.worker(i);
      readings.missed_raft_ticks = std::max(readings.missed_raft_ticks, inbox.missed_ticks());
      inbox.PushTick();
    }
    for (const auto& worker : apply_workers_)
      readings.appliers.push_back({worker->has_work(), worker->batches()});
    std::vector<net::Envelope> probes = health_.Tick(readings, clock_->Now());
    if (!probes.empty()) transport.SendAll(probes);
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
    const engine::FlushState flushes = kv_engine_->flush_state();
    const uint64_t limit =
        ReplayLimit(config_, flushes, disk == nullptr ? UINT64_MAX : disk->available());
    log_engine_->ExpectTruncationsOf(limit);
    const uint64_t written = log_writer_.written_bytes();
    const bool has_flushed = flushes.completed != last.completed;
    if (has_flushed) last = {flushes.completed, written};
    if (written - last.log_bytes < limit) return has_flushed;
    CHECK_OK(kv_engine_->Flush()) << "the data engine refuses to flush";
    last = {kv_engine_->flush_state().completed, written};
    return true;
  }

  // Most entries from before `flushed_at` are applied, so every group can truncate them.
  void TruncateLogs(env::Instant flushed_at) {
    const env::Instant not_before =
        flushed_at + (AppliedHistory::kRecent + 1) * AppliedHistory::kInterval;
    for (int i = 0; i < router_.workers(); ++i) router_.worker(i).Push(TruncateAll{not_before});
  }

  const HostConfig config_;
  const env::Clock* const clock_;
  Tenant* const tenant_;
  raftlog::LogEngine* const log_engine_;
  engine::KvEngine* const kv_engine_;
  HostMetrics metrics_;
  HealthMonitor health_{&config_};
  env::SlowLog slow_log_;
  raftlog::LogUsage log_usage_;
  env::BatchGates gates_;
  std::deque<env::GatedWaker> gated_wakers_;
  Router router_;
  LogFlusher flusher_;
  raftlog::LogWriter log_writer_;
  std::deque<raftlog::LogFetcher> fetchers_;
  InstallWorker install_worker_{kv_engine_};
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

void Host::Step(net::Envelope envelope) {
  if (net::IsProbe(envelope)) return impl_->health().OnProbe(envelope, impl_->clock().Now());
  if (net::IsPulse(envelope))
    return impl_->OnPulse({envelope.from_store, envelope.hibernation.worker});
  WorkerInbox& inbox = impl_->WorkerOf(envelope.region_id);
  const uint64_t bytes = BytesOf(envelope);
  if (!inbox.TryPushReceived(Received{std::move(envelope)}, bytes)) {
    impl_->metrics().messages_dropped.Increment();
  }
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
