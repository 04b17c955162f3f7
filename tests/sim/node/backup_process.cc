#include "tests/sim/node/backup_process.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/sdk/grpc_store_rpc.h"
#include "common/base/check.h"
#include "common/pdclient/grpc_pd_client.h"

namespace flotilla::sim {

class BackupProcess::SimRuntime final : public backup::Runtime {
 public:
  SimRuntime(Process* process, uint64_t last_step, const env::Random& random)
      : Runtime(&process->scheduler, random.Fork("names")),
        process_(*process),
        executor_(&process->scheduler),
        delays_(random.Fork("delays")),
        steps_left_(last_step) {
    executor_.SetWaker(process->scheduler.Add(&executor_));
  }

  client::Executor& executor() { return executor_; }
  void Notify(const std::string& /*text*/) override {}

  void Crash() {
    Cancel(absl::CancelledError("crashed"));
    process_.OnDiskFailure(absl::AbortedError("crashed"));
  }
  // Returns false once the process has crashed.
  bool TakeStep() {
    if (steps_left_-- == 0) Crash();
    return !process_.scheduler.stopped();
  }
  void Heal() {
    steps_left_ = UINT64_MAX;
    stall_chance_ = 0;
  }

 private:
  void Post(env::Duration wait, Job job) override {
    TakeStep();
    executor_.PostAfter(wait, std::move(job));
  }
  void RunElsewhere(std::function<void()> work) override {
    const uint64_t most_us = delays_.Chance(stall_chance_) ? 4'000'000 : 5'000;
    Post(std::chrono::microseconds(delays_.Uniform(most_us)), std::move(work));
  }

  Process& process_;
  client::Executor executor_;
  env::Random delays_;
  uint64_t steps_left_;
  double stall_chance_ = 0.01;
};

struct BackupProcess::Library {
  Library(Process& process, const client::ClientOptions& options, const env::Random& random)
      : metrics(&registry),
        executor(&process.scheduler),
        connector(&process.loop, &process.pool, options.transport, random.Fork("stores")) {
    pdclient::GrpcPdClientOptions pd_options;
    pd_options.endpoints = options.pd_addresses;
    pd_options.call_timeout = options.connect_timeout;
    pd_options.metrics = &registry;
    pd.emplace(pd_options, &process.loop, &process.pool, random.Fork("pd"));
    key_sets.emplace(client::txn::Engine::Parts{&process.scheduler, &executor, &*pd, &connector,
                                                &metrics, &registry},
                     options, random.Fork("key sets"));
    executor.SetWaker(process.scheduler.Add(&executor));
  }

  metrics::Registry registry;
  client::ClientMetrics metrics;
  client::Executor executor;
  client::GrpcStoreConnector connector;
  std::optional<pdclient::GrpcPdClient> pd;
  std::optional<client::KeySets> key_sets;
};

BackupProcess::BackupProcess(testing::SimWorld* world, Fabric* fabric, Options options,
                             const env::Random& random)
    : options_(std::move(options)),
      process_(options_.host, ClockError(), world, fabric),
      runtime_(std::make_unique<SimRuntime>(&process_, options_.last_step, random)) {
  libraries_.push_back(std::make_unique<Library>(process_, options_.library, random));
  if (!options_.target.empty()) {
    client::ClientOptions library = options_.library;
    library.pd_addresses = options_.target;
    libraries_.push_back(std::make_unique<Library>(process_, library, random.Fork("target")));
  }
  target_ = std::make_unique<backup::Cluster>(runtime_.get(), &*libraries_.back()->key_sets,
                                              client::ApiVersion::kV2);
  Run();
}

BackupProcess::~BackupProcess() {
  constexpr int kMaxClosingRounds = 10'000;
  runtime_->Crash();
  std::vector<client::Executor*> executors = {&runtime_->executor()};
  for (const auto& library : libraries_) {
    library->key_sets->StartClosing();
    library->connector.Shutdown();
    executors.push_back(&library->executor);
  }
  process_.loop.Stop();
  const auto is_busy = [](const auto& library) {
    return library->key_sets->in_flight() > 0 || library->executor.next_deadline().has_value();
  };
  for (int round = 0; !has_ended_ || std::ranges::any_of(libraries_, is_busy); ++round) {
    CHECK(round < kMaxClosingRounds) << "the command of " << options_.host << " does not end";
    for (client::Executor* executor : executors) {
      executor->ExpireAll();
      executor->RunOnce();
    }
    process_.loop.Stop();
  }
  for (const auto& library : libraries_) {
    library->key_sets.reset();
    library->pd.reset();
  }
  process_.loop.Stop();
}

void BackupProcess::Heal() { runtime_->Heal(); }

client::internal::Detached BackupProcess::Run() {
  backup::Cluster cluster(runtime_.get(), &*libraries_.front()->key_sets, client::ApiVersion::kV2);
  const backup::Archive archive(
      "location", options_.location->Open([this] { return runtime_->TakeStep(); }), std::nullopt);
  for (bool has_reached_pd = false; !has_reached_pd && runtime_->status().ok();) {
    (co_await runtime_->Sleep(std::chrono::milliseconds(100))).IgnoreError();
    has_reached_pd = (co_await cluster.NewTimestamp()).ok();
    if (has_reached_pd && libraries_.size() > 1)
      has_reached_pd = (co_await target_->NewTimestamp()).ok();
  }
  if (runtime_->status().ok()) (co_await options_.command(cluster, archive)).IgnoreError();
  has_ended_ = true;
}

backup::TaskOr<backup::ClusterKeys> OpenKeyspace(backup::Cluster& cluster, std::string name) {
  backup::v1::KeySet set;
  set.set_keyspace(std::move(name));
  set.set_transactional(true);
  co_return co_await cluster.OpenByName(set);
}

backup::TaskOr<client::Snapshot> OpenSnapshot(backup::Runtime& runtime,
                                              const backup::ClusterKeys& keys) {
  co_return co_await runtime.Await<absl::StatusOr<client::Snapshot>>(
      [&](auto done) { keys.client().transactions->client().OpenSnapshotAsync({}, done); });
}

backup::TaskOr<Pairs> ScanAll(backup::Runtime& runtime, const client::Snapshot& snapshot) {
  CO_ASSIGN_OR_RETURN(const client::RawClient::Pairs rows,
                      co_await runtime.Await<absl::StatusOr<client::RawClient::Pairs>>(
                          [&](auto done) { snapshot.ScanAsync({}, {}, done); }));
  Pairs pairs;
  for (const client::KeyValue& row : rows) pairs.emplace_back(row.key, row.value);
  co_return pairs;
}

backup::TaskOr<Pairs> ScanNow(backup::Cluster& cluster, std::string keyspace) {
  CO_ASSIGN_OR_RETURN(const backup::ClusterKeys keys, co_await OpenKeyspace(cluster, keyspace));
  CO_ASSIGN_OR_RETURN(const client::Snapshot snapshot,
                      co_await OpenSnapshot(cluster.runtime(), keys));
  co_return co_await ScanAll(cluster.runtime(), snapshot);
}

}  // namespace flotilla::sim
