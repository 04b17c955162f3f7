#include "store/store_core.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "store/import/import_api.h"
#include "store/operation/erase.h"
#include "store/operation/purge.h"
#include "store/operation/recorded_write.h"
#include "store/peer/recovery.h"
#include "store/region/region_storage.h"
#include "store/service/lock_wait_api.h"
#include "store/snapshot/grpc_snapshot.h"

namespace flotilla::store {
namespace {

multiraft::Host MakeHost(multiraft::HostConfig config, StoreId store_id,
                         const StoreDependencies& deps, RegionManager* manager,
                         const ReadPool* reads, const ClusterVersion* version) {
  config.store_id = store_id;
  config.logs_slow_writes = false;
  config.max_entry_bytes += kRecordedWriteBytes;
  multiraft::HostDependencies dependencies;
  dependencies.clock = deps.clock;
  dependencies.random = deps.random.Fork("host");
  dependencies.scheduler = deps.scheduler;
  dependencies.log_engine = deps.log_engine;
  dependencies.kv_engine = deps.engine;
  dependencies.transport = deps.transport;
  dependencies.tenant = manager;
  dependencies.metrics = deps.metrics;
  dependencies.fail_stop = deps.fail_stop;
  dependencies.disk = deps.disk;
  dependencies.readers = [reads] { return reads->progress(); };
  dependencies.allows_sessions = [version] { return version->Get() >= kNewestClusterVersion; };
  return multiraft::Host(config, dependencies);
}

LoadLimits LoadLimitsOf(const config::LiveStoreOptions& live) {
  return {.requests = static_cast<double>(live.hot_requests),
          .bytes = static_cast<double>(live.hot_bytes),
          .scan_cpu = live.hot_cpu_percent / 100.0,
          .busy_cpu = live.busy_cpu_percent / 100.0};
}

DiskUsage DescribeDisk(multiraft::Host* host, disk::DiskReserve* disk,
                       std::function<uint64_t()> used_bytes) {
  return [host, disk, used = std::move(used_bytes)](pdpb::StoreStats& stats) {
    stats.set_slow_score(static_cast<uint64_t>(host->SlowScore()));
    stats.set_capacity(disk->capacity());
    stats.set_available(disk->level() == disk::DiskLevel::kRoomy ? disk->available() : 0);
    stats.set_used_size(used());
  };
}

}  // namespace

StoreCore::Writes::Writes(const StoreCoreOptions& options, StoreCore& store)
    : limiter(options.writes, store.deps_.clock, store.deps_.metrics),
      queue(&limiter, &store.sharing_, &store.host_, &store.host_.gates(), store.deps_.clock),
      tables({store.deps_.engine, store.deps_.codec, store.reads_.pieces(), store.deps_.metrics,
              options.kv.max_entry_bytes},
             options.min_table_bytes) {}

StoreCore::Splits::Splits(const StoreDependencies& deps, multiraft::Replicator* replicator,
                          const StoreCoreOptions& options)
    : groups(deps.codec, deps.pd, deps.clock),
      splitter(deps.pd, replicator, &groups, deps.clock),
      for_clients(deps.pd, replicator, &groups, deps.clock, pdpb::ADMIN),
      for_load(deps.pd, replicator, &groups, deps.clock, pdpb::LOAD),
      checker(deps.engine, deps.background(), &groups, &splitter, options.split),
      load(&for_load, &groups, deps.clock,
           deps.live->Watch(&LoadLimitsOf, std::bind_front(&LoadSplitter::SetLimits, &load)),
           deps.metrics, deps.cpu_times) {}

StoreCore::Apis::Apis(const KvDependencies& deps, const StoreCoreOptions& options, StoreCore& store)
    : locks(deps, options.kv),
      kv(deps, options.kv, &locks),
      groups(deps, options.kv, &store.splits_.groups),
      pieces(deps, store.reads_.pieces()),
      queries(deps, options.query, &pieces, store.deps_.metrics),
      backups(deps, options.kv,
              {&pieces, store.reads_.pieces(), &store.txns_.erasure_check(), store.deps_.metrics,
               std::min<uint64_t>(options.in_flight.bytes / 4, 16 * kMiB)}),
      imports(std::make_unique<ImportApi>(
          deps, options.kv,
          ImportApi::Parts{&store.txns_.api(),
                           &store.txns_.scheduler(),
                           &store.index_,
                           {store.deps_.temporary_files != nullptr ? store.deps_.temporary_files
                                                                   : store.deps_.files,
                            store.deps_.disk, deps.clock, store.deps_.metrics, options.import_dir,
                            options.max_import_bytes}})),
      lock_waits(std::make_unique<LockWaitApi>(&store.txns_.scheduler())),
      survivors(store.PartsOfSurvivors()),
      tombstones({deps.store_id, &store.manager_, deps.engine, store.deps_.pd,
                  &store.txns_.caller(), deps.clock, &store.cluster_version_, store.deps_.metrics},
                 options.tombstone_interval),
      users({deps.codec, deps.engine, &store.index_, &store.txns_.guard(), &store.txns_.api(),
             &store.txns_.resolver()}) {}

StoreCore::StoreCore(const StoreCoreOptions& options, const StoreIdentity& identity,
                     const StoreDependencies& dependencies, std::function<uint64_t()> used_bytes)
    : identity_(identity),
      deps_(dependencies),
      cluster_version_(options.cluster_version),
      sharing_(options.shared_delay),
      tenants_(options.in_flight, deps_.clock, deps_.metrics),
      room_(identity.store_id, deps_.disk, deps_.metrics),
      members_(deps_.pd, deps_.transport, deps_.metrics),
      hub_(deps_.engine, &index_),
      consistency_(options.consistency, PartsOfConsistency(options.consistency),
                   deps_.random.Fork("consistency"),
                   std::bind_front(&net::Transport::Send, deps_.transport)),
      manager_({.store_id = identity.store_id,
                .engine = deps_.engine,
                .log_engine = deps_.log_engine,
                .clock = deps_.clock,
                .transport = deps_.transport,
                .pd = deps_.pd,
                .index = &index_,
                .snapshots = &hub_,
                .room = &room_,
                .members = &members_,
                .hashes = &consistency_.hashes(),
                .codec = deps_.codec},
               options.peer),
      host_(
          MakeHost(options.host, identity.store_id, deps_, &manager_, &reads_, &cluster_version_)),
      reader_(identity.store_id, &index_, &host_, deps_.clock, deps_.agreed_time),
      in_flight_(options.in_flight, deps_.metrics),
      reads_(options.reads, deps_.clock, &in_flight_, deps_.metrics, deps_.are_clients_well,
             &host_.gates()),
      writes_(options, *this),
      splits_(deps_, &host_, options),
      expiry_(PartsOfExpiry(options.expiry_interval)),
      reports_{
          StoreHeartbeat(identity.store_id, &index_, deps_.pd, deps_.clock,
                         DescribeDisk(&host_, deps_.disk, std::move(used_bytes)),
                         {options.heartbeat_interval, deps_.on_removed, &host_, deps_.agreed_time}),
          PositionReport({identity.store_id, options.generation}, {.log = deps_.log_engine,
                                                                   .pd = deps_.pd,
                                                                   .clock = deps_.clock,
                                                                   .metrics = deps_.metrics,
                                                                   .fail_stop = deps_.fail_stop}),
          PdSync(PartsOfSync()),
          UsageReport({identity.store_id, &tenants_, deps_.pd, deps_.users, deps_.process_cpu},
                      {&index_, deps_.codec, [this](auto view) { splits_.checker.Check(view); }}),
          HistorySwitch({identity.cluster_id, &index_, deps_.codec, &reader_, &host_, deps_.pd,
                         deps_.clock, &cluster_version_}),
          FindingFollower({&index_, &host_, deps_.pd, deps_.clock, &cluster_version_})},
      instructions_({.host = &host_,
                     .manager = &manager_,
                     .splitter = &splits_.splitter,
                     .split_checker = &splits_.checker,
                     .heartbeat = &reports_.heartbeat,
                     .clock = deps_.clock}),
      txns_(PartsOfRequests(nullptr), options.kv,
            {&index_, deps_.engine, deps_.pd, deps_.loop, deps_.pool, deps_.background(),
             reads_.plans(), &cluster_version_, &room_, &host_}),
      apis_(PartsOfRequests(&txns_.history()), options, *this),
      entrance_(PartsOfEntrance(options)) {
  AddStages();
  // The leader of an unused region would not look at these options for a long time.
  const auto of_leaders = [](const config::LiveStoreOptions& now) {
    return std::tuple(now.region_heartbeat_interval, now.split_bytes, now.split_keys);
  };
  deps_.live->Watch(of_leaders, [this](const auto&) { manager_.ReportAll(); });
  AddMethods();
}

void StoreCore::AddMethods() {
  apis_.pieces.Connect(&txns_.api());
  Methods& methods = entrance_.methods();
  apis_.kv.AddMethods(methods);
  txns_.AddMethods(methods);
  apis_.groups.AddMethods(methods);
  apis_.locks.AddMethods(methods);
  apis_.queries.AddMethods(methods);
  apis_.backups.AddMethods(methods);
  reports_.history.AddMethods(methods);
}

Entrance::Parts StoreCore::PartsOfEntrance(const StoreCoreOptions& options) {
  return {.codec = deps_.codec,
          .clock = deps_.clock,
          .metrics = deps_.metrics,
          .in_flight = &in_flight_,
          .gates = &host_.gates(),
          .sharing = &sharing_,
          .tenants = &tenants_,
          .writes = &writes_.queue,
          .users = &apis_.users,
          .health = [this] { return apis_.kv.NextHealthFeedback(); },
          .max_entry_bytes = options.kv.max_entry_bytes,
          .slow_after = options.host.slow_after,
          .audit = &audit_,
          .regions = &index_};
}

std::vector<const metrics::Histogram*> StoreCore::LatenciesOfClients() {
  std::vector<const metrics::Histogram*> latencies;
  for (const rpc::MethodMetrics& method :
       entrance_.methods().MetricsOf({WorkClass::kRead, WorkClass::kWrite, WorkClass::kLock})) {
    latencies.push_back(&method.seconds);
  }
  return latencies;
}

void StoreCore::AddStages() {
  writes_.queue.SetWaker(deps_.scheduler->Add(&writes_.queue));
  reads_.AddStages(*deps_.scheduler);
  splits_.checker.SetWaker(deps_.scheduler->Add(&splits_.checker));
  expiry_.SetWaker(deps_.scheduler->Add(&expiry_));
  txns_.AddStages(*deps_.scheduler);
  apis_.imports->SetWaker(deps_.scheduler->Add(apis_.imports.get()));
  apis_.locks.SetWaker(deps_.scheduler->Add(&apis_.locks));
  consistency_.AddStages(*deps_.scheduler);
  reports_.heartbeat.SetWaker(deps_.scheduler->Add(&reports_.heartbeat));
  reports_.position.AddTo(*deps_.scheduler);
  reports_.sync.AddTo(*deps_.scheduler);
  deps_.scheduler->Add(deps_.disk);
  reports_.usage.AddTo(*deps_.scheduler);
  reports_.history.AddTo(*deps_.scheduler);
  reports_.findings.AddTo(*deps_.scheduler);
  apis_.tombstones.AddTo(*deps_.scheduler);
  tenants_.Connect(deps_.scheduler->Add(&tenants_), &host_.gates());
}

StoreCore::~StoreCore() { StopGroups(); }

void StoreCore::CutWaitsShort() {
  txns_.feeds().CutWaitsShort();
  apis_.locks.Stop();
  tenants_.Stop(absl::OkStatus());
  audit_.Stop();
}

void StoreCore::StopGroups() {
  tenants_.Stop(absl::UnavailableError("the store is stopping"));
  audit_.Stop();
  writes_.queue.Stop();
  apis_.imports->Stop();
  apis_.locks.Stop();
  reads_.Stop();
  txns_.Stop();
  host_.Stop();
  consistency_.checker().Stop();
}

KvDependencies StoreCore::PartsOfRequests(HistoryWrites* history) {
  return {
      .store_id = identity_.store_id,
      .cluster_id = identity_.cluster_id,
      .codec = deps_.codec,
      .engine = deps_.engine,
      .clock = deps_.agreed_time != nullptr ? deps_.agreed_time : deps_.clock,
      .reader = &reader_,
      .writes = &writes_.queue,
      .executor = reads_.scans(),
      .key_executor = reads_.keys(),
      .in_flight = &in_flight_,
      .splitter = &splits_.for_clients,
      .slow_score = [host = &host_] { return host->SlowScore(); },
      .thread_cpu = deps_.thread_cpu,
      .tables = &writes_.tables,
      .history = history,
      .destroy =
          [this](const kvrpcpb::Context& context, std::vector<KeyRange> ranges, rpc::Done done) {
            txns_.destroyer().Destroy(context, std::move(ranges), std::move(done));
          }};
}

ConsistencyService::Dependencies StoreCore::PartsOfConsistency(const ConsistencyOptions& options) {
  return {.checker = {identity_.store_id, &index_, &host_, deps_.clock, deps_.metrics,
                      &cluster_version_},
          .cluster_id = identity_.cluster_id,
          .kept = {deps_.engine, deps_.files, deps_.disk, deps_.clock, options.kept_dir},
          .pd = deps_.pd,
          .background = deps_.background()};
}

SurvivorsApi::Parts StoreCore::PartsOfSurvivors() {
  return {.store_id = identity_.store_id,
          .cluster_id = identity_.cluster_id,
          .engine = deps_.engine,
          .log_engine = deps_.log_engine,
          .host = &host_,
          .manager = &manager_,
          .pd = deps_.pd,
          .executor = reads_.scans(),
          .fail_stop = deps_.fail_stop,
          .safe_points = &txns_.safe_points()};
}

ExpirySweeper::Parts StoreCore::PartsOfExpiry(env::Duration interval) {
  Background background = deps_.background();
  if (deps_.agreed_time != nullptr) background.clock = deps_.agreed_time;
  return {.index = &index_,
          .engine = deps_.engine,
          .replicator = &host_,
          .pd = deps_.pd,
          .background = background,
          .codec = deps_.codec,
          .interval = interval};
}

PdSync::Parts StoreCore::PartsOfSync() {
  return {
      .store_id = identity_.store_id,
      .index = &index_,
      .engine = deps_.engine,
      .codec = deps_.codec,
      .replicator = &host_,
      .pd = deps_.pd,
      .clock = deps_.clock,
      .cluster_version = &cluster_version_,
      .on_options = [this](const auto& texts) { deps_.live->Apply(texts); },
      .hot_keys = [this] { return splits_.load.HotKeys(); },
      .lacks_cpu = [this] { return splits_.load.cpu().LacksCpu(splits_.load.limits().busy_cpu); },
      .on_others_lack_cpu = [this](bool lack) { splits_.load.cpu().OnOthers(lack); },
      .gc_report = [this] { return txns_.gc().Report(); },
      .on_gc_orders = [this](const auto& orders) { return txns_.gc().Follow(orders); },
      .safe_ts = [this] { return txns_.LowestSafeTs(); }};
}

absl::StatusOr<std::unique_ptr<StoreCore>> StoreCore::Open(const StoreCoreOptions& options,
                                                           const StoreIdentity& identity,
                                                           const StoreDependencies& dependencies,
                                                           std::function<uint64_t()> used_bytes) {
  std::unique_ptr<StoreCore> core(
      new StoreCore(options, identity, dependencies, std::move(used_bytes)));
  // The previous release's PD tells no time.
  env::AdjustedClock* const time = dependencies.agreed_time;
  if (time != nullptr && !time->is_set() && options.cluster_version < kNewestClusterVersion) {
    time->Set(time->WallMillis(), time->Now());
  }
  RETURN_IF_ERROR(core->OpenSnapshots(options.snapshot));
  RETURN_IF_ERROR(core->Recover());
  return core;
}

absl::Status StoreCore::OpenSnapshots(const SnapshotOptions& options) {
  const SnapshotDependencies dependencies{.engine = deps_.engine,
                                          .files = deps_.files,
                                          .clock = deps_.clock,
                                          .scheduler = deps_.scheduler,
                                          .connector = deps_.connector,
                                          .metrics = deps_.metrics};
  SnapshotCallbacks callbacks;
  callbacks.read_region = [engine = deps_.engine](const engine::Snapshot& view,
                                                  RegionId region_id) {
    return ReadRegionInView(*engine, view, region_id);
  };
  callbacks.on_too_large = [this](RegionId region_id) {
    const RegionViewPtr view = index_.Find(region_id);
    if (view != nullptr) splits_.checker.Check(view, /*force=*/true);
  };
  callbacks.conf_state = [](std::string_view state) { return ConfStateOf(state); };
  callbacks.deliver = [this](net::Envelope envelope) {
    if (hub_.OnReceived(envelope)) manager_.OnEnvelope(std::move(envelope));
  };
  callbacks.report = [this](RegionId region_id, PeerId to, bool succeeded) {
    host_.ReportSnapshot(region_id, to, succeeded);
  };
  SnapshotOptions with_room = options;
  with_room.registry.disk = deps_.disk;
  ASSIGN_OR_RETURN(snapshots_,
                   SnapshotService::Open(with_room, dependencies, std::move(callbacks)));
  hub_.Connect(snapshots_.get());
  return absl::OkStatus();
}

absl::Status StoreCore::Recover() {
  ASSIGN_OR_RETURN(RecoveredRegions recovered,
                   RecoverRegions(*deps_.engine, *deps_.log_engine, hub_));
  // After the recovery, which may install snapshots.
  RETURN_IF_ERROR(LoadSafePoints(*deps_.engine, {}, &txns_.safe_points()));
  RETURN_IF_ERROR(AdoptDeletedKeyspaces(*deps_.engine, deps_.codec));
  RETURN_IF_ERROR(txns_.erasure_check().replay().Begin(deps_.log_engine));
  manager_.SetSafePoints(&txns_.safe_points());
  manager_.Connect(&host_, &splits_.checker, &splits_.load);
  manager_.SetHashReportSink(
      [checker = &consistency_.checker()](RegionId, PeerId from, const HashReport& report) {
        checker->OnReport(from, report);
      });
  LOG_INFO("store {}: starting with {} regions", identity_.store_id, recovered.regions.size());
  manager_.Start(recovered.regions, std::move(recovered.tombstones));
  return absl::OkStatus();
}

void StoreCore::Bind(rpc::MethodBinder& binder) {
  entrance_.Bind(binder);
  txns_.Bind(binder);
  apis_.imports->Bind(binder);
  apis_.lock_waits->Bind(binder);
  consistency_.Bind(binder);
  apis_.survivors.Bind(binder);
  apis_.tombstones.Bind(binder);
  binder.AddStream({kSnapshotMethod, auth::kStores},
                   SnapshotAcceptor({identity_.store_id, identity_.cluster_id},
                                    [snapshots = snapshots_.get()](
                                        std::shared_ptr<IncomingSnapshotControl> control) {
                                      return snapshots->Accept(std::move(control));
                                    }));
}

}  // namespace flotilla::store
