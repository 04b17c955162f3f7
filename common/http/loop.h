// Serves connections of HTTP/1.1: one thread reads all requests and writes all responses, and only
// whole requests go to the handlers' threads. So a slow client holds a socket and some memory, and
// no thread. Internal to common/http.
//
// Connections, their time and their memory are bounded. One beyond the limit takes the place of the
// one that has been inactive longest, and health checks have a thread of their own: they are
// answered whatever other clients do.
//
// With a service, requests go to it on the loop's thread instead (exchange.h). A request on an
// open connection then costs one read and one write; waiting and waking are shared by all. A
// server with a service may have several loops, each with its own connections (loop_group.h).
#ifndef FLOTILLA_COMMON_HTTP_LOOP_H_
#define FLOTILLA_COMMON_HTTP_LOOP_H_

#include <sys/epoll.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "common/base/file_descriptor.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/http/connection.h"
#include "common/http/exchange_driver.h"
#include "common/http/loop_group.h"
#include "common/http/mailbox.h"
#include "common/http/server.h"
#include "common/http/workers.h"
#include "common/metrics/registry.h"

namespace flotilla::http {

class Loop {
 public:
  // The whole response; on a handler's thread.
  using Respond = std::function<std::string(const Message&, const std::string& caller)>;
  using OnHttp2 = std::function<void(env::Instant now)>;

  // Why a request is refused, or nothing.
  using Check = std::function<std::optional<Error>(const Connection&, const Message&)>;

  // It is member `number` of `group`, which must outlive it and brings its connections. `gate` and
  // `respond` are unused if the options have a service.
  Loop(const ServerOptions& options, LoopGroup* group, size_t number, Check gate, Respond respond,
       metrics::Registry* registry);
  // REQUIRES: never started, or stopped.
  ~Loop();

  // Unavailable: the process has no file descriptor left.
  absl::Status Start();
  // Closes all connections; requests that a handler has are answered before, if that does not take
  // long. Returns when no handler runs any more. Idempotent.
  void Stop();

 private:
  using Id = uint64_t;
  using Phase = Connection::Phase;

  struct Client {
    std::unique_ptr<Connection> connection;
    // Null without a service.
    std::unique_ptr<ExchangeDriver> driver;
    OnHttp2 on_http2;
    Phase phase = Phase::kClosed;
    // When the phase began, and when it must be over.
    env::Instant since{};
    env::Instant deadline{};
    // What the socket is watched for.
    uint32_t events = 0;
    // The socket became ready while the request was served.
    bool woke_early = false;
    // Memory, as it is counted in `memory_`. The request's: while a handler has
    // it, or it waits for one.
    size_t request_bytes = 0;
    size_t bytes = 0;
    size_t unsent_bytes = 0;
    // At the last sign of progress.
    size_t unsent_at_mark = 0;
    uint64_t transferred_at_mark = 0;
    bool has_asked = false;
  };
  using Clients = std::map<Id, Client>;

  // The threads of the routes.
  struct Pools {
    explicit Pools(const ServerOptions& options)
        : handlers(options.threads, options.max_waiting_requests),
          probes(/*threads=*/1, /*max_waiting=*/options.max_connections) {}

    Workers handlers;
    Workers probes;
  };
  struct Metrics {
    metrics::Gauge& open;
    metrics::Counter& dropped_for_room;
    metrics::Counter& dropped_for_memory;
    metrics::Counter& timed_out;
  };

  struct Memory {
    // The sums over all clients.
    size_t request_bytes = 0;
    size_t unsent_bytes = 0;
    // The clients that would be dropped first may have changed since they were published.
    bool is_largest_stale = false;
  };

  static Metrics MakeMetrics(const std::string& name, metrics::Registry* registry);
  void Run();
  // Both return the number of `events` that they have filled.
  int Wait(std::span<epoll_event> events);
  int Poll(std::span<epoll_event> events, int timeout_ms);
  // Handles `count` events and the mail; in a relay also the requests that arrive meanwhile.
  void RunRound(std::span<epoll_event> events, int count);
  void OnEvents(std::span<const epoll_event> events);
  void TakeMail();
  void OnReady(Clients::iterator at, uint32_t events);
  void Admit(Mailbox::Newcomer newcomer);
  Connection::Hooks HooksFor(ExchangeDriver* driver) const;
  void OnMail(Mail& mail);
  // After each step of a connection: hands on its request, and notes what it waits for.
  void Follow(Clients::iterator at);
  void HandOn(Id id, Client& client);
  void OnFailedHandshake(const Connection& connection);
  void SetDeadline(Client& client);
  void SetStreamDeadline(Client& client);
  void Count(Client& client, size_t request_bytes, size_t unsent_bytes);
  void Watch(Id id, Client& client);
  void Remove(Clients::iterator at);
  // Ends the connections whose time is over.
  void Sweep(env::Instant now);
  // The server stops: ends those that wait for no response.
  void DropIdle();
  // Closes the connection that has been inactive longest. False: all are being served.
  bool DropOldest();
  void PublishMemory();
  // Drops connections if all loops together hold too much, and this one has the largest.
  void LimitMemory();
  // Ends the one with the largest request that is still on its way.
  void DropLargest();
  // Ends the one with the most unsent bytes. A service cannot be paused as handlers are.
  void DropSlowestReader();

  const ServerOptions options_;
  LoopGroup* const group_;
  const size_t number_;
  const Check gate_;
  const Respond respond_;
  const env::SystemClock clock_;
  const Metrics metrics_;
  const FileDescriptor epoll_;
  // Null with a service.
  const std::unique_ptr<Pools> pools_;
  const std::shared_ptr<Mailbox> mailbox_;
  std::thread thread_;

  // The loop's thread only.
  Mailbox::Contents taken_;
  Clients clients_;
  Id next_id_ = 1;
  env::Instant next_sweep_ = env::Instant::max();
  // Set once the server stops.
  std::optional<env::Instant> stops_at_;
  Memory memory_;
  env::LogWindow failed_handshakes_;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_LOOP_H_
