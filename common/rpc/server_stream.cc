// The life of a stream: accepted, pumped until the client stops sending or either side closes it,
// finished once, ended when all operations came back.

#include "common/rpc/server_stream.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/rpc/channel.h"
#include "common/rpc/grpc_status.h"

namespace flotilla::rpc {

ServerStream::ServerStream(StreamMethod* method)
    : method_(method),
      loop_(method->loop()),
      context_(std::make_unique<grpc::ServerContext>()),
      stream_(std::make_unique<Transport>(context_.get())) {}

ServerStream::~ServerStream() = default;

void ServerStream::Accept() {
  self_ = shared_from_this();
  method_->core()->live_calls.Add();
  context_->AsyncNotifyWhenDone(done_.HandOver());
  ServerCore* const core = method_->core();
  core->service.RequestStream(method_->index(), context_.get(), stream_.get(), loop_->queue(),
                              &accepted_);
}

void ServerStream::OnAccepted(bool ok) {
  if (!ok) {
    // The server is shutting down; done_ never comes for a stream that was not accepted.
    Release();
    return;
  }
  method_->AcceptOne();
  peer_ = context_->peer();
  CheckCaller();
  absl::StatusOr<std::shared_ptr<StreamHandler>> handler =
      method_->Open(shared_from_this(), client_.status);
  if (!handler.ok()) {
    Refuse(handler.status());
    return;
  }
  handler_ = *std::move(handler);
  incoming_.message = handler_->NewIncoming();
  outgoing_ = handler_->NewOutgoing();
  Pump();
}

void ServerStream::OnRead(bool ok) {
  progress_.reading = false;
  if (!ok) {
    progress_.half_closed = true;
    if (handler_ != nullptr && !progress_.finishing) handler_->OnHalfClosed();
  } else if (!progress_.finishing) {
    progress_.quiet = false;
    // Answers that come while messages are handled that have arrived together are written together,
    // by one Pump after the last of them: else each answer would cost a system call. A Wake on
    // another thread that finds the flag set happened after its push, which that Pump sees.
    pump_scheduled_.store(true);
    if (Deliver() && !progress_.broken) {
      if (handler_->HasFullMessage()) MaybeWrite();
      MaybeRead();
      PumpBeforeWaiting();
      return;
    }
    pump_scheduled_.store(false);
  }
  Pump();
  MaybeEnd();
}

bool ServerStream::CheckCaller() {
  absl::StatusOr<auth::CallerPtr> caller =
      method_->CheckCaller(*context_, /*is_open=*/client_.caller != nullptr);
  client_.status = caller.status();
  if (caller.ok()) client_.caller = *std::move(caller);
  return client_.status.ok();
}

std::string ServerStream::Metadata(std::string_view key) const {
  return context_ == nullptr ? "" : std::string(CallerCheck::HeaderOf(*context_, key));
}

bool ServerStream::Deliver() {
  if (client_.caller != nullptr && !method_->IsCurrent(*client_.caller) && !CheckCaller()) {
    return false;
  }
  // A message that is reused keeps the memory of its largest content.
  constexpr size_t kKeptBytes = 4 << 20;
  const size_t bytes = incoming_.bytes.Length();
  size_t extra_bytes = 0;
  const absl::Status status =
      ParseRequest(*method_->core(), incoming_.bytes, *incoming_.message, extra_bytes);
  incoming_.bytes.Clear();
  if (!status.ok()) {
    client_.status = status;
    return false;
  }
  handler_->OnIncoming(incoming_.message.get());
  if (bytes + extra_bytes > kKeptBytes) incoming_.message = handler_->NewIncoming();
  incoming_.message->Clear();
  return true;
}

void ServerStream::PumpBeforeWaiting() {
  if (std::exchange(progress_.pumps_before_waiting, true)) return;
  loop_->RunBeforeWaiting([self = shared_from_this()] {
    self->progress_.pumps_before_waiting = false;
    self->pump_scheduled_.store(false);
    if (self->handler_ == nullptr) return;
    self->Pump();
    self->MaybeEnd();
  });
}

void ServerStream::OnWritten(bool ok) {
  progress_.writing = false;
  if (!ok) progress_.broken = true;
  Pump();
  MaybeEnd();
}

void ServerStream::OnFinished(bool /*ok*/) {
  progress_.finish_returned = true;
  MaybeEnd();
}

void ServerStream::OnDone(bool /*ok*/) {
  progress_.done_returned = true;
  if (context_->IsCancelled()) progress_.broken = true;
  Pump();
  MaybeEnd();
}

void ServerStream::Pump() {
  if (progress_.finishing) return;
  if (progress_.broken) {
    Finish(absl::CancelledError("the client disconnected"));
    return;
  }
  if (!client_.status.ok()) handler_->OnDraining(client_.status);
  MaybeWrite();
  MaybeRead();
  if (progress_.writing) return;
  std::optional<absl::Status> close_with;
  {
    MutexLock lock(mutex_);
    close_with = close_with_;
  }
  if (close_with.has_value()) {
    Finish(*std::move(close_with));
  } else if (!client_.status.ok() && (!AnswersRequests() || !handler_->HasOutstanding())) {
    Refuse(client_.status);
  } else if (progress_.half_closed && !handler_->HasOutstanding()) {
    Finish(absl::OkStatus());
  }
}

void ServerStream::MaybeRead() {
  if (progress_.reading || progress_.half_closed || !handler_->ReadyToRead()) return;
  if (method_->core()->refuses_requests && AnswersRequests()) return;
  if (!client_.status.ok()) return;
  progress_.reading = true;
  stream_->Read(&incoming_.bytes, read_.HandOver());
}

void ServerStream::MaybeWrite() {
  if (progress_.writing || !handler_->FillNext(outgoing_.get())) return;
  progress_.writing = true;
  // The message is serialized before Write returns.
  stream_->Write(*outgoing_, written_.HandOver());
  outgoing_->Clear();
}

void ServerStream::EndIfQuiet() {
  if (progress_.finishing) return;
  handler_->OnDraining(ShuttingDown());
  const bool is_over = progress_.quiet || method_->core()->refuses_requests;
  const bool owes_nothing = !AnswersRequests() || (is_over && !handler_->HasOutstanding());
  if (owes_nothing && !progress_.writing) {
    // What still comes is not read any more. A handler that answers all it was given owes nothing:
    // its client may repeat whatever has no answer.
    if (AnswersRequests()) {
      Refuse(ShuttingDown());
    } else {
      Finish(ShuttingDown());
    }
    return;
  }
  progress_.quiet = true;
}

void ServerStream::RecheckCaller() {
  if (!progress_.finishing && client_.status.ok() && !CheckCaller()) Pump();
}

void ServerStream::Refuse(absl::Status status) {
  TellNotExecuted(*context_);
  Finish(std::move(status));
}

void ServerStream::Finish(absl::Status status) {
  CHECK(!progress_.finishing);
  progress_.finishing = true;
  final_status_ = std::move(status);
  stream_->Finish(ToGrpc(final_status_), finished_.HandOver());
}

void ServerStream::MaybeEnd() {
  if (!progress_.finish_returned || !progress_.done_returned || progress_.reading ||
      progress_.writing) {
    return;
  }
  if (handler_ != nullptr) {
    method_->OnEnded(shared_from_this(), final_status_);
    // The handler may hold this control: the cycle ends here.
    std::exchange(handler_, nullptr)->OnClosed(final_status_);
  }
  Release();
}

void ServerStream::Release() {
  stream_.reset();
  context_.reset();
  method_->core()->live_calls.Remove();
  // May destroy this.
  const std::shared_ptr<ServerStream> self = std::move(self_);
}

void ServerStream::Wake() {
  if (pump_scheduled_.exchange(true)) return;
  loop_->Post([self = shared_from_this()] {
    self->pump_scheduled_.store(false);
    if (self->handler_ != nullptr) self->Pump();
  });
}

void ServerStream::Close(absl::Status status) {
  {
    MutexLock lock(mutex_);
    if (!close_with_.has_value()) close_with_ = std::move(status);
  }
  Wake();
}

void ServerStream::CloseForwarded(absl::Status status) {
  if (WasNotExecuted(status)) TellNotExecuted(*context_);
  Close(std::move(status));
}

StreamMethod::StreamMethod(const Method& method, int index, StreamAcceptor acceptor, ServerLoop* on)
    : on_(on),
      core_(on->core),
      descriptor_(method),
      acceptor_(std::move(acceptor)),
      index_(index),
      metrics_(core_->registry, core_->options.name, method.name) {}

void StreamMethod::AcceptOne() { std::make_shared<ServerStream>(this)->Accept(); }

absl::StatusOr<std::shared_ptr<StreamHandler>> StreamMethod::Open(
    const std::shared_ptr<ServerStream>& stream, const absl::Status& caller_status) {
  metrics_.requests.Increment();
  if (!caller_status.ok()) {
    metrics_.errors.Increment();
    return caller_status;
  }
  if (core_->draining == Draining::kAll) return Refusal(ShuttingDown());
  auto slot = core_->stream_shares.Take(CallerNameOf(*stream));
  if (slot == nullptr) {
    return Refusal(absl::ResourceExhaustedError(ToAbsl(
        fmt::format("more than {} streams are open on this server", core_->options.max_streams))));
  }
  std::shared_ptr<StreamHandler> handler = acceptor_(stream);
  if (core_->draining == Draining::kRequests && handler->EndsOnlyWhenQuiet()) {
    handler->OnClosed(ShuttingDown());
    return Refusal(ShuttingDown());
  }
  ++core_->stream_count;
  if (handler->EndsOnlyWhenQuiet()) ++core_->request_streams;
  core_->open_streams.Increment();
  open_.emplace(stream, std::move(slot));
  return handler;
}

absl::Status StreamMethod::Refusal(absl::Status status) {
  core_->refused.Increment();
  metrics_.errors.Increment();
  return status;
}

void StreamMethod::OnEnded(const std::shared_ptr<ServerStream>& stream,
                           const absl::Status& status) {
  if (!status.ok() && !absl::IsCancelled(status)) metrics_.errors.Increment();
  if (stream->AnswersRequests()) --core_->request_streams;
  --core_->stream_count;
  core_->open_streams.Decrement();
  open_.erase(stream);
}

}  // namespace flotilla::rpc
