#include "common/rpc/unary_call.h"

#include <fmt/format.h>
#include <grpc/support/time.h>

#include <string>
#include <string_view>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/rpc/caller_check.h"
#include "common/rpc/channel.h"
#include "common/rpc/grpc_status.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::rpc {
namespace {

using Outcome = MethodMetrics::Outcome;

// Calls kept for reuse, a method.
constexpr size_t kMaxFreeCalls = 256;
// Messages larger than this are not kept for reuse.
constexpr size_t kKeepMessageBytes = 64 << 10;
constexpr size_t kLargeResponseBytes = 1 << 20;

// What is left of the time that the caller waits; kNoDeadline when it did not say.
env::Duration TimeLeft(const grpc::ServerContext& context) {
  const gpr_timespec deadline = context.raw_deadline();
  const gpr_timespec left = gpr_time_sub(deadline, gpr_now(deadline.clock_type));
  // A day is as good as none, and does not overflow.
  constexpr int64_t kLongSeconds = 86'400;
  if (left.tv_sec >= kLongSeconds) return kNoDeadline;
  return std::chrono::seconds(left.tv_sec) + std::chrono::nanoseconds(left.tv_nsec);
}

using MessageTraits = grpc::SerializationTraits<google::protobuf::MessageLite>;

grpc::ByteBuffer Serialize(const google::protobuf::MessageLite& message) {
  grpc::ByteBuffer bytes;
  bool owned = false;
  const grpc::Status status = MessageTraits::Serialize(message, &bytes, &owned);
  CHECK(status.ok()) << status.error_message();
  return bytes;
}

const google::protobuf::FieldDescriptor* HeaderOf(const google::protobuf::Message& request) {
  const google::protobuf::FieldDescriptor* const field =
      request.GetDescriptor()->FindFieldByName("header");
  const bool is_header = field != nullptr && field->message_type() != nullptr &&
                         field->message_type() == pdpb::RequestHeader::descriptor();
  return is_header ? field : nullptr;
}

bool HasKeyError(const google::protobuf::Message& response) {
  const google::protobuf::Descriptor* const type = response.GetDescriptor();
  const google::protobuf::FieldDescriptor* field = type->FindFieldByName("error");
  if (field == nullptr) field = type->FindFieldByName("errors");
  if (field == nullptr) return false;
  const google::protobuf::Reflection* const fields = response.GetReflection();
  return field->is_repeated() ? fields->FieldSize(response, field) > 0
                              : fields->HasField(response, field);
}

}  // namespace

UnaryCall::UnaryCall(UnaryMethod* method)
    : method_(method),
      request_(method->handler()->NewRequest()),
      response_(method->handler()->NewResponse()) {}

void UnaryCall::Accept() {
  context_.emplace();
  writer_.emplace(&*context_);
  ServerCore* const core = method_->core();
  core->live_calls.Add();
  core->service.RequestUnary(method_->index(), &*context_, &incoming_, &*writer_,
                             method_->loop()->queue(), this);
}

void UnaryCall::OnCompletion(bool ok) {
  if (taken_) {
    // The answer was sent, or could not be: the call is over either way.
    Reset();
    method_->Recycle(this);
  } else if (ok) {
    taken_ = true;
    method_->AcceptOne();
    Handle();
  } else {
    // The server is shutting down.
    method_->core()->live_calls.Remove();
    delete this;
  }
}

void UnaryCall::Handle() {
  ServerCore* const core = method_->core();
  started_ = method_->loop()->clock().Now();
  core->last_unary_call.store(started_, std::memory_order_relaxed);
  method_->metrics().requests.Increment();
  const env::Duration allowed = TimeLeft(*context_);
  Admitted call{[this](absl::Status status) { AnswerOnLoop(std::move(status)); }};
  call.origin = this;
  if (!CheckCall(allowed, call.caller) || !Enter(allowed) || !Parse(call.caller.get())) {
    return;
  }
  method_->handler()->Handle(*request_, response_.get(), allowed, std::move(call));
}

