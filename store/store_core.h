// A store above its interfaces: regions, Raft groups, snapshots, reports to PD and what clients may
// ask, put together in the order in which they need each other. Time, disks, network and PD come in
// from outside: store.cc brings RocksDB, gRPC and threads; the simulator its own.
#ifndef FLOTILLA_STORE_STORE_CORE_H_
#define FLOTILLA_STORE_STORE_CORE_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/base/release.h"
#include "common/base/tunable.h"
#include "common/config/live_store_options.h"
#include "common/disk/disk_reserve.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/env/fail_stop.h"
#include "common/env/file_system.h"
#include "common/env/random.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"
#include "common/multiraft/host.h"
#include "common/net/transport.h"
#include "common/pdclient/pd_client.h"
#include "common/raftlog/log_engine.h"
#include "common/rpc/in_flight.h"
#include "common/rpc/method_binder.h"
#include "store/admission/write_limiter.h"
#include "store/admission/write_queue.h"
#include "store/backup/backup_api.h"
#include "store/config/live_options.h"
#include "store/consistency/service.h"
#include "store/directory/bootstrap.h"
#include "store/expiry/expiry_sweeper.h"
#include "store/format/cluster_version.h"
#include "store/heartbeat/finding_follower.h"
#include "store/heartbeat/history_switch.h"
#include "store/heartbeat/instruction_handler.h"
#include "store/heartbeat/pd_sync.h"
#include "store/heartbeat/store_heartbeat.h"
#include "store/heartbeat/tombstone_sweeper.h"
#include "store/heartbeat/usage_report.h"
#include "store/kv/group_api.h"
#include "store/kv/kv_api.h"
#include "store/kv/lock_api.h"
#include "store/peer/region_manager.h"
#include "store/peer/snapshot_hub.h"
#include "store/query/query_api.h"
#include "store/quorum_loss/survivors_api.h"
#include "store/region/disk_room.h"
#include "store/request/read_pool.h"
#include "store/service/audit_gate.h"
#include "store/service/entrance.h"
#include "store/service/user_guard.h"
#include "store/snapshot/service.h"
#include "store/split/load_splitter.h"
#include "store/split/region_splitter.h"
#include "store/split/split_checker.h"
#include "store/transactions.h"

namespace flotilla::store {

class ImportApi;
class LockWaitApi;

struct StoreCoreOptions {
  // The store id is filled in.
  multiraft::HostConfig host;
  // The generation of this start, as RegisterStore returned it.
  uint64_t generation = 0;
  // As PD reported it when the store registered.
  Release cluster_version = kOldestClusterVersion;
  RegionPeerConfig peer;
  SplitLimits split;
  KvLimits kv;
  QueryLimits query;
  ReadPoolSize reads;
  WriteLimits writes;
  uint64_t min_table_bytes = TableMaker::kMinBytes;
  rpc::InFlightLimits in_flight;
  Tunable<env::Duration> shared_delay = config::LiveStoreOptions().shared_delay;
  SnapshotOptions snapshot;
  ConsistencyOptions consistency;
  // Where imported pairs wait to be ingested, and how many bytes of them may.
  std::string import_dir = "import";
  Tunable<uint64_t> max_import_bytes = config::LiveStoreOptions().max_import_bytes;
  env::Duration heartbeat_interval = StoreHeartbeatOptions{}.interval;
  // Between two searches of a region for expired keys, at least.
  env::Duration expiry_interval = ExpirySweeper::kInterval;
  env::Duration tombstone_interval = TombstoneSweeper::kInterval;
};

// All must outlive the store.
struct StoreDependencies {
  const KeyCodec* codec = nullptr;
  const env::Clock* clock = nullptr;
  env::Random random{0};
  // The cluster's time, by which keys expire. Null: that of `clock`.
  env::AdjustedClock* agreed_time = nullptr;
  env::Scheduler* scheduler = nullptr;
  env::FileSystem* files = nullptr;
  // For files that the next start deletes. Null: `files`.
  env::FileSystem* temporary_files = nullptr;
  engine::KvEngine* engine = nullptr;
  raftlog::LogEngine* log_engine = nullptr;
  net::Transport* transport = nullptr;
  SnapshotConnector* connector = nullptr;
  pdclient::PdClient* pd = nullptr;
  // For calls to other stores.
  rpc::EventLoop* loop = nullptr;
  rpc::ChannelPool* pool = nullptr;
  metrics::Registry* metrics = nullptr;
  // The reserve on the data directory's disk. It becomes a stage of `scheduler`.
  disk::DiskReserve* disk = nullptr;
  env::FailStop* fail_stop = nullptr;
  // It gets the options that are set through PD, and must not change after the store's end.
  LiveOptions* live = nullptr;
  // May be empty.
  OnStoreRemoved on_removed;
  // Null without TLS.
  const auth::Directory* users = nullptr;
  // Null: the CPU time of regions, or of keyspaces, is not measured.
  env::ThreadCpuClock thread_cpu = nullptr;
  env::ThreadCpuClock process_cpu = nullptr;
  // May be empty; see CpuWatch.
  CpuProbe cpu_times;
  // May be empty; see Pacer.
  Pacer::AreClientsWell are_clients_well;

