#include "tests/client/sdk/txn/txn_world.h"

#include <algorithm>
#include <thread>

#include "client/sdk/range/range_calls.h"
#include "common/base/coding.h"
#include "flotilla/data_set.pb.h"
#include "store/txn/commands.h"
#include "tests/store/txn/whole_scan.h"

namespace flotilla::client::testing {
namespace {

namespace commands = store::txn;
using Loss = TxnFault::Loss;
using std::chrono::milliseconds;

constexpr milliseconds kHop{1};

// The request keys that a request touches.
template <typename Request>
KeyRange SpanOf(const Request& request) {
  std::vector<std::string> keys;
  if constexpr (requires { request.reverse(); }) {
    if (request.reverse()) return {request.end_key(), request.start_key()};
  }
  if constexpr (requires { request.start_key(); }) {
    return {request.start_key(), request.end_key()};
  } else if constexpr (requires { request.range(); }) {
    return SpanOf(request.range());
  } else if constexpr (requires { request.mutations(); }) {
    for (const auto& mutation : request.mutations()) keys.push_back(mutation.key());
  } else if constexpr (requires { request.keys(); }) {
    keys.assign(request.keys().begin(), request.keys().end());
  } else if constexpr (requires { request.key(); }) {
    keys.push_back(request.key());
  } else if constexpr (requires { request.primary_key(); }) {
    keys.push_back(request.primary_key());
  } else {
    keys.push_back(request.primary_lock());
  }
  CHECK(!keys.empty() && std::is_sorted(keys.begin(), keys.end()));
  return {keys.front(), keys.back() + '\0'};
}

template <typename Response>
void SetKeyError(const kvrpcpb::KeyError& error, Response& response) {
  if constexpr (requires { response.add_errors(); }) {
    *response.add_errors() = error;
  } else if constexpr (requires { response.key_error(); }) {
    *response.mutable_key_error() = error;
  } else if constexpr (requires { response.error().abort(); }) {
    *response.mutable_error() = error;
  } else if constexpr (requires { response.set_error(error.abort()); }) {
    response.set_error(error.abort());
  }
}

class WorldStore final : public StoreConnection, public std::enable_shared_from_this<WorldStore> {
 public:
  WorldStore(TxnBackend* world, uint64_t store_id, const bool* is_crashed)
      : world_(*world), store_id_(store_id), is_crashed_(is_crashed) {}

  void CallUntyped(UntypedStoreMethod method, const Message& sent, Message* answer, env::Instant,
                   rpc::Done done) override {
#define FLOTILLA_SERVE(NAME, MESSAGE, ...)                                                  \
  if (method.name == methods::k##NAME.name) {                                               \
    return Send(                                                                            \
        #MESSAGE, static_cast<const kvrpcpb::MESSAGE##Request&>(sent),                      \
        static_cast<kvrpcpb::MESSAGE##Response*>(answer), std::move(done),                  \
        [this](const auto& request, auto* response, [[maybe_unused]] commands::Writes* w) { \
          [[maybe_unused]] const auto& engine = world_.engine;                              \
          return __VA_ARGS__;                                                               \
        });                                                                                 \
  }
    FLOTILLA_SERVE(KvGet, Get, commands::Get(engine, request, response))
    FLOTILLA_SERVE(KvBatchGet, BatchGet, commands::BatchGet(engine, request, limits(), response))
    FLOTILLA_SERVE(
        KvScan, Scan,
        commands::WholeScan(engine, request, std::vector{EngineRange(request)}, limits(), response))
    FLOTILLA_SERVE(KvPrewrite, Prewrite, commands::Prewrite(engine, request, max_ts(), response, w))
    FLOTILLA_SERVE(KvCommit, Commit, commands::Commit(engine, request, response, w))
    FLOTILLA_SERVE(KvBatchRollback, BatchRollback, commands::Rollback(engine, request, response, w))
    FLOTILLA_SERVE(KvResolveLock, ResolveLock, commands::ResolveLock(engine, request, response, w))
    FLOTILLA_SERVE(KvPessimisticLock, PessimisticLock,
                   commands::PessimisticLock(engine, request, limits(), response, w))
    FLOTILLA_SERVE(KVPessimisticRollback, PessimisticRollback,
                   commands::PessimisticRollback(engine, request, response, w))
    FLOTILLA_SERVE(KvCheckTxnStatus, CheckTxnStatus,
                   commands::CheckTxnStatus(engine, request, response, w))
    FLOTILLA_SERVE(KvCheckSecondaryLocks, CheckSecondaryLocks,
                   commands::CheckSecondaryLocks(engine, request, response, w))
    FLOTILLA_SERVE(KvTxnHeartBeat, TxnHeartBeat, commands::HeartBeat(engine, request, response, w))
    FLOTILLA_SERVE(MvccGetByKey, MvccGetByKey,
                   commands::MvccByKey(engine, request.key(), limits(), response->mutable_info()))
    FLOTILLA_SERVE(KvScanLock, ScanLock, ScanLocks(request, response))
    FLOTILLA_SERVE(KvDeleteRange, DeleteRange, DeleteRange(request, response))
#undef FLOTILLA_SERVE
    if (const auto* const sum = dynamic_cast<const dataset::v1::TxnChecksumRequest*>(&sent)) {
      return Send("TxnChecksum", *sum, static_cast<dataset::v1::ChecksumResponse*>(answer),
                  std::move(done), [this](const auto& request, auto* response, commands::Writes*) {
                    return Sum(request, response);
                  });
    }
    std::move(done)(
        absl::UnimplementedError("the store does not know " + std::string(method.name)));
  }

