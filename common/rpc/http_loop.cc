#include "common/rpc/http_loop.h"

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/tls/access.h"

namespace flotilla::rpc {
namespace {

// Epoll's data for the eventfd; connections have other numbers.
constexpr uint64_t kWakeId = 0;
constexpr int kEventsARound = 64;
// Bytes of a response that a client must read per `request_timeout`, unless less is left.
constexpr size_t kLeastProgressBytes = 1 << 20;
constexpr env::Duration kLinger = std::chrono::seconds(2);
// Time for requests in progress when the server stops.
constexpr env::Duration kStopGrace = std::chrono::seconds(1);
// Requests up to this size are never dropped for their memory.
constexpr size_t kSmallRequestBytes = 64 << 10;

std::string CallerOf(const HttpConnection& connection) {
  const auto& certificate = connection.certificate();
  if (certificate == nullptr || certificate->names().empty()) return connection.peer();
  return certificate->names().front() + " at " + connection.peer();
}

// Its response is on its way, or was a moment ago.
bool IsAnswered(HttpConnection::Phase phase) {
  using Phase = HttpConnection::Phase;
  return phase == Phase::kServed || phase == Phase::kSending || phase == Phase::kLingering;
}

}  // namespace

HttpWorkers::HttpWorkers(int threads, size_t max_waiting)
    : max_waiting_(max_waiting), free_threads_(threads) {
  CHECK(threads > 0 && max_waiting_ > 0);
  for (int i = 0; i < threads; ++i) {
    threads_.emplace_back([this] { Run(); });
    pthread_setname_np(threads_.back().native_handle(), "http-handler");
  }
}

HttpWorkers::~HttpWorkers() { CHECK(threads_.empty()); }

bool HttpWorkers::Add(Task task) {
  MutexLock lock(mutex_);
  if (stopped_ || waiting_.size() >= max_waiting_ + free_threads_) return false;
  waiting_.push_back(std::move(task));
  changed_.NotifyOne();
  return true;
}

void HttpWorkers::Hold(bool held) {
  MutexLock lock(mutex_);
  held_ = held;
  if (!held) changed_.NotifyAll();
}

void HttpWorkers::Stop() {
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    waiting_.clear();
  }
  changed_.NotifyAll();
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

void HttpWorkers::Run() {
  while (true) {
    Task task;
    {
      MutexLock lock(mutex_);
      while (!stopped_ && (held_ || waiting_.empty())) changed_.Wait(mutex_);
      if (stopped_) return;
      task = std::move(waiting_.front());
      waiting_.pop_front();
      --free_threads_;
    }
    task();
    MutexLock lock(mutex_);
    ++free_threads_;
  }
}

HttpLoop::HttpLoop(const HttpServerOptions& options, HttpConnection::Gate gate, Respond respond,
                   metrics::Registry* registry)
    : options_(options),
      gate_(std::move(gate)),
      respond_(std::move(respond)),
      sessions_(options_.guard.identity == nullptr
                    ? nullptr
                    : std::make_unique<tls::HttpSessions>(options_.guard.identity)),
      metrics_(MakeMetrics(options_.name, registry)),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      handlers_(options_.threads, options_.max_waiting_requests),
      probes_(/*threads=*/1, /*max_waiting=*/options_.max_connections) {}

HttpLoop::~HttpLoop() { Stop(); }

HttpLoop::Metrics HttpLoop::MakeMetrics(const std::string& name, metrics::Registry* registry) {
  const auto dropped = [&](const char* reason) -> metrics::Counter& {
    return registry->AddCounter("flotilla_http_connections_dropped_total",
                                "HTTP connections closed by the server, by reason",
                                {{"server", name}, {"reason", reason}});
  };
  return {
      registry->AddGauge("flotilla_http_connections", "Open HTTP connections", {{"server", name}}),
      dropped("limit"), dropped("memory"), dropped("timeout")};
}

absl::Status HttpLoop::Start() {
  epoll_event event{.events = EPOLLIN, .data = {.u64 = kWakeId}};
  if (!epoll_.valid() || !wake_.valid() ||
      epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, wake_.get(), &event) != 0) {
    return absl::UnavailableError("cannot serve HTTP: the process has no file descriptor left");
  }
  thread_ = std::thread([this] { Run(); });
  pthread_setname_np(thread_.native_handle(), "http");
  return absl::OkStatus();
}

void HttpLoop::Add(FileDescriptor socket, OnHttp2 on_http2) {
  MutexLock lock(mailbox_.mutex);
  if (mailbox_.stopping) return;
  mailbox_.newcomers.push_back({std::move(socket), std::move(on_http2)});
  eventfd_write(wake_.get(), 1);
}

