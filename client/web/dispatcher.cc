#include "client/web/dispatcher.h"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/http/compression.h"

namespace flotilla::web {
namespace {

using FixedHeader = std::pair<const char*, const char*>;

// Responses of routes hold stored values. Whatever their type, a browser runs nothing in them.
constexpr FixedHeader kApiHeaders[] = {
    {"Cache-Control", "no-store"},
    {"X-Content-Type-Options", "nosniff"},
    {"Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'; sandbox"}};

constexpr FixedHeader kPageHeaders[] = {
    {"Cache-Control", "no-cache"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "same-origin"},
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; "
     "img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'self'; "
     "frame-ancestors 'none'"}};

template <typename Headers>
std::string JoinHeaders(const Headers& headers) {
  std::string lines;
  for (const auto& [name, value] : headers) lines += fmt::format("{}: {}\r\n", name, value);
  return lines;
}

// Load balancers send them with any Host.
bool IsHealthCheck(std::string_view path) {
  return path == "/health" || path == "/ready" || path == "/readyz";
}

bool IsRead(std::string_view method) { return method == "GET" || method == "HEAD"; }

// A header that changes what a request means must not be ignored. Where the whole response is a
// valid answer to a read, as with Range, it may be.
std::optional<ApiError> RefusalOfHeaders(const http::Message& head, const Route& route) {
  const bool is_read = IsRead(head.method);
  if (http::CodingOf(head) == http::BodyCoding::kUnsupported) {
    return ToApiError(415, "a body can be compressed only once, with gzip or deflate");
  }
  if (!route.takes_preconditions &&
      (head.Header("if-match") || (!is_read && head.Header("if-none-match")))) {
    return ToApiError(400,
                      "If-Match and If-None-Match apply to one key; a transaction takes "
                      "\"conditions\"");
  }
  if (is_read) return std::nullopt;
  constexpr std::pair<const char*, const char*> kRefused[] = {
      {"content-range", "Content-Range is not supported; send the whole body"},
      {"range", "Range is not supported in a write, which applies to the whole value"},
      {"if-unmodified-since", "If-Unmodified-Since is not supported; use If-Match with an ETag"},
      {"if-range", "If-Range is not supported; use If-Match with an ETag"},
      {"if", "the header If is not supported; use If-Match with an ETag"},
      {"x-http-method-override", "X-HTTP-Method-Override is not supported; use the method itself"}};
  for (const auto& [name, message] : kRefused) {
    if (head.Header(name).has_value()) return ToApiError(400, message);
  }
  return std::nullopt;
}

// These select data. An unset variable yields an empty value, which must not select the default.
constexpr std::string_view kSelectors[] = {"keyspace", "db", "prefix", "start", "end", "cursor"};

absl::Status CheckQuery(const http::Parameters& query, const Route& route) {
  for (const auto& [name, value] : query) {
    if (!value.empty() || std::ranges::count(kSelectors, name) == 0) continue;
    return absl::InvalidArgumentError(
        fmt::format("the parameter {} is empty; for the default, omit it", name));
  }
  // Changes of the cluster have their arguments in the path and the body.
  if (route.role != Role::kAdmin || IsRead(route.method) || query.empty()) return absl::OkStatus();
  if (query.size() == 1 && query.front().first == "keyspace") return absl::OkStatus();
  return absl::InvalidArgumentError("this request takes no parameter but one keyspace");
}

void RunHandler(const CallPtr& call) {
  if (call->is_closed()) return;
  const Router::Entry& entry = *call->setup().entry;
  // The JSON library throws, and one request must not end the process.
  try {
    entry.handler(call);
  } catch (const std::exception& error) {
    LOG_ERROR("web: {} {} failed: {}", entry.route.method, entry.route.path, error.what());
    call->Fail(absl::InternalError("internal error: see the log of flotilla web"));
  }
}

}  // namespace

std::vector<CallPtr> OpenStreams::List() {
  // The last reference to a call must not be dropped under the lock.
  std::vector<CallPtr> calls;
  {
    MutexLock lock(mutex_);
    std::erase_if(calls_, [&](const Stream& stream) {
      calls.push_back(stream.call.lock());
      return calls.back() == nullptr || calls.back()->is_closed();
    });
  }
  std::erase_if(calls, [](const CallPtr& call) { return call == nullptr || call->is_closed(); });
  return calls;
}

absl::Status OpenStreams::Add(const CallPtr& call) {
  // It forgets those that have ended.
  List();
  std::unique_ptr<FairShares::Slot> slot = shares_.Take(call->team());
  MutexLock lock(mutex_);
  if (slot == nullptr) {
    return absl::UnavailableError(
        fmt::format("{} streams are open, which is the limit: try again later", calls_.size()));
  }
  calls_.push_back({call, std::move(slot)});
  return absl::OkStatus();
}

