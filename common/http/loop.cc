#include "common/http/loop.h"

#include <pthread.h>
#include <sched.h>

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/tls/access.h"

namespace flotilla::http {
namespace {

// Epoll's data for the eventfd; connections have other numbers.
constexpr uint64_t kWakeId = 0;
constexpr int kEventsARound = 128;
// Further polls of a relay before it sends the requests of a round.
constexpr int kMaxGatheringPolls = 10;
// Bytes of a response that a client must read per `request_timeout`, unless less is left.
constexpr size_t kMinProgressBytes = 1 << 20;
constexpr env::Duration kLinger = std::chrono::seconds(2);
// For a client that continues to send a refused request.
constexpr size_t kMaxDiscarded = 4 << 20;
// Time for requests in progress when the server stops.
constexpr env::Duration kStopGrace = std::chrono::seconds(1);
// Requests up to this size are never dropped for their memory.
constexpr size_t kSmallRequestBytes = 64 << 10;

std::string CallerOf(const Connection& connection) {
  const auto& certificate = connection.certificate();
  if (certificate == nullptr || certificate->names().empty()) return connection.peer();
  return certificate->names().front() + " at " + connection.peer();
}

// Its response is on its way, or was a moment ago.
bool IsAnswered(Connection::Phase phase) {
  using Phase = Connection::Phase;
  return phase == Phase::kServed || phase == Phase::kSending || phase == Phase::kLingering;
}

Limits LimitsFor(const ServerOptions& options) {
  Limits limits{.body_bytes = options.max_body_bytes, .target_bytes = options.max_target_bytes};
  limits.header_bytes = std::max(limits.header_bytes, 2 * limits.target_bytes);
  // The service sets it for each request.
  if (options.service != nullptr) limits.body_bytes = std::numeric_limits<size_t>::max();
  return limits;
}

}  // namespace

Loop::Loop(const ServerOptions& options, LoopGroup* group, size_t number, Check gate,
           Respond respond, metrics::Registry* registry)
    : options_(options),
      group_(group),
      number_(number),
      gate_(std::move(gate)),
      respond_(std::move(respond)),
      metrics_(MakeMetrics(options_.name, registry)),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      pools_(options_.service == nullptr ? std::make_unique<Pools>(options_) : nullptr),
      mailbox_(group->member(number).mailbox) {}

Loop::~Loop() { Stop(); }

Loop::Metrics Loop::MakeMetrics(const std::string& name, metrics::Registry* registry) {
  const auto dropped = [&](const char* reason) -> metrics::Counter& {
    return registry->AddCounter("flotilla_http_connections_dropped_total",
                                "HTTP connections closed by the server, by reason",
                                {{"server", name}, {"reason", reason}});
  };
  return {
      registry->AddGauge("flotilla_http_connections", "Open HTTP connections", {{"server", name}}),
      dropped("limit"), dropped("memory"), dropped("timeout")};
}

absl::Status Loop::Start() {
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.u64 = kWakeId}};
  if (!epoll_.valid() || !mailbox_->wake().valid() ||
      epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, mailbox_->wake().get(), &event) != 0) {
    return absl::UnavailableError("cannot serve HTTP: the process has no file descriptor left");
  }
  thread_ = std::thread([this] { Run(); });
  const std::string name = number_ == 0 ? "http" : "http-" + std::to_string(number_);
  pthread_setname_np(thread_.native_handle(), name.c_str());
  return absl::OkStatus();
}

void Loop::Stop() {
  mailbox_->RequestStop();
  if (thread_.joinable()) thread_.join();
  mailbox_->Close();
  if (pools_ == nullptr) return;
  pools_->handlers.Stop();
  pools_->probes.Stop();
}

void Loop::Run() {
  epoll_event events[kEventsARound];
  while (!stops_at_.has_value() || (!clients_.empty() && clock_.Now() < *stops_at_)) {
    RunRound(events, Wait(events));
    if (const env::Instant now = clock_.Now(); now >= next_sweep_) Sweep(now);
    LimitMemory();
    if (stops_at_.has_value()) DropIdle();
  }
  while (!clients_.empty()) Remove(clients_.begin());
  PublishMemory();
}

