// Where a process' services bind their methods, by their full names "package.Service/Method":
// rpc::Server is production's. Knows no gRPC: a simulator binds the same handlers.
#ifndef FLOTILLA_COMMON_RPC_METHOD_BINDER_H_
#define FLOTILLA_COMMON_RPC_METHOD_BINDER_H_

#include <google/protobuf/message.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "common/auth/callers.h"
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

class Room;

// What a server knows of a method.
struct Method {
  std::string name;
  auth::Callers callers;
  // All loops of the server serve it, and not only the first.
  bool is_thread_safe = false;
  // False: it waits by design, or its handler logs them itself.
  bool logs_slow_calls = true;
};

// Null: `response` holds none.
template <typename Response>
const errorpb::Error* RegionErrorOf(const Response& response) {
  if constexpr (requires { response.has_region_error(); }) {
    if (response.has_region_error()) return &response.region_error();
  }
  return nullptr;
}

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
  // The transport asks this before it parses a request, so that a refusal costs little, and
  // releases the room when the answer has left. An error is a region error, for Refuse.
  virtual absl::Status Admit(size_t /*bytes*/, env::Duration /*allowed*/, Room& /*room*/) const {
    return absl::OkStatus();
  }
  virtual void Refuse(const absl::Status& /*error*/, Message* /*response*/) const {}
  // The region error that `response` holds; null: none.
  virtual const errorpb::Error* RegionErrorIn(const Message& /*response*/) const { return nullptr; }
};

// `Call` is Done or Admitted.
template <typename Api, typename Request, typename Response, typename Call>
class ApiMethod : public UnaryHandler {
 public:
  using Function = void (Api::*)(const Request&, Response*, Call);

  // `api` must outlive the handler.
  ApiMethod(Function method, Api* api) : method_(method), api_(api) {}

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
  const errorpb::Error* RegionErrorIn(const Message& response) const override {
    return RegionErrorOf(static_cast<const Response&>(response));
  }

 private:
  const Function method_;
  Api* const api_;
};

// Puts itself in front of the handlers of methods.
class Interceptor {
 public:
  virtual ~Interceptor() = default;
  virtual std::unique_ptr<UnaryHandler> Wrap(const Method& method,
                                             std::unique_ptr<UnaryHandler> handler) = 0;
  virtual StreamAcceptor Wrap(const Method& method, StreamAcceptor acceptor) = 0;
};

// All methods are bound before the first call is served.
class MethodBinder {
 public:
  virtual ~MethodBinder() = default;

  // `api` must outlive the calls.
  template <typename Api, typename Request, typename Response, typename Call>
  void Bind(const Method& method, void (Api::*function)(const Request&, Response*, Call),
            Api* api) {
    AddUnary(method, std::make_unique<ApiMethod<Api, Request, Response, Call>>(function, api));
  }
  virtual void AddUnary(const Method& method, std::unique_ptr<UnaryHandler> handler) = 0;
  virtual void AddStream(const Method& method, StreamAcceptor acceptor) = 0;
  // It applies to the methods that are bound from now on.
  void SetInterceptor(Interceptor* interceptor) { interceptor_ = interceptor; }

  // A method that is not bound is for administrators.
  auth::Callers CallersOf(const std::string& name) const {
    const auto found = callers_.find(name);
    return found == callers_.end() ? auth::kAdmins : found->second;
  }

 protected:
  // Returns the handler that is to serve the method.
  template <typename Handler>
  Handler OnBound(const Method& method, Handler handler) {
    callers_.emplace(method.name, method.callers);
    if (interceptor_ == nullptr) return handler;
    return interceptor_->Wrap(method, std::move(handler));
  }

 private:
  std::map<std::string, auth::Callers> callers_;
  Interceptor* interceptor_ = nullptr;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_METHOD_BINDER_H_
