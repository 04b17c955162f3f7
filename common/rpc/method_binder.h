// Where a process' services bind their methods, by their full names "package.Service/Method":
// rpc::Server is production's. Knows no gRPC: a simulator binds the same handlers.
#ifndef FLOTILLA_COMMON_RPC_METHOD_BINDER_H_
#define FLOTILLA_COMMON_RPC_METHOD_BINDER_H_

#include <google/protobuf/message.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "common/base/check.h"
#include "common/env/clock.h"
#include "common/errors/region_error.h"
#include "common/rpc/done.h"
#include "common/rpc/stream.h"

namespace flotilla::rpc {

// Callers whose transport has no deadline.
inline constexpr env::Duration kNoDeadline = env::Duration::max();

// The caller's deadline is sent twice: by the transport, and by requests of the public protocol in
// their context. Afterwards the context has the sooner one, so that every queue goes by it.
template <typename Context>
void LimitExecution(Context& context, env::Duration allowed) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(allowed).count();
  const auto left_ms = static_cast<uint64_t>(std::max<int64_t>(left, 1));
  const uint64_t asked_ms = context.max_execution_duration_ms();
  if (asked_ms == 0 || left_ms < asked_ms) context.set_max_execution_duration_ms(left_ms);
}

// Returns the permit for a request of so many bytes, whose caller waits for `allowed`, or a region
// error. Asked on the loop thread before the request is parsed, so that a refusal costs little.
// Must not block.
using Gate =
    std::function<absl::StatusOr<std::unique_ptr<Permit>>(size_t bytes, env::Duration allowed)>;

// Binds an RPC to a method of an API class, with its types erased so that the gRPC code behind it
// is compiled once. Knows no gRPC: a simulator calls the same handlers.
//
// Thread-safe as the API behind it is.
class UnaryHandler {
 public:
  using Message = google::protobuf::Message;

  virtual ~UnaryHandler() = default;
  virtual std::unique_ptr<Message> NewRequest() const = 0;
  virtual std::unique_ptr<Message> NewResponse() const = 0;
  // The messages are of the types that the two above make, and live until `done` was called. The
  // caller waits for `allowed`, or kNoDeadline.
  virtual void Handle(Message& request, Message* response, env::Duration allowed,
                      Admitted call) = 0;
  // Responses have a place for region errors, and so for ServerIsBusy: these calls are limited.
  virtual bool HasRegionErrors() const = 0;
  // What its gate says. Null where there is none.
  virtual absl::StatusOr<std::unique_ptr<Permit>> Admit(size_t bytes,
                                                        env::Duration allowed) const = 0;
  // Puts the region error into `response`. REQUIRES: HasRegionErrors.
  virtual void Refuse(const absl::Status& error, Message* response) const = 0;
  // The region error that `response` holds; null: none.
  virtual const errorpb::Error* RegionErrorIn(const Message& response) const = 0;
};

// `Call` is Done or Admitted.
template <typename Api, typename Request, typename Response, typename Call>
class ApiMethod final : public UnaryHandler {
 public:
  using Method = void (Api::*)(const Request&, Response*, Call);

  // `api` must outlive the handler. `gate` may be null.
  ApiMethod(Method method, Api* api, Gate gate)
      : method_(method), api_(api), gate_(std::move(gate)) {
    CHECK(kHasRegionErrors || gate_ == nullptr);
  }

  std::unique_ptr<Message> NewRequest() const override { return std::make_unique<Request>(); }
  std::unique_ptr<Message> NewResponse() const override { return std::make_unique<Response>(); }
  void Handle(Message& message, Message* response, env::Duration allowed, Admitted call) override {
    auto& request = static_cast<Request&>(message);
    if constexpr (requires { request.mutable_context()->max_execution_duration_ms(); }) {
      if (allowed != kNoDeadline) LimitExecution(*request.mutable_context(), allowed);
    }
    if constexpr (std::is_same_v<Call, Done>) {
      (api_->*method_)(request, static_cast<Response*>(response), std::move(call.done));
    } else {
      (api_->*method_)(request, static_cast<Response*>(response), std::move(call));
    }
  }
  bool HasRegionErrors() const override { return kHasRegionErrors; }
  absl::StatusOr<std::unique_ptr<Permit>> Admit(size_t bytes,
                                                env::Duration allowed) const override {
    if (gate_ == nullptr) return nullptr;
    return gate_(bytes, allowed);
  }
  void Refuse(const absl::Status& error, Message* response) const override {
    if constexpr (kHasRegionErrors) {
      errors::ToRegionError(error, static_cast<Response*>(response)->mutable_region_error());
    }
  }
  const errorpb::Error* RegionErrorIn(const Message& message) const override {
    if constexpr (kHasRegionErrors) {
      const auto& response = static_cast<const Response&>(message);
      if (response.has_region_error()) return &response.region_error();
    }
    return nullptr;
  }

 private:
  static constexpr bool kHasRegionErrors = requires(Response & response) {
    response.mutable_region_error();
  };

  const Method method_;
  Api* const api_;
  const Gate gate_;
};

template <typename Api, typename Request, typename Response, typename Call>
std::unique_ptr<UnaryHandler> MakeUnaryHandler(void (Api::*method)(const Request&, Response*, Call),
                                               Api* api, Gate gate = nullptr) {
  return std::make_unique<ApiMethod<Api, Request, Response, Call>>(method, api, std::move(gate));
}

class MethodBinder {
 public:
  virtual ~MethodBinder() = default;

  // All methods are bound before the first call is served; `api` and what `gate` uses must outlive
  // those calls.
  template <typename Api, typename Request, typename Response, typename Call>
  void Bind(std::string_view method, void (Api::*function)(const Request&, Response*, Call),
            Api* api, Gate gate = nullptr) {
    AddUnary(method, MakeUnaryHandler(function, api, std::move(gate)));
  }
  virtual void AddUnary(std::string_view method, std::unique_ptr<UnaryHandler> handler) = 0;
  virtual void AddStream(std::string_view method, StreamAcceptor acceptor) = 0;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_METHOD_BINDER_H_
