// Combines the parts: methods on one gRPC service, its settings, and the shutdown.

#include "common/rpc/server.h"

#include <fmt/format.h>
#include <google/protobuf/descriptor.h>
#include <grpcpp/resource_quota.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

#include "common/auth/directory.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/http/server.h"
#include "common/rpc/grpc_status.h"
#include "common/rpc/health.h"
#include "common/rpc/new_connections.h"
#include "common/rpc/plaintext_refusal.h"
#include "common/rpc/server_stream.h"
#include "common/rpc/tls_credentials.h"
#include "common/rpc/unary_call.h"
#include "common/tcp/connection_acceptor.h"
#include "common/tcp/listen_socket.h"
#include "grpc/health.pb.h"

namespace flotilla::rpc {
namespace {

// Interval at which a draining server checks whether its clients have disconnected.
constexpr env::Duration kQuietInterval = std::chrono::milliseconds(50);
// Interval at which the permissions of open streams are checked again.
constexpr env::Duration kCallerInterval = std::chrono::seconds(1);
// Time for handlers to answer their calls after everything was cancelled.
constexpr env::Duration kAnswerGrace = std::chrono::seconds(2);

// The descriptor of "package.Service/Method". A name that no .proto has is a typo; one that is not
// linked belongs to a .proto none of whose messages this program refers to.
const google::protobuf::MethodDescriptor& Describe(std::string_view method) {
  std::string name(method);
  std::replace(name.begin(), name.end(), '/', '.');
  const auto* const pool = google::protobuf::DescriptorPool::generated_pool();
  const auto* descriptor = pool->FindMethodByName(name);
  // What pd_extra.proto and tikv_extra.proto in proto/tikv describe apart.
  for (const char* const package : {"pdextra", "tikvextra"}) {
    if (descriptor != nullptr) break;
    descriptor =
        pool->FindMethodByName(package + name.substr(std::min(name.find('.'), name.size())));
  }
  CHECK(descriptor != nullptr) << name << " is not a method of any .proto that is linked";
  return *descriptor;
}

// Long-lived clients ping idle connections (what a server must bear is part of the public
// protocol): some every 10 s, also without a call, and a server that complains loses them.
void SetKeepalive(const ServerOptions& options, grpc::ServerBuilder* builder) {
  builder->AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);
  builder->AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  builder->AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 5000);
  builder->AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, env::Millis(options.keepalive_interval));
  builder->AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS,
                              env::Millis(options.keepalive_timeout));
  builder->AddChannelArgument(kPingTimeoutArgument, env::Millis(options.keepalive_timeout));
  builder->AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
}

tcp::ConnectionAcceptorOptions AcceptorOptions(const ServerOptions& options) {
  tcp::ConnectionAcceptorOptions result;
  result.name = options.name;
  result.max_connections = options.max_connections;
  result.max_per_address = options.max_connections_per_address;
  if (result.max_per_address == 0) result.max_per_address = (options.max_connections * 3 + 3) / 4;
  result.unacknowledged_timeout = options.keepalive_timeout;
  return result;
}

}  // namespace

class Server::Impl final : public std::enable_shared_from_this<Server::Impl> {
 public:
  Impl(ServerOptions options, GrpcEventLoop* loop, metrics::Registry* registry)
      : core_(std::move(options), registry),
        loop_(loop),
        acceptor_(AcceptorOptions(core_.options), &loop->clock(), registry) {
    loops_.emplace_back(&core_, loop);
    for (GrpcEventLoop* further : core_.options.further_loops) loops_.emplace_back(&core_, further);
    for (Loop& on : loops_) {
      on.caller_check.OnStale([this](const std::string& peer) { acceptor_.EndSoon(peer); },
                              &new_connections_);
    }
  }

  void AddUnary(const Method& method, std::unique_ptr<UnaryHandler> handler);
  void AddStream(const Method& method, const StreamAcceptor& acceptor);
  void ShareWith(http::Server* http) { http_ = http; }
  absl::Status Start();
  // False when handlers still hold calls.
  bool Shutdown(env::Duration grace, Server::HasPart has_part);

  int port() const { return acceptor_.port(); }
  bool running() const { return grpc_server_ != nullptr; }
  void KeepForEver() { self_ = shared_from_this(); }
  HealthService* health() { return &health_; }

 private:
  // Its methods belong to its thread.
  struct Loop : ServerLoop {
    using ServerLoop::ServerLoop;
    std::vector<std::unique_ptr<UnaryMethod>> unary_methods;
    std::vector<std::unique_ptr<StreamMethod>> stream_methods;
  };

