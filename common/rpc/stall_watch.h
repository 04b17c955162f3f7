// Detects a stream that is stalled although its connection is alive, for example after a bit flip:
// no frame can be read after a corrupted length. Messages on the stream request an acknowledgement
// at intervals, in a separate message if necessary; the stream is stalled if one does not arrive in
// time.
//
// On a slow link a large message takes long: after each stream that was closed without any
// acknowledgement, the timeout of the next one doubles, up to a bound.
//
// Not thread-safe. Has no stream and no clock: its owner reports events with their times.
#ifndef FLOTILLA_COMMON_RPC_STALL_WATCH_H_
#define FLOTILLA_COMMON_RPC_STALL_WATCH_H_

#include <chrono>
#include <optional>

#include "common/env/clock.h"

namespace flotilla::rpc {

struct StallWatchOptions {
  // Timeout for an acknowledgement; at least a second.
  env::Duration timeout = std::chrono::seconds(10);
  // The timeout's upper bound after streams without any acknowledgement.
  env::Duration max_timeout = std::chrono::seconds(80);
  // Minimum interval between acknowledgement requests.
  env::Duration ask_interval = std::chrono::seconds(1);
};

class StallWatch {
 public:
  explicit StallWatch(const StallWatchOptions& options)
      : options_(options), timeout_(options.timeout) {}

  // A stream is being opened. From here on it is watched.
  void OnOpening(env::Instant now);
  void OnUp();
  // It ended, for whatever reason.
  void OnDown();

  // Should an acknowledgement be requested now, even in an otherwise empty message?
  bool ShouldAsk(env::Instant now) const { return unasked_ && MayAsk(now); }
  // A message is sent; returns whether it must ask for an acknowledgement.
  [[nodiscard]] bool OnSend(env::Instant now);
  void OnAcknowledged(env::Instant now);
  // For streams on which the other end acknowledges without a request: a message that it must
  // acknowledge was sent or is queued.
  void OnOwed(env::Instant now);

  // True once for each stream that should be closed.
  [[nodiscard]] bool GivesUp(env::Instant now);
  // An acknowledgement is pending, so that the owner must check again.
  bool is_watching() const { return owed_since_.has_value(); }
  env::Duration timeout() const { return timeout_; }

 private:
  bool MayAsk(env::Instant now) const { return !asked_ && now >= next_ask_; }

  const StallWatchOptions options_;
  env::Duration timeout_;
  env::Instant next_ask_{};
  bool asked_ = false;
  // A message was sent after the last acknowledgement request.
  bool unasked_ = false;
  std::optional<env::Instant> owed_since_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_STALL_WATCH_H_
