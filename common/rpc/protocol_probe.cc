#include "common/rpc/protocol_probe.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <memory>
#include <string_view>

#include "common/base/file_descriptor.h"
#include "common/config/address.h"
#include "common/tls/client_hello.h"

namespace flotilla::rpc {
namespace {

constexpr std::string_view kHttp2Greeting("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", 33);
constexpr char kTlsAlert = 0x15;
constexpr char kTlsHandshake = 0x16;

bool IsReady(const FileDescriptor& socket, short events, env::Duration timeout) {
  pollfd entry = {socket.get(), events, 0};
  const auto millis = env::Millis(timeout);
  return poll(&entry, 1, static_cast<int>(millis)) == 1;
}

// Invalid if the connection is not accepted.
FileDescriptor ConnectTo(const addrinfo& to, env::Duration timeout) {
  FileDescriptor fd(socket(to.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return fd;
  if (connect(fd.get(), to.ai_addr, to.ai_addrlen) == 0) return fd;
  int error = errno;
  if (error == EINPROGRESS && IsReady(fd, POLLOUT, timeout)) {
    socklen_t length = sizeof(error);
    getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &length);
  }
  if (error != 0) fd.Reset();
  return fd;
}

// The first byte of the answer; 0 is one, of an HTTP/2 frame. -1: there is none.
int AnswerTo(std::string_view greeting, const addrinfo& to, env::Duration timeout) {
  const FileDescriptor fd = ConnectTo(to, timeout);
  if (!fd.valid()) return -1;
  const ssize_t sent = send(fd.get(), greeting.data(), greeting.size(), MSG_NOSIGNAL);
  char first = 0;
  if (sent < 0 || !IsReady(fd, POLLIN, timeout) || recv(fd.get(), &first, 1, 0) != 1) return -1;
  return static_cast<unsigned char>(first);
}

}  // namespace

Protocol ProbeProtocol(const std::string& address, env::Duration timeout) {
  const absl::StatusOr<config::Address> parsed =
      config::ParseAddress(address, {config::AddressUse::kConnect});
  if (!parsed.ok()) return Protocol::kUnknown;
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(parsed->port);
  if (getaddrinfo(parsed->host.c_str(), port.c_str(), &hints, &found) != 0) {
    return Protocol::kUnknown;
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(found, &freeaddrinfo);
  const std::string tls_greeting = tls::ClientGreeting();
  for (const addrinfo* to = found; to != nullptr; to = to->ai_next) {
    for (const std::string_view greeting : {std::string_view(tls_greeting), kHttp2Greeting}) {
      const int answer = AnswerTo(greeting, *to, timeout);
      if (answer == kTlsAlert || answer == kTlsHandshake) return Protocol::kTls;
      if (answer >= 0) return Protocol::kPlaintext;
    }
  }
  return Protocol::kUnknown;
}

}  // namespace flotilla::rpc
