#include "pd/pd.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/base/log.h"
#include "common/base/mutex.h"
#include "common/base/status_macros.h"
#include "common/base/units.h"
#include "common/config/cpu_budget.h"
#include "common/config/own_address.h"
#include "common/curl/client.h"
#include "common/diagnostics/debug_service.h"
#include "common/diagnostics/diagnostics.h"
#include "common/disk/database_mark.h"
#include "common/disk/disk_reserve.h"
#include "common/env/fail_stop.h"
#include "common/env/posix_file_system.h"
#include "common/env/thread_scheduler.h"
#include "common/http/server.h"
#include "common/jwt/jwt.h"
#include "common/metrics/registry.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/rpc/server.h"
#include "common/tcp/listen_socket.h"
#include "common/tls/guard.h"
#include "common/transport/grpc_transport.h"
#include "common/transport/raft_receiver.h"
#include "pd/backup_process.h"
#include "pd/core_options.h"
#include "pd/data_dir.h"
#include "pd/founding/enrolment.h"
#include "pd/founding/founding.h"
#include "pd/full_stop.h"
#include "pd/http/http_api.h"
#include "pd/member/replica.h"
#include "pd/recovery/recovery_api.h"
#include "pd/recovery_order.h"
#include "pd/service/forwarding.h"
#include "pd/service/member_report.h"
#include "pd/service/pd_service.h"
#include "pd/storage.h"

namespace flotilla::pd {
namespace {

// Time for responses in flight before the process restarts.
constexpr std::chrono::milliseconds kLastAnswers{100};

// Stores refresh the list of members every 10 s. One that knows only this member would lose PD if
// it stopped sooner.
constexpr std::chrono::seconds kFarewell{15};

constexpr char kLostData[] =
    "Restore it from the same disk. The member cannot start without it, because the other members "
    "rely on its votes and acknowledgements; if it is lost, replace the member "
    "(docs/operating/repair.md, 'A PD member that lost its data')";

// A member that joined later uses the id of its data directory.
MemberList ListOf(std::vector<Member> members, const std::string& self, PeerId joined_as) {
  for (Member& member : members) {
    if (member.name == self && joined_as != PeerId()) member.id = joined_as;
  }
  return MemberList(std::move(members), self);
}

// Reads a page of an identity provider, without credentials. An error has nothing of the page.
absl::StatusOr<std::string> FetchPage(const std::atomic<bool>* stops, const std::string& url,
                                      std::string ca) {
  curl::Client client({.ca_pem = std::move(ca),
                       .advice = "see --jwks-ca",
                       .must_abort = [stops](env::Instant) { return stops->load(); }});
  absl::StatusOr<curl::Response> response =
      client.Send({.url = url, .max_response_bytes = kMiB, .time_limit = std::chrono::seconds(5)});
  if (!response.ok()) {
    return absl::UnavailableError(absl::StrCat(url, ": ", response.status().message()));
  }
  if (response->status == 200) return std::move(response->body);
  return absl::UnavailableError(absl::StrCat(url, " has answered with status ", response->status));
}

}  // namespace

class Pd::Impl {
 public:
  Impl(const PdConfig& config, const MemberList& configured, std::unique_ptr<DataDir> dir,
       std::unique_ptr<encryption::KeyStore> keys, OnRefused on_refused)
      : config_(config),
        configured_(configured),
        fail_stop_(config.data_dir, !config.log.file.empty()) {
    refusal_.tell = std::move(on_refused);
    storage_.dir = std::move(dir);
    storage_.keys = std::move(keys);
  }
  ~Impl();

  absl::Status Start(std::string config_json);
  void Drain(env::Duration limit);
  const tls::Guard& guard() const { return guard_; }
  int port() const { return server_->port(); }
  int status_port() const { return config_.status_address.empty() ? 0 : http_.server->port(); }

