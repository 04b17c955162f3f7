// gRPC and HTTP at one port: looks at the first bytes of a connection, which stay in its socket,
// and hands it to the server for which they are.
//
// Without TLS, clients of gRPC begin with the preface of HTTP/2. With TLS, they offer "h2" and
// nothing older (ALPN). Browsers, curl and Go's HTTP client offer "http/1.1" too; with "h2" they
// would speak HTTP/2 to the HTTP server, which has only 1.1. The few clients of gRPC that offer
// both are found out at their first connection (ProtocolMemory).
//
// Thread: the acceptor's.
#ifndef FLOTILLA_COMMON_TCP_CONNECTION_SORTER_H_
#define FLOTILLA_COMMON_TCP_CONNECTION_SORTER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/file_descriptor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/tls/client_hello.h"

namespace flotilla::tcp {

// Clients that offered HTTP/1.1 by TLS and then spoke HTTP/2: they are gRPC's, such as Go programs
// whose TLS configuration names both protocols (PD's Go client with certificates from memory). They
// connect again at once, and are known then by their address and cipher suites.
//
// Thread-safe.
class ProtocolMemory {
 public:
  // Short, because a program may speak HTTP/1.1 as well, and look the same.
  static constexpr env::Duration kTime = std::chrono::minutes(1);
  static constexpr size_t kMaxClients = 1000;

  void OnHttp2(const std::string& client, env::Instant now) {
    MutexLock lock(mutex_);
    std::erase_if(until_, [now](const auto& one) { return one.second <= now; });
    if (until_.size() < kMaxClients) until_[client] = now + kTime;
  }
  bool SpeaksHttp2(const std::string& client, env::Instant now) const {
    MutexLock lock(mutex_);
    const auto it = until_.find(client);
    return it != until_.end() && it->second > now;
  }

 private:
  mutable Mutex mutex_;
  std::map<std::string, env::Instant> until_ ABSL_GUARDED_BY(mutex_);
};

class ConnectionSorter {
 public:
  enum class Kind {
    kGrpc,
    kHttp,
    // gRPC without TLS, at a port with TLS.
    kPlaintextGrpc,
  };
  // Takes the connection, and closes it in the end. `on_http2`: to be called if the client of an
  // HTTP server speaks HTTP/2; on any thread. Null: no such client.
  using OnHttp2 = std::function<void(env::Instant now)>;
  using Handler = std::function<void(Kind kind, int socket, OnHttp2 on_http2)>;

  // A connection that sends too few bytes within `timeout` is closed.
  ConnectionSorter(bool has_tls, env::Duration timeout, const env::Clock* clock, Handler handler);

  // `socket` is non-blocking.
  void Add(FileDescriptor socket);
  // Readable when it is time to call Sort; and so it is at `next_deadline`.
  int poll_fd() const { return epoll_.get(); }
  std::optional<env::Instant> next_deadline() const;
  void Sort();
  // Closes connections that have not sent enough bytes.
  void Clear() { waiting_.clear(); }

 private:
  struct Waiting {
    FileDescriptor socket;
    env::Instant deadline;
  };

  // Whether it was handed on, or has ended.
  bool IsSorted(FileDescriptor& socket);
  // nullopt: too few bytes to determine the protocol.
  std::optional<Kind> KindOf(int socket, std::string_view bytes, OnHttp2& on_http2) const;
  Kind KindOfTls(int socket, std::string_view bytes, OnHttp2& on_http2) const;

  const bool has_tls_;
  const env::Duration timeout_;
  const env::Clock* const clock_;
  const Handler handler_;
  const FileDescriptor epoll_;
  const tls::ClientHelloReader hello_;
  // Shared with connections, which may outlive the sorter.
  const std::shared_ptr<ProtocolMemory> memory_ = std::make_shared<ProtocolMemory>();
  std::string buffer_;
  // In the order in which they came, and so of their deadlines.
  std::map<uint64_t, Waiting> waiting_;
  uint64_t next_id_ = 0;
};

}  // namespace flotilla::tcp

#endif  // FLOTILLA_COMMON_TCP_CONNECTION_SORTER_H_
