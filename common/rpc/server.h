// A gRPC server on an event loop. Methods are bound by their full names to handlers that know no
// gRPC; what is not bound is answered UNIMPLEMENTED. The health service is always there.
//
//   Server server(options, &loop, &registry);
//   server.Bind({"pdpb.PD/GetStore", auth::kAllRoles}, &ClusterApi::GetStore, &api);
//   server.AddStream({"pdpb.PD/RegionHeartbeat", auth::kStores}, acceptor);
//   RETURN_IF_ERROR(server.Start());
//   ...
//   server.Shutdown(std::chrono::seconds(5));   // then stop the loop
#ifndef FLOTILLA_COMMON_RPC_SERVER_H_
#define FLOTILLA_COMMON_RPC_SERVER_H_

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "common/env/clock.h"
#include "common/metrics/registry.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/rpc/in_flight.h"
#include "common/rpc/method_binder.h"
#include "common/rpc/parsing_cost.h"
#include "common/rpc/stream.h"
#include "common/tls/guard.h"

namespace flotilla::auth {
class Directory;
}  // namespace flotilla::auth

namespace flotilla::http {
class Server;
}  // namespace flotilla::http

namespace flotilla::rpc {

struct ServerOptions {
  // host:port; port 0 takes any free one (tcp::Listen says more).
  std::string listen_address = "127.0.0.1:0";
  // Prefix of the metrics' label `server`, such as "store" or "pd".
  std::string name = "server";
  // Loops that were made from the server's own, and outlive the server. Connections are spread over
  // all loops, but these serve only the methods that are thread-safe.
  std::vector<GrpcEventLoop*> further_loops = {};
  // Access control. Empty: plaintext, and all rights for every client.
  tls::Guard guard = {};
  // The users and revoked certificates; null: there are none. Must outlive the server.
  const auth::Directory* users = nullptr;
  // Largest message that is accepted; a larger one fails its call with RESOURCE_EXHAUSTED.
  size_t max_receive_bytes = 64 << 20;
  // A message that would take this much more memory when parsed fails with RESOURCE_EXHAUSTED.
  size_t max_parsing_bytes = kMinParsingBytes;
  // Connections that may be open at once; more are closed as soon as they are there.
  size_t max_connections = 10'000;
  // Open connections of one client address, so that one faulty client leaves room for the others.
  // 0: three quarters of `max_connections`.
  size_t max_connections_per_address = 0;
  // A new connection that has not become one of HTTP/2 by then is closed.
  env::Duration handshake_timeout = std::chrono::seconds(10);
  // A connection on which nothing came for `keepalive_interval` is pinged; without an answer within
  // `keepalive_timeout` it is closed. Detects clients whose machine stopped silently.
  env::Duration keepalive_interval = std::chrono::seconds(10);
  env::Duration keepalive_timeout = std::chrono::seconds(5);
  // Unary calls that may be under way at once; more are refused with RESOURCE_EXHAUSTED.
  size_t max_unary_calls = 100'000;
  // Bidirectional streams that one caller may have open (FairShares); more are refused likewise.
  size_t max_streams = 10'000;
  // Calls and streams on one connection; more wait at the client. gRPC keeps those that the loop
  // thread has not looked at in a line, in which messages of Raft wait behind the calls of all
  // connections: it must be short.
  int max_concurrent_streams = 512;
  // Calls of one method that the server is ready to take before the loop thread looks again.
  int accepts_per_method = 16;
  // A draining server assumes that its clients are gone once no unary call has arrived for this
  // long. Until then it serves them: calls that arrive after gRPC's shutdown are cancelled, with an
  // outcome unknown to the client.
  env::Duration drain_quiet = std::chrono::milliseconds(50);
  // Leaves out the transport's filters for message size, compression and tracing, which makes a
  // unary call about a sixth cheaper. Only where every client is trusted: `max_receive_bytes` does
  // not hold then, and compressed requests are not understood. Excludes `guard`.
  bool minimal_stack = false;
  // See ChannelOptions::probes_bandwidth.
  bool probes_bandwidth = true;
  // Unary calls slower than this are logged; 0: none.
  env::Duration slow_after{0};
  // Memory for the transport's own buffers; near it connections are refused and reads wait.
  size_t transport_memory_bytes = size_t{1} << 30;
};

class Server final : public MethodBinder {
 public:
  // The loop serves this server only. `loop` and `registry` must outlive the server.
  Server(ServerOptions options, GrpcEventLoop* loop, metrics::Registry* registry);
  // REQUIRES: never started, or shut down.
  ~Server() override;
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // All methods are bound before Start. That there is such a method, with these messages, is
  // checked against the descriptors.
  void AddUnary(const Method& method, std::unique_ptr<UnaryHandler> handler) override;
  void AddStream(const Method& method, StreamAcceptor acceptor) override;

  // Connections at the server's port that speak HTTP/1 go to `http`, which must outlive the server.
  // Before Start.
  void ShareWith(http::Server* http);

  // Unavailable when the address cannot be listened on, InvalidArgument when it is not host:port.
  absl::Status Start();
  // The port that is listened on. REQUIRES: started.
  int port() const;

  // What health checks of the whole server (service "") answer; serving from Start on.
  void SetServing(bool serving);

  // Asked on the loop thread every 50 ms while the server goes down, never after Shutdown: true
  // while other processes need this one to answer requests (it leads a group, for example), and it
  // needs their messages to answer requests that still arrive.
  using HasPart = absl::AnyInvocable<bool()>;

  // Reports NOT_SERVING, ends each stream once nothing is outstanding on it and it was briefly
  // idle, or a quarter of `grace` is over (those that answer no requests when no request waits any
  // more and `has_part` is false, or three quarters are over), stops listening, and cancels what is
  // still running after `grace`. Blocks; idempotent. REQUIRES: not on the loop thread.
  void Shutdown(env::Duration grace, HasPart has_part = nullptr);

 private:
  class Impl;
  GrpcEventLoop* const loop_;
  std::shared_ptr<Impl> impl_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_SERVER_H_