void HttpLoop::Bring(Response response) {
  MutexLock lock(mailbox_.mutex);
  mailbox_.responses.push_back(std::move(response));
  eventfd_write(wake_.get(), 1);
}

void HttpLoop::Stop() {
  {
    MutexLock lock(mailbox_.mutex);
    mailbox_.stopping = true;
  }
  if (thread_.joinable()) {
    eventfd_write(wake_.get(), 1);
    thread_.join();
  }
  handlers_.Stop();
  probes_.Stop();
}

void HttpLoop::Run() {
  while (!stops_at_.has_value() || (!clients_.empty() && clock_.Now() < *stops_at_)) {
    Wait();
    TakeMail();
    if (const env::Instant now = clock_.Now(); now >= next_sweep_) Sweep(now);
    if (bytes_ > options_.max_request_bytes) DropLargest();
    if (stops_at_.has_value()) DropIdle();
  }
  while (!clients_.empty()) Remove(clients_.begin());
}

void HttpLoop::Wait() {
  const env::Instant until = std::min(next_sweep_, stops_at_.value_or(env::Instant::max()));
  int timeout_ms = -1;
  if (until != env::Instant::max()) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - clock_.Now());
    timeout_ms = static_cast<int>(std::max<int64_t>(left.count(), 0));
  }
  epoll_event events[kEventsARound];
  const int count = epoll_wait(epoll_.get(), events, kEventsARound, timeout_ms);
  for (int i = 0; i < count; ++i) {
    if (events[i].data.u64 == kWakeId) {
      eventfd_t value = 0;
      eventfd_read(wake_.get(), &value);
      continue;
    }
    const auto at = clients_.find(events[i].data.u64);
    // One that came before it in this round may have taken its place.
    if (at == clients_.end()) continue;
    at->second.connection->Step();
    Follow(at);
  }
}

void HttpLoop::TakeMail() {
  std::vector<Newcomer> newcomers;
  std::vector<Response> responses;
  {
    MutexLock lock(mailbox_.mutex);
    newcomers.swap(mailbox_.newcomers);
    responses.swap(mailbox_.responses);
    if (mailbox_.stopping && !stops_at_.has_value()) stops_at_ = clock_.Now() + kStopGrace;
  }
  for (Response& response : responses) OnResponse(std::move(response));
  for (Newcomer& newcomer : newcomers) Admit(std::move(newcomer));
}

void HttpLoop::Admit(Newcomer newcomer) {
  if (clients_.size() >= options_.max_connections) DropOldest();
  if (clients_.size() >= options_.max_connections) return metrics_.dropped_for_room.Increment();
  std::unique_ptr<tls::HttpSession> session;
  if (sessions_ != nullptr) session = sessions_->Begin(newcomer.socket.get());
  Client client;
  client.on_http2 = std::move(newcomer.on_http2);
  client.connection =
      std::make_unique<HttpConnection>(std::move(newcomer.socket), std::move(session),
                                       HttpLimits{.body_bytes = options_.max_body_bytes}, gate_);
  Follow(clients_.emplace(next_id_++, std::move(client)).first);
  metrics_.open.Set(static_cast<double>(clients_.size()));
}

void HttpLoop::OnResponse(Response response) {
  const auto at = clients_.find(response.client);
  if (at == clients_.end()) return;
  at->second.request_bytes = 0;
  at->second.connection->Send(std::move(response.text), response.keep_alive);
  Follow(at);
}

void HttpLoop::Follow(Clients::iterator at) {
  auto& [id, client] = *at;
  if (client.on_http2 && client.connection->speaks_http2()) {
    std::exchange(client.on_http2, nullptr)(clock_.Now());
  }
  if (client.connection->phase() == Phase::kAsked) HandOn(id, client);
  if (client.connection->phase() == Phase::kClosed) {
    OnFailedHandshake(*client.connection);
    return Remove(at);
  }
  SetDeadline(client);
  Count(client);
  Watch(id, client);
}

void HttpLoop::HandOn(Id id, Client& client) {
  client.has_asked = true;
  const auto request = std::make_shared<const HttpMessage>(client.connection->Take());
  client.request_bytes = request->body.capacity();
  const bool is_probe = tls::AccessPolicy::IsProbe(request->RawPath());
  const bool taken =
      (is_probe ? probes_ : handlers_).Add([=, this, caller = CallerOf(*client.connection)] {
        Bring({id, respond_(*request, caller), request->keep_alive});
      });
  if (taken) return;
  client.request_bytes = 0;
  client.connection->Refuse({503, "too many requests are waiting: try again later"});
}

