// Whether an HTTP request may be served at all: decided by its headers, before its body is read.
// Internal to common/http.
//
// With TLS the certificate must have a role for it. Without TLS every machine on the network may
// send requests, but a web page must not through its reader's browser:
// - its domain may stand for our address (DNS rebinding), which the browser then takes for its own
//   server. So Host must name us (host_names.h).
// - it may send forms to any server. So what changes something must not come from another Origin
//   (origins.h).
//
// Thread: the HTTP loop's.
#ifndef FLOTILLA_COMMON_HTTP_GATE_H_
#define FLOTILLA_COMMON_HTTP_GATE_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "common/auth/caller.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/http/connection.h"
#include "common/http/host_names.h"
#include "common/tls/guard.h"

namespace flotilla::http {

class Gate {
 public:
  // See ServerOptions.
  Gate(tls::Guard guard, const auth::Directory* users, const std::vector<std::string>& host_names);

  // Why the request is refused, which is logged; nothing: it is allowed.
  std::optional<Error> Check(const Connection& connection, const Message& request);

 private:
  std::optional<Error> CheckRole(const Connection& connection, const Message& request,
                                 bool changes) const;
  std::optional<Error> CheckHost(const Message& request);

  const tls::Guard guard_;
  const auth::Directory* const users_;
  const env::SystemClock clock_;
  HostNames host_names_;
  env::LogWindow refusals_;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_GATE_H_