 private:
  commands::ReadLimits limits() const { return {.max_bytes = world_.max_answer_bytes}; }
  std::optional<Timestamp> max_ts() const {
    return world_.knows_max_ts ? std::optional(world_.max_ts) : std::nullopt;
  }
  template <typename Request>
  KeyRange EngineRange(const Request& request) const {
    return world_.cluster.codec().ToRegionRange(SpanOf(request));
  }

  absl::Status ScanLocks(const kvrpcpb::ScanLockRequest& request,
                         kvrpcpb::ScanLockResponse* response) {
    return commands::VisitLocks(world_.engine, EngineRange(request), [&](kvrpcpb::LockInfo& lock) {
      *response->add_locks() = lock;
      return static_cast<uint32_t>(response->locks_size()) < request.limit();
    });
  }
  absl::Status Sum(const dataset::v1::TxnChecksumRequest& request,
                   dataset::v1::ChecksumResponse* response) {
    kvrpcpb::ScanRequest scan;
    *scan.mutable_context() = request.context();
    scan.set_version(request.version());
    scan.set_limit(UINT32_MAX);
    kvrpcpb::ScanResponse rows;
    RETURN_IF_ERROR(commands::WholeScan(world_.engine, scan, std::vector{EngineRange(request)},
                                        limits(), &rows));
    if (rows.has_error()) *response->mutable_key_error() = rows.error();
    RangeSums sums;
    for (const kvrpcpb::KvPair& pair : rows.pairs()) {
      if (pair.has_error()) *response->mutable_key_error() = pair.error();
      if (response->has_key_error()) return absl::OkStatus();
      sums += SumOfPair(world_.cluster.codec(), pair.key().substr(request.key_prefix_bytes()),
                        pair.value());
    }
    response->set_keys(sums.checksum.keys);
    response->set_bytes(sums.checksum.bytes);
    response->set_crc64_xor(sums.checksum.crc64_xor);
    response->set_hash_sum(sums.hash_sum);
    return absl::OkStatus();
  }
  absl::Status DeleteRange(const kvrpcpb::DeleteRangeRequest& request,
                           kvrpcpb::DeleteRangeResponse*) {
    using engine::ColumnFamily;
    const auto batch = world_.engine.NewBatch();
    for (const auto cf : {ColumnFamily::kDefault, ColumnFamily::kLock, ColumnFamily::kWrite}) {
      batch->DeleteRange(cf, EngineRange(request));
    }
    return world_.engine.Write(*batch);
  }