void OpenStreams::AbortRevoked(const Tokens& tokens, int64_t wall_ms) {
  for (const CallPtr& call : List()) {
    if (call->login().is_user()) continue;
    const Token* const token = FindToken(tokens, call->caller().credentials.serial);
    if (token != nullptr && token->HasExpired(wall_ms)) {
      call->Fail(absl::UnauthenticatedError("the token has expired during the request"));
      continue;
    }
    if ((token == nullptr ? Role::kNone : token->role) >= call->setup().entry->route.role) continue;
    LOG_INFO("web: stream to {} closed: token {} was revoked", call->peer(), call->caller().name);
    call->Fail(absl::UnauthenticatedError("the token was revoked during the request"));
  }
}

void OpenStreams::AbortRevoked(const auth::Directory& users) {
  std::map<std::string, absl::StatusOr<auth::CallerPtr>> verdicts;
  for (const CallPtr& call : List()) {
    if (!call->login().is_user()) continue;
    const auto [verdict, is_new] = verdicts.try_emplace(call->login().user_token);
    auto& [token, user] = *verdict;
    if (is_new) user = users.HolderOf(token);
    if (!user.ok()) {
      call->FailWithEvent(absl::UnauthenticatedError(user.status().message()));
    } else if (!Login{*user, token}.MayCall(call->setup().entry->route)) {
      call->FailWithEvent(absl::PermissionDeniedError("the user has lost its role"));
    }
  }
}

Dispatcher::Dispatcher(const WebOptions& options, const Services& services, const Router* router,
                       Access* access, OpenStreams* streams)
    : services_(services),
      router_(router),
      access_(access),
      streams_(streams),
      has_tls_(!options.https_cert.empty()),
      api_headers_(JoinHeaders(kApiHeaders)),
      page_headers_(JoinHeaders(kPageHeaders)),
      busy_(services.metrics->AddCounter("flotilla_web_busy_total",
                                         "Requests refused at the limit of workers or of streams")),
      assets_(EmbeddedFiles()),
      workers_(options.workers, options.max_waiting_for_worker, http::Workers::Sharing::kByTeam),
      transfer_workers_(options.transfer_workers, /*max_waiting=*/0,
                        http::Workers::Sharing::kByTeam),
      bodies_(options, services, std::bind_front(&Dispatcher::OpenKeyspace, this)) {}

void Dispatcher::Stop() {
  bodies_.Stop();
  workers_.Stop();
  transfer_workers_.Stop();
}

http::Admission Dispatcher::Admit(const http::Message& head, const std::string& peer) {
  const std::string_view path = head.RawPath();
  const auto respond = [&](http::Response response) {
    return AdmitWithResponse(head, std::move(response), api_headers_);
  };
  const bool is_options = head.method == "OPTIONS";
  const bool is_preflight = is_options && head.Header("access-control-request-method").has_value();
  if (head.IsServerCheck() && !is_preflight) return respond({200, "", ""});
  if (!IsHealthCheck(path)) {
    const absl::Status status = access_->CheckHost(head, peer);
    if (!status.ok()) return respond(ToApiError(status).ToResponse());
  }
  if (is_preflight) return respond(Preflight(head, peer));
  // HAProxy's health checks use OPTIONS unless a method is configured.
  Router::Match match =
      router_->Find(is_options && IsHealthCheck(path) ? "GET" : head.method, path);
  if (match.entry == nullptr) return AdmitWithoutRoute(head, match.allowed);
  const Route& route = match.entry->route;
  absl::StatusOr<Call::Setup> setup = Prepare(head, peer, std::move(match));
  if (!setup.ok()) return respond(ToApiError(setup.status()).ToResponse());
  if (const auto refusal = RefusalOfHeaders(head, route)) return respond(refusal->ToResponse());
  // Without chunks, only a reset shows that a download has failed. Over TLS, nginx takes a reset
  // for the regular end.
  if (has_tls_ && !head.takes_chunks && route.streams_response &&
      route.run_on == RunOn::kTransferWorker) {
    return respond(ToApiError(505,
                              "with HTTP/1.0 over TLS, an export that fails could look complete: "
                              "use HTTP/1.1 (nginx: proxy_http_version 1.1)")
                       .ToResponse());
  }
  return {std::make_shared<Call>(*std::move(setup), api_headers_ + JoinHeaders(CorsHeaders(head)),
                                 services_.clock),
          route.streams_body, route.max_body_bytes};
}

std::vector<std::pair<std::string, std::string>> Dispatcher::CorsHeaders(
    const http::Message& head) const {
  if (!access_->origins().has_listed()) return {};
  if (!access_->origins().IsListed(head)) return {{"Vary", "Origin"}};
  return {{"Vary", "Origin"},
          {"Access-Control-Allow-Origin", std::string(head.Header("origin").value_or(""))},
          {"Access-Control-Expose-Headers",
           "ETag, Flotilla-Revision, Flotilla-Timestamp, Retry-After, WWW-Authenticate"}};
}

