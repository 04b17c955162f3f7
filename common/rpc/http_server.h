// An HTTP server. It serves routes for metrics, status and administration, or else a service with
// deferred and streamed responses (http_exchange.h).
//
// Routes are added before Start. Handlers run on the server's own few threads, may block for a
// short while, and must be thread-safe. /health, /ready and /ping have a thread of their own.
//
// Without TLS, a web page opened in a browser on this machine or in its network must neither read
// nor change anything here: see http_gate.h.
#ifndef FLOTILLA_COMMON_RPC_HTTP_SERVER_H_
#define FLOTILLA_COMMON_RPC_HTTP_SERVER_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "common/env/clock.h"
#include "common/env/wake_gate.h"
#include "common/metrics/registry.h"
#include "common/tls/guard.h"

namespace flotilla::rpc {

class HttpService;

struct HttpRequest {
  std::string path;
  // Path and query as they were sent.
  std::string target;
  // What the groups of the route's pattern matched.
  std::vector<std::string> captures;
  // The first value of each parameter of the query.
  std::map<std::string, std::string> query;
  std::string body;
  // For logs: the address and port, after the name of the certificate if there is one.
  std::string caller;
};

struct HttpResponse {
  int status = 200;
  std::string body;
  std::string content_type = "application/json";
  // Further ones.
  std::vector<std::pair<std::string, std::string>> headers = {};
};

using HttpHandler = std::function<HttpResponse(const HttpRequest&)>;

struct HttpServerOptions {
  // host:port; port 0 takes any free one (rpc::Listen says more). Empty: the server has no port of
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
  // The metrics' label `server`.
  std::string name = "http";
  // Must outlive the server. Null: no metrics.
  metrics::Registry* registry = nullptr;
  // Names by which clients reach this server, besides those that http_gate.h allows by itself:
  // hosts, or addresses whose hosts count.
  std::vector<std::string> host_names = {};
  // For a handshake, and again for a whole request.
  env::Duration request_timeout = std::chrono::seconds(10);
  // Beyond this limit, inactive connections are closed to make room for new ones.
  size_t max_connections = 512;
  // Memory for requests, and for responses that wait for their clients.
  size_t max_request_bytes = 16 << 20;
  size_t max_unsent_bytes = 64 << 20;
  // Of path and query.
  size_t max_target_bytes = 8000;
  // Admits and serves all requests, so that routes, threads, max_body_bytes, guard and host_names
  // are unused. Must outlive the server.
  HttpService* service = nullptr;
  // With a service: the certificate of the listener. Null: plaintext.
  std::shared_ptr<const tls::Identity> identity = nullptr;
  // With a service that relays requests to stores: the loop holds `requests` during each round of
  // its sockets. Must outlive the server and its exchanges.
  env::BatchGates* gates = nullptr;
};

class HttpServer {
 public:
  explicit HttpServer(const HttpServerOptions& options);
  // Stops first.
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // `pattern`: a regular expression that must match the whole path.
  void Get(const std::string& pattern, HttpHandler handler);
  void Post(const std::string& pattern, HttpHandler handler);
  void Put(const std::string& pattern, HttpHandler handler);
  void Patch(const std::string& pattern, HttpHandler handler);
  void Delete(const std::string& pattern, HttpHandler handler);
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
void AddLogLevelRoute(HttpServer& server, const std::string& path);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_HTTP_SERVER_H_
