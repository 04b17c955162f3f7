#include "common/http/server.h"

#include <fmt/format.h>
#include <signal.h>

#include <exception>
#include <functional>
#include <limits>
#include <memory>
#include <regex>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_join.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/json_writer.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/http/compression.h"
#include "common/http/encoding.h"
#include "common/http/gate.h"
#include "common/http/loop.h"
#include "common/http/loop_group.h"
#include "common/http/router.h"
#include "common/tcp/connection_acceptor.h"
#include "common/tls/access.h"

namespace flotilla::http {
namespace {

// The loop has a limit of its own, and makes room instead of turning new connections away.
tcp::ConnectionAcceptorOptions AcceptorOptions(const ServerOptions& options) {
  tcp::ConnectionAcceptorOptions result;
  result.name = options.name;
  result.max_connections = std::numeric_limits<size_t>::max();
  result.max_per_address = std::numeric_limits<size_t>::max();
  result.unacknowledged_timeout = options.request_timeout;
  return result;
}

Response NoRoute(const std::vector<std::string>& methods) {
  if (methods.empty()) {
    return {.status = 404, .body = "no such page\n", .content_type = "text/plain"};
  }
  const std::string allowed = absl::StrJoin(methods, ", ");
  return {.status = 405,
          .body = fmt::format("the methods of this page are: {}\n", allowed),
          .content_type = "text/plain",
          .headers = {{"Allow", allowed}}};
}

Response TellLogLevel() {
  const auto level = spdlog::level::to_string_view(base::Logger()->level());
  JsonWriter json;
  json.BeginObject().Key("log_level").String({level.data(), level.size()}).EndObject();
  return {.body = json.text()};
}

Response ChangeLogLevel(const Request& request) {
  constexpr size_t kMaxBytes = 64;
  static const std::regex form(R"re(\s*(?:\{\s*"log_level"\s*:\s*)?"?(\w+)"?\s*\}?\s*)re");
  std::smatch match;
  absl::Status status = absl::InvalidArgumentError(
      R"(the body names no level: send for example {"log_level":"debug"})");
  if (request.body.size() <= kMaxBytes && std::regex_match(request.body, match, form)) {
    status = base::SetLogLevel(match[1].str());
  }
  if (status.ok()) {
    LOG_WARN("log level set to {} over HTTP by {}", match[1].str(), request.caller);
    return TellLogLevel();
  }
  JsonWriter json;
  json.BeginObject().Key("error").String(FromAbsl(status.message())).EndObject();
  return {.status = 400, .body = json.text()};
}

}  // namespace

class Server::Impl {
 public:
  explicit Impl(const ServerOptions& options)
      : options_(options),
        metrics_(options.registry == nullptr ? &own_metrics_ : options.registry),
        gate_(options.guard, options.users, options.host_names),
        group_(options),
        acceptor_(AcceptorOptions(options), &clock_, metrics_) {
    // OpenSSL writes to connections that clients have closed.
    signal(SIGPIPE, SIG_IGN);
    for (size_t number = 0; number < group_.size(); ++number) {
      loops_.push_back(std::make_unique<Loop>(options, &group_, number,
                                              std::bind_front(&Gate::Check, &gate_),
                                              std::bind_front(&Impl::Respond, this), metrics_));
    }
  }

  absl::Status Start() {
    RETURN_IF_ERROR(options_.guard.status());
    const bool listens = !options_.listen_address.empty();
    if (listens) RETURN_IF_ERROR(acceptor_.Listen(options_.listen_address));
    if (options_.service == nullptr) options_.guard.WarnIfOpen(options_.listen_address);
    for (const auto& loop : loops_) RETURN_IF_ERROR(loop->Start());
    started_ = true;
    if (listens) acceptor_.Start([this](int socket) { Serve(socket, nullptr); });
    return absl::OkStatus();
  }

  void Stop() {
    acceptor_.Stop();
    group_.RequestStop();
    for (const auto& loop : loops_) loop->Stop();
  }

  void Serve(int socket, Loop::OnHttp2 on_http2) {
    group_.Add({FileDescriptor(socket), std::move(on_http2)});
  }

  void Add(std::string method, std::string_view pattern, Handler handler) {
    CHECK(!started_) << "routes are added before Start";
    router_.Add(std::move(method), pattern);
    handlers_.push_back(std::move(handler));
  }
  int port() const { return acceptor_.port(); }

 private:
  // These run on a handler's thread.
  std::string Respond(const Message& message, const std::string& caller) const;
  Response RunHandler(const Message& message, const std::string& caller) const;

  const ServerOptions options_;
  const env::SystemClock clock_;
  metrics::Registry own_metrics_;
  metrics::Registry* const metrics_;
  Router router_;
  // By the number of their route.
  std::vector<Handler> handlers_;
  Gate gate_;
  LoopGroup group_;
  std::vector<std::unique_ptr<Loop>> loops_;
  tcp::ConnectionAcceptor acceptor_;
  bool started_ = false;
};

std::string Server::Impl::Respond(const Message& message, const std::string& caller) const {
  Response response;
  // The standard library throws, and one request must not end the process.
  try {
    response = RunHandler(message, caller);
  } catch (const std::exception& error) {
    LOG_ERROR("HTTP request from {} failed: {}", caller, error.what());
    response = {.status = 500, .body = "internal error\n", .content_type = "text/plain"};
  }
  MaybeCompress(response, message);
  return EncodeResponse(response, message);
}

Response Server::Impl::RunHandler(const Message& message, const std::string& caller) const {
  // HAProxy's health checks use OPTIONS unless a method is configured.
  const std::string path = message.IsServerCheck()
                               ? "/health"
                               : PercentDecode(message.RawPath(), /*plus_is_space=*/false);
  const bool is_check = message.method == "OPTIONS" && tls::AccessPolicy::IsProbe(path);
  const Router::Match match = router_.Find(is_check ? "GET" : message.method, path);
  if (!match.route.has_value()) return NoRoute(match.methods);
  Request request{.target = message.target,
                  .captures = {},
                  .query = ParseQuery(message.RawQuery()),
                  .body = message.body,
                  .caller = caller};
  for (const auto& [name, value] : match.parameters) request.captures.push_back(value);
  return handlers_[*match.route](request);
}

Server::Server(const ServerOptions& options) : impl_(std::make_unique<Impl>(options)) {}

Server::~Server() { Stop(); }

void Server::Add(std::string method, std::string_view pattern, Handler handler) {
  impl_->Add(std::move(method), pattern, std::move(handler));
}

void Server::AddMetrics(const metrics::Registry* registry) {
  Get("/metrics", [registry](const Request&) {
    return Response{200, registry->ToText(), "text/plain; version=0.0.4"};
  });
}

absl::Status Server::Start() { return impl_->Start(); }
int Server::port() const { return impl_->port(); }
void Server::Serve(int socket, std::function<void(env::Instant now)> on_http2) {
  impl_->Serve(socket, std::move(on_http2));
}
void Server::Stop() { impl_->Stop(); }

void AddLogLevelRoute(Server& server, const std::string& path) {
  server.Get(path, [](const Request&) { return TellLogLevel(); });
  server.Add("PUT", path, ChangeLogLevel);
  server.Add("POST", path, ChangeLogLevel);
}

}  // namespace flotilla::http
