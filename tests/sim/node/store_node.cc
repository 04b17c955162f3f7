#include "tests/sim/node/store_node.h"

#include <functional>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/engine/read_attempt.h"
#include "common/pdclient/grpc_pd_client.h"
#include "common/transport/grpc_transport.h"
#include "common/transport/raft_receiver.h"
#include "store/directory/bootstrap.h"
#include "store/service/forwarding.h"
#include "store/snapshot/grpc_snapshot.h"
#include "tests/sim/check/commit_records.h"
#include "tests/sim/node/starting_pd_client.h"
#include "tests/sim/node/watched_log_engine.h"

namespace flotilla::sim {
namespace {

constexpr char kDataDir[] = "data";
constexpr std::string_view kPort = ":20160";
// How long a call of PD may take while the store starts.
constexpr env::Duration kPatience = std::chrono::seconds(12);

pdclient::GrpcPdClientOptions PdOptions(const StoreNodeOptions& options, Process& process) {
  pdclient::GrpcPdClientOptions pd;
  pd.endpoints = options.pd;
  pd.metrics = &process.metrics;
  pd.takes_detours = true;
  return pd;
}

// A stage cannot wait in the midst of a read. So a miss delays the stages that will repeat it.
std::function<bool()> CacheOf(const DiskOptions& disk, testing::SimScheduler* process,
                              env::Random random) {
  return [disk, process, random]() mutable {
    const bool is_attempt = !engine::ReadAttempt::MayUseDisk();
    const std::string_view stage = process->running_stage();
    CHECK(is_attempt || (stage != "rpc" && stage != "txn")) << stage << " may wait for the disk";
    if (disk.miss_chance == 0 || stage.empty() || !random.Chance(disk.miss_chance)) return false;
    if (!is_attempt || !random.Chance(0.2)) return true;
    const env::Duration longest = disk.max_read_time / (random.Chance(0.03) ? 1 : 100);
    const env::Duration delay(random.Uniform(static_cast<uint64_t>(longest.count()) + 1));
    for (const char* lane : {"keys-", "read-", "plans-"}) process->DelayStages(lane, delay);
    return true;
  };
}

}  // namespace

struct StoreNode::Running {
  Running(const StoreNode& node, const env::Random& random)
      : process(node.host_, node.clock_, node.place_.world, node.place_.fabric,
                [&node] { node.place_.network->Mute(node.id_, true); }),
        crash(random.Fork("crash")),
        pd(std::make_unique<pdclient::GrpcPdClient>(
            PdOptions(node.options_, process), &process.loop, &process.pool, random.Fork("pd"))) {}

  rpc::AddressResolver Resolver() {
    return [this](StoreId store_id, absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) {
      if (pd == nullptr) return std::move(done)(absl::CancelledError("the process is gone"));
      pd->GetStore(store_id, [done = std::move(done)](absl::StatusOr<metapb::Store> store) mutable {
        if (!store.ok()) return std::move(done)(std::move(store).status());
        std::move(done)(store->address());
      });
    };
  }