  Background background() const { return {clock, metrics, are_clients_well}; }
};

class StoreCore {
 public:
  // Recovers the regions that the engines hold; their stages run once the scheduler is started.
  // `used_bytes`: of the data directory, as reported to PD.
  static absl::StatusOr<std::unique_ptr<StoreCore>> Open(const StoreCoreOptions& options,
                                                         const StoreIdentity& identity,
                                                         const StoreDependencies& dependencies,
                                                         std::function<uint64_t()> used_bytes);
  // REQUIRES: no stage runs any more.
  ~StoreCore();

  // What clients and other stores call.
  void Bind(rpc::MethodBinder& binder);
  // Does what PD asks for, from now on.
  void FollowPd() { deps_.pd->SetHeartbeatListener(&instructions_); }

  // A Raft message from another store. Thread-safe.
  void OnEnvelope(net::Envelope envelope) { manager_.OnEnvelope(std::move(envelope)); }
  // Messages to that store were probably lost. Thread-safe.
  void ReportUnreachable(StoreId store_id) { host_.ReportUnreachable(store_id); }
  // Asks other members to lead; returns how many regions this store still leads. Thread-safe.
  size_t TransferLeadersAway(size_t attempt) { return manager_.TransferLeadersAway(attempt); }
  // For a store that drains: feeds, locks and quotas hold no request back any more. Thread-safe.
  void CutWaitsShort();
  // Fails the pending requests of all groups, while their callers still exist. The network may
  // still call. REQUIRES: no stage runs any more.
  void StopGroups();

  const StoreIdentity& identity() const { return identity_; }
  // Ask it before using a feature of common/base/release.h.
  const ClusterVersion& cluster_version() const { return cluster_version_; }
  const CatchUp& catch_up() const { return reports_.sync.catch_up(); }
  RegionIndex& index() { return index_; }
  rpc::InFlight& in_flight() { return in_flight_; }
  Entrance& entrance() { return entrance_; }
  // Of the reads and writes of a few keys, by which background work is paced.
  std::vector<const metrics::Histogram*> LatenciesOfClients();
  Tenants& tenants() { return tenants_; }
  UsageReport& usage() { return reports_.usage; }
  Transactions& txns() { return txns_; }
  BackupApi& backups() { return apis_.backups; }
  SurvivorsApi& survivors() { return apis_.survivors; }
  multiraft::Host& host() { return host_; }
  SnapshotRegistry& snapshots() { return snapshots_->registry(); }
  RegionManager& manager() { return manager_; }
  ConsistencyChecker& checker() { return consistency_.checker(); }
  InstructionHandler& instructions() { return instructions_; }

 private:
  // What clients' writes pass before they are proposed.
  struct Writes {
    Writes(const StoreCoreOptions& options, StoreCore& store);
    WriteLimiter limiter;
    WriteQueue queue;
    TableMaker tables;
  };
  // These split the regions that the store leads.
  struct Splits {
    Splits(const StoreDependencies& deps, multiraft::Replicator* replicator,
           const StoreCoreOptions& options);
    KeyGroups groups;
    PdRegionSplitter splitter;
    PdRegionSplitter for_clients;
    PdRegionSplitter for_load;
    SplitChecker checker;
    LoadSplitter load;
  };
  // Exchange with PD about the store as a whole.
  struct Reports {
    StoreHeartbeat heartbeat;
    PositionReport position;
    PdSync sync;
    UsageReport usage;
    HistorySwitch history;
    FindingFollower findings;
  };

  // What is asked of the store by name of a method.
  struct Apis {
    Apis(const KvDependencies& deps, const StoreCoreOptions& options, StoreCore& store);
    LockApi locks;
    KvApi kv;
    GroupApi groups;
    PieceReader pieces;
    QueryApi queries;
    BackupApi backups;
    std::unique_ptr<ImportApi> imports;
    std::unique_ptr<LockWaitApi> lock_waits;
    SurvivorsApi survivors;
    TombstoneSweeper tombstones;
    UserGuard users;
  };

  StoreCore(const StoreCoreOptions& options, const StoreIdentity& identity,
            const StoreDependencies& dependencies, std::function<uint64_t()> used_bytes);
  void AddStages();
  void AddMethods();
  Entrance::Parts PartsOfEntrance(const StoreCoreOptions& options);
  KvDependencies PartsOfRequests(HistoryWrites* history);
  ConsistencyService::Dependencies PartsOfConsistency(const ConsistencyOptions& options);
  SurvivorsApi::Parts PartsOfSurvivors();
  ExpirySweeper::Parts PartsOfExpiry(env::Duration interval);
  PdSync::Parts PartsOfSync();
  absl::Status OpenSnapshots(const SnapshotOptions& options);
  absl::Status Recover();

  const StoreIdentity identity_;
  const StoreDependencies deps_;
  ClusterVersion cluster_version_;
  Sharing sharing_;
  Tenants tenants_;
  RegionIndex index_;
  DiskRoom room_;
  MemberFinder members_;
  SnapshotHub hub_;
  ConsistencyService consistency_;
  RegionManager manager_;
  std::unique_ptr<SnapshotService> snapshots_;
  multiraft::Host host_;
  LocalReader reader_;
  rpc::InFlight in_flight_;
  ReadPool reads_;
  Writes writes_;
  Splits splits_;
  ExpirySweeper expiry_;
  Reports reports_;
  InstructionHandler instructions_;
  Transactions txns_;
  Apis apis_;
  AuditGate audit_{{deps_.pd, &reader_, &cluster_version_, deps_.clock}};
  Entrance entrance_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_STORE_CORE_H_
