#include "client/web/web_server.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "client/sdk/cluster_connection.h"
#include "client/web/access.h"
#include "client/web/dispatcher.h"
#include "client/web/token_watcher.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/config/address.h"
#include "common/env/process.h"
#include "common/env/wake_gate.h"
#include "common/http/server.h"
#include "common/metrics/process.h"

namespace flotilla::web {
namespace {

// A page waits for calls to PD, and so does the server when it stops.
constexpr std::chrono::milliseconds kPdCallTimeout = std::chrono::seconds(3);
// For a whole request, and for progress of a stream.
constexpr env::Duration kClientTimeout = std::chrono::seconds(60);
// Holds the longest key, percent-encoded.
constexpr size_t kMaxUrlBytes = 32 << 10;
// Each for all requests, and for all unsent responses.
constexpr size_t kMaxBufferedBytes = 256 << 20;

// The HTTP loops and the client of the cluster each do about half of the work of a request.
uint32_t ThreadsOfEachKind(int cpu_budget) {
  constexpr int kMaxThreads = 32;
  const int cores = cpu_budget > 0 ? cpu_budget : env::UsableCores();
  return static_cast<uint32_t>(std::clamp(cores / 2, 1, kMaxThreads));
}

client::ClientOptions ClientOptionsOf(const WebOptions& web) {
  client::ClientOptions options = web.client;
  options.connect_timeout = std::min(options.connect_timeout, kPdCallTimeout);
  options.threads = ThreadsOfEachKind(web.cpu_budget);
  return options;
}

client::SessionFactory WithGates(client::SessionFactory open_session, env::BatchGates* gates) {
  return [open_session = std::move(open_session), gates](const client::ClientOptions& options) {
    std::unique_ptr<client::Session> session = open_session(options);
    session->UseGates(gates);
    return session;
  };
}

absl::Status InOption(std::string_view option, const absl::Status& status) {
  return absl::InvalidArgumentError(fmt::format("{}: {}", option, FromAbsl(status.message())));
}

absl::Status CheckWebOptions(const WebOptions& options, const config::Address& address) {
  const bool has_tls = !options.https_cert.empty();
  if (has_tls == options.https_key.empty()) {
    return absl::InvalidArgumentError("--https-cert and --https-key must be given together");
  }
  if (address.wants_tls && !has_tls) {
    return absl::InvalidArgumentError(
        "--listen with https:// requires --https-cert and --https-key");
  }
  for (const std::string& host : options.allowed_hosts) {
    const auto parsed = config::ParseAddress(host.substr(host.starts_with("*.") ? 2 : 0),
                                             {config::AddressUse::kConnect, kDefaultPort});
    if (!parsed.ok()) return InOption("--allow-host", parsed.status());
  }
  for (const std::string& origin : options.allowed_origins) {
    const absl::Status status = http::CheckOriginPattern(origin);
    if (!status.ok()) return InOption("--allow-origin", status);
  }
  std::vector<std::string_view> missing;
  if (!has_tls) missing.push_back("TLS (--https-cert, --https-key)");
  if (options.tokens.empty()) missing.push_back("login (--tokens)");
  if (address.IsLoopback() || missing.empty()) return absl::OkStatus();
  if (!options.insecure) {
    return absl::InvalidArgumentError(
        fmt::format("other machines can reach {}, so it requires {}, or --insecure",
                    address.ToString(), fmt::join(missing, " and ")));
  }
  LOG_WARN("web: {} is served without {} because of --insecure", address.ToString(),
           fmt::join(missing, " and "));
  return absl::OkStatus();
}

}  // namespace

class WebServer::Impl {
 public:
  Impl(WebOptions options, client::SessionFactory open_session)
      : options_(std::move(options)),
        backend_(WithGates(std::move(open_session), &gates_), ClientOptionsOf(options_),
                 options_.max_keyspaces, options_.poll_interval, &metrics_),
        services_{&backend_, &clock_, &metrics_},
        router_(&metrics_),
        streams_(options_.max_streams),
        source_(&metrics_, [this](metrics::Samples& samples) {
          metrics::DescribeProcess(samples);
          samples.AddGauge("flotilla_web_streams", "Open event streams, imports and exports",
                           static_cast<double>(streams_.Count()));
        }) {
    AddStatusRoutes();
  }