void HttpLoop::OnFailedHandshake(const HttpConnection& connection) {
  if (connection.failure().empty()) return;
  if (const std::optional<size_t> count = failed_handshakes_.OnEvent(clock_.Now())) {
    LOG_WARN("HTTP port: TLS handshake with {} failed: {} ({} since the last such line)",
             connection.peer(), connection.failure(), *count);
  }
}

void HttpLoop::SetDeadline(Client& client) {
  const HttpConnection& connection = *client.connection;
  const Phase phase = connection.phase();
  const bool progressed = phase == Phase::kSending && client.phase == phase &&
                          connection.unsent_bytes() + kLeastProgressBytes <= client.unsent_at_mark;
  if (phase == client.phase && !progressed) return;
  client.phase = phase;
  client.unsent_at_mark = connection.unsent_bytes();
  client.since = clock_.Now();
  env::Duration allowed = options_.request_timeout;
  if (phase == Phase::kIdle && client.has_asked) {
    allowed = std::chrono::seconds(options_.keep_alive_seconds);
  } else if (phase == Phase::kLingering) {
    allowed = kLinger;
  }
  client.deadline = phase == Phase::kServed ? env::Instant::max() : client.since + allowed;
  next_sweep_ = std::min(next_sweep_, client.deadline);
}

void HttpLoop::Count(Client& client) {
  const size_t bytes = client.connection->request_bytes() + client.request_bytes;
  const size_t unsent_bytes = client.connection->unsent_bytes();
  bytes_ += bytes - std::exchange(client.bytes, bytes);
  unsent_bytes_ += unsent_bytes - std::exchange(client.unsent_bytes, unsent_bytes);
  handlers_.Hold(unsent_bytes_ > options_.max_unsent_bytes);
}

void HttpLoop::Watch(Id id, Client& client) {
  const HttpConnection& connection = *client.connection;
  const uint32_t events =
      (connection.wants_read() ? EPOLLIN : 0u) | (connection.wants_write() ? EPOLLOUT : 0u);
  if (events == client.events) return;
  // A socket registered without events would still wake the loop repeatedly when it breaks.
  int operation = EPOLL_CTL_MOD;
  if (client.events == 0) operation = EPOLL_CTL_ADD;
  if (events == 0) operation = EPOLL_CTL_DEL;
  epoll_event event{.events = events, .data = {.u64 = id}};
  CHECK(epoll_ctl(epoll_.get(), operation, connection.socket(), &event) == 0);
  client.events = events;
}

void HttpLoop::Remove(Clients::iterator at) {
  bytes_ -= at->second.bytes;
  unsent_bytes_ -= at->second.unsent_bytes;
  clients_.erase(at);
  handlers_.Hold(unsent_bytes_ > options_.max_unsent_bytes);
  metrics_.open.Set(static_cast<double>(clients_.size()));
}

void HttpLoop::Sweep(env::Instant now) {
  next_sweep_ = env::Instant::max();
  for (auto at = clients_.begin(); at != clients_.end();) {
    const auto client = at++;
    if (client->second.deadline > now) {
      next_sweep_ = std::min(next_sweep_, client->second.deadline);
    } else if (client->second.phase == Phase::kReading) {
      metrics_.timed_out.Increment();
      client->second.connection->Refuse({408, "the request was not complete in time"});
      Follow(client);
    } else {
      const bool is_at_fault = client->second.phase != Phase::kIdle || !client->second.has_asked;
      if (is_at_fault && client->second.phase != Phase::kLingering) metrics_.timed_out.Increment();
      Remove(client);
    }
  }
}

void HttpLoop::DropIdle() {
  for (auto at = clients_.begin(); at != clients_.end();) {
    const auto client = at++;
    if (!IsAnswered(client->second.phase)) Remove(client);
  }
}

void HttpLoop::DropOldest() {
  auto oldest = clients_.end();
  for (auto at = clients_.begin(); at != clients_.end(); ++at) {
    if (at->second.phase == Phase::kServed) continue;
    if (oldest == clients_.end() || at->second.since < oldest->second.since) oldest = at;
  }
  if (oldest == clients_.end()) return;
  metrics_.dropped_for_room.Increment();
  Remove(oldest);
}

void HttpLoop::DropLargest() {
  auto largest = clients_.end();
  size_t most = kSmallRequestBytes;
  for (auto at = clients_.begin(); at != clients_.end(); ++at) {
    if (at->second.phase != Phase::kReading || at->second.bytes <= most) continue;
    largest = at;
    most = at->second.bytes;
  }
  if (largest == clients_.end()) return;
  metrics_.dropped_for_memory.Increment();
  largest->second.connection->Refuse({503, "requests take too much memory: try again later"});
  Follow(largest);
}

}  // namespace flotilla::rpc