  Process process;
  env::AdjustedClock agreed_time{&process.scheduler};
  const env::Random crash;
  std::unique_ptr<pdclient::GrpcPdClient> pd;
  std::unique_ptr<env::FileLock> lock;
  std::unique_ptr<disk::DiskReserve> reserve;
  std::unique_ptr<store::GrpcSnapshotConnector> connector;
  std::optional<rpc::GrpcTransport> transport;
  std::optional<rpc::RaftReceiver> receiver;
  std::optional<WatchedLogEngine> log;
  std::optional<store::LiveOptions> live;
  std::unique_ptr<store::StoreCore> core;
  std::optional<store::RightsFollower> rights;
};

StoreNode::StoreNode(const Place& place, const StoreNodeOptions& options, std::string name,
                     const ClockError& clock)
    : place_(place),
      options_(options),
      name_(std::move(name)),
      host_(absl::StrCat(name_, ToAbsl(kPort))),
      clock_(clock),
      disk_(std::make_unique<Disk>(options.disk)) {}

StoreNode::~StoreNode() {
  if (IsUp()) Kill(testing::CrashMoment::kBetweenSteps);
}

absl::Status StoreNode::Start(env::Random random) {
  CHECK(!IsUp());
  codec_ = std::make_unique<store::KeyCodec>(codec_->version());
  running_ = std::make_unique<Running>(*this, random);
  disk_->engine.SetFailStop(&running_->process);
  disk_->engine.SetCache(
      CacheOf(options_.disk, &running_->process.scheduler, random.Fork("cache")));
  if (!options_.is_measured) WatchCommitRecords(disk_->engine, place_.transactions);
  absl::Status status;
  try {
    status = Open(*running_, random);
  } catch (const testing::ProcessEnded&) {
    status = death();
  }
  if (status.ok()) {
    ++starts_;
  } else {
    Kill(testing::CrashMoment::kBetweenSteps);
  }
  return status;
}

absl::Status StoreNode::Open(Running& running, env::Random random) {
  Process& process = running.process;
  StartingPdClient pd(running.pd.get(), place_.world, kPatience);
  ASSIGN_OR_RETURN(running.lock, store::LockDataDir(disk_->files, kDataDir));
  RETURN_IF_ERROR(disk_->log.status());
  ASSIGN_OR_RETURN(const store::StoreIdentity identity,
                   store::EnsureIdentity(disk_->files, kDataDir, pd, store::ApiVersion::kV2));
  id_ = identity.store_id;
  running.reserve = std::make_unique<disk::DiskReserve>(
      &disk_->files, kDataDir, options_.reserve_bytes, &process.scheduler, &process.metrics);
  metapb::Store self;
  self.set_id(identity.store_id.value());
  self.set_address(host_);
  metapb::StoreLabel& label = *self.add_labels();
  label.set_key("zone");
  label.set_value(zone());
  self.set_version("8.5.0");
  self.set_git_hash(release_);
  self.set_start_timestamp(process.scheduler.WallMillis() / 1000);
  store::StoreCoreOptions core_options = options_.core;
  ASSIGN_OR_RETURN(core_options.cluster_version, store::AwaitClusterVersion(pd));
  RETURN_IF_ERROR(store::EnsureClusterBootstrapped(disk_->engine, pd, self));
  const store::StartingData data{&disk_->files, kDataDir, disk_->log.engine().DurablePosition(),
                                 &running.agreed_time};
  if (options_.max_workers > 0) {
    env::Random workers = random.Fork("workers");
    core_options.host.raft_workers = 1 + static_cast<int>(workers.Uniform(options_.max_workers));
    core_options.host.apply_workers = 1 + static_cast<int>(workers.Uniform(options_.max_workers));
  }
  ASSIGN_OR_RETURN(core_options.generation,
                   store::RegisterStore(data, pd, self, random.Fork("generation")));
  if (options_.has_users) RETURN_IF_ERROR(FollowRights(running, pd));
  running.connector = std::make_unique<store::GrpcSnapshotConnector>(
      store::SnapshotOrigin{identity.store_id, identity.cluster_id}, &process.loop, &process.pool,
      running.Resolver());
  store::StoreDependencies dependencies;
  dependencies.codec = codec_.get();
  dependencies.clock = &process.scheduler;
  dependencies.agreed_time = &running.agreed_time;
  dependencies.random = random.Fork("core");
  dependencies.scheduler = &process.scheduler;
  dependencies.files = &disk_->files;
  dependencies.engine = &disk_->engine;
  running.log.emplace(id_, &disk_->log.engine(), place_.logs, &process);
  dependencies.log_engine = options_.is_measured ? &disk_->log.engine() : &*running.log;
  dependencies.transport = Connect(running, identity.cluster_id);
  dependencies.connector = running.connector.get();
  dependencies.pd = running.pd.get();
  dependencies.loop = &process.loop;
  dependencies.pool = &process.pool;
  dependencies.metrics = &process.metrics;
  dependencies.disk = running.reserve.get();
  dependencies.live = &running.live.emplace(options_.live);
  dependencies.fail_stop = &process;
  dependencies.users = process.users.has_value() ? &*process.users : nullptr;
  ASSIGN_OR_RETURN(running.core, store::StoreCore::Open(core_options, identity, dependencies,
                                                        [] { return uint64_t{0}; }));
  CheckPromises();
  store::MakeForwarder({&process.loop, &process.pool, &process.metrics}, host_, running.pd.get())
      ->Bind(process.server);
  running.core->Bind(process.server);
  place_.fabric->Serve(host_, &process.server);
  running.core->FollowPd();
  return absl::OkStatus();
}

net::Transport* StoreNode::Connect(Running& running, ClusterId cluster_id) {
  Process& process = running.process;
  const auto deliver = [&running](net::Envelope envelope) {
    if (running.core != nullptr) running.core->OnEnvelope(std::move(envelope));
  };
  if (!options_.is_measured) {
    place_.network->SetHandler(id_, deliver);
    return place_.network->TransportOf(id_);
  }
  process.server.AddStream(
      {.name = "flotilla.raft.v1.RaftTransport/Exchange", .callers = auth::kStores},
      running.receiver.emplace(id_, cluster_id, deliver, &process.metrics).acceptor());
  return &running.transport.emplace(
      rpc::GrpcTransportOptions{.store_id = id_, .cluster_id = cluster_id, .backoff = {}},
      &process.loop, &process.pool, running.Resolver(),
      [&running](StoreId store) { running.core->ReportUnreachable(store); }, &process.metrics);
}

absl::Status StoreNode::FollowRights(Running& running, pdclient::PdClient& starting_pd) {
  Process& process = running.process;
  auth::Directory* const users = &process.users.emplace(&process.scheduler, &process.metrics);
  process.server.Guard(tls::Role::kStore, users);
  running.rights.emplace(id_, codec_->version(), users, running.pd.get(), &process.scheduler);
  RETURN_IF_ERROR(store::FetchRights(*running.rights, starting_pd));
  running.rights->AddTo(process.scheduler);
  return absl::OkStatus();
}

const SimServer& StoreNode::server() const { return running_->process.server; }

void StoreNode::CheckPromises() {
  for (const store::RegionViewPtr& view : core().index().All()) {
    const RegionId region = view->region.id();
    const auto kept = disk_->log.engine().Load(region);
    place_.promises->OnStart(region, PeerId(view->self.id()),
                             kept.ok() ? *kept : raftlog::GroupState{});
  }
}

void StoreNode::Kill(testing::CrashMoment moment) {
  CHECK(IsUp());
  Running& running = *running_;
  place_.network->SetHandler(id_, nullptr);
  place_.network->Mute(id_, true);
  // Nobody hears of what a dying process still does.
  place_.fabric->Detach(host_);
  if (moment == testing::CrashMoment::kAfterLogWrite) {
    running.process.scheduler.RunStage("log-writer");
  }
  running.process.scheduler.Stop();
  if (running.core != nullptr) {
    running.core->StopGroups();
    // Until the network has stopped it may still bring word of PD and of other stores.
    running.core->instructions().OnHeartbeatStreamUp();
    running.core->ReportUnreachable(id_);
  }
  if (running.transport.has_value()) running.transport->Stop();
  // As in a real store, the callbacks of the cancelled calls may still use the PD client.
  running.process.loop.Stop();
  running.pd.reset();
  running.core.reset();
  const env::Random crash = running.crash;
  running_.reset();
  disk_->Crash(crash);
  place_.network->Mute(id_, false);
}

void StoreNode::Wipe() {
  CHECK(!IsUp());
  disk_ = std::make_unique<Disk>(options_.disk);
  id_ = StoreId();
  is_damaged_ = false;
  host_ = absl::StrCat(name_, ".", ++generation_, ToAbsl(kPort));
}

std::string StoreNode::Damage(env::Random& random) {
  std::string where = disk_->Damage(random);
  is_damaged_ |= !where.empty();
  return where;
}

std::unique_ptr<Disk> StoreNode::ExchangeDisk(std::unique_ptr<Disk> disk) {
  CHECK(!IsUp());
  return std::exchange(disk_, std::move(disk));
}

void StoreNode::SetWallSkew(int64_t ms) {
  clock_.wall_skew_ms = ms;
  if (IsUp()) scheduler().SetWallSkew(ms);
}

bool StoreNode::IsServing() const { return IsUp() && running_->core != nullptr && death().ok(); }

const absl::Status& StoreNode::death() const { return running_->process.death; }

testing::SimScheduler& StoreNode::scheduler() { return running_->process.scheduler; }

const env::AdjustedClock& StoreNode::agreed_time() const { return running_->agreed_time; }

const metrics::Registry& StoreNode::metrics() const {
  CHECK(IsUp());
  return running_->process.metrics;
}

store::StoreCore& StoreNode::core() { return *running_->core; }

}  // namespace flotilla::sim
