#include "common/rpc/http_exchange.h"

#include <future>

#include "common/rpc/http_encoding.h"
#include "common/rpc/http_mailbox.h"

namespace flotilla::rpc {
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

HttpExchange::~HttpExchange() { Abort(); }

void HttpExchange::Attach(std::shared_ptr<const HttpLink> link, uint64_t serial,
                          HttpMessage request) {
  link_ = std::move(link);
  serial_ = serial;
  request_ = std::move(request);
}

const std::string& HttpExchange::peer() const { return link_->peer; }

bool HttpExchange::is_closed() const {
  return link_ == nullptr || state_.load() == State::kComplete ||
         link_->open_serial.load() != serial_;
}

void HttpExchange::Post(HttpMail mail) {
  if (link_ == nullptr) return mail.Cancel();
  mail.connection = link_->connection;
  mail.serial = serial_;
  link_->mailbox->Post(std::move(mail));
}

void HttpExchange::ReadBody(OnBody callback) {
  Post({.kind = HttpMail::Kind::kReadBody, .on_body = std::move(callback)});
}

absl::StatusOr<std::string> HttpExchange::ReadBodyAndWait() {
  return AwaitCallback<absl::StatusOr<std::string>>([&](auto done) { ReadBody(std::move(done)); });
}

void HttpExchange::Respond(const HttpResponse& response) {
  if (!Advance(State::kOpen, State::kComplete)) return;
  OnResponse(response.status, /*is_stream=*/false);
  Post({.kind = HttpMail::Kind::kLastPart,
        .bytes = EncodeResponse(response, request_, fixed_headers_),
        .keep_alive = request_.keep_alive});
}

void HttpExchange::BeginStream(const HttpResponse& head) {
  const bool has_body = request_.method != "HEAD";
  if (!Advance(State::kOpen, has_body ? State::kStreaming : State::kComplete)) return;
  OnResponse(head.status, /*is_stream=*/true);
  std::string bytes = EncodeStreamHead(head, request_, fixed_headers_);
  if (has_body) bytes += EncodeStreamPiece(head.body, request_);
  Post({.kind = has_body ? HttpMail::Kind::kPart : HttpMail::Kind::kLastPart,
        .bytes = std::move(bytes),
        .keep_alive = request_.keep_alive,
        .ends_with_connection = !request_.takes_chunks});
}

void HttpExchange::Write(std::string_view bytes, OnWritten done) {
  HttpMail mail{.kind = HttpMail::Kind::kPart, .on_written = std::move(done)};
  if (state_.load() != State::kStreaming) return mail.Cancel();
  mail.bytes = EncodeStreamPiece(bytes, request_);
  Post(std::move(mail));
}

bool HttpExchange::WriteAndWait(std::string_view bytes) {
  return AwaitCallback<bool>([&](auto done) { Write(bytes, std::move(done)); });
}

void HttpExchange::End() {
  if (!Advance(State::kStreaming, State::kComplete)) return;
  Post({.kind = HttpMail::Kind::kLastPart,
        .bytes = EncodeStreamEnd(request_),
        .keep_alive = request_.keep_alive});
}

void HttpExchange::Abort() {
  if (state_.exchange(State::kComplete) != State::kComplete) Post({.kind = HttpMail::Kind::kAbort});
}

void HttpExchange::WhenClosed(OnClosed callback) {
  Post({.kind = HttpMail::Kind::kWhenClosed, .on_closed = std::move(callback)});
}

}  // namespace flotilla::rpc
