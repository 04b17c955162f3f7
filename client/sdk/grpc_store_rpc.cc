#include "client/sdk/grpc_store_rpc.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "client/sdk/store_commands.h"
#include "client/sdk/store_watch.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/errors/errors.h"
#include "common/errors/region_error.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "flotilla/data_set.pb.h"
#include "grpc/health.pb.h"

namespace flotilla::client {
namespace {

using BatchRequest = rpc::BatchClient::Request;

// The largest write that stores accept by default. The store is asked before a larger one is sent,
// which then is an RPC of its own: a message that the server does not accept ends its RPC, and a
// stream with all its requests.
constexpr size_t kLargeBytes = 8 << 20;
// What a request has besides its log entry, at most.
constexpr size_t kContextBytes = 1 << 10;
constexpr env::Duration kOpenTimeout = std::chrono::seconds(5);
constexpr env::Duration kSecondProbeDelay = std::chrono::milliseconds(100);

// What becomes of a write of `bytes` at a store that answered with its limits.
absl::Status CheckSize(size_t bytes, const absl::Status& answer, uint64_t limit) {
  if (!answer.ok()) return answer;
  if (bytes <= limit + kContextBytes) return absl::OkStatus();
  const std::string text =
      fmt::format("the write is {} bytes, the store's limit is {} (raft.max-entry)", bytes, limit);
  return errors::Named(errors::kRaftEntryTooLarge.name, absl::InvalidArgumentError(text));
}

absl::Status ShutDown() {
  return rpc::MarkNotExecuted(absl::CancelledError("the client is closed"));
}

// The batch client's status code indicates the outcome of the request.
absl::Status FromBatch(const absl::Status& status) {
  if (errors::IsUndetermined(status)) return absl::UnavailableError(status.message());
  if (absl::IsUnimplemented(status)) return status;
  return rpc::MarkNotExecuted(status);
}

// A unary call that failed may have been executed, except where the server said that it was not, or
// gRPC never had a connection for it.
absl::Status FromUnary(const absl::Status& status) {
  const bool had_no_connection =
      absl::IsUnavailable(status) &&
      FromAbsl(status.message()).find("failed to connect") != std::string_view::npos;
  return had_no_connection ? rpc::MarkNotExecuted(status) : status;
}

// Whether the request had better be sent to another store than wait for a silent one. A raw write
// would become undetermined. A repeated request waits, because a narrow link also looks silent.
bool MayAbandon(BatchRequest::CmdCase command, const kvrpcpb::Context& context) {
  constexpr std::array kWithoutTransaction = {
      BatchRequest::kRawPut,         BatchRequest::kRawBatchPut,    BatchRequest::kRawDelete,
      BatchRequest::kRawBatchDelete, BatchRequest::kRawDeleteRange, BatchRequest::kDeleteRange};
  return std::ranges::count(kWithoutTransaction, command) == 0 && !context.is_retry_request();
}

void EndOnce(rpc::Done& done, const absl::Status& status) {
  if (done) std::exchange(done, nullptr)(status);
}

// Whether it is the first attempt at a piece of a query or a backup, which any replica can read.
bool IsPieceForAnyReplica(UntypedStoreMethod method, const StoreConnection::Message& request) {
  if (!method.name.starts_with("flotilla.")) return false;
  const auto* const field = request.GetDescriptor()->FindFieldByName("context");
  if (field == nullptr || field->message_type() != kvrpcpb::Context::descriptor()) return false;
  const auto& context =
      static_cast<const kvrpcpb::Context&>(request.GetReflection()->GetMessage(request, field));
  return context.replica_read() && !context.is_retry_request();
}

// `call` belongs to the thread of `loop`.
void AbandonWhenSilent(rpc::EventLoop* loop, const std::shared_ptr<StoreWatch>& watch,
                       const std::weak_ptr<rpc::EventLoop::UnaryDone>& call) {
  loop->RunAfter(std::chrono::milliseconds(250), [loop, watch, call] {
    const auto done = call.lock();
    if (done == nullptr || loop->stopping() || !*done) return;
    if (!watch->is_silent()) return AbandonWhenSilent(loop, watch, call);
    std::exchange(*done, nullptr)(absl::DeadlineExceededError("the store is silent"), nullptr);
  });
}

}  // namespace

class GrpcStoreConnector::Connection final : public StoreConnection,
                                             public std::enable_shared_from_this<Connection> {
 public:
  Connection(const Parts& parts, std::string address, const env::Random& random)
      : parts_(parts), address_(std::move(address)), random_(random) {}

  // Once, before any call.
  void StartWatch() {
    const auto probe = [weak = weak_from_this()](rpc::Done done) {
      if (const auto self = weak.lock()) self->Probe(std::move(done));
    };
    const auto on_silent = [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->OnSilent();
    };
    watch_ = std::make_shared<StoreWatch>(
        parts_.loop, StoreWatch::Actions{probe, on_silent, parts_.detours, address_});
  }

  void CallUntyped(UntypedStoreMethod method, const Message& request, Message* response,
                   env::Instant deadline, rpc::Done done) override {
    if (parts_.detours == nullptr || parts_.detours->version() == ways_version_) [[likely]]
      return Send(method, request, response, deadline, std::move(done));
    // Where one server needs a detour, the next one probably does too.
    parts_.detours->AwaitWay(address_, TimeUntil(deadline) / 2,
                             [self = shared_from_this(), method, &request, response, deadline,
                              done = std::move(done)]() mutable {
                               self->FollowWay();
                               self->Send(method, request, response, deadline, std::move(done));
                             });
  }

  void Open() override {
    const Line line = LineOf(nullptr);
    if (line.channel == nullptr) return;
    if (!uses_batch()) return CheckHealth(line.channel, kOpenTimeout, [](const absl::Status&) {});
    BatchRequest command;
    command.mutable_empty();
    line.stream->Send(command, kOpenTimeout, [](const auto&) {});
  }

  void Shutdown() {
    std::vector<Line> lines;
    std::vector<Line> retired;
    {
      MutexLock lock(mutex_);
      is_shut_down_ = true;
      lines.swap(lines_);
      retired.swap(retired_);
    }
    // A stream's destructor ends calls in flight through their callbacks, which may re-enter this
    // object.
  }

 private:
  // The connection of one thread.
  struct Line {
    rpc::EventLoop* loop = nullptr;
    std::shared_ptr<rpc::Channel> channel;
    // Null with unary transport.
    std::shared_ptr<rpc::BatchClient> stream;
    bool has_detour = false;
  };

  void Send(UntypedStoreMethod method, const Message& request, Message* response,
            env::Instant deadline, rpc::Done done) {
    using Kind = UntypedStoreMethod::Kind;
    if (method.kind == Kind::kLimitedSize && request.ByteSizeLong() > kLargeBytes) {
      return CallIfItFits(method, request, response, deadline, std::move(done));
    }
#define FLOTILLA_STREAM(NAME, MESSAGE)                                                      \
  if (uses_batch() && method.name == methods::k##NAME.name) {                               \
    const auto& context = static_cast<const kvrpcpb::MESSAGE##Request&>(request).context(); \
    return CallOnStream({BatchRequest::k##MESSAGE, &request, response,                      \
                         MayAbandon(BatchRequest::k##MESSAGE, context)},                    \
                        deadline, std::move(done));                                         \
  }
    FLOTILLA_STREAM_COMMANDS(FLOTILLA_STREAM)
#undef FLOTILLA_STREAM
    CallUnary(method, request, response, deadline, std::move(done));
  }

  void FollowWay() {
    MutexLock lock(mutex_);
    ways_version_ = parts_.detours->version();
    const std::string proxy = parts_.detours->ProxyOf(address_);
    for (Line& line : lines_) {
      if (line.channel == nullptr || line.channel->proxy() == proxy) continue;
      if (retired_.empty()) CloseRetiredLater();
      retired_.push_back(std::exchange(line, {}));
      watch_->Reset();
    }
  }

  // The old way may still answer, and closing it now would make its writes undetermined.
  void CloseRetiredLater() {
    parts_.loop->RunAfter(std::chrono::seconds(1), [weak = weak_from_this()] {
      const auto self = weak.lock();
      if (self == nullptr || self->parts_.loop->stopping()) return;
      MutexLock lock(self->mutex_);
      std::erase_if(self->retired_, [](const Line& line) {
        return line.stream == nullptr || line.stream->pending() == 0;
      });
      if (!self->retired_.empty()) self->CloseRetiredLater();
    });
  }

  std::shared_ptr<rpc::Channel> ChannelOf(int number) const {
    return parts_.detours == nullptr ? parts_.pool->Get(address_, number)
                                     : parts_.detours->Get(parts_.pool, address_, number);
  }

  // A probe may wait behind a large message on a narrow link, so a new connection gets one too.
  void Probe(rpc::Done done) {
    const Line line = LineOf(nullptr);
    if (line.channel == nullptr) return std::move(done)(ShutDown());
    const auto open = std::make_shared<rpc::Done>(std::move(done));
    const auto end = [open](const absl::Status& status) { EndOnce(*open, status); };
    CheckHealth(line.channel, StoreWatch::kProbeTimeout, end);
    if (line.has_detour) return;
    parts_.loop->RunAfter(kSecondProbeDelay, [weak = weak_from_this(), open] {
      const auto self = weak.lock();
      if (self == nullptr || !*open || self->parts_.loop->stopping()) return;
      self->CheckHealth(self->parts_.pool->NewChannel(self->address_), StoreWatch::kProbeTimeout,
                        [open](const absl::Status& status) {
                          if (status.ok()) EndOnce(*open, status);
                        });
    });
  }

  void CheckHealth(const std::shared_ptr<rpc::Channel>& channel, env::Duration timeout,
                   rpc::Done done) const {
    rpc::CallUnary<grpc::health::v1::HealthCheckResponse>(
        parts_.loop, channel, "grpc.health.v1.Health/Check", grpc::health::v1::HealthCheckRequest(),
        {.timeout = timeout},
        [done = std::move(done)](const auto& answer) mutable { std::move(done)(answer.status()); });
  }

  void OnSilent() {
    LOG_INFO("store at {}: silent, so requests go to other replicas", address_);
    MutexLock lock(mutex_);
    for (const Line& line : lines_) {
      if (line.stream != nullptr) line.stream->Abandon();
    }
  }

  absl::Status Silent() const {
    const std::string hint = parts_.detours == nullptr ? "" : parts_.detours->Explain(address_);
    return rpc::MarkNotExecuted(absl::UnavailableError(address_ + " does not answer" + hint));
  }

  bool uses_batch() const { return parts_.transport == Transport::kBatch; }
  // Null: the client has one thread.
  RpcThreads::Turn TakeTurn() const {
    return parts_.threads == nullptr ? nullptr : parts_.threads->Take();
  }

  // A null `thread` is the first one. The result is empty after Shutdown.
  Line LineOf(const RpcThreads::Thread* thread) {
    const size_t number = thread == nullptr ? 0 : thread->number;
    MutexLock lock(mutex_);
    if (is_shut_down_) return {};
    if (lines_.size() <= number) lines_.resize(number + 1);
    Line& line = lines_[number];
    if (line.channel != nullptr) return line;
    line.loop = thread == nullptr ? parts_.loop : thread->loop;
    // The positive numbers are those of waits.
    line.channel = ChannelOf(-static_cast<int>(number));
    line.has_detour = !line.channel->proxy().empty();
    if (uses_batch()) {
      line.stream = std::make_shared<rpc::BatchClient>(
          line.loop, line.channel, parts_.batch,
          number == 0 ? random_ : random_.Fork(std::to_string(number)));
    }
    return line;
  }

  // A store takes only 512 calls at a time on a connection, so waits have connections of their own.
  // Returns the number of one, which has room for as long as the result lives.
  std::shared_ptr<const int> TakeLaneForWait() {
    constexpr int kWaitsInALane = 400;
    MutexLock lock(mutex_);
    for (const std::shared_ptr<const int>& lane : lanes_) {
      if (lane.use_count() <= kWaitsInALane) return lane;
    }
    return lanes_.emplace_back(std::make_shared<const int>(lanes_.size() + 1));
  }

  env::Duration TimeUntil(env::Instant deadline) const {
    return std::max<env::Duration>(deadline - parts_.loop->clock().Now(),
                                   std::chrono::milliseconds(1));
  }

  void CallOnStream(rpc::BatchClient::Command command, env::Instant deadline, rpc::Done done) {
    RpcThreads::Turn turn = TakeTurn();
    const Line line = LineOf(turn.get());
    if (line.stream == nullptr) return std::move(done)(ShutDown());
    if (!watch_->BeginCall()) return std::move(done)(Silent());
    // A tunnel may be one narrow connection, and the proxy watches the store by itself.
    if (line.has_detour) command.may_abandon = false;
    line.stream->Send(command, TimeUntil(deadline),
                      [watch = watch_, turn = std::move(turn),
                       done = std::move(done)](const absl::Status& status) mutable {
                        turn.reset();
                        watch->EndCall(status);
                        std::move(done)(status.ok() ? status : FromBatch(status));
                      });
  }

  void CallIfItFits(UntypedStoreMethod method, const Message& request, Message* response,
                    env::Instant deadline, rpc::Done done) {
    auto limits = std::make_shared<dataset::v1::GetLimitsResponse>();
    CallUnary({"flotilla.dataset.v1.DataSets/GetLimits"}, dataset::v1::GetLimitsRequest(),
              limits.get(), deadline,
              [this, method, &request, response, deadline, limits,
               done = std::move(done)](const absl::Status& answer) mutable {
                absl::Status status =
                    CheckSize(request.ByteSizeLong(), answer, limits->max_write_bytes());
                if (!status.ok()) return std::move(done)(rpc::MarkNotExecuted(std::move(status)));
                CallUnary(method, request, response, deadline, std::move(done));
              });
  }

  void CallUnary(UntypedStoreMethod method, const Message& request, Message* response,
                 env::Instant deadline, rpc::Done done) {
    const bool is_wait = method.kind == UntypedStoreMethod::Kind::kLongWait;
    // A wait is no load for a thread.
    RpcThreads::Turn turn = is_wait ? nullptr : TakeTurn();
    const Line line = LineOf(turn.get());
    if (line.channel == nullptr) return std::move(done)(ShutDown());
    // A wait is silent by design, so it causes probes only when it has failed.
    if (is_wait ? watch_->is_silent() : !watch_->BeginCall()) return std::move(done)(Silent());
    const std::shared_ptr<const int> lane = is_wait ? TakeLaneForWait() : nullptr;
    rpc::EventLoop::UnaryDone on_answer =
        [response, lane, is_wait, watch = watch_, turn = std::move(turn), done = std::move(done)](
            const absl::Status& status, const std::unique_ptr<Message>& answer) mutable {
          turn.reset();
          if (!is_wait || (!status.ok() && watch->BeginCall())) watch->EndCall(status);
          if (!status.ok()) return std::move(done)(FromUnary(status));
          response->GetReflection()->Swap(response, answer.get());
          std::move(done)(absl::OkStatus());
        };
    if (!line.has_detour && IsPieceForAnyReplica(method, request)) {
      const auto call = std::make_shared<rpc::EventLoop::UnaryDone>(std::move(on_answer));
      AbandonWhenSilent(line.loop, watch_, call);
      on_answer = [call](const absl::Status& status, std::unique_ptr<Message> answer) {
        if (*call) std::exchange(*call, nullptr)(status, std::move(answer));
      };
    }
    line.loop->CallUnary(is_wait ? ChannelOf(*lane) : line.channel, method.name, request,
                         std::unique_ptr<Message>(response->New()),
                         {.timeout = TimeUntil(deadline)}, std::move(on_answer));
  }

  const Parts parts_;
  const std::string address_;
  const env::Random random_;
  std::shared_ptr<StoreWatch> watch_;
  std::atomic<uint64_t> ways_version_{0};
  Mutex mutex_;
  bool is_shut_down_ ABSL_GUARDED_BY(mutex_) = false;
  // By the number of their thread.
  std::vector<Line> lines_ ABSL_GUARDED_BY(mutex_);
  std::vector<Line> retired_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<const int>> lanes_ ABSL_GUARDED_BY(mutex_);
};

GrpcStoreConnector::GrpcStoreConnector(rpc::EventLoop* loop, rpc::ChannelPool* pool,
                                       Transport transport, env::Random random,
                                       env::BatchGates* gates, RpcThreads* threads)
    : parts_{loop, pool, threads, transport, {.backoff = {}, .gates = gates}}, random_(random) {}

GrpcStoreConnector::~GrpcStoreConnector() = default;

std::shared_ptr<StoreConnection> GrpcStoreConnector::Connect(const std::string& address) {
  MutexLock lock(mutex_);
  std::shared_ptr<Connection>& connection = connections_[address];
  if (connection != nullptr) return connection;
  connection = std::make_shared<Connection>(parts_, address, random_.Fork(address));
  connection->StartWatch();
  if (is_shut_down_) connection->Shutdown();
  return connection;
}

void GrpcStoreConnector::Shutdown() {
  std::vector<std::shared_ptr<Connection>> connections;
  {
    MutexLock lock(mutex_);
    is_shut_down_ = true;
    for (const auto& [address, connection] : connections_) connections.push_back(connection);
  }
  for (const auto& connection : connections) connection->Shutdown();
}

}  // namespace flotilla::client