  template <typename Request, typename Response, typename Command>
  void Send(const std::string& name, const Request& sent, Response* answer, rpc::Done done,
            Command command) {
    const auto request = std::make_shared<const Request>(sent);
    TxnFault fault;
    MutexLock lock(world_.mutex);
    if (*is_crashed_) {
      fault.loss = Loss::kRequest;
    } else {
      world_.calls.push_back({name, store_id_, request});
      fault = world_.fault(name);
    }
    world_.max_in_flight = std::max(world_.max_in_flight, ++world_.in_flight);
    const auto serve = [self = shared_from_this(), request, command] {
      return self->Serve<Response>(*request, command);
    };
    env::Instant until = world_.clock.Now();
    if constexpr (requires { sent.wait_timeout(); }) until += milliseconds(sent.wait_timeout());
    world_.executor.PostAfter(kHop, [=, this, done = std::move(done)]() mutable {
      if (fault.before) fault.before();
      if (fault.loss == Loss::kDelayed) world_.delayed.emplace_back(serve);
      Answer(serve, fault, until, answer, std::move(done));
    });
  }

  template <typename Response, typename Serve>
  void Answer(Serve serve, const TxnFault& fault, env::Instant until, Response* answer,
              rpc::Done done) {
    Response response;
    if (fault.key_error) {
      SetKeyError(*fault.key_error, response);
    } else if (fault.loss == Loss::kNone || fault.loss == Loss::kAnswer) {
      response = serve();
    }
    if constexpr (std::is_same_v<Response, kvrpcpb::PessimisticLockResponse>) {
      if (response.errors_size() > 0 && response.errors(0).has_locked() &&
          world_.clock.Now() < until) {
        return world_.executor.PostAfter(5 * kHop, [=, this, done = std::move(done)]() mutable {
          Answer(serve, fault, until, answer, std::move(done));
        });
      }
    }
    if (fault.after) fault.after();
    absl::Status status;
    if (fault.region_error) {
      *answer->mutable_region_error() = *fault.region_error;
    } else if (fault.loss == Loss::kNone) {
      *answer = std::move(response);
    } else {
      status = absl::UnavailableError("the connection broke");
    }
    world_.executor.PostAfter(kHop, [this, status, done = std::move(done)]() mutable {
      {
        MutexLock lock(world_.mutex);
        --world_.in_flight;
      }
      std::move(done)(status);
    });
  }

  template <typename Response, typename Request, typename Command>
  Response Serve(const Request& request, Command command) {
    Response response;
    const kvrpcpb::Context& context = request.context();
    uint64_t store_id = store_id_;
    for (const pdpb::Region& region : world_.cluster.regions()) {
      if (region.region().id() == context.region_id() &&
          (context.replica_read() || context.stale_read())) {
        store_id = region.leader().store_id();
      }
    }
    errorpb::Error error;
    const absl::Status routed =
        world_.cluster.Serve({store_id, "txn", context, SpanOf(request), [](auto&) {}, {}}, &error);
    CHECK(routed.ok() && !error.has_key_not_in_region()) << request.ShortDebugString();
    if constexpr (requires { request.version(); }) {
      if (context.stale_read() && request.version() > world_.safe_ts) {
        error.mutable_data_is_not_ready();
      }
      if (request.version() < world_.safe_point) {
        kvrpcpb::KeyError too_old;
        too_old.set_abort("SnapshotTooOld: below the safe point");
        SetKeyError(too_old, response);
        return response;
      }
    }
    if (error.ByteSizeLong() > 0) {
      *response.mutable_region_error() = error;
      return response;
    }
    RaiseMaxTs(request);
    commands::Writes writes;
    const absl::Status status = command(request, &response, &writes);
    if (absl::IsResourceExhausted(status)) {
      response.Clear();
      kvrpcpb::KeyError too_large;
      too_large.set_abort(std::string(status.message()));
      SetKeyError(too_large, response);
      return response;
    }
    CHECK(status.ok()) << status << ": " << request.ShortDebugString();
    Apply(writes);
    return response;
  }

