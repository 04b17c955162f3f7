// One request, from its arrival until its answer has left. Each transport derives its own kind.
//
// Not thread-safe: it has one owner at a time.
#ifndef FLOTILLA_STORE_REQUEST_CALL_H_
#define FLOTILLA_STORE_REQUEST_CALL_H_

#include <google/protobuf/message.h>

#include <concepts>
#include <memory>
#include <string>
#include <utility>

#include "common/rpc/done.h"
#include "store/admission/ticket.h"
#include "store/tenant/tenants.h"

namespace flotilla::store {

class Method;
class Methods;

struct Call {
  virtual ~Call() = default;
  // Takes the answer, and the call itself, back to the transport. Any thread may call it.
  virtual void Finish(std::unique_ptr<Call> self, absl::Status status) = 0;
  // The caller's host and port.
  virtual std::string address() const { return ""; }

  const Method* method = nullptr;
  google::protobuf::Message* request = nullptr;
  google::protobuf::Message* response = nullptr;
  // Null: the server has no TLS, or calls itself. Then everything is allowed.
  std::shared_ptr<const auth::Caller> caller;
  Charge charge;
  Ticket ticket;
};

// A handler's hold on its call. It is invoked once, like an rpc::Done, to which it converts.
class Responder {
 public:
  Responder() = default;
  explicit Responder(std::unique_ptr<Call> call) : call_(std::move(call)) {}
  // For a request that the store makes itself.
  template <typename Done>
  requires(!std::same_as<Done, Responder> && std::invocable<Done, absl::Status>)
      Responder(Done done, const Demand& demand = {})  // NOLINT: any callback can answer a request.
      : call_(std::make_unique<OwnCall>(std::move(done))) {
    call_->charge.demand = demand;
  }

  void operator()(absl::Status status) && {
    Call& call = *call_;
    call.Finish(std::move(call_), std::move(status));
  }
  // All three live until the answer.
  Call& call() const { return *call_; }
  Ticket* ticket() const { return &call_->ticket; }
  const Demand& demand() const { return call_->charge.demand; }

 private:
  struct OwnCall final : Call {
    explicit OwnCall(rpc::Done callback) : done(std::move(callback)) {}
    void Finish(std::unique_ptr<Call> /*self*/, absl::Status status) override {
      std::move(done)(std::move(status));
    }

    rpc::Done done;
  };

  std::unique_ptr<Call> call_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_CALL_H_
