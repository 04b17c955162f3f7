// Joins a client's stream to one of another server. It reads the next message of either side only
// when it has passed the last one on, so a slow reader slows its own writer and nothing else.
//
// Thread-safe: the two streams may be on different loops.
#ifndef FLOTILLA_COMMON_RPC_STREAM_RELAY_H_
#define FLOTILLA_COMMON_RPC_STREAM_RELAY_H_

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/base/mutex.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/forwarding_budget.h"
#include "common/rpc/stream.h"
#include "flotilla/forwarding.pb.h"

namespace flotilla::rpc {

using Opaque = forwarding::v1::Opaque;

class StreamRelay final : public TypedStreamHandler<Opaque, Opaque>,
                          public std::enable_shared_from_this<StreamRelay> {
 public:
  StreamRelay(EventLoop* loop, std::shared_ptr<StreamControl> client)
      : loop_(loop), client_(std::move(client)) {}

  // One of these two follows. Connect is for the thread of `loop`.
  void Connect(const std::shared_ptr<Channel>& target, const std::string& method,
               std::shared_ptr<ForwardingBudget::Share> share);
  // The client gets the responses that have arrived, and then `status`.
  void End(absl::Status status);

  bool ReadyToRead() override;
  // Only the target knows, and it ends the stream when it owes nothing.
  bool HasOutstanding() override { return true; }
  void OnHalfClosed() override;
  void OnDraining(const absl::Status& reason) override;
  void OnClosed(const absl::Status& status) override { End(status); }

 private:
  class TargetSide;
  // One direction.
  struct Pipe {
    // With their sizes.
    std::deque<std::pair<Opaque, size_t>> messages;
    bool is_paused = false;
    bool has_room() const { return messages.empty() && !is_paused; }
  };

  void OnMessage(Opaque* request) override;
  bool Fill(Opaque* response) override;
  void WatchLater(const std::shared_ptr<Channel>& target);
  void Watch(const std::shared_ptr<Channel>& target);
  absl::Status Push(Pipe& pipe, Opaque& message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool Pop(Pipe& pipe, Opaque& message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void StopRequests(const absl::Status& reason) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EndLocked(absl::Status status) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void WakeBoth() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  EventLoop* const loop_;
  const std::shared_ptr<StreamControl> client_;
  Mutex mutex_;
  std::shared_ptr<StreamControl> target_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<ForwardingBudget::Share> share_ ABSL_GUARDED_BY(mutex_);
  Pipe requests_ ABSL_GUARDED_BY(mutex_);
  Pipe responses_ ABSL_GUARDED_BY(mutex_);
  bool has_sent_ ABSL_GUARDED_BY(mutex_) = false;
  // When the first request since the last response was sent.
  std::optional<env::Instant> waits_since_ ABSL_GUARDED_BY(mutex_);
  bool is_half_closed_ ABSL_GUARDED_BY(mutex_) = false;
  // Not OK: why further requests are dropped.
  absl::Status refusal_ ABSL_GUARDED_BY(mutex_);
  std::optional<absl::Status> outcome_ ABSL_GUARDED_BY(mutex_);
  bool has_told_outcome_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_STREAM_RELAY_H_