  // One way into gRPC's server.
  struct Entrance {
    void Open(grpc::ServerBuilder& builder, std::shared_ptr<grpc::ServerCredentials> with) {
      credentials = std::move(with);
      connections = builder.experimental().AddExternalConnectionAcceptor(
          grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD, credentials);
    }

    std::shared_ptr<grpc::ServerCredentials> credentials;
    std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> connections;
  };

  void SetLimits(grpc::ServerBuilder* builder) const;
  void TakeConnections();
  void OfferCalls(Loop& on);
  void RecheckCallers(Loop& on);
  void BeginDrain(env::Duration grace);
  // True while this process may have to answer more than it was asked so far.
  bool HasPart();
  void DrainTick();
  // Those that answer requests, or the others.
  void EndQuietStreams(bool of_requests);
  // Probably no unary call will arrive any more, or the time to wait for that is over.
  bool ClientsAreGone() const;

  ServerCore core_;
  // The first of `loops_`. It drains the server.
  GrpcEventLoop* const loop_;
  HealthService health_;
  NewConnections new_connections_;
  std::deque<Loop> loops_;
  Entrance usual_;
  // For a cluster with tokens: it demands no certificate.
  Entrance for_tokens_;
  std::unique_ptr<grpc::Server> grpc_server_;
  // Hands connections over to gRPC's, which must not get any before it runs or after.
  tcp::ConnectionAcceptor acceptor_;
  http::Server* http_ = nullptr;
  PlaintextRefusal plaintext_refusal_;
  std::shared_ptr<Impl> self_;
  // Loop thread only. From the first on a draining server waits for no client to fall silent, from
  // the second on for no request's answer.
  env::Instant impatient_at_{};
  env::Instant hurry_at_{};
  // Streams and calls have ended, or the time for it is over.
  Mutex mutex_;
  CondVar drained_;
  bool all_ended_ ABSL_GUARDED_BY(mutex_) = false;
  Server::HasPart has_part_ ABSL_GUARDED_BY(mutex_);
};

void Server::Impl::AddUnary(const Method& method, std::unique_ptr<UnaryHandler> handler) {
  CHECK(!running());
  const auto& descriptor = Describe(method.name);
  CHECK(!descriptor.client_streaming() && !descriptor.server_streaming()) << method.name;
  CHECK(handler->NewRequest()->GetDescriptor() == descriptor.input_type()) << method.name;
  CHECK(handler->NewResponse()->GetDescriptor() == descriptor.output_type()) << method.name;
  health_.AddService(std::string(descriptor.service()->full_name()));
  const int index = core_.service.Add(method.name, DynamicService::Kind::kUnary);
  const std::shared_ptr<UnaryHandler> shared = std::move(handler);
  for (Loop& on : loops_) {
    if (on.loop != loop_ && !method.is_thread_safe) continue;
    on.unary_methods.push_back(std::make_unique<UnaryMethod>(method, index, shared, &on));
  }
}

void Server::Impl::AddStream(const Method& method, const StreamAcceptor& acceptor) {
  CHECK(!running());
  const auto& descriptor = Describe(method.name);
  CHECK(descriptor.client_streaming() || descriptor.server_streaming()) << method.name;
  health_.AddService(std::string(descriptor.service()->full_name()));
  const int index = core_.service.Add(method.name, DynamicService::Kind::kStream);
  for (Loop& on : loops_) {
    if (on.loop != loop_ && !method.is_thread_safe) continue;
    on.stream_methods.push_back(std::make_unique<StreamMethod>(method, index, acceptor, &on));
  }
}

void Server::Impl::SetLimits(grpc::ServerBuilder* builder) const {
  const ServerOptions& options = core_.options;
  builder->SetMaxReceiveMessageSize(static_cast<int>(options.max_receive_bytes));
  builder->SetMaxSendMessageSize(-1);
  builder->AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, options.max_concurrent_streams);
  builder->AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS,
                              env::Millis(options.handshake_timeout));
  builder->AddChannelArgument(GRPC_ARG_ENABLE_CHANNELZ, 0);
  builder->AddChannelArgument(GRPC_ARG_HTTP2_BDP_PROBE, options.probes_bandwidth ? 1 : 0);
  if (options.users != nullptr) {
    // By default gRPC takes this much for all headers of a call.
    constexpr size_t kOtherHeaderBytes = 8 << 10;
    builder->AddChannelArgument(GRPC_ARG_MAX_METADATA_SIZE,
                                static_cast<int>(tls::kMaxTokenBytes + kOtherHeaderBytes));
  }
  grpc::ResourceQuota quota(options.name);
  quota.Resize(options.transport_memory_bytes);
  builder->SetResourceQuota(quota);
}

