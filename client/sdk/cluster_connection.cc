#include "client/sdk/cluster_connection.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/sdk/grpc_store_rpc.h"
#include "client/sdk/key_sets.h"
#include "client/sdk/partitioning.h"
#include "client/sdk/process_label.h"
#include "client/sdk/txn/engine.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/config/address.h"
#include "common/pdclient/waiter.h"
#include "common/rpc/protocol_probe.h"

namespace flotilla::client {
namespace {

// A server that refuses does so at once. Well below a second: the first question ends after 3 s,
// and the attempt to connect, which the second one waits for, 1 s later.
constexpr env::Duration kSlowFailure = std::chrono::milliseconds(500);
constexpr env::Duration kProbeTimeout = std::chrono::milliseconds(500);
// Where thousands of clients connect at once, an attempt takes seconds, and one that is given up
// and starts over keeps the others waiting. Less than a request's time
// (ClientOptions::request_timeout), so that a write which found no connection is known not to be
// executed.
constexpr env::Duration kConnectAttempt = std::chrono::seconds(4);
// gRPC's own backoff for reconnecting to servers that no call needs; a call retries after a second.
// After a store fails, faster attempts by thousands of clients would take whole cores.
constexpr env::Duration kReconnectFirst = std::chrono::seconds(1);
constexpr env::Duration kReconnectMax = std::chrono::seconds(30);
constexpr char kHowToGiveTls[] =
    "configure one with --tls-ca, --tls-cert and --tls-key, or with ClientOptions::tls in an "
    "application";

pdclient::GrpcPdClientOptions PdOptions(const ClientOptions& options, metrics::Registry* metrics) {
  pdclient::GrpcPdClientOptions pd;
  pd.endpoints = options.pd_addresses;
  pd.call_timeout = options.connect_timeout;
  pd.attempt_timeout = std::min(pd.attempt_timeout, pd.call_timeout);
  // There may be thousands of clients.
  pd.member_refresh = std::chrono::seconds(30);
  pd.metrics = metrics;
  pd.takes_detours = options.forwarding;
  return pd;
}

bool HasTls(const TlsFiles& files) {
  return !files.ca.empty() || !files.cert.empty() || !files.key.empty();
}

// With host:port for what the application wrote. The PD client takes at least one address; when
// there is none it is never asked.
ClientOptions WithParsedAddresses(ClientOptions options, absl::Status* status) {
  std::string all;
  for (const std::string& text : options.pd_addresses) all += text + ",";
  const absl::StatusOr<std::vector<config::Address>> addresses =
      config::ParseAddresses(all, {config::AddressUse::kConnect, config::kPdPort});
  options.pd_addresses.clear();
  if (!addresses.ok()) {
    *status = absl::InvalidArgumentError(
        fmt::format("PD address {}", FromAbsl(addresses.status().message())));
  } else if (addresses->empty()) {
    *status =
        absl::InvalidArgumentError("no PD address is given: the option or FLOTILLA_PD is empty");
  } else {
    for (const config::Address& address : *addresses) {
      options.pd_addresses.push_back(address.ToString());
      if (!address.wants_tls || HasTls(options.tls)) continue;
      *status = absl::InvalidArgumentError(
          fmt::format("PD address https://{} requires TLS, but this client has no certificate: {}",
                      address.ToString(), kHowToGiveTls));
    }
  }
  if (options.pd_addresses.empty()) options.pd_addresses.emplace_back();
  return options;
}

std::shared_ptr<const tls::Identity> IdentityOf(const ClientOptions& options,
                                                metrics::Registry* metrics) {
  const tls::Files files = IdentityFilesOf(options);
  if (!HasTls(options.tls) && !files.has_token()) return nullptr;
  return std::make_shared<const tls::Identity>(files, metrics);
}

rpc::ChannelOptions ChannelsWith(std::shared_ptr<const tls::Identity> identity,
                                 bool probes_bandwidth) {
  return {.reconnect_first = kReconnectFirst,
          .reconnect_max = kReconnectMax,
          .quick_attempt = kConnectAttempt,
          .identity = std::move(identity),
          .probes_bandwidth = probes_bandwidth};
}

std::unique_ptr<RpcThreads> ThreadsFor(const ClientOptions& options, rpc::EventLoop* first) {
  const size_t limit = RpcThreads::LimitFor(options.threads);
  return limit == 1 ? nullptr : std::make_unique<RpcThreads>(first, limit);
}

}  // namespace

tls::Files IdentityFilesOf(const ClientOptions& options) {
  return {.ca = options.tls.ca,
          .cert = options.tls.cert,
          .key = options.tls.key,
          .token = options.token,
          .token_file = options.token_file};
}

// What the clients of all keyspaces have in common.
struct ClusterConnection::Shared {
  explicit Shared(ClusterConnection* owner)
      : metrics(&owner->registry_),
        executor(&owner->clock_),
        driver(&executor, &owner->loop_),
        connector(&owner->loop_, &owner->pool_, owner->options_.transport,
                  owner->random_.Fork("stores"), owner->gates_),
        parts{&owner->clock_, &executor,         &owner->pd_,   &connector,
              &metrics,       &owner->registry_, ProcessLabel()},
        key_sets(parts, owner->options_, owner->random_.Fork("key sets")) {
    connector.SetDetours(owner->pd_.detours());
    RpcThreads* const threads = owner->threads_.get();
    if (threads == nullptr) return;
    data_parts.pd = &spreading_pd.emplace(&owner->pd_, threads);
    data_parts.connector =
        &spreading_connector.emplace(&owner->loop_, &owner->pool_, owner->options_.transport,
                                     owner->random_.Fork("threads"), owner->gates_, threads);
    spreading_connector->SetDetours(owner->pd_.detours());
  }

