// Connections to servers that move, and to servers that take their time.
#include "common/rpc/channel.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "common/base/file_descriptor.h"
#include "common/rpc/event_loop.h"
#include "grpc/health.pb.h"
#include "tests/common/rpc/loopback.h"
#include "tests/support/await.h"

namespace flotilla::rpc {
namespace {

using HealthResponse = grpc::health::v1::HealthCheckResponse;

sockaddr_in Loopback(const char* host, int port) {
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  inet_pton(AF_INET, host, &address.sin_addr);
  return address;
}

FileDescriptor Bind(int type, const char* host, int port = 0) {
  FileDescriptor fd(socket(AF_INET, type, 0));
  const int yes = 1;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  const sockaddr_in address = Loopback(host, port);
  EXPECT_EQ(bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)), 0);
  return fd;
}

int PortOf(const FileDescriptor& fd) {
  sockaddr_in address = {};
  socklen_t length = sizeof(address);
  EXPECT_EQ(getsockname(fd.get(), reinterpret_cast<sockaddr*>(&address), &length), 0);
  return ntohs(address.sin_port);
}

// Knows one name, whatever it is asked for (RFC 1035).
class NameServer {
 public:
  NameServer() : socket_(Bind(SOCK_DGRAM, "127.0.0.1")), thread_([this] { Run(); }) {}
  ~NameServer() {
    stops_ = true;
    thread_.join();
  }

  std::string address() const { return "127.0.0.1:" + std::to_string(PortOf(socket_)); }
  // The last part of 127.0.0.X; 0: there is no such name.
  void Set(int host) { host_ = host; }

 private:
  void Run() {
    while (!stops_) {
      pollfd entry = {socket_.get(), POLLIN, 0};
      if (poll(&entry, 1, 50) != 1) continue;
      std::array<char, 512> question;
      sockaddr_in from = {};
      socklen_t length = sizeof(from);
      const ssize_t size = recvfrom(socket_.get(), question.data(), question.size(), 0,
                                    reinterpret_cast<sockaddr*>(&from), &length);
      if (size < 17) continue;
      const std::string answer = Answer(std::string(question.data(), static_cast<size_t>(size)));
      sendto(socket_.get(), answer.data(), answer.size(), 0,
             reinterpret_cast<const sockaddr*>(&from), length);
    }
  }

  std::string Answer(const std::string& question) const {
    constexpr size_t kHeader = 12;
    const size_t name_end = question.find('\0', kHeader);
    const std::string asked = question.substr(kHeader, name_end + 5 - kHeader);
    const bool asks_for_ipv4 = question[name_end + 2] == 1;
    const int host = host_;
    const char count = asks_for_ipv4 && host != 0 ? 1 : 0;
    std::string answer = question.substr(0, 2);
    answer += {'\x81', static_cast<char>(host == 0 ? '\x83' : '\x80'), 0, 1, 0, count, 0, 0, 0, 0};
    answer += asked;
    if (count == 1) {
      answer += {'\xC0', '\x0C', 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, static_cast<char>(host)};
    }
    return answer;
  }

  std::atomic<int> host_{0};
  std::atomic<bool> stops_{false};
  const FileDescriptor socket_;
  std::thread thread_;
};

class ChannelTest : public ::testing::Test {
 protected:
  static std::unique_ptr<TestServer> StartServer(const std::string& address) {
    ServerOptions options;
    options.listen_address = address;
    auto server = std::make_unique<TestServer>(options);
    server->Start();
    return server;
  }

  // Once, as a client that has more to do than to wait.
  static bool IsHealthy(TestClient& client, const std::string& address,
                        env::Duration timeout = std::chrono::seconds(3)) {
    return Health(client, address, timeout).ok();
  }

