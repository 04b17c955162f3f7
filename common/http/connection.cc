#include "common/http/connection.h"

#include <errno.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/http/encoding.h"
#include "common/tcp/listen_socket.h"

namespace flotilla::http {
namespace {

using tls::Progress;

// A record of TLS is no larger, so that none is left inside OpenSSL where poll does not see it.
constexpr size_t kReadBytes = 16 << 10;

Progress ToProgress(ssize_t result, Progress wants, size_t& count) {
  count = static_cast<size_t>(std::max<ssize_t>(result, 0));
  if (result > 0) return Progress::kDone;
  const bool waits = result < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR);
  return waits ? wants : Progress::kEnded;
}

}  // namespace

Connection::Connection(FileDescriptor socket, std::unique_ptr<tls::HttpSession> session,
                       Limits limits, size_t max_discarded, Hooks hooks)
    : socket_(std::move(socket)),
      session_(std::move(session)),
      peer_(tcp::PeerOf(socket_.get())),
      hooks_(std::move(hooks)),
      reader_(limits),
      phase_(session_ == nullptr ? Phase::kIdle : Phase::kHandshake),
      discardable_(max_discarded) {}

bool Connection::WaitsFor(Progress readiness) const {
  switch (phase_) {
    case Phase::kAsked:
    case Phase::kClosed:
      return false;
    case Phase::kServed:
    case Phase::kSending:
      return (wants_body_ && read_waits_for_ == readiness) ||
             (unsent_bytes() > 0 && write_waits_for_ == readiness);
    default:
      return read_waits_for_ == readiness;
  }
}

void Connection::Step() {
  switch (phase_) {
    case Phase::kHandshake:
      return ShakeHands();
    case Phase::kIdle:
    case Phase::kReading:
      return Read();
    case Phase::kServed:
      Write();
      if (wants_body_ && phase_ == Phase::kServed) Read();
      return;
    case Phase::kSending:
      return Write();
    case Phase::kLingering:
      return Discard();
    default:
      return;
  }
}

bool Connection::IsDone(Progress progress, Progress& waits_for) {
  if (progress == Progress::kDone) return true;
  waits_for = progress;
  if (progress == Progress::kEnded) Close();
  return false;
}

void Connection::ShakeHands() {
  const Progress progress = session_->Handshake(failure_);
  if (progress == Progress::kPlaintext) {
    session_.reset();
    return Refuse({400, "this port requires TLS: use https://"});
  }
  if (!IsDone(progress, read_waits_for_)) return;
  certificate_ = session_->peer();
  phase_ = Phase::kIdle;
  read_waits_for_ = Progress::kWantsRead;
}

void Connection::Read() {
  char bytes[kReadBytes];
  size_t count = 0;
  if (!IsDone(Receive(bytes, sizeof(bytes), count), read_waits_for_)) return;
  read_waits_for_ = Progress::kWantsRead;
  transferred_ += count;
  wants_body_ = false;
  reader_.Append({bytes, count});
  if (phase_ != Phase::kServed) OnReader();
}

void Connection::OnReader() {
  using State = RequestReader::State;
  phase_ = reader_.empty() ? Phase::kIdle : Phase::kReading;
  if (reader_.state() == State::kHeaders) return;
  if (!let_in_ && reader_.state() != State::kBad) {
    const Verdict verdict = hooks_.gate(*this, reader_.message());
    if (verdict.refusal.has_value()) return Refuse(*verdict.refusal);
    let_in_ = true;
    streams_body_ = verdict.streams_body;
    if (verdict.max_body_bytes.has_value()) reader_.LimitBody(*verdict.max_body_bytes);
    owes_continue_ = reader_.AwaitsContinue();
    if (!streams_body_) MaybeContinue();
  }
  if (reader_.state() == State::kBad) return Refuse(reader_.error());
  if (reader_.state() == State::kWhole || streams_body_) phase_ = Phase::kAsked;
}

