#include "common/rpc/stream_relay.h"

#include "common/base/status_macros.h"
#include "common/rpc/channel.h"
#include "grpc/health.pb.h"

namespace flotilla::rpc {
namespace {

constexpr env::Duration kRelayWatchInterval = std::chrono::milliseconds(500);
constexpr env::Duration kRelayProbeTimeout = std::chrono::seconds(2);

}  // namespace

class StreamRelay::TargetSide final : public ClientStreamHandler {
 public:
  explicit TargetSide(std::shared_ptr<StreamRelay> relay) : relay_(std::move(relay)) {}

  std::unique_ptr<Message> NewIncoming() const override { return std::make_unique<Opaque>(); }
  std::unique_ptr<Message> NewOutgoing() const override { return std::make_unique<Opaque>(); }

  void OnIncoming(Message* response) override {
    MutexLock lock(relay_->mutex_);
    if (relay_->outcome_.has_value()) return;
    relay_->waits_since_.reset();
    const absl::Status status = relay_->Push(relay_->responses_, *static_cast<Opaque*>(response));
    if (!status.ok()) relay_->EndLocked(status);
  }
  bool FillNext(Message* request) override {
    MutexLock lock(relay_->mutex_);
    if (relay_->outcome_.has_value() ||
        !relay_->Pop(relay_->requests_, *static_cast<Opaque*>(request)))
      return false;
    relay_->has_sent_ = true;
    if (!relay_->waits_since_.has_value()) relay_->waits_since_ = relay_->loop_->clock().Now();
    return true;
  }
  // A stream that was cancelled ends only when a read fails.
  bool ReadyToRead() override {
    MutexLock lock(relay_->mutex_);
    return relay_->outcome_.has_value() || relay_->responses_.has_room();
  }
  bool HasSentAll() override {
    MutexLock lock(relay_->mutex_);
    return relay_->is_half_closed_ && relay_->requests_.messages.empty();
  }
  void OnClosed(const absl::Status& status) override {
    MutexLock lock(relay_->mutex_);
    relay_->target_ = nullptr;
    // A target that ends with OK has answered every request that it got.
    relay_->EndLocked(status.ok() ? MarkNotExecuted(relay_->refusal_) : status);
  }

 private:
  const std::shared_ptr<StreamRelay> relay_;
};

void StreamRelay::Connect(const std::shared_ptr<Channel>& target, const std::string& method,
                          std::shared_ptr<ForwardingBudget::Share> share) {
  MutexLock lock(mutex_);
  if (outcome_.has_value()) return;
  share_ = std::move(share);
  target_ = loop_->OpenStream(target, method, std::make_shared<TargetSide>(shared_from_this()));
  if (target_ == nullptr) return EndLocked(absl::UnavailableError("the server is shutting down"));
  client_->Wake();
  WatchLater(target);
}

void StreamRelay::WatchLater(const std::shared_ptr<Channel>& target) {
  loop_->RunAfter(kRelayWatchInterval, [weak = weak_from_this(), target] {
    if (const auto self = weak.lock(); self != nullptr && !self->loop_->stopping())
      self->Watch(target);
  });
}

// client-go checks only the proxy's health, so it would wait for a frozen target for ever.
void StreamRelay::Watch(const std::shared_ptr<Channel>& target) {
  const env::Instant now = loop_->clock().Now();
  {
    MutexLock lock(mutex_);
    if (now - waits_since_.value_or(now) < kRelayWatchInterval) return WatchLater(target);
  }
  const auto on_answer = [self = shared_from_this(), target, now](const auto& answer) {
    MutexLock lock(self->mutex_);
    const bool has_waited = std::exchange(self->waits_since_, std::nullopt).value_or(now) < now;
    if (!has_waited || !absl::IsDeadlineExceeded(answer.status())) return self->WatchLater(target);
    self->EndLocked(
        absl::UnavailableError(target->address() + " does not answer the forwarding server"));
  };
  CallUnary<grpc::health::v1::HealthCheckResponse>(loop_, target, "grpc.health.v1.Health/Check",
                                                   grpc::health::v1::HealthCheckRequest(),
                                                   {.timeout = kRelayProbeTimeout}, on_answer);
}

void StreamRelay::End(absl::Status status) {
  MutexLock lock(mutex_);
  EndLocked(std::move(status));
}

void StreamRelay::EndLocked(absl::Status status) {
  if (outcome_.has_value()) return;
  outcome_ = has_sent_ ? std::move(status) : MarkNotExecuted(std::move(status));
  if (target_ != nullptr) target_->Close(absl::CancelledError("the forwarded stream has ended"));
  WakeBoth();
}

bool StreamRelay::ReadyToRead() {
  MutexLock lock(mutex_);
  return target_ != nullptr && !is_half_closed_ && requests_.has_room();
}

void StreamRelay::OnHalfClosed() {
  MutexLock lock(mutex_);
  is_half_closed_ = true;
  WakeBoth();
}

void StreamRelay::OnDraining(const absl::Status& reason) {
  MutexLock lock(mutex_);
  StopRequests(reason);
}

// The target gets some time to answer what it has, so that no write becomes undetermined.
void StreamRelay::StopRequests(const absl::Status& reason) {
  constexpr env::Duration kLastAnswers = std::chrono::seconds(1);
  if (!refusal_.ok()) return;
  refusal_ = reason;
  is_half_closed_ = true;
  WakeBoth();
  loop_->RunAfter(kLastAnswers, [weak = weak_from_this(), reason] {
    if (const auto self = weak.lock()) self->End(reason);
  });
}

void StreamRelay::OnMessage(Opaque* request) {
  MutexLock lock(mutex_);
  if (is_half_closed_) return;
  if (const absl::Status status = Push(requests_, *request); !status.ok()) StopRequests(status);
}

bool StreamRelay::Fill(Opaque* response) {
  MutexLock lock(mutex_);
  if (Pop(responses_, *response)) return true;
  // The outcome speaks of the unanswered requests, so it must not overtake a response.
  if (outcome_.has_value() && !std::exchange(has_told_outcome_, true))
    client_->CloseForwarded(*outcome_);
  return false;
}

absl::Status StreamRelay::Push(Pipe& pipe, Opaque& message) {
  const size_t bytes = message.ByteSizeLong();
  RETURN_IF_ERROR(share_->Hold(bytes));
  pipe.messages.emplace_back(std::move(message), bytes);
  share_->Charge(bytes);
  if (const env::Duration delay = share_->Delay(); delay > env::Duration::zero()) {
    pipe.is_paused = true;
    loop_->RunAfter(delay, [self = shared_from_this(), &pipe] {
      MutexLock lock(self->mutex_);
      pipe.is_paused = false;
      self->WakeBoth();
    });
  }
  WakeBoth();
  return absl::OkStatus();
}

bool StreamRelay::Pop(Pipe& pipe, Opaque& message) {
  if (pipe.messages.empty()) return false;
  message = std::move(pipe.messages.front().first);
  share_->Release(pipe.messages.front().second);
  pipe.messages.pop_front();
  WakeBoth();
  return true;
}

void StreamRelay::WakeBoth() {
  client_->Wake();
  if (target_ != nullptr) target_->Wake();
}

}  // namespace flotilla::rpc
