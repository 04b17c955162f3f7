// Callbacks reach the connection only through the mailbox, so none of this is re-entered.

#include "common/http/exchange_driver.h"

#include <utility>

#include "common/base/check.h"

namespace flotilla::http {

ExchangeDriver::~ExchangeDriver() {
  CloseExchange();
  for (Exchange::OnWritten& callback : on_written_) std::move(callback)(false);
}

Connection::Verdict ExchangeDriver::Admit(const Connection& connection, const Message& head) {
  if (link_ == nullptr) link_.reset(new Link{mailbox_, id_, connection.peer()});
  Admission admission = service_->Admit(head, link_->peer);
  admitted_ = std::move(admission.exchange);
  if (admission.streams_body) return {.streams_body = true};
  return {.max_body_bytes = admission.max_body_bytes};
}

void ExchangeDriver::Serve(Message request) {
  link_->open_serial.store(++last_serial_);
  admitted_->Attach(link_, last_serial_, std::move(request));
  service_->Serve(std::move(admitted_));
}

void ExchangeDriver::Apply(Mail& mail, Connection& connection) {
  if (mail.serial != link_->open_serial.load()) return mail.Cancel();
  switch (mail.kind) {
    case Mail::Kind::kPart:
      watches_client_ = true;
      if (mail.ends_with_connection) connection.ResetIfIncomplete();
      if (mail.on_written) on_written_.push_back(std::move(mail.on_written));
      if (connection.unsent_bytes() > Exchange::kMaxStreamBacklog) return connection.Close();
      return connection.SendPart(std::move(mail.bytes));
    case Mail::Kind::kLastPart:
      CloseExchange();
      return connection.Send(std::move(mail.bytes), mail.keep_alive);
    case Mail::Kind::kAbort:
      return connection.Close();
    case Mail::Kind::kReadBody:
      CHECK(!on_body_) << "only one ReadBody may be pending";
      on_body_ = std::move(mail.on_body);
      return;
    case Mail::Kind::kWatchClient:
      watches_client_ = true;
      return;
    case Mail::Kind::kWhenClosed:
      return on_closed_.push_back(std::move(mail.on_closed));
  }
}

void ExchangeDriver::Notify(Connection& connection) {
  if (connection.phase() == Connection::Phase::kClosed) return;
  if (!on_written_.empty() && connection.unsent_bytes() == 0) {
    for (auto& callback : std::exchange(on_written_, {})) std::move(callback)(true);
  }
  if (!on_body_) return;
  if (auto piece = connection.TakeBodyPiece()) std::exchange(on_body_, nullptr)(*std::move(piece));
}

void ExchangeDriver::CloseExchange() {
  if (link_ != nullptr) link_->open_serial.store(0);
  watches_client_ = false;
  if (on_body_) {
    Mail{.kind = Mail::Kind::kReadBody, .on_body = std::exchange(on_body_, nullptr)}.Cancel();
  }
  for (auto& callback : std::exchange(on_closed_, {})) std::move(callback)();
}

}  // namespace flotilla::http
