#include "common/rpc/forwarder.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/base/bytes.h"
#include "common/base/log.h"
#include "common/rpc/caller_check.h"
#include "common/rpc/stream_relay.h"

namespace flotilla::rpc {
namespace {

// The list of servers is read again after these times, for an unknown and for a known address.
constexpr env::Duration kUnknownTargetFor = std::chrono::seconds(1);
constexpr env::Duration kKnownTargetFor = std::chrono::seconds(10);
constexpr env::Duration kLongestForwardedCall = std::chrono::hours(1);
// A server takes 512 calls at a time on a connection.
constexpr int kCallsOnConnection = 400;

bool IsHealthCheck(std::string_view method) { return method.starts_with("grpc.health."); }

bool IsOfPublicProtocol(const Method& method) {
  return !method.name.starts_with("flotilla.") && !IsHealthCheck(method.name);
}

bool IsMethodName(std::string_view name) {
  return !name.empty() && name.size() <= 128 && std::ranges::all_of(name, [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '/' || c == '_';
  });
}

// gRPC aborts the process rather than send any other byte.
bool IsHeaderValue(std::string_view value) {
  return std::ranges::all_of(value, [](unsigned char c) { return absl::ascii_isprint(c); });
}

absl::Status ForwardingEnds() {
  return absl::UnavailableError("the forwarding server is shutting down");
}

}  // namespace

// What a client asks for.
struct Forwarder::Order {
  std::string target;
  std::string method;
  std::string client;
  auth::CallerPtr caller;
  std::string token;
};

// The messages are valid while `done` is set.
struct Forwarder::Call {
  std::string method;
  const EventLoop::Message* request = nullptr;
  EventLoop::Message* response = nullptr;
  env::Instant deadline;
  Done done;
  Share share = nullptr;
  bool is_sent = false;
};

// Without a local handler it serves Forwarding/Call.
class Forwarder::Unary final : public UnaryHandler {
 public:
  Unary(std::shared_ptr<Forwarder> owner, std::string method, std::unique_ptr<UnaryHandler> local)
      : owner_(std::move(owner)), method_(std::move(method)), local_(std::move(local)) {}

  std::unique_ptr<Message> NewRequest() const override {
    return local_ ? local_->NewRequest() : std::make_unique<Opaque>();
  }
  std::unique_ptr<Message> NewResponse() const override {
    return local_ ? local_->NewResponse() : std::make_unique<Opaque>();
  }
  absl::Status Admit(size_t bytes, env::Duration allowed, Room& room) const override {
    return local_ ? local_->Admit(bytes, allowed, room) : absl::OkStatus();
  }
  void Refuse(const absl::Status& error, Message* response) const override {
    local_->Refuse(error, response);
  }
  const errorpb::Error* RegionErrorIn(const Message& response) const override {
    return local_ ? local_->RegionErrorIn(response) : nullptr;
  }

  void Handle(Message& request, Message* response, env::Duration allowed, Admitted call) override {
    const auto header = [origin = call.origin](std::string_view name) {
      return origin == nullptr ? "" : origin->Metadata(name);
    };
    const std::string target =
        local_ ? owner_->TargetIn(header(owner_->parts_.header)) : header(kForwardToHeader);
    if (target.empty()) [[likely]] {
      if (local_) return local_->Handle(request, response, allowed, std::move(call));
      return std::move(call.done)(
          absl::InvalidArgumentError(fmt::format("the header {} is missing", kForwardToHeader)));
    }
    const Order order{target, local_ ? method_ : header(kForwardMethodHeader),
                      call.origin->address(), call.caller, header(kTokenHeader)};
    const env::Instant deadline =
        owner_->parts_.loop->clock().Now() + std::min(allowed, kLongestForwardedCall);
    owner_->ForwardCall(order,
                        std::make_shared<Call>(
                            Call{order.method, &request, response, deadline, std::move(call.done)}),
                        *call.origin);
  }