  static absl::Status Health(TestClient& client, const std::string& address,
                             env::Duration timeout) {
    Box<std::vector<absl::Status>> results;
    CallOptions options;
    options.timeout = timeout;
    CallUnary<HealthResponse>(&client.loop(), client.pool().Get(address),
                              "grpc.health.v1.Health/Check", grpc::health::v1::HealthCheckRequest(),
                              options, [results](absl::StatusOr<HealthResponse> answer) {
                                results.Update([&](auto& all) { all.push_back(answer.status()); });
                              });
    EXPECT_TRUE(results.WaitUntil([](const auto& all) { return !all.empty(); }));
    return results.Get().front();
  }
};

// gRPC by itself asks for a name's address again after 30 s, and after minutes when there was none
// for a while.
TEST_F(ChannelTest, AServerThatMovedIsFoundByItsName) {
  NameServer names;
  names.Set(2);
  auto server = StartServer("127.0.0.2:0");
  const std::string address = "moving.test:" + std::to_string(server->port());
  TestClient client({.name_server = names.address()});
  ASSERT_TRUE(Await(kTestDeadline, [&] { return IsHealthy(client, address); }));
  const int port = server->port();
  server.reset();
  names.Set(0);
  for (int i = 0; i < 3; ++i) EXPECT_FALSE(IsHealthy(client, address));
  server = StartServer("127.0.0.3:" + std::to_string(port));
  names.Set(3);
  EXPECT_TRUE(Await(kTestDeadline, [&] { return IsHealthy(client, address); }));
}

// Something answers at the old address, but no server of ours, as a machine that is stuck.
TEST_F(ChannelTest, AnAttemptThatHangsKeepsNobodyFromTheNewAddress) {
  const FileDescriptor stuck = Bind(SOCK_STREAM, "127.0.0.2");
  ASSERT_EQ(listen(stuck.get(), 16), 0);
  NameServer names;
  names.Set(2);
  TestClient client({.name_server = names.address()});
  const std::string address = "moving.test:" + std::to_string(PortOf(stuck));
  EXPECT_FALSE(IsHealthy(client, address));
  const auto server = StartServer("127.0.0.3:" + std::to_string(PortOf(stuck)));
  names.Set(3);
  EXPECT_TRUE(Await(kTestDeadline, [&] { return IsHealthy(client, address); }));
}

// Hands connections on to a server after a while.
class SlowDoor {
 public:
  SlowDoor(int port, std::chrono::milliseconds delay)
      : port_(port), delay_(delay), listener_(Bind(SOCK_STREAM, "127.0.0.1")) {
    EXPECT_EQ(listen(listener_.get(), 64), 0);
    thread_ = std::thread([this] { Run(); });
  }
  ~SlowDoor() {
    stops_ = true;
    thread_.join();
    for (std::thread& pipe : pipes_) pipe.join();
  }
  int port() const { return PortOf(listener_); }
  std::string address() const { return "127.0.0.1:" + std::to_string(port()); }
  int connections() const { return connections_; }

 private:
  void Run() {
    while (!stops_) {
      pollfd entry = {listener_.get(), POLLIN, 0};
      if (poll(&entry, 1, 50) != 1) continue;
      ++connections_;
      pipes_.emplace_back([this, client = accept(listener_.get(), nullptr, nullptr)] {
        Pipe(FileDescriptor(client));
      });
    }
  }