// It allows any path, so that the page can read the error of a wrong one.
http::Response Dispatcher::Preflight(const http::Message& head, const std::string& peer) {
  const absl::Status status =
      access_->Authorize(head, peer, {.method = "OPTIONS", .path = "", .role = Role::kNone})
          .status();
  if (!status.ok()) return ToApiError(status).ToResponse();
  http::Response response{204, "", ""};
  if (!access_->origins().IsListed(head)) return response;
  response.headers = {{"Access-Control-Allow-Methods", "GET, HEAD, POST, PUT, DELETE"},
                      {"Access-Control-Max-Age", "600"}};
  if (const auto names = head.Header("access-control-request-headers")) {
    response.headers.emplace_back("Access-Control-Allow-Headers", *names);
  }
  // Chromium asks for it before a public page may reach a private address.
  if (head.Header("access-control-request-private-network").has_value()) {
    response.headers.emplace_back("Access-Control-Allow-Private-Network", "true");
  }
  return response;
}

absl::StatusOr<Call::Setup> Dispatcher::Prepare(const http::Message& head, const std::string& peer,
                                                Router::Match match) {
  Call::Setup setup;
  setup.entry = match.entry;
  ASSIGN_OR_RETURN(setup.login, access_->Authorize(head, peer, match.entry->route));
  RETURN_IF_ERROR(http::CheckEscapes(head.RawQuery()));
  setup.query = http::ParseQuery(head.RawQuery());
  RETURN_IF_ERROR(CheckQuery(setup.query, match.entry->route));
  setup.parameters = std::move(match.parameters);
  for (auto& [name, value] : setup.parameters) {
    RETURN_IF_ERROR(http::CheckEscapes(value));
    value = http::PercentDecode(value, /*plus_is_space=*/false);
  }
  return setup;
}

http::Admission Dispatcher::AdmitWithoutRoute(const http::Message& head,
                                              const std::string& allowed) {
  if (!allowed.empty()) {
    http::Response response =
        ToApiError(405, fmt::format("the methods of this path are: {}", allowed)).ToResponse();
    response.headers.emplace_back("Allow", allowed);
    return AdmitWithResponse(head, std::move(response), api_headers_);
  }
  // The files are the same for all, and the login form is among them.
  if (IsRead(head.method)) {
    if (std::optional<http::Response> file = assets_.Get(head)) {
      return AdmitWithResponse(head, *std::move(file), page_headers_);
    }
  }
  return AdmitWithResponse(head, ToApiError(404, "the API has no such path").ToResponse(),
                           api_headers_);
}

http::Admission Dispatcher::AdmitWithResponse(const http::Message& head, http::Response response,
                                              const std::string& fixed_headers) {
  Call::Setup setup;
  setup.response = std::move(response);
  return {.exchange = std::make_shared<Call>(
              std::move(setup), fixed_headers + JoinHeaders(CorsHeaders(head)), services_.clock),
          .streams_body = true};
}

void Dispatcher::Serve(std::shared_ptr<http::Exchange> exchange) {
  CallPtr call = std::static_pointer_cast<Call>(std::move(exchange));
  if (call->setup().entry == nullptr) return call->Respond(*call->setup().response);
  const Route& route = call->setup().entry->route;
  if (route.streams_body || route.streams_response) {
    if (const absl::Status added = streams_->Add(call); !added.ok()) {
      busy_.Increment();
      return call->Fail(added);
    }
  }
  if (route.streams_body || IsRead(route.method)) return OpenKeyspace(call);
  bodies_.Add(call);
}

void Dispatcher::OpenKeyspace(const CallPtr& call) {
  if (!call->setup().entry->route.opens_keyspace) return Dispatch(call);
  const std::string_view name =
      call->Query("keyspace").value_or(services_.backend->options().keyspace);
  services_.backend->Open(
      name,
      [this, call](Backend::Opened keyspace) {
        if (!keyspace.ok()) return call->Fail(keyspace.status());
        call->SetKeyspace(*std::move(keyspace));
        Dispatch(call);
      },
      call->login().user_token);
}

void Dispatcher::Dispatch(const CallPtr& call) {
  const RunOn run_on = call->setup().entry->route.run_on;
  if (run_on == RunOn::kLoop) return RunHandler(call);
  http::Workers& pool = run_on == RunOn::kWorker ? workers_ : transfer_workers_;
  if (pool.Add([call] { RunHandler(call); }, call->team())) return;
  busy_.Increment();
  call->Fail(
      absl::UnavailableError("all workers for requests of this kind are busy: try again later"));
}

http::Response Dispatcher::Describe(const http::Error& error, const http::Message& head) {
  http::Response response = ToApiError(error.status, error.message).ToResponse();
  response.headers.insert(response.headers.end(), std::begin(kApiHeaders), std::end(kApiHeaders));
  for (auto& header : CorsHeaders(head)) response.headers.push_back(std::move(header));
  return response;
}

}  // namespace flotilla::web
