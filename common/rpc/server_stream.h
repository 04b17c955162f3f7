// A bidirectional stream on a server, between gRPC and a StreamHandler. Internal to common/rpc;
// includes gRPC.
//
// Thread: the loop thread, but for Wake and Close. At most one read and one write are under way at
// a time; the object lives until every operation that it started has come back.
#ifndef FLOTILLA_COMMON_RPC_SERVER_STREAM_H_
#define FLOTILLA_COMMON_RPC_SERVER_STREAM_H_

#include <grpcpp/support/async_stream.h>

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/rpc/server_core.h"
#include "common/rpc/stream.h"

namespace flotilla::rpc {

class StreamMethod;

class ServerStream final : public StreamControl, public std::enable_shared_from_this<ServerStream> {
 public:
  explicit ServerStream(StreamMethod* method);
  ~ServerStream() override;

  // Offers to take a stream.
  void Accept();
  // While draining: ends the stream if it owes no answer and has been quiet since the last call, or
  // is not read any more (ServerCore::refuses_requests).
  void EndIfQuiet();
  // Asks again whether the client may have the stream. If not, it ends as soon as what was read is
  // answered.
  void RecheckCaller();
  // REQUIRES: the stream is open. See StreamHandler::EndsOnlyWhenQuiet.
  bool AnswersRequests() const { return handler_->EndsOnlyWhenQuiet(); }

  void Wake() override;
  void Close(absl::Status status) override;
  void CloseForwarded(absl::Status status) override;
  void Gather() override { loop_->Gather(); }
  void AwaitTurn(env::Flow flow, size_t requests, EventLoop::Task turn) override {
    loop_->RunInTurn(flow, requests, std::move(turn));
  }
  std::string peer() const override { return peer_; }
  auth::CallerPtr caller() const override { return client_.caller; }
  std::string Metadata(std::string_view key) const override;

 private:
  using Transport = grpc::ServerAsyncReaderWriter<google::protobuf::MessageLite, grpc::ByteBuffer>;

  // Operations under way, and what has happened.
  struct Progress {
    bool reading = false;
    bool writing = false;
    bool finishing = false;
    bool finish_returned = false;
    bool done_returned = false;
    bool half_closed = false;
    bool broken = false;
    // No message arrived since the draining server's last check.
    bool quiet = false;
    bool pumps_before_waiting = false;
  };

  void OnAccepted(bool ok);
  void OnRead(bool ok);
  void OnWritten(bool ok);
  void OnFinished(bool ok);
  void OnDone(bool ok);
  // Updates `client_`, and returns whether it may have the stream.
  bool CheckCaller();
  // False: the message is refused, and the stream is about to end.
  bool Deliver();
  // Starts whatever can be started.
  void Pump();
  // Like Pump, after the messages that have already arrived were handled.
  void PumpBeforeWaiting();
  void MaybeWrite();
  void MaybeRead();
  void Finish(absl::Status status);
  // Also reports to the client that its unanswered requests were not executed.
  void Refuse(absl::Status status);
  // Ends when nothing is under way any more.
  void MaybeEnd();
  void Release();

  StreamMethod* const method_;
  GrpcEventLoop* const loop_;
  // Null after the end, because holders of this control may outlive the server.
  std::unique_ptr<grpc::ServerContext> context_;
  std::unique_ptr<Transport> stream_;
  MemberCompletion<ServerStream> accepted_{this, &ServerStream::OnAccepted};
  MemberCompletion<ServerStream> read_{this, &ServerStream::OnRead};
  MemberCompletion<ServerStream> written_{this, &ServerStream::OnWritten};
  MemberCompletion<ServerStream> finished_{this, &ServerStream::OnFinished};
  MemberCompletion<ServerStream> done_{this, &ServerStream::OnDone};

  // Keeps the stream alive while gRPC holds pointers into it.
  std::shared_ptr<ServerStream> self_;
  std::shared_ptr<StreamHandler> handler_;
  struct {
    grpc::ByteBuffer bytes;
    std::unique_ptr<google::protobuf::Message> message;
  } incoming_;
  std::unique_ptr<google::protobuf::Message> outgoing_;
  std::string peer_;
  Progress progress_;
  absl::Status final_status_;
  struct {
    auth::CallerPtr caller;
    // Not OK: why nothing is read any more.
    absl::Status status;
  } client_;

  // True while a Pump is on its way or bound to follow, so that a Wake needs no other one.
  std::atomic<bool> pump_scheduled_{false};
  Mutex mutex_;
  std::optional<absl::Status> close_with_ ABSL_GUARDED_BY(mutex_);
};

class StreamMethod {
 public:
  // The method on one loop. `index` is that of the method in the server's service.
  StreamMethod(const Method& method, int index, StreamAcceptor acceptor, ServerLoop* on);

  // Loop thread.
  void AcceptOne();
  absl::StatusOr<auth::CallerPtr> CheckCaller(const grpc::ServerContext& context,
                                              bool is_open) const {
    return on_->caller_check.Check(descriptor_, context, is_open);
  }
  bool IsCurrent(const auth::Caller& caller) const { return on_->caller_check.IsCurrent(caller); }
  // Returns `caller_status` unless it is OK; ResourceExhausted when the caller has too many
  // streams; Unavailable when the server drains (see Draining).
  absl::StatusOr<std::shared_ptr<StreamHandler>> Open(const std::shared_ptr<ServerStream>& stream,
                                                      const absl::Status& caller_status);
  void OnEnded(const std::shared_ptr<ServerStream>& stream, const absl::Status& status);
  const auto& open() const { return open_; }

  ServerCore* core() { return core_; }
  GrpcEventLoop* loop() { return on_->loop; }
  int index() const { return index_; }

 private:
  // Counts it.
  absl::Status Refusal(absl::Status status);

  ServerLoop* const on_;
  ServerCore* const core_;
  const Method descriptor_;
  const StreamAcceptor acceptor_;
  const int index_;
  const MethodMetrics metrics_;
  std::map<std::shared_ptr<ServerStream>, std::unique_ptr<FairShares::Slot>> open_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_SERVER_STREAM_H_
