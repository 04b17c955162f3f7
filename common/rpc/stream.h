// Bidirectional streams, the same for both ends. Knows no gRPC.
//
// Sending is by pulling: a sender puts messages into its own queue (stream_queue.h) and calls Wake;
// as soon as the stream can send, it asks the handler to fill one message with all that waits. That
// is how answers are batched under load without a timer.
//
// Threads: a handler is called on the loop thread only, one call at a time. A StreamControl is
// thread-safe.
#ifndef FLOTILLA_COMMON_RPC_STREAM_H_
#define FLOTILLA_COMMON_RPC_STREAM_H_

#include <google/protobuf/message.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/strings/str_replace.h"
#include "common/env/fair_queue.h"

namespace flotilla::auth {
struct Caller;
}  // namespace flotilla::auth

namespace flotilla::rpc {

// "127.0.0.1:1234" of gRPC's "ipv4:127.0.0.1:1234" or "ipv6:%5B::1%5D:1234".
inline std::string AddressIn(const std::string& peer) {
  return absl::StrReplaceAll(peer.substr(peer.find(':') + 1), {{"%5B", "["}, {"%5D", "]"}});
}

// A loop serves about so many requests that take turns before it looks at the network again.
inline constexpr size_t kRequestsOfTurn = 256;

class StreamControl {
 public:
  virtual ~StreamControl() = default;
  // There is something to send, or room to read again. Cheap; harmless when the stream is closed.
  virtual void Wake() = 0;
  // Ends the stream: a server sends what FillNext still gives and then `status`; a client cancels
  // at once. The handler's OnClosed follows.
  virtual void Close(absl::Status status) = 0;
  // Like Close, with the status of another server. The client also learns of MarkNotExecuted.
  // Once, on the loop thread.
  virtual void CloseForwarded(absl::Status status) { Close(std::move(status)); }
  // The handler refuses what it was just given, and will refuse more: what comes next may be left
  // to gather for a moment. Loop thread only.
  virtual void Gather() {}
  // Runs `turn`, which serves so many requests of `flow`, in a fair order with the turns of the
  // loop's other streams. Loop thread only.
  virtual void AwaitTurn(env::Flow /*flow*/, size_t /*requests*/,
                         absl::AnyInvocable<void() &&> turn) {
    std::move(turn)();
  }
  // The address of the other end, for logs.
  virtual std::string peer() const = 0;
  // These two are for a server's handler, on the loop thread. The client has the rights that hold
  // for its last message; null: the server has no TLS.
  virtual std::shared_ptr<const auth::Caller> caller() const { return nullptr; }
  // A value that the client has sent along when it opened the stream; empty: none.
  virtual std::string Metadata(std::string_view /*key*/) const { return ""; }
};

class StreamHandler {
 public:
  using Message = google::protobuf::Message;

  virtual ~StreamHandler() = default;

  virtual std::unique_ptr<Message> NewIncoming() const = 0;
  virtual std::unique_ptr<Message> NewOutgoing() const = 0;
  // May move parts out of `message`.
  virtual void OnIncoming(Message* message) = 0;
  // Fills `message`, which is empty; false when nothing waits.
  virtual bool FillNext(Message* message) = 0;
  // On a server: no message follows. The client has sent its last one, or has gone away, and then
  // OnClosed gets an error.
  virtual void OnHalfClosed() {}
  // On a server that drains, or whose client has lost its rights: the stream is to end as soon as
  // nothing is outstanding. It may be called repeatedly.
  virtual void OnDraining(const absl::Status& /*reason*/) {}

  // True: so much waits that it is sent at once, and not after the other messages that have
  // arrived. The other side can then work on it while this one handles those.
  virtual bool HasFullMessage() { return false; }
  // On a client. True: FillNext is certain to give another message, which may share a packet.
  virtual bool HasNext() { return false; }
  // On a client. True: the next message waits until the loop has handled what has arrived on all
  // its connections, because that is likely to add to it.
  virtual bool ExpectsMore() { return false; }
  // False: read nothing more until the next Wake, because too much is under way already.
  virtual bool ReadyToRead() { return true; }
  // True: answers are still to come; a stream whose client has stopped sending, or one of requests
  // (EndsOnlyWhenQuiet) whose server drains, stays open until it is false.
  virtual bool HasOutstanding() { return false; }
  // What a draining server must know. True: each message is answered, and HasOutstanding is true
  // until it is; no new stream is taken. False: the client repeats whatever gets lost, so that the
  // stream may end while messages still come; new ones are taken as long as answers may need them.
  virtual bool EndsOnlyWhenQuiet() const { return true; }
  // The last call. On a server `status` is what was sent, or Cancelled when the client went away.
  virtual void OnClosed(const absl::Status& status) = 0;
};

// What implementations derive from.
template <typename Incoming, typename Outgoing>
class TypedStreamHandler : public StreamHandler {
 public:
  std::unique_ptr<Message> NewIncoming() const final { return std::make_unique<Incoming>(); }
  std::unique_ptr<Message> NewOutgoing() const final { return std::make_unique<Outgoing>(); }
  void OnIncoming(Message* message) final { OnMessage(static_cast<Incoming*>(message)); }
  bool FillNext(Message* message) final { return Fill(static_cast<Outgoing*>(message)); }

 protected:
  virtual void OnMessage(Incoming* message) = 0;
  virtual bool Fill(Outgoing* message) = 0;
};

// Called on the loop thread for each stream that a client opens. The control may be kept as long as
// the handler lives. Each loop of a server has its own copy of the function.
using StreamAcceptor =
    std::function<std::shared_ptr<StreamHandler>(std::shared_ptr<StreamControl> control)>;

// The client's side of a stream, as EventLoop::OpenStream opens it.
class ClientStreamHandler : public StreamHandler {
 public:
  // The stream is on its way to a server that was reached. Not called if it fails before.
  virtual void OnOpened() {}
  // True: FillNext will give nothing more, and the stream is half-closed.
  virtual bool HasSentAll() { return false; }
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_STREAM_H_