int Loop::Wait(std::span<epoll_event> events) {
  const env::Instant until = std::min(next_sweep_, stops_at_.value_or(env::Instant::max()));
  int timeout_ms = -1;
  if (until != env::Instant::max()) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - clock_.Now());
    timeout_ms = static_cast<int>(std::max<int64_t>(left.count(), 0));
  }
  if (!mailbox_->BeginWait()) timeout_ms = 0;
  const int count = Poll(events, timeout_ms);
  mailbox_->EndWait();
  return count;
}

int Loop::Poll(std::span<epoll_event> events, int timeout_ms) {
  const int size = static_cast<int>(events.size());
  return std::max(epoll_wait(epoll_.get(), events.data(), size, timeout_ms), 0);
}

void Loop::RunRound(std::span<epoll_event> events, int count) {
  const env::WakeGate::Hold hold(options_.gates == nullptr ? nullptr : &options_.gates->requests);
  OnEvents(events.first(count));
  TakeMail();
  // A lone request is sent at once.
  if (options_.gates == nullptr || count < 2) return;
  for (int i = 0; i < kMaxGatheringPolls && count > 0; ++i) {
    // Returns at once on an idle core. On a busy one the requests would have to wait anyway, and
    // more of them arrive meanwhile.
    sched_yield();
    count = Poll(events, /*timeout_ms=*/0);
    OnEvents(events.first(count));
  }
}

void Loop::OnEvents(std::span<const epoll_event> events) {
  for (const epoll_event& event : events) {
    // A copy: epoll_event is packed, so a reference to its member would be misaligned.
    const Id id = event.data.u64;
    const auto at = clients_.find(id);
    // It is the wake-up, or a connection that was closed earlier in this round.
    if (at != clients_.end()) OnReady(at, event.events);
  }
}

void Loop::OnReady(Clients::iterator at, uint32_t events) {
  Client& client = at->second;
  client.woke_early = client.phase == Phase::kServed;
  const bool hung_up = (client.events & EPOLLRDHUP) != 0 && (events & ~(EPOLLIN | EPOLLOUT)) != 0;
  if (hung_up) {
    client.connection->Close();
  } else {
    client.connection->Step();
  }
  Follow(at);
}

void Loop::TakeMail() {
  mailbox_->Take(taken_);
  if (taken_.stopping && !stops_at_.has_value()) stops_at_ = clock_.Now() + kStopGrace;
  for (Mail& mail : taken_.mail) OnMail(mail);
  for (Mailbox::Newcomer& newcomer : taken_.newcomers) Admit(std::move(newcomer));
  taken_.mail.clear();
  taken_.newcomers.clear();
}

void Loop::Admit(Mailbox::Newcomer newcomer) {
  if (group_->AddConnection() > options_.max_connections && !DropOldest()) {
    group_->RemoveConnection();
    if (!group_->PassOn(number_, std::move(newcomer))) metrics_.dropped_for_room.Increment();
    return;
  }
  metrics_.open.Increment();
  std::unique_ptr<tls::HttpSession> session;
  if (group_->sessions() != nullptr) session = group_->sessions()->Begin(newcomer.socket.get());
  const Id id = next_id_++;
  Client client;
  client.on_http2 = std::move(newcomer.on_http2);
  if (options_.service != nullptr) {
    client.driver = std::make_unique<ExchangeDriver>(options_.service, mailbox_, id);
  }
  // A service takes large bodies, and many clients read the response only after they have sent all
  // of theirs. So only time limits what is discarded (SetDeadline).
  const size_t max_discarded =
      options_.service == nullptr ? kMaxDiscarded : std::numeric_limits<size_t>::max();
  client.connection = std::make_unique<Connection>(std::move(newcomer.socket), std::move(session),
                                                   LimitsFor(options_), max_discarded,
                                                   HooksFor(client.driver.get()));
  Follow(clients_.emplace(id, std::move(client)).first);
}

Connection::Hooks Loop::HooksFor(ExchangeDriver* driver) const {
  if (driver != nullptr) {
    return {std::bind_front(&ExchangeDriver::Admit, driver),
            std::bind_front(&Service::Describe, options_.service)};
  }
  return {[this](const Connection& connection, const Message& head) {
            return Connection::Verdict{.refusal = gate_(connection, head)};
          },
          [](const Error& error, const Message&) {
            return Response{error.status, error.message + "\n", "text/plain"};
          }};
}