  absl::Status Start() {
    const auto address =
        config::ParseAddress(options_.listen, {config::AddressUse::kListen, kDefaultPort});
    if (!address.ok()) return InOption("--listen", address.status());
    address_ = *address;
    RETURN_IF_ERROR(CheckWebOptions(options_, address_));
    RETURN_IF_ERROR(ReadCredentials());
    std::vector<std::string> hosts = options_.allowed_hosts;
    if (!address_.IsWildcard()) hosts.push_back(address_.ToString());
    access_ = std::make_unique<Access>(tokens_.get(), identity_.get(), std::move(hosts),
                                       options_.allowed_origins, services_);
    access_->AddRoutes(router_);
    dispatcher_ =
        std::make_unique<Dispatcher>(options_, services_, &router_, access_.get(), &streams_);
    http_ = std::make_unique<http::Server>(
        http::ServerOptions{.listen_address = address_.ToString(),
                            .name = "web",
                            .registry = &metrics_,
                            .request_timeout = kClientTimeout,
                            .max_connections = options_.max_connections,
                            .max_request_bytes = kMaxBufferedBytes,
                            .max_unsent_bytes = kMaxBufferedBytes,
                            .max_target_bytes = kMaxUrlBytes,
                            .service = dispatcher_.get(),
                            .identity = identity_,
                            .loops = ThreadsOfEachKind(options_.cpu_budget),
                            .gates = &gates_});
    RETURN_IF_ERROR(http_->Start());
    address_.port = http_->port();
    // Without a token file everybody is an administrator anyway.
    const bool admits_users = tokens_ != nullptr && !options_.client.tls.cert.empty();
    const std::function<void()> end_streams = [this] { streams_.AbortRevoked(backend_.users()); };
    backend_.Start(admits_users ? end_streams : nullptr);
    return absl::OkStatus();
  }

  void Stop() {
    if (http_ != nullptr) http_->Stop();
    // The backend's thread runs the handlers that waited for their keyspace.
    backend_.StopOpening();
    if (dispatcher_ != nullptr) dispatcher_->Stop();
    router_.Stop();
    backend_.Stop();
    tokens_.reset();
  }

  std::string url() const {
    config::Address address = address_;
    if (address.IsWildcard()) address.host = "localhost";
    return fmt::format("{}://{}/", identity_ == nullptr ? "http" : "https", address.ToString());
  }
  int port() const { return address_.port; }
  Router& router() { return router_; }
  const Services& services() const { return services_; }

 private:
  absl::Status ReadCredentials() {
    // The SDK reports bad files only when it connects, which would look like an outage.
    if (const tls::Files files = client::IdentityFilesOf(options_.client);
        !(files.ca + files.cert + files.key).empty() || files.has_token()) {
      metrics::Registry unused;
      RETURN_IF_ERROR(tls::Identity(files, &unused).status());
      if (options_.tokens.empty()) {
        LOG_WARN("web: without --tokens, every client has the rights of {}",
                 files.has_token() ? "this server's token" : files.cert);
      }
    }
    if (!options_.https_cert.empty()) {
      identity_ = std::make_shared<const tls::Identity>(
          tls::Files{"", options_.https_cert, options_.https_key, /*has_ca=*/false}, &metrics_);
      RETURN_IF_ERROR(identity_->status());
    }
    if (options_.tokens.empty()) return absl::OkStatus();
    tokens_ = std::make_unique<TokenWatcher>(
        options_.tokens, &metrics_,
        [this](const Tokens& tokens) { streams_.AbortRevoked(tokens, clock_.WallMillis()); });
    return tokens_->Start();
  }

  void AddStatusRoutes() {
    router_.Add({.method = "GET", .path = "/health", .role = Role::kNone},
                [](const CallPtr& call) { call->RespondJson(R"({"status":"ok"})"); });
    router_.Add({.method = "GET", .path = "/ready", .role = Role::kNone}, [this](
                                                                              const CallPtr& call) {
      // The cause names addresses and files, and this route needs no login.
      if (backend_.readiness().ok()) return call->RespondJson(R"({"status":"ok"})");
      call->Fail(absl::UnavailableError("the cluster is unavailable: see the log of flotilla web"));
    });
    router_.Add({.method = "GET", .path = "/metrics", .role = Role::kRead, .admits_metrics = true},
                [this](const CallPtr& call) {
                  call->RespondText({200, metrics_.ToText(), "text/plain; version=0.0.4"});
                });
  }

  const WebOptions options_;
  const env::SystemClock clock_;
  metrics::Registry metrics_;
  env::BatchGates gates_;
  Backend backend_;
  const Services services_;
  Router router_;
  OpenStreams streams_;
  metrics::Source source_;

  // Made by Start.
  config::Address address_;
  std::shared_ptr<const tls::Identity> identity_;
  std::unique_ptr<TokenWatcher> tokens_;
  std::unique_ptr<Access> access_;
  std::unique_ptr<Dispatcher> dispatcher_;
  std::unique_ptr<http::Server> http_;
};

WebServer::WebServer(WebOptions options, client::SessionFactory open_session)
    : impl_(std::make_unique<Impl>(std::move(options), std::move(open_session))) {}

WebServer::~WebServer() { Stop(); }

Router& WebServer::router() { return impl_->router(); }
const Services& WebServer::services() const { return impl_->services(); }
absl::Status WebServer::Start() { return impl_->Start(); }
int WebServer::port() const { return impl_->port(); }
std::string WebServer::url() const { return impl_->url(); }
void WebServer::Stop() { impl_->Stop(); }

}  // namespace flotilla::web