absl::Status Server::Impl::Start() {
  const tls::Guard& guard = core_.options.guard;
  CHECK(guard.identity == nullptr || !core_.options.minimal_stack);
  RETURN_IF_ERROR(guard.status());
  RETURN_IF_ERROR(acceptor_.Listen(core_.options.listen_address));
  guard.WarnIfOpen(core_.options.listen_address);
  std::unique_ptr<grpc::ServerBuilder> builder = loop_->TakeServerBuilder();
  SetKeepalive(core_.options, builder.get());
  SetLimits(builder.get());
  if (core_.options.minimal_stack) builder->AddChannelArgument(GRPC_ARG_MINIMAL_STACK, 1);
  usual_.Open(*builder, guard.identity == nullptr ? grpc::InsecureServerCredentials()
                                                  : ToServerCredentials(guard.identity));
  if (guard.identity != nullptr && core_.options.users != nullptr) {
    for_tokens_.Open(*builder, ToServerCredentials(guard.identity, /*needs_certificate=*/false));
  }
  builder->RegisterService(&core_.service);
  grpc_server_ = builder->BuildAndStart();
  if (grpc_server_ == nullptr) {
    return absl::InternalError(ToAbsl(fmt::format(
        "cannot serve at {}: gRPC could not start the server", core_.options.listen_address)));
  }
  for (Loop& on : loops_) on.loop->Post([self = shared_from_this(), &on] { self->OfferCalls(on); });
  TakeConnections();
  health_.SetServing(true);
  return absl::OkStatus();
}

void Server::Impl::TakeConnections() {
  const auto serve = [this](int fd) {
    grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters connection;
    connection.fd = fd;
    // Later releases of gRPC insist on a listener, which they only show to custom handshakers.
    connection.listener_fd = fd;
    if (const auth::Directory* const users = core_.options.users) {
      new_connections_.Add(tcp::PeerOf(fd), users->version());
    }
    const bool admits_tokens =
        for_tokens_.connections != nullptr && core_.options.users->state()->head().admits_tokens();
    (admits_tokens ? for_tokens_ : usual_).connections->HandleNewConnection(&connection);
  };
  const bool has_tls = core_.options.guard.identity != nullptr;
  if (http_ == nullptr && !has_tls) return acceptor_.Start(serve);
  const auto sort = [this, serve](tcp::ConnectionSorter::Kind kind, int fd,
                                  tcp::ConnectionSorter::OnHttp2 on_http2) {
    if (kind == tcp::ConnectionSorter::Kind::kPlaintextGrpc) return plaintext_refusal_.Serve(fd);
    const bool is_http = kind == tcp::ConnectionSorter::Kind::kHttp && http_ != nullptr;
    return is_http ? http_->Serve(fd, std::move(on_http2)) : serve(fd);
  };
  acceptor_.Start(std::make_unique<tcp::ConnectionSorter>(has_tls, core_.options.handshake_timeout,
                                                          &loop_->clock(), sort));
}

void Server::Impl::OfferCalls(Loop& on) {
  for (const auto& method : on.unary_methods) {
    for (int i = 0; i < core_.options.accepts_per_method; ++i) method->AcceptOne();
  }
  for (const auto& method : on.stream_methods) method->AcceptOne();
  if (on.caller_check.is_needed()) RecheckCallers(on);
}

void Server::Impl::RecheckCallers(Loop& on) {
  for (const auto& method : on.stream_methods) {
    // A stream that ends stays in the set until its operations have come back.
    for (const auto& [stream, slot] : method->open()) stream->RecheckCaller();
  }
  // When the loop stops it runs the timers at once.
  if (on.loop->stopping()) return;
  on.loop->RunAfter(kCallerInterval, [weak = weak_from_this(), &on] {
    if (const std::shared_ptr<Impl> self = weak.lock()) self->RecheckCallers(on);
  });
}

void Server::Impl::BeginDrain(env::Duration grace) {
  core_.draining = Draining::kRequests;
  const env::Instant now = loop_->clock().Now();
  impatient_at_ = now + grace / 4;
  hurry_at_ = now + grace * 3 / 4;
  DrainTick();
}

bool Server::Impl::ClientsAreGone() const {
  const env::Instant now = loop_->clock().Now();
  return now >= impatient_at_ || now - core_.last_unary_call.load() >= core_.options.drain_quiet;
}

void Server::Impl::EndQuietStreams(bool of_requests) {
  for (Loop& on : loops_) {
    on.loop->Post([self = shared_from_this(), &on, of_requests] {
      for (const auto& method : on.stream_methods) {
        // Ending takes a stream out of the set later, when its operations have come back.
        for (const auto& [stream, slot] : method->open()) {
          if (stream->AnswersRequests() == of_requests) stream->EndIfQuiet();
        }
      }
    });
  }
}