  template <typename Request>
  void RaiseMaxTs(const Request& request) {
    const auto raise = [this](Timestamp timestamp) {
      if (timestamp != commands::kMaxTimestamp) world_.max_ts = std::max(world_.max_ts, timestamp);
    };
    if constexpr (requires { request.version(); }) raise(request.version());
    if constexpr (requires { request.start_version(); }) raise(request.start_version());
    if constexpr (requires { request.caller_start_ts(); }) {
      raise(request.caller_start_ts());
      raise(request.current_ts());
    }
  }

  void Apply(const commands::Writes& writes) {
    const auto batch = world_.engine.NewBatch();
    for (const auto& operation : writes.operations) {
      if (operation.value) {
        batch->Put(operation.cf, operation.key, *operation.value);
      } else {
        batch->Delete(operation.cf, operation.key);
      }
    }
    if (!batch->empty()) CHECK(world_.engine.Write(*batch).ok());
  }

  TxnBackend& world_;
  const uint64_t store_id_;
  const bool* const is_crashed_;
};

// One client's connections to the stores and to PD.
class WorldLinks final : public StoreConnector, public pdclient::PdClient {
 public:
  explicit WorldLinks(TxnBackend* world) : world_(*world) {}

  void Crash() { is_crashed_ = true; }

  std::shared_ptr<StoreConnection> Connect(const std::string& address) override {
    auto& store = stores_[address];
    if (store == nullptr) {
      store = std::make_shared<WorldStore>(&world_, world_.cluster.StoreAt(address), &is_crashed_);
    }
    return store;
  }
  void Shutdown() override {}

  ClusterId cluster_id() const override { return ClusterId(42); }
  void SendRegionHeartbeat(pdpb::RegionHeartbeatRequest) override {}
  void SetHeartbeatListener(pdclient::HeartbeatListener*) override {}
  void GetTimestamps(uint32_t, pdclient::Callback<Timestamp> done) override {
    if (is_crashed_) return std::move(done)(absl::UnavailableError("crashed"));
    MutexLock lock(world_.mutex);
    world_.calls.push_back({"Tso", 0, nullptr});
    world_.executor.PostAfter(kHop, [this, done = std::move(done)]() mutable {
      std::move(done)(world_.NextTimestamp());
    });
  }
  void Call(std::string_view method, std::unique_ptr<Message> request,
            std::unique_ptr<Message> response,
            absl::AnyInvocable<void(absl::Status, std::unique_ptr<Message>) &&> done) override {
    const absl::Status status =
        is_crashed_ ? absl::UnavailableError("crashed") : CallPd(method, *request, response.get());
    world_.executor.Post(
        [status, response = std::move(response), done = std::move(done)]() mutable {
          std::move(done)(status, std::move(response));
        });
  }

 private:
  absl::Status CallPd(std::string_view method, const Message& request, Message* response) {
    const Timestamp furthest = std::max(world_.safe_point, world_.safe_point_elsewhere);
    if (const auto* set = dynamic_cast<const pdpb::SetGCBarrierRequest*>(&request)) {
      MutexLock lock(world_.mutex);
      world_.calls.push_back({"SetGCBarrier", 0, nullptr});
      if (world_.refuses_barriers || set->barrier_ts() < furthest) {
        return absl::UnknownError("refused");
      }
      world_.barriers[set->barrier_id()] = set->barrier_ts();
    } else if (const auto* drop = dynamic_cast<const pdpb::DeleteGCBarrierRequest*>(&request)) {
      world_.barriers.erase(drop->barrier_id());
    } else if (auto* state = dynamic_cast<pdpb::GetGCStateResponse*>(response)) {
      const bool is_own =
          dynamic_cast<const pdpb::GetGCStateRequest&>(request).has_keyspace_scope();
      state->mutable_gc_state()->set_txn_safe_point(is_own ? world_.safe_point : furthest);
    } else {
      return world_.cluster.CallPd(method, request, response);
    }
    return absl::OkStatus();
  }

