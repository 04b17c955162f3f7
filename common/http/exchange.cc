#include "common/http/exchange.h"

#include <future>

#include "common/http/encoding.h"
#include "common/http/mailbox.h"

namespace flotilla::http {
namespace {

template <typename T, typename Start>
T AwaitCallback(Start start) {
  // The callback owns the promise: the caller may return while set_value still runs.
  std::promise<T> promise;
  std::future<T> future = promise.get_future();
  start([promise = std::move(promise)](T value) mutable { promise.set_value(std::move(value)); });
  return future.get();
}

}  // namespace

Exchange::~Exchange() { Abort(); }

void Exchange::Attach(std::shared_ptr<const Link> link, uint64_t serial, Message request) {
  link_ = std::move(link);
  serial_ = serial;
  request_ = std::move(request);
}

const std::string& Exchange::peer() const { return link_->peer; }

bool Exchange::is_closed() const {
  return link_ == nullptr || state_.load() == State::kComplete ||
         link_->open_serial.load() != serial_;
}

void Exchange::Post(Mail mail) {
  if (link_ == nullptr) return mail.Cancel();
  mail.connection = link_->connection;
  mail.serial = serial_;
  link_->mailbox->Post(std::move(mail));
}

void Exchange::ReadBody(OnBody callback) {
  Post({.kind = Mail::Kind::kReadBody, .on_body = std::move(callback)});
}

absl::StatusOr<std::string> Exchange::ReadBodyAndWait() {
  return AwaitCallback<absl::StatusOr<std::string>>([&](auto done) { ReadBody(std::move(done)); });
}

void Exchange::Respond(const Response& response) {
  if (!Advance(State::kOpen, State::kComplete)) return;
  OnResponse(response.status, /*is_stream=*/false);
  Post({.kind = Mail::Kind::kLastPart,
        .bytes = EncodeResponse(response, request_, fixed_headers_),
        .keep_alive = request_.keep_alive});
}

void Exchange::BeginStream(const Response& head) {
  const bool has_body = request_.method != "HEAD";
  if (!Advance(State::kOpen, has_body ? State::kStreaming : State::kComplete)) return;
  OnResponse(head.status, /*is_stream=*/true);
  std::string bytes = EncodeStreamHead(head, request_, fixed_headers_);
  if (has_body) bytes += EncodeStreamPiece(head.body, request_);
  Post({.kind = has_body ? Mail::Kind::kPart : Mail::Kind::kLastPart,
        .bytes = std::move(bytes),
        .keep_alive = request_.keep_alive,
        .ends_with_connection = !request_.takes_chunks});
}

void Exchange::Write(std::string_view bytes, OnWritten done) {
  Mail mail{.kind = Mail::Kind::kPart, .on_written = std::move(done)};
  if (state_.load() != State::kStreaming) return mail.Cancel();
  mail.bytes = EncodeStreamPiece(bytes, request_);
  Post(std::move(mail));
}

bool Exchange::WriteAndWait(std::string_view bytes) {
  return AwaitCallback<bool>([&](auto done) { Write(bytes, std::move(done)); });
}

void Exchange::End() {
  if (!Advance(State::kStreaming, State::kComplete)) return;
  Post({.kind = Mail::Kind::kLastPart,
        .bytes = EncodeStreamEnd(request_),
        .keep_alive = request_.keep_alive});
}

void Exchange::Abort() {
  if (state_.exchange(State::kComplete) != State::kComplete) Post({.kind = Mail::Kind::kAbort});
}

void Exchange::WatchClient() { Post({.kind = Mail::Kind::kWatchClient}); }

void Exchange::WhenClosed(OnClosed callback) {
  Post({.kind = Mail::Kind::kWhenClosed, .on_closed = std::move(callback)});
}

}  // namespace flotilla::http