 private:
  const std::shared_ptr<Forwarder> owner_;
  const std::string method_;
  const std::unique_ptr<UnaryHandler> local_;
};

Forwarder::Forwarder(Parts parts)
    : parts_(std::move(parts)),
      budget_(std::make_shared<ForwardingBudget>(parts_.limits, &parts_.loop->clock(),
                                                 parts_.metrics)) {}

void Forwarder::Bind(MethodBinder& binder) {
  constexpr auth::Callers kCallers = auth::kAllRoles | auth::kUsers;
  const auto self = shared_from_this();
  binder.AddUnary({.name = kForwardCall, .callers = kCallers, .logs_slow_calls = false},
                  std::make_unique<Unary>(self, "", nullptr));
  binder.AddStream(
      {kForwardStream, kCallers}, [self](const std::shared_ptr<StreamControl>& client) {
        return self->ForwardStream(
            {client->Metadata(kForwardToHeader), client->Metadata(kForwardMethodHeader),
             AddressIn(client->peer()), client->caller(), client->Metadata(kTokenHeader)},
            client);
      });
  binder.SetInterceptor(this);
}

std::unique_ptr<UnaryHandler> Forwarder::Wrap(const Method& method,
                                              std::unique_ptr<UnaryHandler> handler) {
  if (!IsOfPublicProtocol(method)) return handler;
  return std::make_unique<Unary>(shared_from_this(), method.name, std::move(handler));
}

StreamAcceptor Forwarder::Wrap(const Method& method, StreamAcceptor acceptor) {
  if (!IsOfPublicProtocol(method)) return acceptor;
  return [self = shared_from_this(), name = method.name,
          local = std::move(acceptor)](const std::shared_ptr<StreamControl>& client) {
    const std::string target = self->TargetIn(client->Metadata(self->parts_.header));
    if (target.empty()) return local(client);
    return self->ForwardStream(
        {target, name, AddressIn(client->peer()), client->caller(), client->Metadata(kTokenHeader)},
        client);
  };
}

std::string Forwarder::TargetIn(const std::string& header) const {
  if (header.empty()) [[likely]]
    return "";
  // PD's Go client names the leader by its URL.
  const size_t scheme = header.find("://");
  std::string address = header.substr(scheme == header.npos ? 0 : scheme + 3);
  return parts_.is_self(address) ? "" : address;
}

absl::StatusOr<Forwarder::Share> Forwarder::Admit(const Order& order) {
  if (!parts_.is_enabled)
    return absl::UnavailableError("this server does not forward (server.forwarding)");
  if (is_draining_) return ForwardingEnds();
  if (!IsMethodName(order.method) || !IsHeaderValue(order.token))
    return absl::InvalidArgumentError("the method or the token to forward is malformed");
  return budget_->Take(order.caller == nullptr ? "" : order.caller->name);
}

std::shared_ptr<StreamHandler> Forwarder::ForwardStream(const Order& order,
                                                        std::shared_ptr<StreamControl> client) {
  auto relay = std::make_shared<StreamRelay>(parts_.loop, std::move(client));
  const absl::StatusOr<Share> admitted = Admit(order);
  if (!admitted.ok()) {
    relay->End(admitted.status());
    return relay;
  }
  parts_.loop->Post([self = shared_from_this(), order, relay, share = *admitted] {
    self->Connect(order, share, [relay, share, method = order.method](const auto& channel) {
      channel.ok() ? relay->Connect(*channel, method, share) : relay->End(channel.status());
    });
  });
  return relay;
}

void Forwarder::ForwardCall(const Order& order, const std::shared_ptr<Call>& call, Origin& origin) {
  origin.OnForwarded(call);
  const size_t bytes = call->request->ByteSizeLong();
  const absl::StatusOr<Share> share = Admit(order);
  if (absl::Status status = share.ok() ? (*share)->Hold(bytes) : share.status(); !status.ok())
    return std::exchange(call->done, nullptr)(MarkNotExecuted(std::move(status)));
  call->share = *share;
  const auto on_connected = [self = shared_from_this(), call, bytes](const auto& channel) {
    if (!channel.ok()) return self->Finish(call, channel.status());
    EventLoop& loop = *self->parts_.loop;
    const env::Duration delay = call->share->Delay();
    if (loop.clock().Now() + delay >= call->deadline)
      return self->Finish(
          call, absl::DeadlineExceededError("the call cannot be forwarded before its deadline"));
    call->share->Charge(bytes);
    loop.RunAfter(delay, [self, call, target = *channel] { self->Send(call, target); });
  };
  parts_.loop->Post([self = shared_from_this(), order, call, on_connected] {
    self->calls_.insert(call);
    self->Connect(order, call->share, on_connected);
  });
}

void Forwarder::Send(const std::shared_ptr<Call>& call, const std::shared_ptr<Channel>& channel) {
  using Response = std::unique_ptr<EventLoop::Message>;
  if (!call->done) return;
  call->is_sent = true;
  auto on_answer = [self = shared_from_this(), call](absl::Status status, const Response& answer) {
    if (status.ok() && call->done) {
      const size_t bytes = answer->ByteSizeLong();
      call->share->Charge(bytes);
      status = call->share->Hold(bytes);
      if (status.ok()) answer->GetReflection()->Swap(call->response, answer.get());
    }
    self->Finish(call, std::move(status));
  };
  parts_.loop->CallUnary(channel, call->method, *call->request, Response(call->response->New()),
                         {.timeout = call->deadline - parts_.loop->clock().Now()},
                         std::move(on_answer));
}

void Forwarder::Finish(const std::shared_ptr<Call>& call, absl::Status status) {
  calls_.erase(call);
  if (!call->is_sent) status = MarkNotExecuted(std::move(status));
  if (call->done) std::exchange(call->done, nullptr)(std::move(status));
}

void Forwarder::Drain() {
  is_draining_ = true;
  parts_.loop->RunAfter(std::chrono::seconds(1), [self = shared_from_this()] {
    for (const auto& call : std::exchange(self->calls_, {})) self->Finish(call, ForwardingEnds());
  });
}

void Forwarder::Connect(const Order& order, const Share& share, Connected done) {
  if (parts_.loop->stopping()) return done(ForwardingEnds());
  const bool is_known = targets_.contains(order.target);
  if (parts_.loop->clock().Now() >= listed_at_ + (is_known ? kKnownTargetFor : kUnknownTargetFor))
    ListTargets();
  if (is_known || !is_listing_) return done(ChannelFor(order, share));
  waiting_.emplace_back(
      [this, order, share, done = std::move(done)] { done(ChannelFor(order, share)); });
}

void Forwarder::ListTargets() {
  if (std::exchange(is_listing_, true)) return;
  parts_.list_targets([self = shared_from_this()](absl::StatusOr<Targets> targets) {
    self->parts_.loop->Post([self, targets = std::move(targets)]() mutable {
      self->is_listing_ = false;
      self->listed_at_ = self->parts_.loop->clock().Now();
      self->listed_ = targets.status();
      if (targets.ok()) self->targets_ = *std::move(targets);
      for (EventLoop::Task& task : std::exchange(self->waiting_, {})) std::move(task)();
    });
  });
}

absl::StatusOr<std::shared_ptr<Channel>> Forwarder::ChannelFor(const Order& order,
                                                               const Share& share) {
  const auto target = targets_.find(order.target);
  if (target == targets_.end()) {
    return absl::UnavailableError(
        fmt::format("cannot forward to {:.300}: {}", absl::CHexEscape(order.target),
                    listed_.ok() ? "it is no peer of this server" : FromAbsl(listed_.message())));
  }
  // Health checks only look for a way, and one that waited would end a detour that works.
  if (!IsHealthCheck(order.method)) {
    if (target->second == Target::kPacedPeer) share->Pace();
    if (const auto count = log_window_.OnEvent(parts_.loop->clock().Now())) {
      LOG_INFO("RPC server: forwarding {} from {} to {} ({} since the last such line)",
               order.method, order.client, order.target, *count);
    }
  }
  // Each call holds its channel. Number 0 is for the server's own calls.
  std::shared_ptr<Channel> carrier;
  for (int number = 1; carrier == nullptr || carrier.use_count() > kCallsOnConnection; ++number)
    carrier = parts_.pool->Get(order.target, number);
  return std::make_shared<Channel>(carrier, HeadersForCaller(order.caller.get(), order.token));
}

}  // namespace flotilla::rpc