bool Server::Impl::HasPart() {
  MutexLock lock(mutex_);
  return !all_ended_ && has_part_ && has_part_();
}

void Server::Impl::DrainTick() {
  // What a request waits for may come on another stream: the new leader of a region reports to the
  // old one, on a Raft stream, that a write is committed. So those are closed last.
  const env::Instant now = loop_->clock().Now();
  if (now >= impatient_at_) core_.refuses_requests = true;
  const bool has_part = HasPart();
  const bool all_answered =
      core_.unary_calls == 0 && ClientsAreGone() && core_.request_streams == 0 && !has_part;
  EndQuietStreams(/*of_requests=*/true);
  if (all_answered || now >= hurry_at_) {
    core_.draining = Draining::kAll;
    EndQuietStreams(/*of_requests=*/false);
  } else if (has_part || core_.unary_calls > 0) {
    // The others' streams may have ended before it was given this.
    core_.draining = Draining::kRequests;
  }
  MutexLock lock(mutex_);
  if (core_.draining == Draining::kAll && core_.stream_count == 0 && ClientsAreGone()) {
    all_ended_ = true;
    drained_.NotifyAll();
  } else if (!all_ended_) {
    // The server may be gone by then, its time for draining being over.
    loop_->RunAfter(kQuietInterval, [weak = weak_from_this()] {
      if (const std::shared_ptr<Impl> self = weak.lock()) self->DrainTick();
    });
  }
}

bool Server::Impl::Shutdown(env::Duration grace, Server::HasPart has_part) {
  CHECK(!loop_->InLoopThread());
  {
    MutexLock lock(mutex_);
    has_part_ = std::move(has_part);
  }
  health_.SetServing(false);
  const env::Clock& clock = loop_->clock();
  const env::Instant deadline = clock.Now() + grace;
  loop_->Post([self = shared_from_this(), grace] { self->BeginDrain(grace); });
  {
    MutexLock lock(mutex_);
    while (!all_ended_ && clock.Now() < deadline) {
      drained_.WaitFor(mutex_, deadline - clock.Now());
    }
    all_ended_ = true;
  }
  const env::Duration left = std::max(deadline - clock.Now(), env::Duration(0));
  // At once before gRPC's shutdown, which tells clients to go elsewhere: it would never close a
  // connection that it is given later.
  acceptor_.Stop();
  grpc_server_->Shutdown(
      gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_nanos(left.count(), GPR_TIMESPAN)));
  return core_.live_calls.WaitForNone(kAnswerGrace);
}

Server::Server(ServerOptions options, GrpcEventLoop* loop, metrics::Registry* registry)
    : loop_(loop), impl_(std::make_shared<Impl>(std::move(options), loop, registry)) {}

Server::~Server() { CHECK(impl_ == nullptr || !impl_->running()) << "Shutdown was not called"; }

void Server::AddUnary(const Method& method, std::unique_ptr<UnaryHandler> handler) {
  impl_->AddUnary(method, OnBound(method, std::move(handler)));
}

void Server::AddStream(const Method& method, StreamAcceptor acceptor) {
  impl_->AddStream(method, OnBound(method, std::move(acceptor)));
}

void Server::ShareWith(http::Server* http) { impl_->ShareWith(http); }

absl::Status Server::Start() {
  constexpr auth::Callers kProbes = auth::kAnybody | auth::kUsers;
  Bind({"grpc.health.v1.Health/Check", kProbes}, &HealthService::Check, impl_->health());
  AddStream({"grpc.health.v1.Health/Watch", kProbes},
            std::bind_front(&HealthService::Watch, impl_->health()));
  return impl_->Start();
}

int Server::port() const { return impl_->port(); }

void Server::SetServing(bool serving) { impl_->health()->SetServing(serving); }

void Server::Shutdown(env::Duration grace, HasPart has_part) {
  if (impl_ == nullptr || !impl_->running()) return;
  if (!impl_->Shutdown(grace, std::move(has_part))) {
    // The holder of such a call may still answer it, so what it points to must stay for ever.
    LOG_ERROR("RPC server: calls were not answered within {} s of being cancelled",
              std::chrono::duration_cast<std::chrono::seconds>(kAnswerGrace).count());
    impl_->KeepForEver();
  }
  // gRPC's own last requests are still on the queue.
  loop_->KeepUntilStopped(std::move(impl_));
}

}  // namespace flotilla::rpc
