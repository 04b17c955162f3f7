// Callbacks reach the connection only through the mailbox, so none of this is re-entered.

#include "common/rpc/http_exchange_driver.h"

#include <utility>

#include "common/base/check.h"

namespace flotilla::rpc {

HttpExchangeDriver::~HttpExchangeDriver() {
  CloseExchange();
  for (HttpExchange::OnWritten& callback : on_written_) std::move(callback)(false);
}

HttpConnection::Verdict HttpExchangeDriver::Admit(const HttpConnection& connection,
                                                  const HttpMessage& head) {
  if (link_ == nullptr) link_.reset(new HttpLink{mailbox_, id_, connection.peer()});
  HttpAdmission admission = service_->Admit(head, link_->peer);
  admitted_ = std::move(admission.exchange);
  if (admission.streams_body) return {.streams_body = true};
  return {.max_body_bytes = admission.max_body_bytes};
}

void HttpExchangeDriver::Serve(HttpMessage request) {
  link_->open_serial.store(++last_serial_);
  admitted_->Attach(link_, last_serial_, std::move(request));
  service_->Serve(std::move(admitted_));
}

void HttpExchangeDriver::Apply(HttpMail& mail, HttpConnection& connection) {
  if (mail.serial != link_->open_serial.load()) return mail.Cancel();
  switch (mail.kind) {
    case HttpMail::Kind::kPart:
      is_streaming_ = true;
      if (mail.ends_with_connection) connection.ResetIfIncomplete();
      if (mail.on_written) on_written_.push_back(std::move(mail.on_written));
      if (connection.unsent_bytes() > HttpExchange::kMostStreamBacklog) return connection.Close();
      return connection.SendPart(std::move(mail.bytes));
    case HttpMail::Kind::kLastPart:
      CloseExchange();
      return connection.Send(std::move(mail.bytes), mail.keep_alive);
    case HttpMail::Kind::kAbort:
      return connection.Close();
    case HttpMail::Kind::kReadBody:
      CHECK(!on_body_) << "only one ReadBody may be pending";
      on_body_ = std::move(mail.on_body);
      return;
    case HttpMail::Kind::kWhenClosed:
      return on_closed_.push_back(std::move(mail.on_closed));
  }
}

void HttpExchangeDriver::Notify(HttpConnection& connection) {
  if (connection.phase() == HttpConnection::Phase::kClosed) return;
  if (!on_written_.empty() && connection.unsent_bytes() == 0) {
    for (auto& callback : std::exchange(on_written_, {})) std::move(callback)(true);
  }
  if (!on_body_) return;
  if (auto piece = connection.TakeBodyPiece()) std::exchange(on_body_, nullptr)(*std::move(piece));
}

void HttpExchangeDriver::CloseExchange() {
  if (link_ != nullptr) link_->open_serial.store(0);
  is_streaming_ = false;
  if (on_body_) {
    HttpMail{.kind = HttpMail::Kind::kReadBody, .on_body = std::exchange(on_body_, nullptr)}
        .Cancel();
  }
  for (auto& callback : std::exchange(on_closed_, {})) std::move(callback)();
}

}  // namespace flotilla::rpc
