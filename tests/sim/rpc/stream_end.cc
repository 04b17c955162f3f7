#include "tests/sim/rpc/stream_end.h"

#include <utility>

#include "common/base/check.h"
#include "tests/sim/rpc/sim_event_loop.h"
#include "tests/sim/rpc/sim_server.h"

namespace flotilla::sim {

std::shared_ptr<const auth::Caller> StreamEnd::caller() const {
  return server_ == nullptr ? nullptr : server_->Identify(peer_, headers_);
}

std::string StreamEnd::Metadata(std::string_view key) const { return HeaderIn(headers_, key); }

void StreamEnd::StartAsClient(std::shared_ptr<rpc::ClientStreamHandler> handler) {
  client_handler_ = handler.get();
  handler_ = std::move(handler);
  kept_as_ = loop_->Keep(shared_from_this());
}

void StreamEnd::StartAsServer(const rpc::StreamAcceptor& acceptor, const Endpoint& other_process,
                              std::weak_ptr<StreamEnd> other) {
  other_process_ = other_process;
  other_ = std::move(other);
  connected_ = true;
  kept_as_ = loop_->Keep(shared_from_this());
  handler_ = acceptor(shared_from_this());
  Pump();
}

void StreamEnd::Connected(const Endpoint& other_process, std::weak_ptr<StreamEnd> other) {
  if (handler_ == nullptr) return;
  other_process_ = other_process;
  other_ = std::move(other);
  connected_ = true;
  client_handler_->OnOpened();
  Pump();
}

void StreamEnd::Break(absl::Status status) { End(status); }

void StreamEnd::Wake() {
  if (handler_ == nullptr || pump_scheduled_) return;
  pump_scheduled_ = true;
  loop_->Post([self = shared_from_this()] {
    self->pump_scheduled_ = false;
    self->Pump();
  });
}

// Turns take no virtual time, so their order does not matter.
void StreamEnd::AwaitTurn(env::Flow, size_t, Fabric::Task turn) { loop_->Post(std::move(turn)); }

void StreamEnd::Close(absl::Status status) {
  if (!close_with_.has_value()) close_with_ = std::move(status);
  Wake();
}

void StreamEnd::Pump() {
  if (handler_ == nullptr) return;
  if (client_handler_ != nullptr && close_with_.has_value()) {
    // A client cancels at once.
    SendToOther([](StreamEnd& server) { server.End(absl::CancelledError("CANCELLED")); });
    End(*close_with_);
    return;
  }
  if (!connected_) return;
  PumpIn();
  if (handler_ == nullptr || !PumpOut()) return;
  const bool is_client = client_handler_ != nullptr;
  if (is_client && (half_closes_ || client_handler_->HasSentAll()) &&
      !std::exchange(is_half_closed_, true)) {
    ++on_the_way_;
    SendToOther([](StreamEnd& server) { server.OnArrived(nullptr); });
  }
  if (!is_client && is_half_closed_ && !close_with_.has_value() && !handler_->HasOutstanding()) {
    close_with_ = absl::OkStatus();
  }
  if (client_handler_ != nullptr || !close_with_.has_value()) return;
  SendToOther([status = *close_with_](StreamEnd& client) {
    // As with gRPC, the status comes after all messages.
    for (const auto& message : std::exchange(client.arrived_, {})) {
      if (client.handler_ != nullptr) client.handler_->OnIncoming(client.AsIncoming(*message));
    }
    client.End(status);
  });
  End(*close_with_);
}

void StreamEnd::PumpIn() {
  while (handler_ != nullptr && !arrived_.empty() && handler_->ReadyToRead()) {
    std::unique_ptr<Message> message = std::move(arrived_.front());
    arrived_.pop_front();
    // What it wakes is pumped right after.
    const std::shared_ptr<rpc::StreamHandler> handler = handler_;
    is_half_closed_ |= message == nullptr;
    message == nullptr ? handler->OnHalfClosed() : handler->OnIncoming(AsIncoming(*message));
  }
}

rpc::StreamHandler::Message* StreamEnd::AsIncoming(Message& message) {
  if (incoming_ == nullptr) incoming_ = handler_->NewIncoming();
  if (incoming_->GetDescriptor() == message.GetDescriptor()) return &message;
  CHECK(incoming_->ParseFromString(message.SerializeAsString()))
      << incoming_->GetTypeName() << " is not " << message.GetTypeName() << " on the wire";
  return incoming_.get();
}

bool StreamEnd::PumpOut() {
  while (on_the_way_ < kWindow) {
    if (outgoing_ == nullptr) outgoing_ = handler_->NewOutgoing();
    if (!handler_->FillNext(outgoing_.get())) return true;
    ++on_the_way_;
    // As with gRPC, the handler gets the same message again.
    std::unique_ptr<Message> sent(outgoing_->New());
    sent->CopyFrom(*outgoing_);
    outgoing_->Clear();
    if (stands_still_) continue;
    loop_->fabric()->TellTap(loop_->endpoint(), other_process_, *sent);
    const size_t bytes = loop_->fabric()->BytesOf(*sent);
    SendToOther([message = std::move(sent)](
                    StreamEnd& other) mutable { other.OnArrived(std::move(message)); },
                bytes);
  }
  return false;
}

void StreamEnd::OnArrived(std::unique_ptr<Message> message) {
  if (handler_ == nullptr) return;
  SendToOther([](StreamEnd& sender) {
    --sender.on_the_way_;
    sender.Pump();
  });
  arrived_.push_back(std::move(message));
  Pump();
}

void StreamEnd::SendToOther(absl::AnyInvocable<void(StreamEnd&) &&> what, size_t bytes) {
  if (!connected_) return;
  loop_->fabric()->Send(
      loop_->endpoint(), other_process_,
      [other = other_, what = std::move(what)]() mutable {
        if (const auto end = other.lock()) std::move(what)(*end);
      },
      [self = weak_from_this()] {
        if (const auto end = self.lock()) end->End(absl::UnavailableError("Socket closed"));
      },
      bytes);
}

void StreamEnd::End(const absl::Status& status) {
  if (handler_ == nullptr) return;
  const std::shared_ptr<StreamEnd> self = shared_from_this();
  const std::shared_ptr<rpc::StreamHandler> handler = std::exchange(handler_, nullptr);
  loop_->Forget(kept_as_);
  // A client's own reason stands, whatever came first.
  handler->OnClosed(client_handler_ != nullptr && close_with_.has_value() ? *close_with_ : status);
}

}  // namespace flotilla::sim