void Loop::OnMail(Mail& mail) {
  const auto at = clients_.find(mail.connection);
  if (at == clients_.end()) return mail.Cancel();
  Client& client = at->second;
  if (client.driver != nullptr) {
    client.driver->Apply(mail, *client.connection);
  } else {
    client.connection->Send(std::move(mail.bytes), mail.keep_alive);
  }
  if (client.connection->phase() != Phase::kServed) client.request_bytes = 0;
  Follow(at);
}

void Loop::Follow(Clients::iterator at) {
  auto& [id, client] = *at;
  if (client.on_http2 && client.connection->speaks_http2()) {
    std::exchange(client.on_http2, nullptr)(clock_.Now());
  }
  if (client.driver != nullptr) client.driver->Notify(*client.connection);
  if (client.connection->phase() == Phase::kAsked) HandOn(id, client);
  if (client.connection->phase() == Phase::kClosed) {
    OnFailedHandshake(*client.connection);
    return Remove(at);
  }
  SetDeadline(client);
  Count(client, client.connection->request_bytes() + client.request_bytes,
        client.connection->unsent_bytes());
  Watch(id, client);
}

void Loop::HandOn(Id id, Client& client) {
  client.has_asked = true;
  client.woke_early = false;
  Message message = client.connection->Take();
  client.request_bytes = message.body.capacity();
  if (client.driver != nullptr) return client.driver->Serve(std::move(message));
  const auto request = std::make_shared<const Message>(std::move(message));
  const bool is_probe = request->IsServerCheck() || tls::AccessPolicy::IsProbe(request->RawPath());
  Workers& pool = is_probe ? pools_->probes : pools_->handlers;
  const bool taken = pool.Add([=, this, caller = CallerOf(*client.connection)] {
    std::promise<void> handled;
    const std::future<void> counted = handled.get_future();
    mailbox_->Post({.kind = Mail::Kind::kLastPart,
                    .bytes = respond_(*request, caller),
                    .keep_alive = request->keep_alive,
                    .connection = id,
                    .handled = std::move(handled)});
    // Until the loop has counted the response as unsent, it cannot hold back the next handler.
    counted.wait();
  });
  if (taken) return;
  client.request_bytes = 0;
  client.connection->Refuse({503, "too many requests are waiting: try again later"});
}

void Loop::OnFailedHandshake(const Connection& connection) {
  if (connection.failure().empty()) return;
  if (const std::optional<size_t> count = failed_handshakes_.OnEvent(clock_.Now())) {
    LOG_WARN("HTTP port: TLS handshake with {} failed: {} ({} since the last such line)",
             connection.peer(), connection.failure(), *count);
  }
}

void Loop::SetDeadline(Client& client) {
  const Connection& connection = *client.connection;
  const Phase phase = connection.phase();
  if (phase == Phase::kServed) return SetStreamDeadline(client);
  if (phase == Phase::kLingering && client.phase == phase && options_.service != nullptr) {
    // The client is still sending its body.
    client.deadline = std::min(clock_.Now() + kLinger, client.since + options_.request_timeout);
    return;
  }
  const bool progressed = phase == Phase::kSending && client.phase == phase &&
                          connection.unsent_bytes() + kMinProgressBytes <= client.unsent_at_mark;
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
  client.deadline = client.since + allowed;
  next_sweep_ = std::min(next_sweep_, client.deadline);
}

// A handler may take any time, but a client that it waits for must make progress.
void Loop::SetStreamDeadline(Client& client) {
  const Connection& connection = *client.connection;
  const uint64_t transferred = connection.transferred_bytes();
  const bool progressed = std::exchange(client.transferred_at_mark, transferred) != transferred;
  const bool is_new = std::exchange(client.phase, Phase::kServed) != Phase::kServed;
  if (!connection.wants_read() && !connection.wants_write()) {
    client.deadline = env::Instant::max();
  } else if (is_new || progressed || client.deadline == env::Instant::max()) {
    client.deadline = clock_.Now() + options_.request_timeout;
    next_sweep_ = std::min(next_sweep_, client.deadline);
  }
}

void Loop::Count(Client& client, size_t request_bytes, size_t unsent_bytes) {
  memory_.is_largest_stale |= std::max(request_bytes, client.bytes) > kSmallRequestBytes ||
                              unsent_bytes != client.unsent_bytes;
  memory_.request_bytes += request_bytes - std::exchange(client.bytes, request_bytes);
  memory_.unsent_bytes += unsent_bytes - std::exchange(client.unsent_bytes, unsent_bytes);
  if (pools_ != nullptr) pools_->handlers.Hold(memory_.unsent_bytes > options_.max_unsent_bytes);
}

