// Serves connections of HTTP/1.1: one thread reads all requests and writes all responses, and only
// whole requests go to the handlers' threads. So a slow client holds a socket and some memory, and
// no thread. Internal to common/rpc.
//
// Connections, their time and their memory are bounded. One beyond the limit takes the place of the
// one that has been inactive longest, and health checks have a thread of their own: they are
// answered whatever other clients do.
#ifndef FLOTILLA_COMMON_RPC_HTTP_LOOP_H_
#define FLOTILLA_COMMON_RPC_HTTP_LOOP_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/metrics/registry.h"
#include "common/rpc/file_descriptor.h"
#include "common/rpc/http_connection.h"
#include "common/rpc/http_server.h"
#include "common/tls/http_session.h"

namespace flotilla::rpc {

// The threads that run HTTP handlers, and the requests that wait for them: a bounded number.
//
// Thread-safe.
class HttpWorkers {
 public:
  using Task = std::function<void()>;

  HttpWorkers(int threads, size_t max_waiting);
  // REQUIRES: Stop was called.
  ~HttpWorkers();

  // False: too many wait already.
  [[nodiscard]] bool Add(Task task);
  // While held, no further task is begun.
  void Hold(bool held);
  // Drops what waits, and returns when no task runs any more. Idempotent.
  void Stop();

 private:
  void Run();

  const size_t max_waiting_;
  Mutex mutex_;
  CondVar changed_;
  std::deque<Task> waiting_ ABSL_GUARDED_BY(mutex_);
  // That run no task. What they are about to take does not count as waiting.
  size_t free_threads_ ABSL_GUARDED_BY(mutex_);
  bool held_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_;
};

class HttpLoop {
 public:
  // The whole response; on a handler's thread.
  using Respond = std::function<std::string(const HttpMessage&, const std::string& caller)>;
  using OnHttp2 = std::function<void(env::Instant now)>;

  HttpLoop(const HttpServerOptions& options, HttpConnection::Gate gate, Respond respond,
           metrics::Registry* registry);
  // REQUIRES: never started, or stopped.
  ~HttpLoop();

  // Unavailable: the process has no file descriptor left.
  absl::Status Start();
  // Serves a connection that was accepted. Thread-safe. `on_http2`: see HttpServer::Serve.
  void Add(FileDescriptor socket, OnHttp2 on_http2);
  // Closes all connections; requests that a handler has are answered before, if that does not take
  // long. Returns when no handler runs any more. Idempotent.
  void Stop();

 private:
  using Id = uint64_t;
  using Phase = HttpConnection::Phase;

  struct Newcomer {
    FileDescriptor socket;
    OnHttp2 on_http2;
  };
  struct Client {
    std::unique_ptr<HttpConnection> connection;
    OnHttp2 on_http2;
    Phase phase = Phase::kClosed;
    // When the phase began, and when it must be over.
    env::Instant since{};
    env::Instant deadline{};
    // What the socket is watched for.
    uint32_t events = 0;
    // Memory, as it is counted in `bytes_` and `unsent_bytes_`. The request's: while a handler has
    // it, or it waits for one.
    size_t request_bytes = 0;
    size_t bytes = 0;
    size_t unsent_bytes = 0;
    // At the last sign of progress.
    size_t unsent_at_mark = 0;
    bool has_asked = false;
  };
  using Clients = std::map<Id, Client>;

  struct Response {
    Id client;
    std::string text;
    bool keep_alive;
  };
  // What other threads bring.
  struct Mailbox {
    Mutex mutex;
    std::vector<Newcomer> newcomers ABSL_GUARDED_BY(mutex);
    std::vector<Response> responses ABSL_GUARDED_BY(mutex);
    bool stopping ABSL_GUARDED_BY(mutex) = false;
  };
  struct Metrics {
    metrics::Gauge& open;
    metrics::Counter& dropped_for_room;
    metrics::Counter& dropped_for_memory;
    metrics::Counter& timed_out;
  };

  static Metrics MakeMetrics(const std::string& name, metrics::Registry* registry);
  void Run();
  void Wait();
  void TakeMail();
  void Bring(Response response);
  void Admit(Newcomer newcomer);
  void OnResponse(Response response);
  // After each step of a connection: hands on its request, and notes what it waits for.
  void Follow(Clients::iterator at);
  void HandOn(Id id, Client& client);
  void OnFailedHandshake(const HttpConnection& connection);
  void SetDeadline(Client& client);
  void Count(Client& client);
  void Watch(Id id, Client& client);
  void Remove(Clients::iterator at);
  // Ends the connections whose time is over.
  void Sweep(env::Instant now);
  // The server stops: ends those that wait for no response.
  void DropIdle();
  // Closes the connection that has been inactive longest.
  void DropOldest();
  // Ends the one with the largest request that is still on its way.
  void DropLargest();

  const HttpServerOptions options_;
  const HttpConnection::Gate gate_;
  const Respond respond_;
  const env::SystemClock clock_;
  const std::unique_ptr<tls::HttpSessions> sessions_;
  const Metrics metrics_;
  const FileDescriptor epoll_;
  const FileDescriptor wake_;
  HttpWorkers handlers_;
  HttpWorkers probes_;
  Mailbox mailbox_;
  std::thread thread_;

  // The loop's thread only.
  Clients clients_;
  Id next_id_ = 1;
  env::Instant next_sweep_ = env::Instant::max();
  // Set once the server stops.
  std::optional<env::Instant> stops_at_;
  // Of all clients.
  size_t bytes_ = 0;
  size_t unsent_bytes_ = 0;
  env::LogWindow failed_handshakes_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_HTTP_LOOP_H_
