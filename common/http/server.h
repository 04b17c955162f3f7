// An HTTP server. It serves routes for metrics, status and administration, or else a service with
// deferred and streamed responses (exchange.h).
//
// Routes are added before Start. Handlers run on the server's own few threads, may block for a
// short while, and must be thread-safe. /health, /ready and /ping have a thread of their own.
//
// Without TLS, a web page opened in a browser on this machine or in its network must neither read
// nor change anything here: see gate.h.
#ifndef FLOTILLA_COMMON_HTTP_SERVER_H_
#define FLOTILLA_COMMON_HTTP_SERVER_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "common/env/clock.h"
#include "common/env/wake_gate.h"
#include "common/http/url.h"
#include "common/metrics/registry.h"
#include "common/tls/guard.h"

namespace flotilla::auth {
class Directory;
}  // namespace flotilla::auth

namespace flotilla::http {

class Service;

struct Request {
  // Path and query as they were sent.
  std::string target;
  // The decoded parameters of the route's pattern, in their order.
  std::vector<std::string> captures;
  Parameters query;
  std::string body;
  // For logs: the address and port, after the name of the certificate if there is one.
  std::string caller;
};

struct Response {
  int status = 200;
  std::string body;
  std::string content_type = "application/json";
  // Further ones.
  std::vector<std::pair<std::string, std::string>> headers = {};
};

using Handler = std::function<Response(const Request&)>;

struct ServerOptions {
  // host:port; port 0 takes any free one (tcp::Listen says more). Empty: the server has no port of
  // its own, only connections that others bring.
  std::string listen_address = "127.0.0.1:0";
  // Requests that are served at the same time.
  int threads = 4;
  // How long a connection stays open between two requests.
  int keep_alive_seconds = 75;
  // Whole requests that wait for a thread; more are answered 503.
  size_t max_waiting_requests = 64;
  size_t max_body_bytes = 1 << 20;
  // Access control. Empty: plaintext, and all rights for every client.
  tls::Guard guard = {};
  // The users and revoked certificates; null: there are none. Must outlive the server.
  const auth::Directory* users = nullptr;
  // The metrics' label `server`.
  std::string name = "http";
  // Must outlive the server. Null: no metrics.
  metrics::Registry* registry = nullptr;
  // Names by which clients reach this server, besides those that gate.h allows by itself:
  // hosts, or addresses whose hosts count.
  std::vector<std::string> host_names = {};
  // For a handshake, and again for a whole request.
  env::Duration request_timeout = std::chrono::seconds(10);
  // Beyond this limit, inactive connections are closed to make room for new ones.
  size_t max_connections = 512;
  // Memory for requests, and for responses that wait for their clients.
  size_t max_request_bytes = 16 << 20;
  size_t max_unsent_bytes = 64 << 20;
  // Path and query count together.
  size_t max_target_bytes = 8000;
  // Admits and serves all requests, so that routes, threads, max_body_bytes, guard and host_names
  // are unused. Must outlive the server.
  Service* service = nullptr;
  // With a service: the certificate of the listener. Null: plaintext.
  std::shared_ptr<const tls::Identity> identity = nullptr;
  // With a service: the threads among which the connections are divided. The limits above hold for
  // all of them together.
  size_t loops = 1;
  // With a service that relays requests to stores: a loop holds `requests` during each round of
  // its sockets. Must outlive the server and its exchanges.
  env::BatchGates* gates = nullptr;
};

class Server {
 public:
  explicit Server(const ServerOptions& options);
  // Stops first.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // `pattern` (router.h) is matched against the decoded path.
  void Add(std::string method, std::string_view pattern, Handler handler);
  void Get(std::string_view pattern, Handler handler) { Add("GET", pattern, std::move(handler)); }
  // GET /metrics in Prometheus' text format. `registry` must outlive the server.
  void AddMetrics(const metrics::Registry* registry);

  // Unavailable when the address cannot be listened on, InvalidArgument when it is not host:port.
  absl::Status Start();
  // REQUIRES: started, with a port of its own.
  int port() const;
  // Serves a connection that was accepted elsewhere, such as at a port that is shared with gRPC,
  // and closes it in the end. Thread-safe; before Start connections wait. `on_http2`, unless it is
  // null: called if the client speaks HTTP/2, which is refused.
  void Serve(int socket, std::function<void(env::Instant now)> on_http2 = nullptr);
  // Returns when no handler runs any more. Idempotent.
  void Stop();

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

// The log level of the running process. GET returns it; PUT and POST set it, to a body such as:
// debug, "debug", {"log_level":"debug"}.
void AddLogLevelRoute(Server& server, const std::string& path);

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_SERVER_H_
