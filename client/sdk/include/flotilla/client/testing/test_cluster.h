// A real throwaway cluster for an application's tests: one PD member and some stores, on free ports
// of 127.0.0.1 and in a temporary directory.
//
//   auto cluster = flotilla::client::testing::TestCluster::Start();
//   ASSERT_TRUE(cluster.ok()) << cluster.status();
//   auto connection = Connection::Open((*cluster)->options());
//
// Its servers and files are gone after its destructor, and also if the test crashes or is killed.
#ifndef FLOTILLA_CLIENT_TESTING_TEST_CLUSTER_H_
#define FLOTILLA_CLIENT_TESTING_TEST_CLUSTER_H_

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "flotilla/client/connection.h"

namespace flotilla::client::testing {

struct TestClusterOptions {
  // Regions have as many replicas, up to three.
  int stores = 1;
  // The directory of flotilla-pd and flotilla-store. Empty: $FLOTILLA_BIN, or else the PATH.
  std::string programs = {};
};

class TestCluster {
 public:
  // Returns when the cluster serves keys. A failure has the servers' last lines.
  static absl::StatusOr<std::unique_ptr<TestCluster>> Start(
      const TestClusterOptions& options = {}) {
    if (options.stores < 1 || options.stores > 50) {
      return absl::InvalidArgumentError("TestClusterOptions::stores must be from 1 to 50");
    }
    std::unique_ptr<TestCluster> cluster(new TestCluster);
    absl::Status status = cluster->Launch(options);
    if (status.ok()) status = cluster->AwaitService(options.stores);
    if (!status.ok()) return status;
    return cluster;
  }
  ~TestCluster() {
    Finish();
    for (const int port : reservations_) close(port);
    if (keeper_ >= 0) close(keeper_);
  }
  TestCluster(const TestCluster&) = delete;
  TestCluster& operator=(const TestCluster&) = delete;

  const std::string& pd_address() const { return pd_address_; }
  std::string uri() const { return "flotilla://" + pd_address_; }
  ClientOptions options() const {
    ClientOptions options;
    options.pd_addresses = {pd_address_};
    return options;
  }

 private:
  // Its input ends however the test ends. It prints something only if a server has exited.
  static constexpr char kKeeper[] = R"sh(
    trap '' HUP INT TERM PIPE
    programs=${1:-$FLOTILLA_BIN} pd=$3 replicas=$2
    case $programs in /*) PATH=$programs:$PATH ;; ?*) PATH=$PWD/$programs:$PATH ;; esac
    data=$(mktemp -d "${TMPDIR:-/tmp}/flotilla-test.XXXXXX") && cd "$data" || exit
    serve() {
      name=$1; shift
      "$@" --data-dir "$name" </dev/null >"$name.log" 2>&1 & echo $! >"$name.pid"
      wait $! 2>/dev/null; [ -e ending ] || echo "$1 has exited: $(tail -n 3 "$name.log")"
    }
    serve pd flotilla-pd --listen "$pd" --status-address "$4" --schedule.max-replicas "$replicas" &
    names=pd; shift 4
    while [ $# -gt 0 ]; do
      serve "store$#" flotilla-store --pd "$pd" --listen "$1" --status-address "$2" \
        --memory.budget 256MiB --storage.reserve 0 &
      names="$names store$#"; shift 2
    done
    read -r _
    touch ending
    for name in $names; do
      until [ -s "$name.pid" ]; do :; done
      kill -KILL "$(cat "$name.pid")" 2>/dev/null
    done
    wait; cd /; rm -rf "$data")sh";

  TestCluster() = default;

  // The port stays bound, so the system gives it to no other process, but a server may listen.
  std::string ReserveAddress() {
    const int port = reservations_.emplace_back(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    const int on = 1;
    if (bind(port, reinterpret_cast<sockaddr*>(&address), size) != 0 ||
        setsockopt(port, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
        getsockname(port, reinterpret_cast<sockaddr*>(&address), &size) != 0) {
      return "";
    }
    return "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }

  absl::Status Launch(const TestClusterOptions& options) {
    const auto failure = [](const std::string& what, int error) {
      return absl::InternalError("the test cluster cannot " + what + ": " + std::strerror(error));
    };
    std::vector<std::string> words = {"sh",
                                      "-c",
                                      kKeeper,
                                      "flotilla-test-cluster",
                                      options.programs,
                                      std::to_string(std::min(options.stores, 3))};
    for (int i = 0; i < 2 * (1 + options.stores); ++i) {
      if (words.emplace_back(ReserveAddress()).empty()) return failure("find a port", errno);
      if (i == 0) pd_address_ = words.back();
    }
    std::vector<char*> arguments(words.size() + 1);
    for (size_t i = 0; i < words.size(); ++i) arguments[i] = words[i].data();
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
      return failure("start", errno);
    keeper_ = ends[0];
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    for (const int file : {0, 1, 2}) posix_spawn_file_actions_adddup2(&files, ends[1], file);
    const int error = posix_spawn(&pid_, "/bin/sh", &files, nullptr, arguments.data(), environ);
    posix_spawn_file_actions_destroy(&files);
    close(ends[1]);
    return error == 0 ? absl::OkStatus() : failure("run /bin/sh", error);
  }

  absl::Status AwaitService(int stores) {
    absl::Status status;
    for (int attempts = 0; attempts < 3000; ++attempts) {
      pollfd news = {keeper_, POLLIN, 0};
      if (poll(&news, 1, 20) > 0)
        return absl::UnavailableError("the test cluster has failed: " + Finish());
      if ((status = CheckService(stores)).ok()) break;
    }
    return status;
  }
  absl::Status CheckService(int stores) const {
    ClientOptions impatient = options();
    impatient.timeout = impatient.connect_timeout = std::chrono::milliseconds(100);
    const auto connection = Connection::Open(impatient);
    if (!connection.ok()) return connection.status();
    const auto known = (*connection)->admin().ListStores();
    if (!known.ok()) return known.status();
    if (std::ssize(*known) < stores) return absl::UnavailableError("a store has not registered");
    const absl::StatusOr<RawClient*> raw = (*connection)->Raw();
    return raw.ok() ? (*raw)->Get("key").status() : raw.status();
  }

  // Ends the servers, and returns what the keeper has printed.
  std::string Finish() {
    std::string text;
    if (pid_ <= 0) return text;
    shutdown(keeper_, SHUT_WR);
    char bytes[1024];
    for (ssize_t count = 0; (count = read(keeper_, bytes, sizeof(bytes))) != 0;) {
      if (count < 0 && errno != EINTR) break;
      if (count > 0) text.append(bytes, static_cast<size_t>(count));
    }
    waitpid(std::exchange(pid_, 0), nullptr, 0);
    return text;
  }

  std::vector<int> reservations_;
  std::string pd_address_;
  int keeper_ = -1;
  pid_t pid_ = 0;
};

}  // namespace flotilla::client::testing

#endif  // FLOTILLA_CLIENT_TESTING_TEST_CLUSTER_H_
