// The one adapter between gRPC's unary calls and handlers. Internal to common/rpc; includes gRPC.
//
// Requests come as bytes and are parsed here, once it is known that they will be served: under
// overload most are refused, and then parsing is most of what a refusal costs.
//
// Threads: all on the loop thread; a handler may call back on any thread.
#ifndef FLOTILLA_COMMON_RPC_UNARY_CALL_H_
#define FLOTILLA_COMMON_RPC_UNARY_CALL_H_

#include <grpcpp/support/async_unary_call.h>
#include <grpcpp/support/byte_buffer.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/rpc/method_binder.h"
#include "common/rpc/server_core.h"

namespace flotilla::rpc {

class UnaryMethod;

// One call, from the offer to take one to the answer; then used again for another one.
class UnaryCall final : public Completion, private Origin {
 public:
  explicit UnaryCall(UnaryMethod* method);

  // Offers to take a call.
  void Accept();
  void OnCompletion(bool ok) override;

 private:
  std::string address() const override { return CallerCheck::AddressOf(*context_); }
  std::string Metadata(std::string_view key) const override {
    return std::string(CallerCheck::HeaderOf(*context_, key));
  }
  void OnForwarded(std::shared_ptr<void> room) override { forwarded_ = std::move(room); }

  void Handle();
  // Each false, and answered, when the call must not run: its caller may not make it or does not
  // wait any more, too much is in flight or the handler has no room, its request is no message.
  bool CheckCall(env::Duration allowed, auth::CallerPtr& caller);
  bool Enter(env::Duration allowed);
  bool Parse(const auth::Caller* caller);
  void Refuse(const absl::Status& error);
  void AnswerOnLoop(absl::Status status);
  void Answer(const absl::Status& status);
  // Before the answer leaves.
  void Measure(const absl::Status& status);
  void Reset();

  UnaryMethod* const method_;
  // Under way: a handler has it, or its answer is being sent. Otherwise it waits for a call.
  bool taken_ = false;
  env::Instant started_;
  Room room_;
  std::shared_ptr<void> forwarded_;
  size_t request_bytes_ = 0;
  std::optional<grpc::ServerContext> context_;
  std::optional<grpc::ServerAsyncResponseWriter<grpc::ByteBuffer>> writer_;
  grpc::ByteBuffer incoming_;
  std::unique_ptr<google::protobuf::Message> request_;
  std::unique_ptr<google::protobuf::Message> response_;
  // If it is valid, it is sent in place of `response_`.
  grpc::ByteBuffer serialized_;
};

class UnaryMethod {
 public:
  // The method on one loop. `index` is that of the method in the server's service.
  UnaryMethod(const Method& method, int index, std::shared_ptr<UnaryHandler> handler,
              ServerLoop* on);
  ~UnaryMethod();

  // Loop thread. One more offer.
  void AcceptOne();
  void Recycle(UnaryCall* call);
  // Writes the caller's identity into a request to PD (PutCallerNote), over whatever the caller
  // wrote there.
  void NameCaller(const grpc::ServerContext& context, const auth::Caller* caller,
                  google::protobuf::Message& request) const;
  // A response with this region error, which is counted. Under overload it is the same one all the
  // time, and made once.
  const grpc::ByteBuffer& Refusal(const absl::Status& error);

  ServerCore* core() { return on_->core; }
  GrpcEventLoop* loop() { return on_->loop; }
  absl::StatusOr<auth::CallerPtr> CheckCaller(const grpc::ServerContext& context) const {
    return on_->caller_check.Check(descriptor_, context);
  }
  UnaryHandler* handler() { return handler_.get(); }
  const MethodMetrics& metrics() const { return metrics_; }
  const Method& descriptor() const { return descriptor_; }
  int index() const { return index_; }

 private:
  ServerLoop* const on_;
  const Method descriptor_;
  const std::shared_ptr<UnaryHandler> handler_;
  const int index_;
  const MethodMetrics metrics_;
  // The request's field of type pdpb.RequestHeader; null if it has none.
  const google::protobuf::FieldDescriptor* const header_;
  const bool takes_caller_note_;
  std::vector<std::unique_ptr<UnaryCall>> free_;
  absl::Status refused_with_;
  size_t refused_kind_ = 0;
  grpc::ByteBuffer refusal_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_UNARY_CALL_H_
