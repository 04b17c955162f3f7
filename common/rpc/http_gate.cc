#include "common/rpc/http_gate.h"

#include <fmt/format.h>

#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/rpc/http_compression.h"
#include "common/tls/access.h"

namespace flotilla::rpc {

HttpGate::HttpGate(tls::Guard guard, const std::vector<std::string>& host_names)
    : guard_(std::move(guard)), host_names_(host_names) {}

std::optional<HttpError> HttpGate::Check(const HttpConnection& connection,
                                         const HttpMessage& request) {
  if (request.IsServerCheck()) return std::nullopt;
  if (CodingOf(request) != BodyCoding::kIdentity) {
    return HttpError{415, "compressed bodies are not supported"};
  }
  const bool changes =
      request.method != "GET" && request.method != "HEAD" && request.method != "OPTIONS";
  std::optional<HttpError> refusal =
      guard_.access == nullptr ? CheckHost(request) : CheckRole(connection, request, changes);
  const std::optional<std::string_view> origin = request.Header("origin");
  if (!refusal.has_value() && changes && origin.has_value()) {
    const size_t scheme = origin->find("://");
    const std::string_view site = scheme == origin->npos ? "" : origin->substr(scheme + 3);
    if (site.empty() || site != request.Header("host")) {
      refusal = {403, "web pages of other sites (header Origin) may not change anything here"};
    }
  }
  if (!refusal.has_value()) return std::nullopt;
  if (const std::optional<size_t> count = refusals_.OnEvent(clock_.Now())) {
    LOG_WARN("HTTP request from {} refused: {} ({} refused since the last such line)",
             connection.peer(), refusal->message, *count);
  }
  return refusal;
}

std::optional<HttpError> HttpGate::CheckRole(const HttpConnection& connection,
                                             const HttpMessage& request, bool changes) const {
  const tls::Roles visitors = tls::AccessPolicy::VisitorsOf(request.RawPath(), changes);
  if (visitors.Meets(tls::Role::kAnybody)) return std::nullopt;
  const tls::PeerCertificate* const certificate = connection.certificate().get();
  std::vector<std::string> names;
  if (certificate != nullptr) {
    // It was good when the connection was made.
    const absl::Status health =
        certificate->Check(tls::PeerCertificate::End::kClient, guard_.identity->Current()->ca,
                           clock_.WallMillis() / 1000);
    if (!health.ok()) {
      return HttpError{401,
                       fmt::format("the certificate of this connection is not accepted any more "
                                   "({}): connect again with a valid one",
                                   FromAbsl(health.message()))};
    }
    names = certificate->names();
  }
  // The path stays out of the message, which goes into the log.
  const absl::Status status = guard_.access->Check(names, visitors, request.method + " over HTTP");
  if (status.ok()) return std::nullopt;
  return HttpError{absl::IsUnauthenticated(status) ? 401 : 403,
                   std::string(FromAbsl(status.message()))};
}

std::optional<HttpError> HttpGate::CheckHost(const HttpMessage& request) const {
  const std::string_view header = request.Header("host").value_or("");
  if (header.empty() || tls::AccessPolicy::IsProbe(request.RawPath())) return std::nullopt;
  if (host_names_.Allows(header)) return std::nullopt;
  return HttpError{
      403,
      "the Host header does not name this server: use its address, or the name that it advertises"};
}

}  // namespace flotilla::rpc