bool UnaryCall::CheckCall(env::Duration allowed, auth::CallerPtr& caller) {
  ServerCore* const core = method_->core();
  if (core->unary_calls.fetch_add(1) >= core->options.max_unary_calls) {
    core->refused.Increment();
    TellNotExecuted(*context_);
    Answer(absl::ResourceExhaustedError(ToAbsl(fmt::format(
        "more than {} calls are under way on this server", core->options.max_unary_calls))));
    return false;
  }
  if (core->refuses_requests) {
    TellNotExecuted(*context_);
    Answer(ShuttingDown());
    return false;
  }
  absl::StatusOr<auth::CallerPtr> checked = method_->CheckCaller(*context_);
  if (!checked.ok()) {
    TellNotExecuted(*context_);
    Answer(checked.status());
    return false;
  }
  caller = *std::move(checked);
  if (allowed <= env::Duration::zero()) {
    core->expired.Increment();
    TellNotExecuted(*context_);
    Answer(absl::DeadlineExceededError("the call came after its deadline"));
    return false;
  }
  return true;
}

bool UnaryCall::Enter(env::Duration allowed) {
  request_bytes_ = incoming_.Length();
  const absl::Status status = method_->handler()->Admit(request_bytes_, allowed, room_);
  if (!status.ok()) Refuse(status);
  return status.ok();
}

bool UnaryCall::Parse(const auth::Caller* caller) {
  ServerCore* const core = method_->core();
  size_t extra_bytes = 0;
  if (const absl::Status status = ParseRequest(*core, incoming_, *request_, extra_bytes);
      !status.ok()) {
    Answer(status);
    return false;
  }
  room_.Grow(extra_bytes);
  request_bytes_ += extra_bytes;
  method_->NameCaller(*context_, caller, *request_);
  return true;
}

void UnaryCall::Refuse(const absl::Status& error) {
  ServerCore* const core = method_->core();
  method_->loop()->Gather();
  method_->metrics().OnEnded(Outcome::kError,
                             env::Seconds(method_->loop()->clock().Now() - started_));
  core->unary_calls.fetch_sub(1);
  writer_->Finish(method_->Refusal(error), grpc::Status::OK, HandOver());
}

// gRPC is called by the loop thread alone: when two threads contend for a connection, it hands the
// work to a thread of its own, which costs more than the way here.
void UnaryCall::AnswerOnLoop(absl::Status status) {
  GrpcEventLoop* const loop = method_->loop();
  if (room_.is_taken()) {
    const size_t bytes = response_->ByteSizeLong();
    room_.AddAnswer(bytes);
    // All requests wait for the loop thread, and it takes a millisecond to copy and free a MiB.
    if (bytes > kLargeResponseBytes && status.ok() && !loop->InLoopThread() &&
        method_->handler()->RegionErrorIn(*response_) == nullptr && !HasKeyError(*response_)) {
      serialized_ = Serialize(*response_);
      response_ = method_->handler()->NewResponse();
    }
  }
  if (loop->InLoopThread()) {
    Answer(status);
  } else {
    loop->Post([this, status = std::move(status)] { Answer(status); });
  }
}

void UnaryCall::Measure(const absl::Status& status) {
  ServerCore* const core = method_->core();
  const env::Instant now = method_->loop()->clock().Now();
  const errorpb::Error* const region_error =
      status.ok() ? method_->handler()->RegionErrorIn(*response_) : nullptr;
  if (region_error != nullptr) core->region_errors.Count(*region_error);
  Outcome outcome = Outcome::kError;
  if (status.ok() && region_error == nullptr) {
    outcome = HasKeyError(*response_) ? Outcome::kKeyError : Outcome::kSuccess;
  }
  method_->metrics().OnEnded(outcome, env::Seconds(now - started_));
  if (core->slow.IsSlow(now - started_) && method_->descriptor().logs_slow_calls) [[unlikely]] {
    core->slow.Write(now, now - started_, [&] {
      return fmt::format("{} of {} took {:.3f} s", method_->descriptor().name, context_->peer(),
                         env::Seconds(now - started_));
    });
  }
}

