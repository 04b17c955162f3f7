// One connection of the HTTP server: bytes in, a request out; its response in, bytes out. It never
// waits: each step goes as far as the socket lets it. Internal to common/http.
//
// Thread: the HTTP loop's.
#ifndef FLOTILLA_COMMON_HTTP_CONNECTION_H_
#define FLOTILLA_COMMON_HTTP_CONNECTION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/file_descriptor.h"
#include "common/http/request_reader.h"
#include "common/http/server.h"
#include "common/tls/http_session.h"

namespace flotilla::http {

class Connection {
 public:
  enum class Phase {
    kHandshake,
    // Between two requests.
    kIdle,
    // A request has begun.
    kReading,
    // A request is whole: the loop takes it.
    kAsked,
    // The request was taken. The loop brings the response. Meanwhile its body may be read, and its
    // response sent, in pieces.
    kServed,
    kSending,
    // The response is gone and the connection ends: what the client still sends is discarded,
    // because a reset could destroy the response before it is read.
    kLingering,
    kClosed,
  };

  struct Verdict {
    std::optional<Error> refusal = {};
    // The request is taken without its body, which TakeBodyPiece returns.
    bool streams_body = false;
    // Replaces Limits::body_bytes.
    std::optional<size_t> max_body_bytes = {};
  };
  struct Hooks {
    // Called once per request, when its headers have arrived.
    std::function<Verdict(const Connection&, const Message&)> gate;
    // The response to a refused request, of which any part may have arrived.
    std::function<Response(const Error&, const Message&)> describe;
  };

  // `session`: of the same socket; null without TLS. `max_discarded`: bytes, see kLingering.
  Connection(FileDescriptor socket, std::unique_ptr<tls::HttpSession> session, Limits limits,
             size_t max_discarded, Hooks hooks);

  // Resumes I/O; called when the socket is ready for what the connection waits for.
  void Step();
  // REQUIRES: kAsked. Moves to kServed.
  Message Take();
  // The next piece of a streamed body, empty at its end, or why the body is malformed. Nothing:
  // the connection now waits for more. REQUIRES: kServed.
  std::optional<absl::StatusOr<std::string>> TakeBodyPiece();
  // A part of the response that is not the last. REQUIRES: kServed.
  void SendPart(std::string bytes);
  // The response, or its last part. REQUIRES: kServed.
  void Send(std::string response, bool keep_alive);
  // Until the response is complete, closing resets the connection, without TLS close_notify. A
  // response that ends with its connection would otherwise look complete to the client.
  void ResetIfIncomplete() { SetResetOnClose(true); }
  void Close() { phase_ = Phase::kClosed; }
  // Ends the connection with a response. REQUIRES: a phase before kSending.
  void Refuse(const Error& error);

  Phase phase() const { return phase_; }
  // The readiness that the connection waits for; neither: it waits for the loop.
  bool wants_read() const { return WaitsFor(tls::Progress::kWantsRead); }
  bool wants_write() const { return WaitsFor(tls::Progress::kWantsWrite); }
  int socket() const { return socket_.get(); }
  // Address and port.
  const std::string& peer() const { return peer_; }
  // Null: none was shown.
  const std::shared_ptr<const tls::PeerCertificate>& certificate() const { return certificate_; }
  // Why the handshake failed; empty: it did not, or the other end went away.
  const std::string& failure() const { return failure_; }
  // The client began as those of HTTP/2 do, and was refused.
  bool speaks_http2() const { return reader_.method() == "PRI"; }
  // Memory of the request that is being read.
  size_t request_bytes() const { return reader_.bytes(); }
  // What is left to send of the response.
  size_t unsent_bytes() const { return output_.size() - sent_; }
  // In both directions, since the connection was accepted.
  uint64_t transferred_bytes() const { return transferred_; }
  bool streams_body() const { return streams_body_; }

 private:
  void ShakeHands();
  void Read();
  void OnReader();
  void MaybeContinue();
  void Queue(std::string bytes);
  void Write();
  void Discard();
  void SetResetOnClose(bool resets);
  bool WaitsFor(tls::Progress readiness) const;
  // With TLS or without.
  tls::Progress Receive(char* to, size_t size, size_t& count);
  tls::Progress Transmit(std::string_view bytes, size_t& count);
  // False when the step has to be repeated later, or the connection has ended.
  bool IsDone(tls::Progress progress, tls::Progress& waits_for);

  const FileDescriptor socket_;
  // Ends before the socket.
  std::unique_ptr<tls::HttpSession> session_;
  const std::string peer_;
  const Hooks hooks_;
  RequestReader reader_;
  // Its headers are checked.
  bool let_in_ = false;
  bool streams_body_ = false;
  // TakeBodyPiece found nothing.
  bool wants_body_ = false;
  bool owes_continue_ = false;
  // These describe the request that was taken last.
  std::string served_method_;
  std::shared_ptr<const tls::PeerCertificate> certificate_;
  std::string failure_;
  Phase phase_;
  // TLS may have to read in order to write, and the other way round.
  tls::Progress read_waits_for_ = tls::Progress::kWantsRead;
  tls::Progress write_waits_for_ = tls::Progress::kWantsWrite;
  std::string output_;
  size_t sent_ = 0;
  bool keep_alive_ = false;
  // Bytes that may still be discarded.
  size_t discardable_;
  uint64_t transferred_ = 0;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_CONNECTION_H_
