#include "client/web/dispatcher.h"

#include <fmt/format.h>

#include <exception>
#include <span>
#include <utility>

#include "common/base/log.h"
#include "common/base/status_macros.h"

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

std::string JoinHeaders(std::span<const FixedHeader> headers) {
  std::string lines;
  for (const auto& [name, value] : headers) lines += fmt::format("{}: {}\r\n", name, value);
  return lines;
}

// Load balancers send them with any Host.
bool IsHealthCheck(std::string_view path) { return path == "/health" || path == "/ready"; }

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
    std::erase_if(calls_, [&](const std::weak_ptr<Call>& weak) {
      calls.push_back(weak.lock());
      return calls.back() == nullptr || calls.back()->is_closed();
    });
  }
  std::erase_if(calls, [](const CallPtr& call) { return call == nullptr || call->is_closed(); });
  return calls;
}

absl::Status OpenStreams::Add(const CallPtr& call) {
  if (Count() >= limit_) {
    return absl::UnavailableError(
        fmt::format("{} streams are open, which is the limit: try again later", limit_));
  }
  MutexLock lock(mutex_);
  calls_.push_back(call);
  return absl::OkStatus();
}

void OpenStreams::AbortRevoked(const Tokens& tokens) {
  for (const CallPtr& call : List()) {
    const Caller* const token = FindToken(tokens, call->caller().digest);
    if ((token == nullptr ? Role::kNone : token->role) >= call->setup().entry->route.role) continue;
    LOG_INFO("web: stream to {} closed: token {} was revoked", call->peer(), call->caller().name);
    call->Fail(absl::UnauthenticatedError("the token was revoked during the request"));
  }
}

Dispatcher::Dispatcher(const WebOptions& options, const Services& services, const Router* router,
                       Access* access, OpenStreams* streams)
    : services_(services),
      router_(router),
      access_(access),
      streams_(streams),
      api_headers_(JoinHeaders(kApiHeaders)),
      page_headers_(JoinHeaders(kPageHeaders)),
      busy_(services.metrics->AddCounter("flotilla_web_busy_total",
                                         "Requests refused at the limit of workers or of streams")),
      assets_(EmbeddedFiles()),
      workers_(options.workers, options.max_waiting_for_worker),
      transfer_workers_(options.transfer_workers, /*max_waiting=*/0) {}

void Dispatcher::Stop() {
  workers_.Stop();
  transfer_workers_.Stop();
}

rpc::HttpAdmission Dispatcher::Admit(const rpc::HttpMessage& head, const std::string& peer) {
  const std::string_view path = head.RawPath();
  absl::Status status = IsHealthCheck(path) ? absl::OkStatus() : access_->CheckHost(head, peer);
  if (status.ok()) {
    Router::Match match = router_->Find(head.method, path);
    if (match.entry == nullptr) return AdmitWithoutRoute(head, match.allowed);
    const Route& route = match.entry->route;
    absl::StatusOr<Call::Setup> setup = Prepare(head, peer, std::move(match));
    if (setup.ok()) {
      return {std::make_shared<Call>(*std::move(setup), api_headers_, services_.clock),
              route.streams_body, route.max_body_bytes};
    }
    status = setup.status();
  }
  return AdmitWithResponse(ToApiError(status).ToResponse(), api_headers_);
}

absl::StatusOr<Call::Setup> Dispatcher::Prepare(const rpc::HttpMessage& head,
                                                const std::string& peer, Router::Match match) {
  Call::Setup setup;
  setup.entry = match.entry;
  ASSIGN_OR_RETURN(setup.caller, access_->Authorize(head, peer, match.entry->route.role));
  ASSIGN_OR_RETURN(setup.query, ParseQuery(head.target));
  setup.parameters = std::move(match.parameters);
  for (auto& [name, value] : setup.parameters) {
    ASSIGN_OR_RETURN(value, PercentDecode(value, /*plus_is_space=*/false));
  }
  return setup;
}

rpc::HttpAdmission Dispatcher::AdmitWithoutRoute(const rpc::HttpMessage& head,
                                                 const std::string& allowed) {
  if (!allowed.empty()) {
    rpc::HttpResponse response =
        ToApiError(405, fmt::format("the methods of this path are: {}", allowed)).ToResponse();
    response.headers.emplace_back("Allow", allowed);
    return AdmitWithResponse(std::move(response), api_headers_);
  }
  // The files are the same for all, and the login form is among them.
  if (head.method == "GET" || head.method == "HEAD") {
    if (std::optional<rpc::HttpResponse> file = assets_.Get(head)) {
      return AdmitWithResponse(*std::move(file), page_headers_);
    }
  }
  return AdmitWithResponse(ToApiError(404, "the API has no such path").ToResponse(), api_headers_);
}

rpc::HttpAdmission Dispatcher::AdmitWithResponse(rpc::HttpResponse response,
                                                 std::string_view fixed_headers) {
  Call::Setup setup;
  setup.response = std::move(response);
  return {.exchange = std::make_shared<Call>(std::move(setup), fixed_headers, services_.clock),
          .streams_body = true};
}

void Dispatcher::Serve(std::shared_ptr<rpc::HttpExchange> exchange) {
  CallPtr call = std::static_pointer_cast<Call>(std::move(exchange));
  if (call->setup().entry == nullptr) return call->Respond(*call->setup().response);
  const Route& route = call->setup().entry->route;
  if (route.streams_body || route.streams_response) {
    if (const absl::Status added = streams_->Add(call); !added.ok()) {
      busy_.Increment();
      return call->Fail(added);
    }
  }
  if (!route.opens_keyspace) return Dispatch(call);
  const std::string_view name =
      call->Query("keyspace").value_or(services_.backend->options().keyspace);
  services_.backend->Open(name, [this, call](Backend::Opened keyspace) {
    if (!keyspace.ok()) return call->Fail(keyspace.status());
    call->SetKeyspace(*std::move(keyspace));
    Dispatch(call);
  });
}

void Dispatcher::Dispatch(const CallPtr& call) {
  const RunOn run_on = call->setup().entry->route.run_on;
  if (run_on == RunOn::kLoop) return RunHandler(call);
  rpc::HttpWorkers& pool = run_on == RunOn::kWorker ? workers_ : transfer_workers_;
  if (pool.Add([call] { RunHandler(call); })) return;
  busy_.Increment();
  call->Fail(
      absl::UnavailableError("all workers for requests of this kind are busy: try again later"));
}

rpc::HttpResponse Dispatcher::Describe(const rpc::HttpError& error) {
  rpc::HttpResponse response = ToApiError(error.status, error.message).ToResponse();
  response.headers.insert(response.headers.end(), std::begin(kApiHeaders), std::end(kApiHeaders));
  return response;
}

}  // namespace flotilla::web
