// Decides by its headers whether a request may be served (docs/operating/web.md), and lets the page
// log in.
//
// A login keeps no state on the server: the browser holds the token in a cookie that scripts cannot
// read, and each request is checked against the token file. A token that is not in it may be that
// of a user of the cluster.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_WEB_ACCESS_H_
#define FLOTILLA_CLIENT_WEB_ACCESS_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/web/call.h"
#include "client/web/router.h"
#include "client/web/token_watcher.h"
#include "common/base/mutex.h"
#include "common/env/log_window.h"
#include "common/http/host_names.h"
#include "common/http/origins.h"
#include "common/tls/identity.h"

namespace flotilla::web {

// The user name and the password of HTTP Basic. Both are empty if the request has none.
std::pair<std::string, std::string> BasicCredentialsOf(const http::Message& request);

class Access {
 public:
  // Null `tokens`: every client has the role admin. Null `identity`: plaintext. All must outlive
  // it. `hosts` and `origins`: see allowed_hosts and allowed_origins of WebOptions.
  Access(const TokenWatcher* tokens, const tls::Identity* identity, std::vector<std::string> hosts,
         const std::vector<std::string>& origins, const Services& services);

  // Against DNS rebinding. PermissionDenied.
  absl::Status CheckHost(const http::Message& request, const std::string& peer);
  // Refuses what a browser sends for a page of an origin that is not listed, and callers without
  // the role. Unauthenticated or PermissionDenied.
  absl::StatusOr<Login> Authorize(const http::Message& request, const std::string& peer,
                                  const Route& route);

  const http::Origins& origins() const { return origins_; }

  // GET, POST and DELETE /api/session.
  void AddRoutes(Router& router);

 private:
  // Refusals for one reason.
  struct Refusals {
    metrics::Counter* total;
    // Guarded by `mutex_`.
    env::LogWindow window = {};
  };

  bool IsOwnHost(const http::Message& request);
  absl::StatusOr<Login> Authenticate(std::string_view token, const std::string& peer);
  absl::Status Refuse(Refusals& refusals, const std::string& peer, absl::Status status);
  void LogIn(Call& call);
  std::string DescribeSession(const Login& login) const;
  // An empty `token` removes them.
  void SetCookies(const http::Message& request, std::string_view token,
                  http::Response& response) const;

  const TokenWatcher* const tokens_;
  const tls::Identity* const identity_;
  const std::vector<std::string> hosts_;
  const http::Origins origins_;
  const env::Clock* const clock_;
  const auth::Directory* const users_;
  // An administrator if the server has no token file.
  const Login without_token_;
  Mutex mutex_;
  // With the names of `certificate_`.
  http::HostNames host_names_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const tls::Material> certificate_ ABSL_GUARDED_BY(mutex_);
  Refusals bad_hosts_;
  Refusals bad_origins_;
  Refusals bad_tokens_;
  Refusals bad_roles_;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_ACCESS_H_
