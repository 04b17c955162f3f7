#include "tests/sim/node/txn_process.h"

#include <optional>

#include "client/sdk/client_metrics.h"
#include "client/sdk/executor.h"
#include "client/sdk/grpc_store_rpc.h"
#include "client/sdk/txn/engine.h"
#include "common/base/check.h"
#include "common/pdclient/grpc_pd_client.h"

namespace flotilla::sim {

struct TxnProcess::Library {
  Library(Process& process, const client::ClientOptions& options, const env::Random& random)
      : metrics(&process.metrics),
        executor(&process.scheduler),
        connector(&process.loop, &process.pool, options.transport, random.Fork("stores")) {
    pdclient::GrpcPdClientOptions pd_options;
    pd_options.endpoints = options.pd_addresses;
    pd_options.call_timeout = options.connect_timeout;
    pd_options.metrics = &process.metrics;
    pd_options.takes_detours = options.forwarding;
    pd = std::make_unique<pdclient::GrpcPdClient>(pd_options, &process.loop, &process.pool,
                                                  random.Fork("pd"));
    connector.SetDetours(pd->detours());
    executor.SetWaker(process.scheduler.Add(&executor));
  }

  client::ClientMetrics metrics;
  client::Executor executor;
  client::GrpcStoreConnector connector;
  std::unique_ptr<pdclient::GrpcPdClient> pd;
  std::optional<client::txn::Engine> engine;
};

TxnProcess::TxnProcess(testing::SimWorld* world, Fabric* fabric, std::string host,
                       const client::ClientOptions& options, const env::Random& random,
                       Hook on_connected)
    : host_(std::move(host)),
      options_(options),
      random_(random),
      on_connected_(std::move(on_connected)),
      process_(host_, ClockError(), world, fabric),
      library_(std::make_unique<Library>(process_, options_, random_)) {
  Connect();
}

TxnProcess::~TxnProcess() {
  constexpr int kMaxClosingRounds = 10'000;
  Crash();
  std::optional<client::txn::Engine>& engine = library_->engine;
  if (engine.has_value()) engine->core().StartClosing();
  library_->connector.Shutdown();
  process_.loop.Stop();
  // Waiting tasks hold transactions, which must be destroyed before their client.
  for (int round = 0; library_->executor.next_deadline().has_value() ||
                      (engine.has_value() && engine->core().in_flight() > 0);
       ++round) {
    CHECK(round < kMaxClosingRounds) << "operations of " << host_ << " do not end";
    library_->executor.ExpireAll();
    library_->executor.RunOnce();
    process_.loop.Stop();
  }
  engine.reset();
  library_->pd.reset();
  process_.loop.Stop();
}

void TxnProcess::Connect() {
  library_->pd->LoadKeyspace(
      options_.keyspace, [this](absl::StatusOr<keyspacepb::KeyspaceMeta> keyspace) {
        if (has_crashed()) return;
        if (!keyspace.ok()) return After(std::chrono::milliseconds(100), [this] { Connect(); });
        Library& library = *library_;
        library.engine.emplace(
            client::txn::Engine::Parts{&process_.scheduler, &library.executor, library.pd.get(),
                                       &library.connector, &library.metrics, &process_.metrics},
            client::KeyCodec::TxnV2(keyspace_.value_or(KeyspaceId(keyspace->id()))), options_,
            random_.Fork("engine"));
        on_connected_(*this);
      });
}

void TxnProcess::DeferCommits() { library_->engine->services().set_busy_from(0); }

void TxnProcess::Crash() { process_.OnDiskFailure(absl::AbortedError("crashed")); }

client::TxnClient& TxnProcess::txn() { return library_->engine->client(); }

void TxnProcess::After(env::Duration wait, testing::OperationDone task) {
  library_->executor.PostAfter(wait, [this, task = std::move(task)]() mutable {
    if (!has_crashed()) std::move(task)();
  });
}

void TxnProcess::OnLocking() {
  if (on_locking_) on_locking_(*this);
}

}  // namespace flotilla::sim
