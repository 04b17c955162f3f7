// The server of `flotilla web`: listener, access control, worker pools, the page's files, login and
// health routes. Other folders add their routes before Start. See docs/operating/web.md.
//
//   WebServer server(options, open_session);
//   AddDataRoutes(server.router(), server.services());
//   RETURN_IF_ERROR(server.Start());
#ifndef FLOTILLA_CLIENT_WEB_WEB_SERVER_H_
#define FLOTILLA_CLIENT_WEB_WEB_SERVER_H_

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/sdk/session.h"
#include "client/web/call.h"
#include "client/web/router.h"
#include "flotilla/client/options.h"

namespace flotilla::web {

inline constexpr int kDefaultPort = 8379;

struct WebOptions {
  // host, host:port or :port. Port 0 takes any free one.
  std::string listen = "127.0.0.1";
  // The token file. Empty: no login, and every client has the role admin.
  std::string tokens;
  // PEM files of the listener; both or none.
  std::string https_cert;
  std::string https_key;
  // Names by which browsers reach the server, besides addresses, private names and those of the
  // certificate.
  std::vector<std::string> allowed_hosts;
  // Origins whose pages may use the API (CORS), such as https://app.example.com.
  std::vector<std::string> allowed_origins;
  // Allows an address other than loopback without TLS or without tokens.
  bool insecure = false;
  client::ClientOptions client;

  // The cores that the server may keep busy; 0: those of the machine or its control group. Half as
  // many threads serve HTTP, and the client of a keyspace may have as many.
  int cpu_budget = 0;

  size_t max_connections = 2048;
  size_t max_streams = 1280;
  size_t max_keyspaces = 32;
  // Limits the total size of large bodies being served. It must cover a route's largest body.
  size_t max_served_body_bytes = 48 << 20;
  int workers = 8;
  size_t max_waiting_for_worker = 64;
  int transfer_workers = 8;
  // How often PD is asked whether it is available and the open keyspaces still exist.
  env::Duration poll_interval = std::chrono::seconds(1);
};

class WebServer {
 public:
  WebServer(WebOptions options, client::SessionFactory open_session);
  // Stops first.
  ~WebServer();
  WebServer(const WebServer&) = delete;
  WebServer& operator=(const WebServer&) = delete;

  Router& router();
  const Services& services() const;

  // Does not wait for the cluster. InvalidArgument: the options or their files are invalid.
  // Unavailable: the address cannot be listened on.
  absl::Status Start();
  // REQUIRES: started.
  int port() const;
  // Such as "http://127.0.0.1:8379/". REQUIRES: started.
  std::string url() const;
  // Ends streams, and gives other requests a second to finish. Idempotent.
  void Stop();

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_WEB_SERVER_H_