  TxnBackend& world_;
  bool is_crashed_ = false;
  std::map<std::string, std::shared_ptr<WorldStore>> stores_;
};

}  // namespace

Timestamp TxnBackend::NextTimestamp() {
  const auto elapsed = std::chrono::duration_cast<milliseconds>(clock.Now() - env::Instant());
  last_timestamp = std::max(last_timestamp + 1, TimestampAt(std::chrono::hours(1) + elapsed));
  return last_timestamp;
}

struct TxnWorld::Node {
  Node(TxnBackend* world, const ClientOptions& options, uint64_t seed)
      : links(world),
        metrics(&registry),
        engine({&world->clock, &world->executor, &links, &links, &metrics, &registry},
               world->cluster.codec(), options, env::Random(seed)) {}

  WorldLinks links;
  metrics::Registry registry;
  ClientMetrics metrics;
  txn::Engine engine;
};

TxnWorld::TxnWorld(const KeyCodec& codec) : TxnBackend(codec) {
  fault = [this](const std::string& name) {
    std::vector<TxnFault>& queue = injected_[name];
    if (queue.empty()) return TxnFault();
    TxnFault next = std::move(queue.front());
    queue.erase(queue.begin());
    return next;
  };
}

TxnWorld::~TxnWorld() {
  for (const auto& node : nodes_) node->engine.core().StartClosing();
  RunUntil([this] { return !executor.next_deadline().has_value(); });
}

TxnClient& TxnWorld::AddClient(const ClientOptions& options) {
  nodes_.push_back(std::make_unique<Node>(this, options, nodes_.size()));
  return nodes_.back()->engine.client();
}

TxnWorld::Node& TxnWorld::NodeOf(const TxnClient& client) {
  return **std::find_if(nodes_.begin(), nodes_.end(),
                        [&](const auto& node) { return &node->engine.client() == &client; });
}

void TxnWorld::Crash(const TxnClient& client) { NodeOf(client).links.Crash(); }

txn::Engine& TxnWorld::EngineOf(const TxnClient& client) { return NodeOf(client).engine; }

void TxnWorld::Inject(const std::string& name, const TxnFault& injected, int times) {
  injected_[name].insert(injected_[name].end(), static_cast<size_t>(times), injected);
}

void TxnWorld::DeliverDelayed() {
  for (const auto& serve : std::exchange(delayed, {})) serve();
}

std::string TxnWorld::TakeCalls() {
  std::string names;
  for (const TxnCall& call : std::exchange(calls, {})) {
    names += (names.empty() ? "" : " ") + call.name;
  }
  return names;
}

size_t TxnWorld::LockCount() const {
  size_t count = 0;
  CHECK(commands::VisitLocks(engine, {}, [&](kvrpcpb::LockInfo&) { return ++count > 0; }).ok());
  return count;
}

void TxnWorld::RunFor(env::Duration time) {
  bool is_over = false;
  executor.PostAfter(time, [&is_over] { is_over = true; });
  RunUntil([&is_over] { return is_over; });
}

void TxnWorld::ServeThreadsUntil(const std::function<bool()>& condition) {
  while (!condition()) {
    if (executor.RunOnce()) continue;
    // Time stands still while no message is due, so that a slow thread causes no timeout.
    const std::optional<env::Instant> next = executor.next_deadline();
    if (next.has_value() && *next - clock.Now() <= 2 * kHop) clock.Advance(kHop);
    std::this_thread::yield();
  }
}

void TxnWorld::RunUntil(const std::function<bool()>& condition) {
  const env::Instant deadline = clock.Now() + std::chrono::minutes(30);
  while (!condition()) {
    if (executor.RunOnce()) continue;
    const std::optional<env::Instant> next = executor.next_deadline();
    CHECK(next.has_value() && *next < deadline) << "the condition never holds";
    clock.Advance(*next - clock.Now());
  }
}

}  // namespace flotilla::client::testing