void Loop::Watch(Id id, Client& client) {
  const Connection& connection = *client.connection;
  uint32_t events =
      (connection.wants_read() ? EPOLLIN : 0u) | (connection.wants_write() ? EPOLLOUT : 0u);
  // Only a watched client counts as gone when it stops sending: others may close their half
  // of the connection after the request, or have sent a body that is still unread.
  if (client.driver != nullptr && client.driver->watches_client() && !connection.streams_body()) {
    events |= EPOLLRDHUP;
  }
  if (events == client.events) return;
  // Most clients send nothing until they have the response, so their sockets stay registered.
  if (events == 0 && client.events == EPOLLIN && !client.woke_early) return;
  // A socket registered without events would still wake the loop repeatedly when it breaks.
  int operation = EPOLL_CTL_MOD;
  if (client.events == 0) operation = EPOLL_CTL_ADD;
  if (events == 0) operation = EPOLL_CTL_DEL;
  epoll_event event{.events = events, .data = {.u64 = id}};
  CHECK(epoll_ctl(epoll_.get(), operation, connection.socket(), &event) == 0);
  client.events = events;
}

void Loop::Remove(Clients::iterator at) {
  Count(at->second, /*request_bytes=*/0, /*unsent_bytes=*/0);
  group_->RemoveConnection();
  clients_.erase(at);
  metrics_.open.Decrement();
}

void Loop::Sweep(env::Instant now) {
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

void Loop::DropIdle() {
  for (auto at = clients_.begin(); at != clients_.end();) {
    const auto client = at++;
    const auto& driver = client->second.driver;
    const bool may_be_endless = driver != nullptr && driver->watches_client();
    if (may_be_endless || !IsAnswered(client->second.phase)) Remove(client);
  }
}

bool Loop::DropOldest() {
  auto oldest = clients_.end();
  for (auto at = clients_.begin(); at != clients_.end(); ++at) {
    if (at->second.phase == Phase::kServed) continue;
    if (oldest == clients_.end() || at->second.since < oldest->second.since) oldest = at;
  }
  if (oldest == clients_.end()) return false;
  metrics_.dropped_for_room.Increment();
  Remove(oldest);
  return true;
}

void Loop::PublishMemory() {
  LoopGroup::Member& own = group_->member(number_);
  if (std::exchange(memory_.is_largest_stale, false)) {
    size_t request = 0;
    size_t unsent = 0;
    for (const auto& [id, client] : clients_) {
      if (client.phase == Phase::kReading) request = std::max(request, client.bytes);
      unsent = std::max(unsent, client.unsent_bytes);
    }
    own.requests.largest.store(request > kSmallRequestBytes ? request : 0);
    own.unsent.largest.store(unsent);
  }
  own.requests.total.store(memory_.request_bytes);
  own.unsent.total.store(memory_.unsent_bytes);
}

void Loop::LimitMemory() {
  using Member = LoopGroup::Member;
  PublishMemory();
  while (group_->MustDrop(number_, &Member::requests, options_.max_request_bytes)) {
    DropLargest();
    PublishMemory();
  }
  while (pools_ == nullptr &&
         group_->MustDrop(number_, &Member::unsent, options_.max_unsent_bytes)) {
    DropSlowestReader();
    PublishMemory();
  }
}

void Loop::DropLargest() {
  auto largest = clients_.end();
  size_t max = kSmallRequestBytes;
  for (auto at = clients_.begin(); at != clients_.end(); ++at) {
    if (at->second.phase != Phase::kReading || at->second.bytes <= max) continue;
    largest = at;
    max = at->second.bytes;
  }
  if (largest == clients_.end()) return;
  metrics_.dropped_for_memory.Increment();
  largest->second.connection->Refuse({503, "requests take too much memory: try again later"});
  Follow(largest);
}

void Loop::DropSlowestReader() {
  metrics_.dropped_for_memory.Increment();
  Remove(std::max_element(clients_.begin(), clients_.end(), [](const auto& a, const auto& b) {
    return a.second.unsent_bytes < b.second.unsent_bytes;
  }));
}

}  // namespace flotilla::http