void Connection::MaybeContinue() {
  if (!std::exchange(owes_continue_, false)) return;
  // A few bytes always fit, because nothing else is being sent.
  size_t sent = 0;
  Transmit("HTTP/1.1 100 Continue\r\n\r\n", sent);
}

Message Connection::Take() {
  CHECK(phase_ == Phase::kAsked);
  phase_ = Phase::kServed;
  let_in_ = false;
  served_method_ = reader_.method();
  if (!streams_body_) return reader_.Take();
  Message head = reader_.message();
  head.body.clear();
  // The response may come before the rest of the body, which could not be told from a request.
  if (reader_.state() != RequestReader::State::kWhole) head.keep_alive = false;
  return head;
}

std::optional<absl::StatusOr<std::string>> Connection::TakeBodyPiece() {
  if (!streams_body_) return std::string();
  std::string piece = reader_.TakeBody();
  if (!piece.empty() || reader_.state() == RequestReader::State::kWhole) return piece;
  if (reader_.state() == RequestReader::State::kBad) {
    return absl::InvalidArgumentError(reader_.error().message);
  }
  MaybeContinue();
  wants_body_ = true;
  return std::nullopt;
}

void Connection::SendPart(std::string bytes) {
  // It cannot follow the head of the response.
  MaybeContinue();
  Queue(std::move(bytes));
}

void Connection::Send(std::string response, bool keep_alive) {
  if (std::exchange(streams_body_, false) && keep_alive) reader_.Take();
  wants_body_ = false;
  keep_alive_ = keep_alive;
  phase_ = Phase::kSending;
  Queue(std::move(response));
}

void Connection::SetResetOnClose(bool resets) {
  const linger option = {.l_onoff = resets ? 1 : 0, .l_linger = 0};
  setsockopt(socket_.get(), SOL_SOCKET, SO_LINGER, &option, sizeof(option));
  if (session_ != nullptr) session_->SetQuietShutdown(resets);
}

void Connection::Queue(std::string bytes) {
  if (output_.empty()) {
    output_ = std::move(bytes);
  } else {
    if (sent_ > output_.size() / 2) output_.erase(0, std::exchange(sent_, 0));
    output_ += bytes;
  }
  Write();
}

void Connection::Refuse(const Error& error) {
  Message request;
  request.method = phase_ == Phase::kServed ? served_method_ : reader_.method();
  // `error` may be the reader's.
  std::string response = EncodeResponse(hooks_.describe(error, reader_.message()), request);
  reader_.Release();
  Send(std::move(response), /*keep_alive=*/false);
}

void Connection::Write() {
  // TLS takes one record at a time.
  while (sent_ < output_.size()) {
    size_t count = 0;
    if (!IsDone(Transmit(std::string_view(output_).substr(sent_), count), write_waits_for_)) return;
    sent_ += count;
    transferred_ += count;
  }
  // An assignment would keep the memory.
  std::string().swap(output_);
  sent_ = 0;
  if (phase_ == Phase::kServed) return;
  read_waits_for_ = Progress::kWantsRead;
  if (keep_alive_) return OnReader();
  SetResetOnClose(false);
  // The client sees the end of the connection after the response.
  session_.reset();
  shutdown(socket_.get(), SHUT_WR);
  phase_ = Phase::kLingering;
}

void Connection::Discard() {
  char bytes[kReadBytes];
  const ssize_t count = recv(socket_.get(), bytes, sizeof(bytes), 0);
  if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (count <= 0 || static_cast<size_t>(count) > discardable_) return Close();
  discardable_ -= static_cast<size_t>(count);
}

Progress Connection::Receive(char* to, size_t size, size_t& count) {
  if (session_ != nullptr) return session_->Read(to, size, count);
  return ToProgress(recv(socket_.get(), to, size, 0), Progress::kWantsRead, count);
}

Progress Connection::Transmit(std::string_view bytes, size_t& count) {
  if (session_ != nullptr) return session_->Write(bytes.data(), bytes.size(), count);
  return ToProgress(send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL),
                    Progress::kWantsWrite, count);
}

}  // namespace flotilla::http