  ClientMetrics metrics;
  Executor executor;
  ExecutorDriver driver;
  GrpcStoreConnector connector;
  const txn::Engine::Parts parts;
  // They use only the first thread, because they are destroyed on it while the others run.
  KeySets key_sets;
  // Set if there may be several threads.
  std::optional<SpreadingPdClient> spreading_pd;
  std::optional<GrpcStoreConnector> spreading_connector;
  txn::Engine::Parts data_parts = parts;
};

// What serves the keys of one keyspace.
struct ClusterConnection::DataPath {
  DataPath(ClusterConnection* owner, KeyCodec codec, const std::string& keyspace)
      : raw(owner->shared().data_parts, std::move(codec), owner->options_,
            env::Random(owner->random_.Next())),
        regions(&raw.core, &owner->pd_) {
    raw.core.guard = owner->guard_;
    raw.core.keyspace = keyspace;
  }

  RawEngine raw;
  RegionAdmin regions;
  std::unique_ptr<txn::Engine> transactions;  // Null until it is needed.
  std::unique_ptr<RegionAdmin> txn_regions;   // Null until it is needed.
};

ClusterConnection::ClusterConnection(const ClientOptions& options, env::BatchGates* gates,
                                     const CallGuard* guard)
    : options_(WithParsedAddresses(options, &address_status_)),
      gates_(gates),
      guard_(guard),
      random_(env::Random::SystemSeed()),
      loop_("client-rpc", &clock_),
      threads_(ThreadsFor(options, &loop_)),
      identity_(IdentityOf(options, &registry_)),
      pool_(ChannelsWith(identity_, /*probes_bandwidth=*/true)),
      pd_pool_(ChannelsWith(identity_, /*probes_bandwidth=*/false)),
      pd_(PdOptions(options_, &registry_), &loop_, &pd_pool_, random_.Fork("pd")),
      admin_(&pd_),
      probe_(MakeGrpcServerProbe(&loop_, &pool_, pd_.detours())) {
  loop_.Start();
}

ClusterConnection::~ClusterConnection() { Stop(); }

std::vector<ClusterConnection::DataPath*> ClusterConnection::paths() {
  std::vector<DataPath*> all;
  MutexLock lock(mutex_);
  all.reserve(paths_.size());
  for (const auto& [id, path] : paths_) all.push_back(path.get());
  return all;
}

void ClusterConnection::Stop() {
  if (std::exchange(is_stopped_, true)) return;
  const env::Instant end = clock_.Now() + options_.request_timeout;
  for (DataPath* const path : paths()) {
    if (path->transactions != nullptr) {
      path->transactions->Drain(std::max<env::Duration>(end - clock_.Now(), {}));
      path->transactions->core().StartClosing();
    }
    path->raw.core.StartClosing();
  }
  if (shared_ != nullptr) {
    // In this order: nothing new begins; what waits for a store ends; what waits for PD or for
    // a retry ends with the loop; then the clients' destructors find nothing under way.
    shared_->key_sets.Drain(options_.request_timeout);
    shared_->key_sets.StartClosing();
    shared_->connector.Shutdown();
    if (shared_->spreading_connector) shared_->spreading_connector->Shutdown();
  }
  // Their callbacks may still ask PD or set timers, which the first thread serves.
  if (threads_ != nullptr) threads_->Stop();
  loop_.Stop();
}

bool ClusterConnection::IsOwnThread() const {
  return loop_.InLoopThread() || (threads_ != nullptr && threads_->IsFurtherThread());
}

void ClusterConnection::Pause(env::Duration time) {
  pdclient::StatusWaiter pause;
  loop_.RunAfter(time, [done = pause.callback()] { done(absl::OkStatus()); });
  pause.Wait().IgnoreError();
}

std::string ClusterConnection::MetricsText() {
  MutexLock lock(mutex_);
  uint64_t in_flight = 0;
  for (const auto& [id, path] : paths_) {
    in_flight += path->raw.core.in_flight();
    if (path->transactions != nullptr) in_flight += path->transactions->core().in_flight();
  }
  shared().metrics.in_flight.Set(static_cast<double>(in_flight));
  return registry_.ToText();
}

ClusterConnection::Shared& ClusterConnection::shared() {
  if (shared_ == nullptr) shared_ = std::make_unique<Shared>(this);
  return *shared_;
}

KeySets& ClusterConnection::key_sets() { return shared().key_sets; }

absl::Status ClusterConnection::ReachPd() {
  RETURN_IF_ERROR(address_status_);
  if (identity_ != nullptr) RETURN_IF_ERROR(identity_->status());
  const absl::StatusOr<pdpb::GetMembersResponse> asked = AskPd();
  if (asked.ok()) return asked->has_leader() ? pd_.AwaitCheck() : absl::OkStatus();
  if (absl::IsPermissionDenied(asked.status())) return asked.status();
  return absl::UnavailableError(fmt::format("cannot reach PD at {}: {}",
                                            fmt::join(options_.pd_addresses, ", "),
                                            FromAbsl(Explain(asked.status()).message())));
}

absl::StatusOr<pdpb::GetMembersResponse> ClusterConnection::AskPd() {
  const env::Instant deadline = clock_.Now() + options_.connect_timeout;
  while (true) {
    const env::Instant begin = clock_.Now();
    absl::StatusOr<pdpb::GetMembersResponse> members = admin_.Members();
    const absl::Status& status = members.status();
    const env::Instant end = clock_.Now();
    if (status.ok() || end >= deadline) return members;
    if (end - begin >= kSlowFailure) continue;
    // With this answer, a member that runs asks for another attempt, as while credentials change.
    if (!absl::IsUnavailable(status) || !rpc::WasNotExecuted(status)) return members;
    Pause(std::chrono::milliseconds(100));
  }
}

absl::Status ClusterConnection::Explain(const absl::Status& failure) const {
  // Silent members would not answer this either, and the time is over.
  if (absl::IsDeadlineExceeded(failure)) return failure;
  const rpc::Protocol mine = identity_ == nullptr ? rpc::Protocol::kPlaintext : rpc::Protocol::kTls;
  for (const std::string& address : options_.pd_addresses) {
    const rpc::Protocol theirs = rpc::ProbeProtocol(address, kProbeTimeout);
    if (theirs == mine && IdentityFilesOf(options_).has_token()) {
      return absl::UnavailableError(fmt::format(
          "{}; a cluster takes tokens only after its first `flotilla token create` or `issuer set`",
          FromAbsl(failure.message())));
    }
    if (theirs == rpc::Protocol::kUnknown || theirs == mine) continue;
    return absl::UnavailableError(
        mine == rpc::Protocol::kPlaintext
            ? fmt::format("{} accepts TLS only, but this client has no certificate: {}", address,
                          kHowToGiveTls)
            : fmt::format(
                  "{} does not use TLS, but this client has certificates: connect without them, or "
                  "configure security.ca, security.cert and security.key on the server",
                  address));
  }
  return failure;
}

absl::StatusOr<KeyCodec> ClusterConnection::LearnCodec(const std::string& name) {
  if (options_.api_version == ApiVersion::kV1) {
    if (name == options_.keyspace) return KeyCodec::V1();
    return absl::InvalidArgumentError(
        fmt::format("the keyspace {} needs API version 2; plain keys belong to none", name));
  }
  ASSIGN_OR_RETURN(const keyspacepb::KeyspaceMeta keyspace, admin_.KeyspaceByName(name));
  if (keyspace.state() != keyspacepb::ENABLED) {
    return absl::FailedPreconditionError(fmt::format("the keyspace {} is not enabled", name));
  }
  return CodecOf(keyspace);
}

absl::StatusOr<ClusterConnection::DataPath*> ClusterConnection::OpenPath(
    const std::string& keyspace) {
  ASSIGN_OR_RETURN(KeyCodec codec, LearnCodec(keyspace));
  MutexLock lock(mutex_);
  std::unique_ptr<DataPath>& path = paths_[codec.keyspace()];
  if (path == nullptr) path = std::make_unique<DataPath>(this, std::move(codec), keyspace);
  return path.get();
}

absl::StatusOr<txn::Engine*> ClusterConnection::TransactionsOf(DataPath& path) {
  MutexLock lock(mutex_);
  if (path.transactions != nullptr) return path.transactions.get();
  const KeyCodec& raw_codec = path.raw.core.codec();
  if (raw_codec.is_hashed()) {
    return absl::FailedPreconditionError(
        fmt::format("the keyspace {} is partitioned by hash and holds raw keys only; transactions "
                    "need a keyspace that is partitioned by range",
                    path.raw.core.keyspace));
  }
  path.transactions = std::make_unique<txn::Engine>(
      shared_->data_parts,
      raw_codec.is_v2() ? KeyCodec::TxnV2(raw_codec.keyspace()) : KeyCodec::TxnV1(), options_,
      env::Random(random_.Next()));
  static_cast<GuardedKeys&>(*path.transactions) = {guard_, path.raw.core.keyspace};
  return path.transactions.get();
}

absl::StatusOr<RawClientImpl*> ClusterConnection::RawOf(const std::string& keyspace) {
  ASSIGN_OR_RETURN(DataPath* const path, OpenPath(keyspace));
  return &path->raw.client;
}

absl::StatusOr<txn::Engine*> ClusterConnection::TransactionsOf(const std::string& keyspace) {
  ASSIGN_OR_RETURN(DataPath* const path, OpenPath(keyspace));
  return TransactionsOf(*path);
}

absl::Status ClusterConnection::OpenKeyspace() {
  if (data_path_ != nullptr) return absl::OkStatus();
  RETURN_IF_ERROR(ReachPd());
  ASSIGN_OR_RETURN(data_path_, OpenPath(options_.keyspace));
  return absl::OkStatus();
}

absl::Status ClusterConnection::OpenTransactions() {
  RETURN_IF_ERROR(OpenKeyspace());
  return TransactionsOf(*data_path_).status();
}

txn::Engine& ClusterConnection::txn_engine() {
  CHECK(data_path_ != nullptr && data_path_->transactions != nullptr)
      << "call OpenTransactions first";
  return *data_path_->transactions;
}

RegionAdmin& ClusterConnection::txn_regions() {
  Core& core = txn_engine().core();
  std::unique_ptr<RegionAdmin>& regions = data_path_->txn_regions;
  if (regions == nullptr) regions = std::make_unique<RegionAdmin>(&core, &pd_);
  return *regions;
}

TxnClient& ClusterConnection::transactions() { return txn_engine().client(); }

RawClientImpl& ClusterConnection::raw() {
  CHECK(data_path_ != nullptr) << "call OpenKeyspace first";
  return data_path_->raw.client;
}

RegionAdmin& ClusterConnection::regions() {
  CHECK(data_path_ != nullptr) << "call OpenKeyspace first";
  return data_path_->regions;
}

}  // namespace flotilla::client
