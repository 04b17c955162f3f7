// A server's listener: accepts connections and refuses those over the limits.
//
// One thread of its own. A connection over a limit is closed at once, so that its client notices
// and backs off. So is one for which the process has no file descriptor left: the acceptor keeps a
// spare one for that, because a connection that waits would wake it for ever. Refused connections
// are counted, and logged once in some seconds.
//
//   ConnectionAcceptor acceptor(options, &clock, &registry);
//   RETURN_IF_ERROR(acceptor.Listen("127.0.0.1:0"));
//   acceptor.Start([](int fd) { ... });   // or a ConnectionSorter, where several servers share it
//   acceptor.Stop();
#ifndef FLOTILLA_COMMON_TCP_CONNECTION_ACCEPTOR_H_
#define FLOTILLA_COMMON_TCP_CONNECTION_ACCEPTOR_H_

#include <sys/socket.h>
#include <sys/types.h>

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <unordered_map>

#include "absl/status/status.h"
#include "common/base/file_descriptor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/log_window.h"
#include "common/metrics/registry.h"
#include "common/tcp/connection_sorter.h"
#include "common/tcp/listen_socket.h"

namespace flotilla::tcp {

// The connections that are open, by descriptor: how many, and how many of each address.
//
// A connection that was accepted belongs to gRPC, which closes it without notification. So an entry
// remembers the socket's inode: once the descriptor is closed, or is another file by now, the
// connection has ended. Prune looks at all of them, one fstat each.
//
// Not thread-safe.
class ConnectionTable {
 public:
  enum class Room { kYes, kFull, kAddressFull };

  ConnectionTable(size_t max_connections, size_t max_per_address);

  // Whether one more connection from `address` (CountedAddress) may be added.
  Room RoomFor(const std::string& address) const;
  // `fd` is a socket that was just accepted: an entry of the same number has ended.
  // `peer`: its address and port.
  void Add(int fd, const std::string& address, const std::string& peer = "");
  // Shuts the connection of `peer` down, if there is one. Its owner closes it.
  void End(const std::string& peer);
  // Forgets the connections that have ended.
  void Prune();

  size_t size() const { return connections_.size(); }
  size_t CountOf(const std::string& address) const;

 private:
  struct Connection {
    ino_t inode;
    std::string address;
    std::string peer;
  };
  using Connections = std::unordered_map<int, Connection>;

  Connections::iterator Remove(Connections::iterator at);

  const size_t max_connections_;
  const size_t max_per_address_;
  Connections connections_;
  // No zeros.
  std::map<std::string, size_t> by_address_;
};

struct ConnectionAcceptorOptions {
  // The metrics' label `server`.
  std::string name;
  size_t max_connections = 0;
  // Limits the connections from one address (CountedAddress).
  size_t max_per_address = 0;
  // A connection whose peer acknowledges nothing that was sent for so long is broken.
  env::Duration unacknowledged_timeout{};
};

class ConnectionAcceptor {
 public:
  // Takes the connection, and closes it in the end.
  using Handler = std::function<void(int fd)>;

  ConnectionAcceptor(ConnectionAcceptorOptions options, const env::Clock* clock,
                     metrics::Registry* registry);
  // Stops first.
  ~ConnectionAcceptor();
  ConnectionAcceptor(const ConnectionAcceptor&) = delete;
  ConnectionAcceptor& operator=(const ConnectionAcceptor&) = delete;

  // From here on clients can connect; they wait for Start. See tcp::Listen for the address and the
  // errors.
  absl::Status Listen(const std::string& address);
  // REQUIRES: Listen succeeded.
  int port() const { return listening_.port; }

  // `handler` runs on the acceptor's thread, and so does `sorter`, which then takes the
  // connections. Call one of them once, after Listen.
  void Start(Handler handler);
  void Start(std::unique_ptr<ConnectionSorter> sorter);
  // Ends the connection of `peer` (AddressText) in a second or two, so that a response in flight
  // still arrives. Thread-safe.
  void EndSoon(const std::string& peer);
  // Once it returns, connecting is refused and the handler is not called any more. Idempotent.
  void Stop();

 private:
  enum class Reason { kLimit, kAddressLimit, kFiles };
  enum class Outcome { kTookOne, kNoneLeft, kCannot };
  // Counter and log window of the connections refused for one reason.
  struct Refusals {
    metrics::Counter* total;
    env::LogWindow window;
  };

  void Run();
  // False when Stop was called.
  bool AwaitConnections();
  void AcceptSome(int socket);
  Outcome AcceptOne(int socket);
  // No descriptor is left: takes a connection with the spare one, and closes it.
  Outcome RefuseWithSpare(int socket);
  void Admit(FileDescriptor fd, const sockaddr_storage& peer);
  ConnectionTable::Room MakeRoomFor(const std::string& address);
  void Prune();
  void EndStale();
  void Refuse(Reason reason, const std::string& peer);

  const ConnectionAcceptorOptions options_;
  const env::Clock* const clock_;
  metrics::Gauge& open_;
  ListenSockets listening_;
  // Written to when it is time to stop.
  FileDescriptor stop_event_;
  std::thread thread_;
  Mutex mutex_;
  std::set<std::string> to_end_ ABSL_GUARDED_BY(mutex_);

  // The acceptor's thread only.
  Handler handler_;
  std::unique_ptr<ConnectionSorter> sorter_;
  ConnectionTable table_;
  Refusals refusals_[3];
  FileDescriptor spare_;
  std::set<std::string> ending_;
  env::Instant prune_not_before_{};
  // After an error that can only be waited out.
  env::Instant paused_until_{};
};

}  // namespace flotilla::tcp

#endif  // FLOTILLA_COMMON_TCP_CONNECTION_ACCEPTOR_H_
