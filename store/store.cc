#include "store/store.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/mutex.h"
#include "common/base/recent_log.h"
#include "common/base/status_macros.h"
#include "common/config/own_address.h"
#include "common/diagnostics/diagnostics.h"
#include "common/disk/database_mark.h"
#include "common/engine/rocks_options.h"
#include "common/tcp/listen_socket.h"
#include "common/upgrade/running_servers.h"
#include "common/upgrade/upgrade.h"
#include "store/config/log_budget.h"
#include "store/config/memory_budget.h"
#include "store/core_options.h"
#include "store/directory/bootstrap.h"
#include "store/directory/pd_copy.h"
#include "store/heartbeat/catch_up.h"
#include "store/service/status_routes.h"
#include "store/store_parts.h"

namespace flotilla::store {
namespace {

constexpr env::Duration kReportLimit = std::chrono::seconds(3);
constexpr env::Duration kDrainPoll = std::chrono::milliseconds(50);
constexpr char kLostData[] =
    "Restore it from the same disk, or declare the store lost (flotilla store declare-lost) and "
    "start a new one with an empty directory: PD then recreates the lost replicas";

void Pause(env::Duration time) {
  Mutex mutex;
  CondVar never;
  MutexLock lock(mutex);
  never.WaitFor(mutex, time);
}

void WatchLogOptions(LiveOptions& live) {
  live.Watch(&config::LiveStoreOptions::slow_requests, [](env::Duration limit) {
    if (base::RecentLog* const log = base::RecentLog::Find())
      log->slow_requests().SetLogLimit(limit);
  });
  live.Watch(&config::LiveStoreOptions::log_level, [](const std::string& level) {
    const absl::Status status = base::SetLogLevel(level);
    if (!status.ok()) LOG_WARN("could not change the log level: {}", status.ToString());
  });
}

}  // namespace

class Store::Impl {
 public:
  Impl(const StoreConfig& config, std::string config_json)
      : config_(config),
        config_json_(std::move(config_json)),
        codec_(ApiVersionOf(config_)),
        base_(config_) {}
  ~Impl();

  absl::Status Start();
  void Drain(env::Duration limit);
  void Reload(const StoreConfig& config, std::vector<std::string>& changed) {
    base_.guard.Reload(config.security, changed);
    live_.Reload(config.live, changed);
  }

 private:
  absl::Status CheckFormat() {
    return CheckKeyFormat(base_.files, config_.data_dir, base_.pd, base_.loop, base_.pool,
                          codec_.version());
  }
  absl::Status CheckBeforeOpening();
  absl::Status OpenDatabases();
  std::vector<std::string> PdAddresses() const;
  void KeepCopyOfPd(const StoreIdentity& identity);
  absl::Status OpenEngines();
  absl::Status OpenCore(Release cluster_version);
  void AddKeeper();
  void AddDebugService();
  absl::Status Serve();
  absl::Status ServeStatus();
  void StopStages();
  size_t HandOver();

