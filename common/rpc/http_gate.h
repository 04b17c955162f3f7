// Whether an HTTP request may be served at all: decided by its headers, before its body is read.
// Internal to common/rpc.
//
// With TLS the certificate must have a role for it. Without TLS every machine on the network may
// send requests, but a web page must not through its reader's browser:
// - its domain may stand for our address (DNS rebinding), which the browser then takes for its own
//   server. So Host must name us (host_names.h).
// - it may send forms to any server. So what changes something must not come from another Origin.
//
// Thread: the HTTP loop's.
#ifndef FLOTILLA_COMMON_RPC_HTTP_GATE_H_
#define FLOTILLA_COMMON_RPC_HTTP_GATE_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/rpc/host_names.h"
#include "common/rpc/http_connection.h"
#include "common/tls/guard.h"

namespace flotilla::rpc {

class HttpGate {
 public:
  // `host_names`: see HttpServerOptions.
  HttpGate(tls::Guard guard, const std::vector<std::string>& host_names);

  // Why the request is refused, which is logged; nothing: it is allowed.
  std::optional<HttpError> Check(const HttpConnection& connection, const HttpMessage& request);

 private:
  std::optional<HttpError> CheckRole(const HttpConnection& connection, const HttpMessage& request,
                                     bool changes) const;
  std::optional<HttpError> CheckHost(const HttpMessage& request) const;

  const tls::Guard guard_;
  const env::SystemClock clock_;
  const HostNames host_names_;
  env::LogWindow refusals_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_HTTP_GATE_H_
