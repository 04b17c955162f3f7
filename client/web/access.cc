#include "client/web/access.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/errors/errors.h"
#include "common/tls/guard.h"
#include "common/tls/secret.h"

namespace flotilla::web {
namespace {

constexpr size_t kMaxLoginBytes = tls::kMaxTokenBytes + 1024;
// Browsers drop a cookie of more than 4 KiB, so a long JWT takes several. All but the last end with
// a dot.
constexpr size_t kCookieBytes = 3900;
constexpr size_t kMaxCookies = kMaxLoginBytes * 4 / 3 / kCookieBytes + 1;

metrics::Counter* RefusalCounter(const Services& services, const char* reason) {
  return &services.metrics->AddCounter("flotilla_web_denied_total",
                                       "Requests refused by access control, by reason",
                                       {{"reason", reason}});
}

// For messages.
std::string Shown(std::string_view header) {
  return absl::CHexEscape(ToAbsl(header.substr(0, 100)));
}

absl::Status ForeignOrigin(const http::Message& request) {
  const std::string origin = Shown(request.Header("origin").value_or(""));
  const size_t scheme = origin.find("://");
  if (scheme == origin.npos) {
    return absl::PermissionDeniedError(
        "pages of other origins may not use this API (headers Sec-Fetch-Site and Origin)");
  }
  std::string message = fmt::format(
      "pages of other origins may not use this API: to allow this one, start flotilla web with "
      "--allow-origin {}",
      origin);
  if (!request.Header("sec-fetch-site").has_value()) {
    message += fmt::format(
        "; if it is a proxy of this server, use --allow-host {} instead, or let the proxy send "
        "X-Forwarded-Host with the port",
        origin.substr(scheme + 3));
  }
  return absl::PermissionDeniedError(message);
}

// "NAME=". Browsers share cookies among the ports of a host, so the name includes the port. It is
// the port that the browser uses, which is the same for all instances behind a proxy.
std::string CookiePrefixOf(const http::Message& request, size_t index) {
  const std::string port = http::Site::Requested(request).port;
  return fmt::format("flotilla_token{}{}=", port.empty() ? "" : "_" + port,
                     index == 0 ? "" : fmt::format(".{}", index));
}

// Empty: the request lacks it.
std::string_view CookieIn(const http::Message& request, size_t index) {
  const std::string prefix = CookiePrefixOf(request, index);
  for (const auto& [name, value] : request.headers) {
    if (name != "cookie") continue;
    for (const absl::string_view part : absl::StrSplit(value, ';')) {
      const std::string_view cookie = Trimmed(FromAbsl(part), " ");
      if (cookie.starts_with(prefix)) return cookie.substr(prefix.size());
    }
  }
  return "";
}

// Empty: the request has none.
std::string TokenIn(const http::Message& request, bool takes_cookie) {
  constexpr std::string_view kBearer = "bearer ";
  // Other schemes are for a proxy.
  const std::string_view authorization = request.Header("authorization").value_or("");
  if (absl::StartsWithIgnoreCase(ToAbsl(authorization), ToAbsl(kBearer))) {
    return std::string(Trimmed(authorization.substr(kBearer.size()), " "));
  }
  if (!takes_cookie) return "";
  std::string encoded(CookieIn(request, 0));
  for (size_t i = 1; i < kMaxCookies && encoded.ends_with('.'); ++i) {
    encoded.pop_back();
    encoded += CookieIn(request, i);
  }
  std::string token;
  return absl::WebSafeBase64Unescape(encoded, &token) ? token : "";
}

Login LoginOf(const Token& token) {
  auto caller = std::make_shared<auth::Caller>();
  caller->credentials.serial = token.digest;
  caller->name = token.name;
  caller->role = token.role;
  return {std::move(caller)};
}

}  // namespace

std::pair<std::string, std::string> BasicCredentialsOf(const http::Message& request) {
  constexpr std::string_view kBasic = "basic ";
  const std::string_view authorization = request.Header("authorization").value_or("");
  std::string decoded;
  if (!absl::StartsWithIgnoreCase(ToAbsl(authorization), ToAbsl(kBasic)) ||
      !absl::Base64Unescape(ToAbsl(Trimmed(authorization.substr(kBasic.size()), " ")), &decoded)) {
    return {};
  }
  return absl::StrSplit(decoded, absl::MaxSplits(':', 1));
}

Access::Access(const TokenWatcher* tokens, const tls::Identity* identity,
               std::vector<std::string> hosts, const std::vector<std::string>& origins,
               const Services& services)
    : tokens_(tokens),
      identity_(identity),
      hosts_(std::move(hosts)),
      origins_(hosts_, origins),
      clock_(services.clock),
      users_(services.backend == nullptr ? nullptr : &services.backend->users()),
      without_token_(LoginOf({"", tokens == nullptr ? Role::kAdmin : Role::kNone})),
      host_names_(hosts_),
      bad_hosts_{RefusalCounter(services, "host")},
      bad_origins_{RefusalCounter(services, "origin")},
      bad_tokens_{RefusalCounter(services, "token")},
      bad_roles_{RefusalCounter(services, "role")} {}

absl::Status Access::Refuse(Refusals& refusals, const std::string& peer, absl::Status status) {
  refusals.total->Increment();
  std::optional<size_t> count;
  {
    MutexLock lock(mutex_);
    count = refusals.window.OnEvent(clock_->Now());
  }
  if (count.has_value()) {
    LOG_WARN("web: request from {} refused: {} ({} refused since the last such line)", peer,
             FromAbsl(status.message()), *count);
  }
  return status;
}

bool Access::IsOwnHost(const http::Message& request) {
  MutexLock lock(mutex_);
  if (identity_ != nullptr && identity_->Current() != certificate_) {
    certificate_ = identity_->Current();
    std::vector<std::string> names = tls::PeerCertificate::Read(certificate_->cert)->names();
    names.insert(names.end(), hosts_.begin(), hosts_.end());
    host_names_ = http::HostNames(names);
  }
  return host_names_.Allows(request);
}

absl::Status Access::CheckHost(const http::Message& request, const std::string& peer) {
  if (IsOwnHost(request)) return absl::OkStatus();
  return Refuse(bad_hosts_, peer,
                absl::PermissionDeniedError(fmt::format(
                    "the Host header \"{}\" does not name this server: use its address, "
                    "or start flotilla web with --allow-host",
                    Shown(request.Header("host").value_or("")))));
}

absl::StatusOr<Login> Access::Authenticate(std::string_view token, const std::string& peer) {
  if (tokens_ == nullptr) return without_token_;
  if (token.empty()) {
    // Not logged: each visit of the page begins with it.
    bad_tokens_.total->Increment();
    return absl::UnauthenticatedError(
        "this server requires a token: send the header \"Authorization: Bearer TOKEN\"");
  }
  const std::shared_ptr<const Tokens> tokens = tokens_->Current();
  if (const Token* const listed = FindToken(*tokens, tls::Sha256(token))) {
    if (!listed->HasExpired(clock_->WallMillis())) return LoginOf(*listed);
    return Refuse(
        bad_tokens_, peer,
        absl::UnauthenticatedError(fmt::format("the token {} has expired", listed->name)));
  }
  // Only the holder of a user's token learns more than that it is invalid.
  const absl::StatusOr<auth::CallerPtr> user =
      users_ == nullptr ? absl::UnauthenticatedError("there is no cluster")
                        : users_->Authenticate(token);
  if (user.ok()) return Login{*user, std::string(token)};
  if (absl::IsUnavailable(user.status())) return user.status();
  const bool has_reason = auth::IsJwt(token) || errors::Is(user.status(), errors::kTokenExpired);
  return Refuse(bad_tokens_, peer,
                absl::UnauthenticatedError(has_reason ? user.status().message()
                                                      : "the token is invalid or revoked"));
}

absl::StatusOr<Login> Access::Authorize(const http::Message& request, const std::string& peer,
                                        const Route& route) {
  const Role role = route.role;
  const bool is_own = origins_.IsOwn(request);
  if (!is_own && !origins_.IsListed(request)) {
    return Refuse(bad_origins_, peer, ForeignOrigin(request));
  }
  if (tokens_ == nullptr || role == Role::kNone) return without_token_;
  // A page of another origin must not act with the login of the console's user.
  std::string token = TokenIn(request, /*takes_cookie=*/is_own);
  if (token.empty() && route.takes_basic) token = BasicCredentialsOf(request).second;
  ASSIGN_OR_RETURN(Login login, Authenticate(token, peer));
  if (login.MayCall(route)) return login;
  const auth::Caller& caller = *login.caller;
  if (login.is_user() && caller.role == Role::kNone) {
    return Refuse(
        bad_roles_, peer,
        absl::PermissionDeniedError(fmt::format("user {} may not call {} {}, which no grant allows",
                                                Shown(caller.name), route.method, route.path)));
  }
  return Refuse(bad_roles_, peer,
                absl::PermissionDeniedError(fmt::format(
                    "this request requires the role {}, but the token {} has the role {}",
                    NameOf(role), caller.name, NameOfTokenRole(caller.role))));
}

std::string Access::DescribeSession(const Login& login) const {
  const auth::Caller& caller = *login.caller;
  return fmt::format(R"({{"login":{},"name":{},"role":"{}"{}}})", tokens_ != nullptr,
                     QuoteJson(caller.name),
                     caller.role == Role::kNone ? "user" : NameOf(caller.role),
                     login.is_user() ? R"(,"is_user":true)" : "");
}

void Access::SetCookies(const http::Message& request, std::string_view token,
                        http::Response& response) const {
  // A proxy may terminate TLS.
  const bool is_https =
      identity_ != nullptr || request.Header("origin").value_or("").starts_with("https://");
  std::string rest = absl::WebSafeBase64Escape(ToAbsl(token));
  for (size_t i = 0; i < kMaxCookies; ++i) {
    const std::string part = rest.substr(0, kCookieBytes);
    rest.erase(0, kCookieBytes);
    if (i > 0 && part.empty() && CookieIn(request, i).empty()) break;
    response.headers.emplace_back(
        "Set-Cookie", fmt::format("{}{}{}; Path=/; HttpOnly; SameSite=Strict{}{}",
                                  CookiePrefixOf(request, i), part, rest.empty() ? "" : ".",
                                  is_https ? "; Secure" : "", part.empty() ? "; Max-Age=0" : ""));
  }
}

void Access::LogIn(Call& call) {
  const auto body = nlohmann::json::parse(call.request().body, nullptr, /*allow_exceptions=*/false);
  if (!body.is_object() || !body.contains("token") || !body["token"].is_string()) {
    return call.Fail(absl::InvalidArgumentError(R"(the body must be {"token":"TOKEN"})"));
  }
  // It is usually pasted.
  const std::string_view token = Trimmed(body["token"].get_ref<const std::string&>(), " \t\r\n");
  const absl::StatusOr<Login> login = Authenticate(token, call.peer());
  if (!login.ok()) return call.Fail(login.status());
  if (!login->is_user() && login->caller->role == kMetricsRole) {
    return call.Fail(
        Refuse(bad_roles_, call.peer(),
               absl::PermissionDeniedError(fmt::format(
                   "a login requires the role read, but the token {} has the role metrics",
                   login->caller->name))));
  }
  http::Response response{.body = DescribeSession(*login) + "\n"};
  if (tokens_ != nullptr) SetCookies(call.request(), token, response);
  call.Respond(response);
}

void Access::AddRoutes(Router& router) {
  const std::string path = "/api/session";
  router.Add({.method = "GET", .path = path, .role = Role::kRead, .admits_users = true},
             [this](const CallPtr& call) { call->RespondJson(DescribeSession(call->login())); });
  router.Add(
      {.method = "POST", .path = path, .role = Role::kNone, .max_body_bytes = kMaxLoginBytes},
      [this](const CallPtr& call) { LogIn(*call); });
  router.Add(
      {.method = "DELETE", .path = path, .role = Role::kNone, .max_body_bytes = kMaxLoginBytes},
      [this](const CallPtr& call) {
        http::Response response{204, "", ""};
        SetCookies(call->request(), "", response);
        call->Respond(response);
      });
}

}  // namespace flotilla::web