  void Pipe(const FileDescriptor& client) {
    if (Await(delay_, [this] { return stops_.load(); })) return;
    const FileDescriptor server(socket(AF_INET, SOCK_STREAM, 0));
    const sockaddr_in address = Loopback("127.0.0.1", port_);
    if (connect(server.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0) {
      return;
    }
    std::array<pollfd, 2> ends = {{{client.get(), POLLIN, 0}, {server.get(), POLLIN, 0}}};
    while (!stops_) {
      if (poll(ends.data(), ends.size(), 50) <= 0) continue;
      for (size_t from = 0; from < ends.size(); ++from) {
        if (ends[from].revents == 0) continue;
        std::array<char, 4096> bytes;
        const ssize_t size = recv(ends[from].fd, bytes.data(), bytes.size(), 0);
        if (size <= 0) return;
        send(ends[1 - from].fd, bytes.data(), static_cast<size_t>(size), MSG_NOSIGNAL);
      }
    }
  }

  const int port_;
  const std::chrono::milliseconds delay_;
  const FileDescriptor listener_;
  std::atomic<bool> stops_{false};
  std::atomic<int> connections_{0};
  std::vector<std::thread> pipes_;
  std::thread thread_;
};

TEST_F(ChannelTest, AServerThatTakesItsTimeIsConnectedTo) {
  const auto server = StartServer("127.0.0.1:0");
  const SlowDoor door(server->port(), std::chrono::milliseconds(3000));
  TestClient client;
  EXPECT_TRUE(Await(kTestDeadline, [&] { return IsHealthy(client, door.address()); }));
}

TEST_F(ChannelTest, AfterAPatientAttemptCallsWaitOnlyForQuickOnesAgain) {
  const auto server = StartServer("127.0.0.1:0");
  auto door = std::make_unique<SlowDoor>(server->port(), std::chrono::milliseconds(1000));
  const int port = door->port();
  const std::string address = door->address();
  TestClient client({.reconnect_max = std::chrono::milliseconds(100),
                     .quick_attempt = std::chrono::milliseconds(200),
                     .patient_attempt = std::chrono::hours(1)});
  ASSERT_TRUE(Await(kTestDeadline, [&] { return IsHealthy(client, address); }));
  door.reset();
  const FileDescriptor stuck = Bind(SOCK_STREAM, "127.0.0.1", port);
  ASSERT_EQ(listen(stuck.get(), 16), 0);
  ASSERT_TRUE(Await(kTestDeadline, [&] { return client.pool().Get(address)->IsDisconnected(); }));
  const absl::Status status = Health(client, address, kTestDeadline / 2);
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
}

// Ends each connection as soon as it is made.
class ClosedDoor {
 public:
  ClosedDoor() : listener_(Bind(SOCK_STREAM, "127.0.0.1")) {
    EXPECT_EQ(listen(listener_.get(), 64), 0);
    thread_ = std::thread([this] {
      while (!stops_) {
        pollfd entry = {listener_.get(), POLLIN, 0};
        if (poll(&entry, 1, 50) != 1) continue;
        const FileDescriptor client(accept(listener_.get(), nullptr, nullptr));
        ++connections_;
      }
    });
  }
  ~ClosedDoor() {
    stops_ = true;
    thread_.join();
  }
  std::string address() const { return "127.0.0.1:" + std::to_string(PortOf(listener_)); }
  int connections() const { return connections_; }

 private:
  const FileDescriptor listener_;
  std::atomic<bool> stops_{false};
  std::atomic<int> connections_{0};
  std::thread thread_;
};

// After the failure of a store, thousands of clients would make twice as many attempts.
TEST_F(ChannelTest, AServerThatRefusesGetsOneAttemptAtATime) {
  const ClosedDoor door;
  TestClient client({.reconnect_first = kTestDeadline, .reconnect_max = kTestDeadline});
  const auto channel = client.pool().Get(door.address());
  int made = 0;
  std::shared_ptr<grpc::Channel> last;
  EXPECT_TRUE(Await(kTestDeadline, [&] {
    EXPECT_FALSE(IsHealthy(client, door.address()));
    if (const auto now = channel->grpc_channel(); now != last) {
      last = now;
      ++made;
    }
    return made == 3;
  }));
  EXPECT_LE(door.connections(), made);
}

// Thousands of clients that start over would keep it from answering any.
TEST_F(ChannelTest, AnAttemptThatIsUnderWayIsNotStartedOver) {
  const auto server = StartServer("127.0.0.1:0");
  const SlowDoor door(server->port(), std::chrono::milliseconds(2500));
  TestClient client({.quick_attempt = kTestDeadline});
  EXPECT_TRUE(Await(kTestDeadline, [&] {
    return IsHealthy(client, door.address(), std::chrono::milliseconds(100));
  }));
  EXPECT_EQ(door.connections(), 1);
}

}  // namespace
}  // namespace flotilla::rpc