void UnaryCall::Answer(const absl::Status& status) {
  ServerCore* const core = method_->core();
  Measure(status);
  core->unary_calls.fetch_sub(1);
  // Once the answer is handed over, the loop thread may use this call for another one.
  if (status.ok()) {
    grpc::ByteBuffer response;
    response.Swap(&serialized_);
    writer_->Finish(response.Valid() ? response : Serialize(*response_), grpc::Status::OK,
                    HandOver());
  } else {
    if (forwarded_ != nullptr && WasNotExecuted(status)) TellNotExecuted(*context_);
    writer_->FinishWithError(ToGrpc(status), HandOver());
  }
}

void UnaryCall::Reset() {
  taken_ = false;
  room_.Release();
  forwarded_.reset();
  writer_.reset();
  context_.reset();
  incoming_.Clear();
  const UnaryHandler& handler = *method_->handler();
  if (request_bytes_ > kKeepMessageBytes) request_ = handler.NewRequest();
  if (response_->ByteSizeLong() > kKeepMessageBytes) response_ = handler.NewResponse();
  request_->Clear();
  response_->Clear();
}

UnaryMethod::UnaryMethod(const Method& method, int index, std::shared_ptr<UnaryHandler> handler,
                         ServerLoop* on)
    : on_(on),
      descriptor_(method),
      handler_(std::move(handler)),
      index_(index),
      metrics_(on->core->registry, on->core->options.name, method.name),
      header_(HeaderOf(*handler_->NewRequest())),
      takes_caller_note_(TakesCallerNote(*handler_->NewRequest()->GetDescriptor())) {}

UnaryMethod::~UnaryMethod() = default;

void UnaryMethod::AcceptOne() {
  std::unique_ptr<UnaryCall> call;
  if (free_.empty()) {
    call = std::make_unique<UnaryCall>(this);
  } else {
    call = std::move(free_.back());
    free_.pop_back();
  }
  // From here on the completion queue holds it, until OnCompletion frees or recycles it.
  call.release()->Accept();
}

const grpc::ByteBuffer& UnaryMethod::Refusal(const absl::Status& error) {
  if (error != refused_with_) {
    const std::unique_ptr<UnaryHandler::Message> response = handler_->NewResponse();
    handler_->Refuse(error, response.get());
    refusal_ = Serialize(*response);
    refused_with_ = error;
    refused_kind_ = errors::KindOf(*handler_->RegionErrorIn(*response));
  }
  on_->core->region_errors.Count(refused_kind_);
  return refusal_;
}

void UnaryMethod::NameCaller(const grpc::ServerContext& context, const auth::Caller* caller,
                             google::protobuf::Message& request) const {
  if (header_ == nullptr && !takes_caller_note_) return;
  pdpb::RequestHeader note;
  pdpb::RequestHeader* header = &note;
  if (header_ != nullptr) {
    header = static_cast<pdpb::RequestHeader*>(
        request.GetReflection()->MutableMessage(&request, header_));
  }
  header->set_caller_id(
      CallerIdOf(caller == nullptr ? "" : std::string_view(caller->name), header->caller_id()));
  header->set_caller_component(CallerCheck::AddressOf(context));
  if (header_ != nullptr) return;
  PutCallerNote(note, request);
  PutTimeNote(TimeLeft(context), request);
}

void UnaryMethod::Recycle(UnaryCall* call) {
  on_->core->live_calls.Remove();
  std::unique_ptr<UnaryCall> owned(call);
  if (free_.size() < kMaxFreeCalls) free_.push_back(std::move(owned));
}

}  // namespace flotilla::rpc
