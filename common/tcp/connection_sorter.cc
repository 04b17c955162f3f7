#include "common/tcp/connection_sorter.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/tcp/listen_socket.h"

namespace flotilla::tcp {
namespace {

constexpr std::string_view kHttp2Preface = "PRI * HTTP/2.0";
constexpr int kMaxEvents = 64;

std::string PeerAddress(int socket) {
  sockaddr_storage address = {};
  socklen_t length = sizeof(address);
  if (getpeername(socket, reinterpret_cast<sockaddr*>(&address), &length) != 0) return "";
  return CountedAddress(address);
}

}  // namespace

ConnectionSorter::ConnectionSorter(bool has_tls, env::Duration timeout, const env::Clock* clock,
                                   Handler handler)
    : has_tls_(has_tls),
      timeout_(timeout),
      clock_(clock),
      handler_(std::move(handler)),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      buffer_(tls::ClientHelloReader::kMaxRecordBytes, '\0') {
  CHECK(epoll_.valid()) << "no file descriptor is left";
}

void ConnectionSorter::Add(FileDescriptor socket) {
  // Most clients have sent their first bytes by the time they are accepted.
  if (IsSorted(socket)) return;
  const uint64_t id = next_id_++;
  // Edge-triggered, because the bytes are only peeked at and stay in the socket.
  epoll_event event{.events = EPOLLIN | EPOLLRDHUP | EPOLLET, .data = {.u64 = id}};
  if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, socket.get(), &event) != 0) return;
  waiting_.emplace(id, Waiting{std::move(socket), clock_->Now() + timeout_});
}

std::optional<env::Instant> ConnectionSorter::next_deadline() const {
  if (waiting_.empty()) return std::nullopt;
  return waiting_.begin()->second.deadline;
}

void ConnectionSorter::Sort() {
  epoll_event events[kMaxEvents];
  const int count = epoll_wait(epoll_.get(), events, kMaxEvents, /*timeout=*/0);
  for (int i = 0; i < count; ++i) {
    // A copy: epoll_event is packed, so a reference to its member would be misaligned.
    const uint64_t id = events[i].data.u64;
    const auto at = waiting_.find(id);
    if (at != waiting_.end() && IsSorted(at->second.socket)) waiting_.erase(at);
  }
  const env::Instant now = clock_->Now();
  while (!waiting_.empty() && waiting_.begin()->second.deadline <= now) {
    waiting_.erase(waiting_.begin());
  }
}

bool ConnectionSorter::IsSorted(FileDescriptor& socket) {
  const ssize_t count = recv(socket.get(), buffer_.data(), buffer_.size(), MSG_PEEK);
  if (count < 0 && (errno == EAGAIN || errno == EINTR)) return false;
  if (count <= 0) return true;
  OnHttp2 on_http2;
  const std::optional<Kind> kind =
      KindOf(socket.get(), {buffer_.data(), static_cast<size_t>(count)}, on_http2);
  if (!kind.has_value()) return false;
  // Its new owner has an epoll of its own.
  epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, socket.get(), nullptr);
  handler_(*kind, socket.Release(), std::move(on_http2));
  return true;
}

ConnectionSorter::Kind ConnectionSorter::KindOfTls(int socket, std::string_view bytes,
                                                   OnHttp2& on_http2) const {
  const tls::ClientHello hello = hello_.Read(bytes);
  const auto offers = [&hello](const char* name) {
    return std::find(hello.protocols.begin(), hello.protocols.end(), name) != hello.protocols.end();
  };
  if (!offers("h2") && !offers("grpc-exp")) return Kind::kHttp;
  if (!offers("http/1.1")) return Kind::kGrpc;
  std::string client = PeerAddress(socket) + "|" + hello.cipher_suites;
  if (memory_->SpeaksHttp2(client, clock_->Now())) return Kind::kGrpc;
  on_http2 = [memory = memory_, client = std::move(client)](env::Instant now) {
    memory->OnHttp2(client, now);
  };
  return Kind::kHttp;
}

std::optional<ConnectionSorter::Kind> ConnectionSorter::KindOf(int socket, std::string_view bytes,
                                                               OnHttp2& on_http2) const {
  if (has_tls_ && tls::ClientHelloReader::IsTls(bytes)) {
    if (!tls::ClientHelloReader::IsWhole(bytes)) return std::nullopt;
    return KindOfTls(socket, bytes, on_http2);
  }
  const size_t common = std::min(bytes.size(), kHttp2Preface.size());
  if (bytes.substr(0, common) != kHttp2Preface.substr(0, common)) return Kind::kHttp;
  if (common < kHttp2Preface.size()) return std::nullopt;
  return has_tls_ ? Kind::kPlaintextGrpc : Kind::kGrpc;
}

}  // namespace flotilla::tcp