 private:
  absl::Status OpenFounding();
  absl::Status OpenReplica();
  ReplicaDependencies DependenciesOfReplica();
  uint64_t ClusterIdOrZero() const;
  void AwaitClusterId();
  absl::Status StartServer();
  // Its pages are at the status address and at the client port.
  void MakeHttp(std::string config_json);
  // Determines whether this member may take part in Raft, and whether it must stop.
  void BeginToTakePart();
  void OnStanding(absl::Status status);
  // At most once: on another thread the process may be ending already.
  void Refuse(const absl::Status& why);
  void OpenRecovery();
  // Makes the order durable, which the process carries out as soon as it has answered.
  absl::Status BeginAnew(const pdrecovery::v1::Order& order);
  // The member was removed, and exits after kFarewell.
  void BidFarewell();
  void AwaitSuccessor(env::Instant deadline);

  const PdConfig config_;
  const MemberList configured_;
  // Why this member must stop.
  struct {
    OnRefused tell;
    std::atomic<bool> told{false};
  } refusal_;
  std::atomic<bool> stops_{false};
  env::SystemClock clock_;
  env::PosixFileSystem files_;
  env::ExitOnDiskFailure fail_stop_;
  metrics::Registry metrics_;
  rpc::GrpcEventLoop loop_{"pd-rpc", &clock_, rpc::GrpcEventLoop::Priority::kBeforeWorkers};
  rpc::FurtherLoops further_loops_{loop_, config::RpcThreadsFor(config_.cpu_budget_cores)};
  const tls::Guard guard_{config_.security, tls::Role::kPd, &metrics_};
  const std::unique_ptr<auth::Directory> users_ =
      guard_.access == nullptr ? nullptr
                               : std::make_unique<auth::Directory>(&clock_, &metrics_, jwt::Read);
  rpc::ChannelPool channels_{{.identity = guard_.identity}};
  // By which this member comes to take part in Raft.
  struct {
    std::shared_ptr<Founding> founding;
    std::shared_ptr<Enrolment> enrolment;
    std::unique_ptr<RecoveryApi> recovery;
  } entry_;
  Storage storage_;
  std::unique_ptr<rpc::GrpcTransport> transport_;
  env::ThreadScheduler scheduler_{&clock_};
  std::unique_ptr<Replica> replica_;
  std::unique_ptr<rpc::RaftReceiver> receiver_;
  struct {
    std::unique_ptr<PdService> service;
    std::unique_ptr<BackupScheduler> backups;
    std::unique_ptr<MemberReport> report;
  } leading_;
  struct {
    std::unique_ptr<HttpApi> api;
    std::unique_ptr<diagnostics::DebugService> debug;
    std::unique_ptr<http::Server> server;
  } http_;
  std::shared_ptr<rpc::Forwarder> forwarder_;
  std::unique_ptr<rpc::Server> server_;
};

absl::Status Pd::Impl::Start(std::string config_json) {
  RETURN_IF_ERROR(guard_.status());
  // Before the engines: on a full disk they need the reserve.
  storage_.disk = std::make_unique<disk::DiskReserve>(
      &files_, config_.data_dir, config_.storage.reserve_bytes, &clock_, &metrics_);
  scheduler_.Add(storage_.disk.get());
  RETURN_IF_ERROR(OpenFounding());
  RETURN_IF_ERROR(storage_.OpenEngines({&files_, &clock_, &metrics_, &fail_stop_, &scheduler_}));
  if (absl::Status status = files_.CloseDirsToOthers(config_.data_dir); !status.ok()) {
    LOG_WARN("other users of this machine may be able to read the data: {}", status.ToString());
  }
  RETURN_IF_ERROR(disk::MarkDatabases(files_, config_.data_dir));
  RETURN_IF_ERROR(OpenReplica());
  MakeHttp(std::move(config_json));
  RETURN_IF_ERROR(StartServer());
  scheduler_.Start();
  BeginToTakePart();
  loop_.Post([this] { AwaitClusterId(); });
  LOG_INFO("PD member {} ({}): serves at {}", configured_.self().name, configured_.self().id,
           config_.listen);
  return absl::OkStatus();
}

void Pd::Impl::BeginToTakePart() {
  Enrolment::Parts parts;
  parts.members = &replica_->members();
  parts.loop = &loop_;
  parts.pool = &channels_;
  parts.addresses = config_.join;
  parts.replaces = !config_.initial_cluster.empty() && !config_.join.empty();
  parts.leader = [this] { return replica_->leadership().leader(); };
  parts.cluster_id = [this] { return ClusterIdOrZero(); };
  const bool is_new = storage_.dir->joined_as() != PeerId() && !replica_->HasState();
  entry_.enrolment = std::make_shared<Enrolment>(std::move(parts), is_new);
  const auto enrol = [this] {
    entry_.enrolment->Begin([this](absl::Status status) { OnStanding(std::move(status)); });
  };
  if (is_new) return enrol();
  entry_.founding->Begin([this, enrol](absl::Status status) {
    if (status.ok()) return enrol();
    if (absl::IsAborted(status)) status = BeginAnew(RejoinOrder());
    if (!status.ok()) OnStanding(std::move(status));
  });
}

void Pd::Impl::OpenRecovery() {
  RecoveryApi::Parts parts;
  parts.clock = &clock_;
  parts.members = &replica_->members();
  parts.leadership = &replica_->leadership();
  parts.store = &replica_->store();
  parts.log = storage_.engines.log.get();
  parts.joins = storage_.dir->joined_as() != PeerId();
  parts.carry_out = [this](const pdrecovery::v1::Order& order) { return BeginAnew(order); };
  parts.on_superseded = [this](int64_t recovered_at_ms) {
    Refuse(SupersededStatus(configured_.self(), recovered_at_ms));
  };
  entry_.recovery =
      std::make_unique<RecoveryApi>(std::move(parts), env::Random(env::Random::SystemSeed()));
}

absl::Status Pd::Impl::BeginAnew(const pdrecovery::v1::Order& order) {
  RETURN_IF_ERROR(WriteOrder(storage_.keys->files(), config_.data_dir, order));
  loop_.RunAfter(kLastAnswers, [this] {
    Refuse(absl::AbortedError("restarting to carry out the order in the file RECOVERY"));
  });
  return absl::OkStatus();
}

void Pd::Impl::OnStanding(absl::Status status) {
  if (status.ok()) status = replica_->Join();
  if (!status.ok()) Refuse(status);
}

void Pd::Impl::Refuse(const absl::Status& why) {
  if (!refusal_.told.exchange(true)) refusal_.tell(why);
}

void Pd::Impl::BidFarewell() {
  // Prevents other reasons from stopping the process sooner.
  if (refusal_.told.exchange(true)) return;
  LOG_WARN(
      "PD member {}: removed from PD; for {} s it refers clients to the other members, then it "
      "stops",
      configured_.self().name, kFarewell.count());
  loop_.RunAfter(kFarewell, [this] {
    if (!loop_.stopping()) refusal_.tell(RemovedStatus(configured_.self()));
  });
}

uint64_t Pd::Impl::ClusterIdOrZero() const {
  return MustRead(replica_->store().reader().Cluster()).cluster_id();
}

// Founders derive their ids from their names, so only the cluster's id tells their messages from
// those of another cluster's members.
void Pd::Impl::AwaitClusterId() {
  if (loop_.stopping()) return;
  const ClusterId id(ClusterIdOrZero());
  if (id == ClusterId()) {
    loop_.RunAfter(Enrolment::kInterval, [this] { AwaitClusterId(); });
    return;
  }
  transport_->SetClusterId(id);
  receiver_->SetClusterId(id);
}

// Before the engines: a directory with a Raft log and no record belongs to a founded cluster.
absl::Status Pd::Impl::OpenFounding() {
  Founding::Parts parts;
  parts.members = &configured_;
  parts.files = &files_;
  parts.dir = config_.data_dir;
  parts.may_join = !config_.join.empty();
  parts.loop = &loop_;
  parts.pool = &channels_;
  parts.cluster_id = [this] { return ClusterIdOrZero(); };
  parts.is_recovered = [this] {
    return MustRead(replica_->store().reader().Cluster()).recovered_at_ms() != 0;
  };
  const bool holds_data = files_.Exists(storage_.dir->log_path());
  ASSIGN_OR_RETURN(entry_.founding, Founding::Open(std::move(parts), holds_data,
                                                   env::Random(env::Random::SystemSeed())));
  if (holds_data && entry_.founding->IsFounded()) return absl::OkStatus();
  return storage_.dir->CheckFounders(configured_);
}

absl::Status Pd::Impl::OpenReplica() {
  ASSIGN_OR_RETURN(const meta::v1::ClusterMeta cluster,
                   MetaReader(storage_.engines.meta.get()).Cluster());
  const StoreId self(configured_.self().id.value());
  rpc::GrpcTransportOptions transport_options;
  transport_options.store_id = self;
  // It is 0 on the first start, until AwaitClusterId sets it.
  transport_options.cluster_id = ClusterId(cluster.cluster_id());
  transport_options.max_queue_bytes = kMaxMetadataBytes;
  transport_ = std::make_unique<rpc::GrpcTransport>(
      transport_options, &loop_, &channels_,
      [this](StoreId store, absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) {
        std::move(done)(replica_->members().NextAddress(PeerId(store.value())));
      },
      [this](StoreId store) { replica_->ReportUnreachable(store); }, &metrics_);

  ReplicaOptions options = MakeReplicaOptions(config_);
  options.joins = storage_.dir->joined_as() != PeerId();
  ASSIGN_OR_RETURN(replica_, Replica::Open(options, DependenciesOfReplica(), configured_));
  const bool knows_others = !config_.join.empty() || configured_.all().size() > 1;
  if (options.joins && !replica_->HasState() && !knows_others) {
    return absl::InvalidArgumentError(absl::StrCat(
        "member ", configured_.self().name,
        " has not joined its cluster yet: --join is missing, the address of a member"));
  }
  receiver_ = std::make_unique<rpc::RaftReceiver>(
      self, ClusterId(cluster.cluster_id()),
      [this](net::Envelope envelope) { replica_->Step(std::move(envelope)); }, &metrics_);
  return absl::OkStatus();
}

ReplicaDependencies Pd::Impl::DependenciesOfReplica() {
  const uint64_t seed = env::Random::SystemSeed();
  LOG_INFO("random seed {}", seed);
  ReplicaDependencies dependencies;
  dependencies.clock = &clock_;
  dependencies.random = env::Random(seed);
  dependencies.scheduler = &scheduler_;
  dependencies.log_engine = storage_.engines.log.get();
  dependencies.kv_engine = storage_.engines.meta.get();
  dependencies.transport = transport_.get();
  dependencies.metrics = &metrics_;
  dependencies.fail_stop = &fail_stop_;
  dependencies.floor = storage_.dir->required().value_or(kOldestClusterVersion);
  dependencies.refuse_older = [this](Release release) {
    return storage_.dir->Require(files_, release);
  };
  dependencies.on_removed = [this] { BidFarewell(); };
  return dependencies;
}

absl::Status Pd::Impl::StartServer() {
  PdService::Parts parts;
  parts.clock = &replica_->clock();
  parts.members = &replica_->members();
  parts.membership = &replica_->membership();
  parts.leadership = &replica_->leadership();
  parts.store = &replica_->store();
  parts.keys = &replica_->keys();
  parts.network = {&loop_, &channels_};
  parts.metrics = &metrics_;
  parts.has_tls = config_.security.has_tls();
  parts.users = users_.get();
  parts.roles = guard_.access.get();
  parts.fetch = std::bind_front(FetchPage, &stops_);
  leading_.service = std::make_unique<PdService>(parts);
  leading_.service->AddStages(scheduler_);
  leading_.backups = std::make_unique<BackupScheduler>(
      BackupScheduler::Parts{&replica_->clock(), parts.store, config_.name,
                             std::bind_front(&Leadership::Current, parts.leadership),
                             BackupStarter(BackupProgram(), config_)});
  scheduler_.Add(leading_.backups.get());
  leading_.report = std::make_unique<MemberReport>(parts);
  scheduler_.Add(leading_.report.get());
  storage_.keeper->AuditTo("PD member " + config_.name,
                           std::bind_front(&MemberReport::Add, leading_.report.get()));

  rpc::ServerOptions options = ServerOptionsOf(config_, guard_, further_loops_);
  options.users = users_.get();
  server_ = std::make_unique<rpc::Server>(std::move(options), &loop_, &metrics_);
  server_->ShareWith(http_.server.get());
  forwarder_ = MakeForwarder({.loop = &loop_,
                              .pool = &channels_,
                              .metrics = &metrics_,
                              .is_enabled = config_.server.forwarding},
                             replica_.get());
  forwarder_->Bind(*server_);
  leading_.service->Bind(*server_);
  entry_.founding->Bind(*server_);
  storage_.keeper->Bind(*server_);
  diagnostics::BindDiagnostics(*server_, config_.data_dir, storage_.disk.get());
  http_.debug->Bind(*server_);
  OpenRecovery();
  entry_.recovery->Bind(*server_);
  server_->AddStream({"flotilla.raft.v1.RaftTransport/Exchange", auth::kPdMembers},
                     receiver_->acceptor());
  // A member that answers calls counts as healthy, so its status port must be open by then.
  RETURN_IF_ERROR(http_.server->Start());
  RETURN_IF_ERROR(server_->Start());
  loop_.Start();
  further_loops_.Start();
  return absl::OkStatus();
}

void Pd::Impl::MakeHttp(std::string config_json) {
  http::ServerOptions options;
  options.listen_address = config_.status_address;
  options.guard = guard_;
  options.users = users_.get();
  options.registry = &metrics_;
  options.host_names = {config_.listen, config_.advertise, config_.status_address};
  for (const Member& member : configured_.all()) options.host_names.push_back(member.address);
  http_.server = std::make_unique<http::Server>(options);
  HttpApi::Parts parts;
  parts.clock = &replica_->clock();
  parts.members = &replica_->members();
  parts.membership = &replica_->membership();
  parts.leadership = &replica_->leadership();
  parts.store = &replica_->store();
  parts.metrics = &metrics_;
  parts.has_tls = config_.security.has_tls();
  parts.data_dir = config_.data_dir;
  parts.options = {.tick = config_.raft.tick,
                   .election_timeout = config_.raft.tick * config_.raft.election_ticks,
                   .join = absl::StrJoin(config_.join, ","),
                   .log_file = config_.log.file,
                   .ca = config_.security.ca,
                   .cert = config_.security.cert,
                   .key = config_.security.key};
  parts.config_json = config_json;
  http_.api = std::make_unique<HttpApi>(std::move(parts));
  http_.api->Bind(*http_.server);
  diagnostics::DebugService::Parts debug{&clock_, &metrics_, storage_.disk.get()};
  debug.pages["config"] = [json = std::move(config_json)] { return json; };
  debug.pages["servers"] = [this] { return http_.api->ServerAddresses(); };
  http_.debug = std::make_unique<diagnostics::DebugService>(std::move(debug));
  http_.debug->AddRoutes(*http_.server);
}

// Waits while this member leads: the next one must be found before clients are disconnected.
void Pd::Impl::AwaitSuccessor(env::Instant deadline) {
  Mutex mutex;
  CondVar never;
  MutexLock lock(mutex);
  while (replica_->leadership().leader() == configured_.self().id && clock_.Now() < deadline) {
    never.WaitFor(mutex, std::chrono::milliseconds(5));
  }
}

void Pd::Impl::Drain(env::Duration limit) {
  const env::Instant end = clock_.Now() + limit;
  server_->SetServing(false);
  forwarder_->Drain();
  http_.debug->Stop();
  if (replica_->members().conf_state().voters.size() > 1) {
    replica_->TransferLeadershipAway();
    AwaitSuccessor(clock_.Now() + limit / 4);
  }
  server_->Shutdown(std::max<env::Duration>(end - clock_.Now() - limit / 4, {}));
  if (http_.server != nullptr) http_.server->Stop();
  if (absl::Status status = storage_.engines.meta->Flush(); !status.ok()) {
    LOG_WARN("PD member: could not flush the metadata, the next start replays the Raft log: {}",
             status.ToString());
  }
}

Pd::Impl::~Impl() {
  stops_ = true;
  if (http_.debug != nullptr) http_.debug->Stop();
  if (server_ != nullptr) server_->Shutdown(env::Duration(0));
  if (http_.server != nullptr) http_.server->Stop();
  if (transport_ != nullptr) transport_->Stop();
  if (storage_.scrubber != nullptr) storage_.scrubber->Stop();
  if (storage_.keeper != nullptr) storage_.keeper->Stop();
  scheduler_.Stop();
  further_loops_.Stop();
  loop_.Stop();
  // Requests still pending in the replica are answered, without effect, while the loop's memory
  // still exists.
  replica_.reset();
}

Pd::Pd(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Pd::~Pd() = default;

absl::StatusOr<std::unique_ptr<Pd>> Pd::Start(const PdConfig& given, std::string config_json,
                                              OnRefused on_refused) {
  PdConfig config = given;
  // The others get the address before the server listens.
  ASSIGN_OR_RETURN(const FileDescriptor port, tcp::ReservePort(config.listen));
  config.reachable = config::WithPortOf(given.advertised(), config.listen);
  ASSIGN_OR_RETURN(std::vector<Member> members, MembersOf(config));
  // The member's keys keep a pointer to it. It has no state.
  static auto* const machine = new env::PosixFileSystem();
  env::FileSystem& files = *machine;
  PeerId joins_as;
  // One of the initial members first asks the others whether the cluster is new.
  if (!config.join.empty() && members.size() == 1) {
    joins_as = PeerId(std::max<uint64_t>(1, env::Random(env::Random::SystemSeed()).Next()));
    if (!disk::IsMarked(files, config.data_dir)) RETURN_IF_ERROR(CheckClusterToJoin(config));
  }
  const MemberList by_options(members, config.name);
  ASSIGN_OR_RETURN(std::unique_ptr<DataDir> dir,
                   DataDir::Open(files, config.data_dir, by_options, joins_as));
  ASSIGN_OR_RETURN(auto keys,
                   encryption::KeyStore::Open(config.encryption, &files, config.data_dir));
  if (HasOrder(files, config.data_dir)) {
    RETURN_IF_ERROR(CarryOutOrder(files, *keys, config.data_dir, by_options.self()));
    dir.reset();
    ASSIGN_OR_RETURN(dir, DataDir::Open(files, config.data_dir, by_options));
  }
  RETURN_IF_ERROR(disk::CheckDatabases(files, config.data_dir, {"log", "meta"}, kLostData));
  RETURN_IF_ERROR(RequireFloor(files, *keys, *dir, config, by_options));
  const MemberList configured = ListOf(std::move(members), config.name, dir->joined_as());
  auto impl = std::make_unique<Impl>(config, configured, std::move(dir), std::move(keys),
                                     std::move(on_refused));
  RETURN_IF_ERROR(impl->Start(std::move(config_json)));
  return std::unique_ptr<Pd>(new Pd(std::move(impl)));
}

void Pd::Drain(env::Duration limit) { impl_->Drain(limit); }
void Pd::Reload(const PdConfig& config, std::vector<std::string>& changed) {
  impl_->guard().Reload(config.security, changed);
}
int Pd::port() const { return impl_->port(); }
int Pd::status_port() const { return impl_->status_port(); }

}  // namespace flotilla::pd
