#include "common/rpc/http_server.h"

#include <signal.h>

#include <limits>
#include <memory>
#include <regex>
#include <utility>

#include "absl/status/status.h"
#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/json_writer.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/rpc/connection_acceptor.h"
#include "common/rpc/http_gate.h"
#include "common/rpc/http_loop.h"
#include "common/rpc/http_router.h"

namespace flotilla::rpc {
namespace {

// The loop has a limit of its own, and makes room instead of turning new connections away.
ConnectionAcceptorOptions AcceptorOptions(const HttpServerOptions& options) {
  ConnectionAcceptorOptions result;
  result.name = options.name;
  result.max_connections = std::numeric_limits<size_t>::max();
  result.max_per_address = std::numeric_limits<size_t>::max();
  result.unacknowledged_timeout = options.request_timeout;
  return result;
}

HttpResponse TellLogLevel() {
  const auto level = spdlog::level::to_string_view(base::Logger()->level());
  JsonWriter json;
  json.BeginObject().Key("log_level").String({level.data(), level.size()}).EndObject();
  return {.body = json.text()};
}

HttpResponse ChangeLogLevel(const HttpRequest& request) {
  constexpr size_t kMostBytes = 64;
  static const std::regex form(R"re(\s*(?:\{\s*"log_level"\s*:\s*)?"?(\w+)"?\s*\}?\s*)re");
  std::smatch match;
  absl::Status status = absl::InvalidArgumentError(
      R"(the body names no level: send for example {"log_level":"debug"})");
  if (request.body.size() <= kMostBytes && std::regex_match(request.body, match, form)) {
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

class HttpServer::Impl {
 public:
  explicit Impl(const HttpServerOptions& options)
      : options_(options),
        metrics_(options.registry == nullptr ? &own_metrics_ : options.registry),
        gate_(options.guard, options.host_names),
        loop_(
            options,
            [this](const HttpConnection& connection, const HttpMessage& request) {
              return gate_.Check(connection, request);
            },
            [this](const HttpMessage& request, const std::string& caller) {
              return router_.Respond(request, caller);
            },
            metrics_),
        acceptor_(AcceptorOptions(options), &clock_, metrics_) {
    // OpenSSL writes to connections that clients have closed.
    signal(SIGPIPE, SIG_IGN);
  }

  absl::Status Start() {
    RETURN_IF_ERROR(options_.guard.status());
    const bool listens = !options_.listen_address.empty();
    if (listens) RETURN_IF_ERROR(acceptor_.Listen(options_.listen_address));
    if (options_.service == nullptr) options_.guard.WarnIfOpen(options_.listen_address);
    RETURN_IF_ERROR(loop_.Start());
    started_ = true;
    if (listens) acceptor_.Start([this](int socket) { Serve(socket, nullptr); });
    return absl::OkStatus();
  }

  void Stop() {
    acceptor_.Stop();
    loop_.Stop();
  }

  void Serve(int socket, HttpLoop::OnHttp2 on_http2) {
    loop_.Add(FileDescriptor(socket), std::move(on_http2));
  }

  HttpRouter& router() {
    CHECK(!started_) << "routes are added before Start";
    return router_;
  }
  int port() const { return acceptor_.port(); }

 private:
  const HttpServerOptions options_;
  const env::SystemClock clock_;
  metrics::Registry own_metrics_;
  metrics::Registry* const metrics_;
  HttpRouter router_;
  HttpGate gate_;
  HttpLoop loop_;
  ConnectionAcceptor acceptor_;
  bool started_ = false;
};

HttpServer::HttpServer(const HttpServerOptions& options) : impl_(std::make_unique<Impl>(options)) {}

HttpServer::~HttpServer() { Stop(); }

void HttpServer::Get(const std::string& pattern, HttpHandler handler) {
  impl_->router().Add("GET", pattern, std::move(handler));
}

void HttpServer::Post(const std::string& pattern, HttpHandler handler) {
  impl_->router().Add("POST", pattern, std::move(handler));
}

void HttpServer::Put(const std::string& pattern, HttpHandler handler) {
  impl_->router().Add("PUT", pattern, std::move(handler));
}

void HttpServer::Patch(const std::string& pattern, HttpHandler handler) {
  impl_->router().Add("PATCH", pattern, std::move(handler));
}

void HttpServer::Delete(const std::string& pattern, HttpHandler handler) {
  impl_->router().Add("DELETE", pattern, std::move(handler));
}

void HttpServer::AddMetrics(const metrics::Registry* registry) {
  Get("/metrics", [registry](const HttpRequest&) {
    return HttpResponse{200, registry->ToText(), "text/plain; version=0.0.4"};
  });
}

absl::Status HttpServer::Start() { return impl_->Start(); }
int HttpServer::port() const { return impl_->port(); }
void HttpServer::Serve(int socket, std::function<void(env::Instant now)> on_http2) {
  impl_->Serve(socket, std::move(on_http2));
}
void HttpServer::Stop() { impl_->Stop(); }

void AddLogLevelRoute(HttpServer& server, const std::string& path) {
  server.Get(path, [](const HttpRequest&) { return TellLogLevel(); });
  server.Put(path, ChangeLogLevel);
  server.Post(path, ChangeLogLevel);
}

}  // namespace flotilla::rpc