  const StoreConfig config_;
  const std::string config_json_;
  const KeyCodec codec_;
  LiveOptions live_{config_.live};
  Foundation base_;
  env::AdjustedClock agreed_time_{&base_.clock};
  Storage storage_;
  std::optional<PdAddressBook> pd_addresses_;
  std::shared_ptr<PdCopy> pd_copy_;
  std::optional<RightsFollower> rights_;
  // These pollers begin before the regions are recovered, which may take long.
  env::ThreadScheduler early_pollers_{&base_.clock};
  std::unique_ptr<Exchange> exchange_;
  std::unique_ptr<StoreCore> core_;
  std::unique_ptr<Serving> serving_;
  std::atomic<bool> in_service_{false};
  size_t handover_polls_ = 0;
};

absl::Status Store::Impl::Start() {
  ReportShares(config_, base_.metrics);
  RETURN_IF_ERROR(base_.guard.status());
  ASSIGN_OR_RETURN(storage_.lock, LockDataDir(base_.files, config_.data_dir));
  ASSIGN_OR_RETURN(storage_.keys,
                   encryption::KeyStore::Open(config_.encryption, &base_.files, config_.data_dir));
  storage_.writer = std::make_unique<FileWriter>(&storage_.keys->files(), &base_.clock);
  storage_.writer_thread = std::make_unique<env::ThreadScheduler>(&base_.clock);
  storage_.writer->SetWaker(storage_.writer_thread->Add(storage_.writer.get()));
  storage_.writer_thread->Start();
  base_.loop.Start();
  base_.further_loops.Start();
  ASSIGN_OR_RETURN(const auto known, ReadIdentity(base_.files, config_.data_dir));
  if (known.has_value()) {
    RETURN_IF_ERROR(CheckBeforeOpening());
    RETURN_IF_ERROR(OpenDatabases());
    KeepCopyOfPd(*known);
  } else {
    RETURN_IF_ERROR(CheckFormat());
  }
  const auto identity = EnsureIdentity(base_.files, config_.data_dir, base_.pd,
                                       ApiVersionOf(config_), StoreId(config_.store_id));
  if (!identity.ok() && pd_copy_ != nullptr) pd_copy_->AwaitReport(kReportLimit);
  RETURN_IF_ERROR(identity.status());
  storage_.identity = *identity;
  pd_addresses_.emplace(base_.files, storage_.writer.get(), config_.data_dir, &base_.pd,
                        &base_.clock);
  pd_addresses_->AddTo(early_pollers_);
  if (!known.has_value()) {
    RETURN_IF_ERROR(OpenDatabases());
    KeepCopyOfPd(storage_.identity);
  }
  ASSIGN_OR_RETURN(const Release cluster_version, AwaitClusterVersion(base_.pd));
  const metapb::Store self = DescribeSelf(config_, storage_.identity.store_id, base_.clock);
  RETURN_IF_ERROR(EnsureClusterBootstrapped(*storage_.engine, base_.pd, self));
  RETURN_IF_ERROR(CheckFormat());
  const StartingData data{&base_.files, config_.data_dir, storage_.log_engine->DurablePosition(),
                          &agreed_time_};
  ASSIGN_OR_RETURN(storage_.generation,
                   RegisterStore(data, base_.pd, self, base_.random.Fork("generation")));
  if (base_.users != nullptr) {
    rights_.emplace(identity->store_id, codec_.version(), base_.users.get(), &base_.pd,
                    &base_.clock);
    RETURN_IF_ERROR(FetchRights(*rights_, base_.pd));
    rights_->AddTo(early_pollers_);
  }
  early_pollers_.Start();
  RETURN_IF_ERROR(OpenCore(cluster_version));
  return Serve();
}

// A store opens its data before it needs PD, which may have lost its own. So it waits for PD only
// if the old release could not open them afterwards.
absl::Status Store::Impl::CheckBeforeOpening() {
  if (upgrade::HasOldTables(config_.data_dir + "/data"))
    return AwaitUpgradedPd(base_.pd, PdAddresses(), base_.loop, base_.pool);
  const absl::Status status = upgrade::AskClusterVersion(base_.pd).status();
  return absl::IsFailedPrecondition(status) ? status : absl::OkStatus();
}

absl::Status Store::Impl::OpenDatabases() {
  RETURN_IF_ERROR(disk::CheckDatabases(base_.files, config_.data_dir, {"data", "log"}, kLostData));
  RETURN_IF_ERROR(OpenEngines());
  if (absl::Status status = base_.files.CloseDirsToOthers(config_.data_dir); !status.ok()) {
    LOG_WARN("other users of this machine may be able to read the data: {}", status.ToString());
  }
  return disk::MarkDatabases(base_.files, config_.data_dir);
}

std::vector<std::string> Store::Impl::PdAddresses() const {
  std::vector<std::string> addresses = PdAddressBook::Read(base_.files, config_.data_dir);
  addresses.insert(addresses.end(), config_.pd.begin(), config_.pd.end());
  return addresses;
}

void Store::Impl::KeepCopyOfPd(const StoreIdentity& identity) {
  PdCopy::Parts parts;
  parts.files = &storage_.keys->files();
  parts.writer = storage_.writer.get();
  parts.dir = config_.data_dir;
  parts.loop = &base_.loop;
  parts.pool = &base_.pool;
  parts.addresses = [this] { return PdAddresses(); };
  parts.self = DescribeSelf(config_, identity.store_id, base_.clock);
  parts.cluster_id = identity.cluster_id.value();
  parts.find = [this] { return FindIds(*storage_.engine, codec_); };
  pd_copy_ = std::make_shared<PdCopy>(std::move(parts));
  pd_copy_->Begin();
}

absl::Status Store::Impl::OpenEngines() {
  storage_.client_latency = std::make_unique<ClientLatency>(&base_.clock);
  storage_.export_pace = std::make_unique<WorkPace>(
      Pacer(WorkPace::kMaxExportedPerSecond, storage_.AreClientsWell()), &base_.clock);
  storage_.check_pace = std::make_unique<WorkPace>(
      Pacer(WorkPace::kCheckFactor * WorkPace::kMaxExportedPerSecond, storage_.AreClientsWell(),
            WorkPace::kCheckFactor * Pacer::kMinPerSecond),
      &base_.clock);
  // Before the engines: on a full disk they need the reserves.
  storage_.compaction_reserve.emplace(&base_.files, config_.data_dir, config_.storage.reserve_bytes,
                                      &base_.clock, &base_.metrics,
                                      [this] { return engine::RoomForLevel0(*storage_.engine); });
  storage_.disk = std::make_unique<disk::DiskReserve>(
      &base_.files, config_.data_dir, config_.storage.reserve_bytes, &base_.clock, &base_.metrics);
  RETURN_IF_ERROR(storage_.keys->MaybeBegin(base_.clock.WallMillis()));
  raftlog::SegmentLogOptions log = LogOptionsOf(config_);
  log.keys = storage_.keys->keyring();
  log.salt = base_.random.Fork("salt").Next();
  RETURN_IF_ERROR(upgrade::Migrate(base_.files, config_.data_dir, log));
  engine::RocksKvOptions data = DataOptionsOf(config_);
  data.keys = storage_.keys->keyring();
  data.metrics = &base_.metrics;
  data.fail_stop = &base_.fail_stop;
  data.free_space = [this] { storage_.compaction_reserve->Release(); };
  data.on_exported = [pace = storage_.export_pace.get()](uint64_t bytes) { pace->OnDone(bytes); };
  ASSIGN_OR_RETURN(storage_.engine, engine::RocksKvEngine::Open(config_.data_dir + "/data", data));
  storage_.reclaimer = std::make_unique<engine::SpaceReclaimer>(
      storage_.engine.get(), &base_.clock, data.garbage_bytes,
      [disk = storage_.disk.get()] { return disk->room_to_leave(); });
  storage_.scrub.emplace(&live_,
                         engine::Scrubber::Parts{storage_.engine.get(), &base_.files, &base_.clock,
                                                 &base_.metrics, &base_.fail_stop});
  log.create = !disk::IsMarked(base_.files, config_.data_dir);
  log.metrics = &base_.metrics;
  log.fail_stop = &base_.fail_stop;
  ASSIGN_OR_RETURN(storage_.log_engine, raftlog::SegmentLogEngine::Open(
                                            &base_.files, config_.data_dir + "/log/segments", log));
  return absl::OkStatus();
}

absl::Status Store::Impl::OpenCore(Release cluster_version) {
  exchange_ =
      std::make_unique<Exchange>(base_, storage_.identity, config_, cluster_version,
                                 [this](StoreId store_id) { core_->ReportUnreachable(store_id); });
  StoreDependencies dependencies;
  dependencies.codec = &codec_;
  dependencies.clock = &base_.clock;
  dependencies.agreed_time = &agreed_time_;
  dependencies.random = base_.random.Fork("core");
  dependencies.scheduler = &exchange_->scheduler;
  dependencies.files = &storage_.keys->files();
  dependencies.temporary_files = &storage_.keys->temporary_files();
  dependencies.engine = storage_.engine.get();
  dependencies.log_engine = storage_.log_engine.get();
  dependencies.transport = &exchange_->transport;
  dependencies.connector = &exchange_->connector;
  dependencies.pd = &base_.pd;
  dependencies.loop = &base_.loop;
  dependencies.pool = &base_.pool;
  dependencies.metrics = &base_.metrics;
  dependencies.fail_stop = &base_.fail_stop;
  dependencies.live = &live_;
  dependencies.disk = storage_.disk.get();
  dependencies.users = base_.users.get();
  dependencies.thread_cpu = &env::ThreadCpuTime;
  dependencies.process_cpu = &env::ProcessCpuTime;
  dependencies.are_clients_well = storage_.AreClientsWell();
  dependencies.cpu_times = [] { return env::ReadCpuTimes(); };
  // As if the process manager had asked for it: leaders are transferred, and nothing else is to do.
  dependencies.on_removed = [] { kill(getpid(), SIGTERM); };
  StoreCoreOptions options = CoreOptionsOf(config_);
  BindLiveOptions(live_, options);
  WatchLogOptions(live_);
  options.snapshot.sender.are_clients_well = storage_.AreClientsWell();
  options.cluster_version = cluster_version;
  options.generation = storage_.generation;
  options.snapshot.check_pace = storage_.check_pace.get();
  ASSIGN_OR_RETURN(
      core_,
      StoreCore::Open(options, storage_.identity, dependencies,
                      [engine = storage_.engine.get(), log_engine = storage_.log_engine.get()] {
                        return engine->DiskBytes() + log_engine->ApproximateBytes();
                      }));
  exchange_->scheduler.Add(&*storage_.compaction_reserve);
  exchange_->scheduler.Add(storage_.reclaimer.get());
  storage_.scrub->AddTo(exchange_->scheduler);
  exchange_->scheduler.Add(&storage_.options_updater.emplace(
      storage_.engine.get(), &base_.clock,
      kCachesBeforePartitions * config_.storage.block_cache_bytes));
  storage_.client_latency->Watch(core_->LatenciesOfClients());
  exchange_->scheduler.Add(storage_.client_latency.get());
  AddKeeper();
  serving_ = std::make_unique<Serving>(config_, base_, core_.get());
  return FetchQuotas(core_->usage(), base_.pd);
}

void Store::Impl::AddKeeper() {
  encryption::Retirer::Parts parts{storage_.engine.get(), storage_.log_engine.get(), &base_.clock,
                                   &base_.fail_stop};
  parts.room = [disk = storage_.disk.get()] { return disk->room_to_leave(); };
  parts.rewrite_other = [this](const std::string& path) {
    if (path.starts_with("PD_COPY")) pd_copy_->Rewrite();
    return core_->snapshots().Rewrite(config_.data_dir + "/" + path);
  };
  storage_.keeper =
      std::make_unique<encryption::Keeper>(storage_.keys.get(), parts, &base_.metrics);
  storage_.keeper->AuditTo(
      "store " + std::to_string(storage_.identity.store_id.value()),
      [this](audit::v1::Entry entry) { core_->tenants().audit().Add(std::move(entry)); });
  storage_.keeper->AddStages(exchange_->scheduler);
}

void Store::Impl::AddDebugService() {
  diagnostics::DebugService::Parts parts{&base_.clock, &base_.metrics, storage_.disk.get()};
  parts.memory_budget_bytes = config_.memory.budget_bytes;
  parts.pages["config"] = [this] { return live_.ToJson(config_json_); };
  parts.pages["regions"] = [this] { return RegionsToJson(core_->index()); };
  parts.pages["region-metrics"] = [this] {
    metrics::Samples samples;
    DescribeRegions(core_->index(), samples);
    return samples.ToText();
  };
  serving_->debug.emplace(std::move(parts));
  serving_->debug->Bind(serving_->server);
  serving_->debug->AddRoutes(serving_->http);
}

absl::Status Store::Impl::Serve() {
  serving_->forwarder->Bind(serving_->server);
  storage_.keeper->Bind(serving_->server);
  diagnostics::BindDiagnostics(serving_->server, config_.data_dir, storage_.disk.get());
  AddDebugService();
  core_->Bind(serving_->server);
  serving_->inspection.Bind(serving_->server);
  serving_->server.AddStream({.name = "flotilla.raft.v1.RaftTransport/Exchange",
                              .callers = auth::kStores,
                              .is_thread_safe = true},
                             serving_->raft_receiver.acceptor(CompressionZone(config_)));
  // A store that answers calls counts as healthy, so its status port must be open by then.
  RETURN_IF_ERROR(ServeStatus());
  RETURN_IF_ERROR(serving_->server.Start());
  in_service_ = true;
  exchange_->scheduler.Start();
  core_->FollowPd();
  LOG_INFO("store {}: serves at {}", storage_.identity.store_id, config_.advertised.address);
  return absl::OkStatus();
}

absl::Status Store::Impl::ServeStatus() {
  if (config_.status_address.empty()) return absl::OkStatus();
  AddStatusRoutes(serving_->http,
                  {.cluster_id = storage_.identity.cluster_id,
                   .store_id = storage_.identity.store_id,
                   .config_json = [this] { return live_.ToJson(config_json_); },
                   .set_options = std::bind_front(&LiveOptions::SetOwn, &live_),
                   .index = &core_->index(),
                   .has_caught_up = [this] { return core_->catch_up().is_done(); },
                   .lagging_regions = [this] { return core_->catch_up().lagging_regions(); },
                   .host = &core_->host(),
                   .metrics = &base_.metrics,
                   .serving = [this] { return in_service_.load(); }});
  return serving_->http.Start();
}

// Returns how many regions are still led here. A target gets some time to answer before another one
// is asked: two that campaign at once may both fail.
size_t Store::Impl::HandOver() {
  constexpr size_t kPollsForAnAnswer = 4;
  return core_->TransferLeadersAway(handover_polls_++ / kPollsForAnAnswer);
}

void Store::Impl::Drain(env::Duration limit) {
  if (serving_ == nullptr || !in_service_.exchange(false)) return;
  const env::Instant begin = base_.clock.Now();
  serving_->debug->Stop();
  LOG_INFO("store {}: transferring its leaderships", storage_.identity.store_id);
  serving_->forwarder->Drain();
  size_t led = HandOver();
  // If all stores stop, there is no successor. But a transfer that fails is tried again only after
  // an election timeout.
  const env::Duration longest_pause = limit / 3;
  env::Instant patience = begin + longest_pause;
  while (led > 0 && base_.clock.Now() < std::min(begin + limit / 2, patience)) {
    Pause(kDrainPoll);
    const size_t left = HandOver();
    if (left < led) patience = base_.clock.Now() + longest_pause;
    led = left;
  }
  const bool has_successors = led == 0;
  if (!has_successors) LOG_WARN("store: leadership transfer timed out for {} regions", led);
  // Writes in progress wait for the next leader's commit, and that for another election if the
  // first one fails. The rest of the time is for unanswered calls, and for the stages.
  const env::Duration usual = limit / 4;
  const env::Duration grace =
      has_successors ? std::max(begin + limit * 5 / 8 - base_.clock.Now(), usual) : usual;
  core_->CutWaitsShort();
  // A region may elect this store once more while the server shuts down. It then transfers
  // leadership again, for which it needs the messages of others.
  serving_->server.Shutdown(grace, [&] { return HandOver() > 0 && has_successors; });
  StopStages();
  CHECK_OK(storage_.engine->Flush());
  LOG_INFO("store {}: stopped", storage_.identity.store_id);
}

void Store::Impl::StopStages() {
  serving_->http.Stop();
  exchange_->transport.Stop();
  storage_.export_pace->Stop();
  storage_.check_pace->Stop();
  storage_.reclaimer->Stop();
  storage_.scrub->Stop();
  storage_.keeper->Stop();
  exchange_->scheduler.Stop();
}

Store::Impl::~Impl() {
  if (serving_ != nullptr) {
    if (serving_->debug.has_value()) serving_->debug->Stop();
    serving_->server.Shutdown(env::Duration::zero());
    StopStages();
  }
  if (core_ != nullptr) core_->StopGroups();
  early_pollers_.Stop();
  base_.further_loops.Stop();
  base_.loop.Stop();
  serving_.reset();
  core_.reset();
  exchange_.reset();
}

absl::StatusOr<std::unique_ptr<Store>> Store::Start(const StoreConfig& given,
                                                    std::string config_json) {
  StoreConfig config = given;
  // PD gets the addresses before the servers listen.
  ASSIGN_OR_RETURN(const FileDescriptor port, tcp::ReservePort(config.listen));
  config.advertised.address = config::WithPortOf(given.advertised.address, config.listen);
  FileDescriptor status_port;
  if (!config.status_address.empty()) {
    ASSIGN_OR_RETURN(status_port, tcp::ReservePort(config.status_address));
    config.advertised.status_address =
        config::WithPortOf(given.advertised.status_address, config.status_address);
  }
  auto impl = std::make_unique<Impl>(config, std::move(config_json));
  RETURN_IF_ERROR(impl->Start());
  return std::unique_ptr<Store>(new Store(std::move(impl)));
}

Store::Store(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Store::~Store() = default;

void Store::Drain(env::Duration limit) { impl_->Drain(limit); }
void Store::Reload(const StoreConfig& config, std::vector<std::string>& changed) {
  impl_->Reload(config, changed);
}

}  // namespace flotilla::store
