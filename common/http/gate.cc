#include "common/http/gate.h"

#include <fmt/format.h>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/http/compression.h"
#include "common/http/origins.h"
#include "common/http/url.h"
#include "common/tls/access.h"

namespace flotilla::http {

Gate::Gate(tls::Guard guard, const auth::Directory* users,
           const std::vector<std::string>& host_names)
    : guard_(std::move(guard)), users_(users), host_names_(host_names) {}

std::optional<Error> Gate::Check(const Connection& connection, const Message& request) {
  if (request.IsServerCheck()) return std::nullopt;
  if (CodingOf(request) != BodyCoding::kIdentity) {
    return Error{415, "compressed bodies are not supported"};
  }
  const bool changes =
      request.method != "GET" && request.method != "HEAD" && request.method != "OPTIONS";
  std::optional<Error> refusal =
      guard_.access == nullptr ? CheckHost(request) : CheckRole(connection, request, changes);
  if (!refusal.has_value() && changes && !OriginMatchesHost(request)) {
    refusal = {403, "web pages of other sites (header Origin) may not change anything here"};
  }
  if (!refusal.has_value()) return std::nullopt;
  if (const std::optional<size_t> count = refusals_.OnEvent(clock_.Now())) {
    LOG_WARN("HTTP request from {} refused: {} ({} refused since the last such line)",
             connection.peer(), refusal->message, *count);
  }
  return refusal;
}

std::optional<Error> Gate::CheckRole(const Connection& connection, const Message& request,
                                     bool changes) const {
  // Routes are matched against the decoded path.
  const tls::Roles visitors = tls::AccessPolicy::VisitorsOf(
      PercentDecode(request.RawPath(), /*plus_is_space=*/false), changes);
  if (visitors.Meets(tls::Role::kAnybody)) return std::nullopt;
  const tls::PeerCertificate* const certificate = connection.certificate().get();
  auth::Credentials credentials;
  if (certificate != nullptr) {
    // It was good when the connection was made.
    const absl::Status health =
        certificate->Check(tls::PeerCertificate::End::kClient, guard_.identity->Current()->ca,
                           clock_.WallMillis() / 1000);
    if (!health.ok()) {
      return Error{401, fmt::format("the certificate of this connection is not accepted any more "
                                    "({}): connect again with a valid one",
                                    FromAbsl(health.message()))};
    }
    credentials = {certificate->names(), certificate->serial(),
                   guard_.access->RolesOf(certificate->names())};
  }
  // The path stays out of the message, which goes into the log.
  const absl::Status status = auth::Identify(users_, std::move(credentials))
                                  ->CheckCall(request.method + " over HTTP", {visitors});
  if (status.ok()) return std::nullopt;
  return Error{absl::IsUnauthenticated(status) ? 401 : 403,
               std::string(FromAbsl(status.message()))};
}

std::optional<Error> Gate::CheckHost(const Message& request) {
  if (tls::AccessPolicy::IsProbe(request.RawPath()) || host_names_.Allows(request)) {
    return std::nullopt;
  }
  return Error{
      403,
      "the Host header does not name this server: use its address, or the name that it advertises"};
}

}  // namespace flotilla::http
