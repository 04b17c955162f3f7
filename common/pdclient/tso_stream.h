// Timestamps: all calls that wait when the stream can send share one request. In-order answers.
//
// Thread-safe. A request that was sent and not answered is sent again to the next leader: unused
// timestamps do no harm. A stream with pending requests that is silent for too long, although its
// connection is alive, is closed like a broken one, together with its connection.
#ifndef FLOTILLA_COMMON_PDCLIENT_TSO_STREAM_H_
#define FLOTILLA_COMMON_PDCLIENT_TSO_STREAM_H_

#include <deque>
#include <memory>
#include <vector>

#include "common/base/mutex.h"
#include "common/metrics/registry.h"
#include "common/pdclient/leader_finder.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/reconnecting_stream.h"
#include "common/rpc/stall_watch.h"

namespace flotilla::pdclient {

inline constexpr uint32_t kMaxTimestampsInRequest = 10'000;

class TsoStream final : public rpc::StreamDelegate, public std::enable_shared_from_this<TsoStream> {
 public:
  struct Limits {
    // A call ends after this time at the latest.
    env::Duration timeout;
    size_t max_waiting;
    rpc::StallWatchOptions stall;
  };
  // `stalled` counts streams that were closed because they stalled; it may be null.
  TsoStream(rpc::EventLoop* loop, std::shared_ptr<LeaderFinder> finder, const Limits& limits,
            metrics::Counter* stalled);

  // Once, before the rest.
  void Open(const rpc::BackoffOptions& backoff, env::Random random);
  void Get(uint32_t count, Callback<Timestamp> done, env::Instant deadline = env::Instant::max());
  // Ends what waits with Cancelled.
  void Stop();

  void Connect(ConnectDone done) override;
  std::unique_ptr<Message> NewIncoming() const override;
  std::unique_ptr<Message> NewOutgoing() const override;
  void OnIncoming(Message* message) override;
  bool FillNext(Message* message) override;
  bool WantsStream() override;
  void OnUp() override { watch_.OnUp(); }
  void OnDown(const absl::Status& status, bool was_up) override;

 private:
  struct Waiter {
    uint32_t count;
    env::Instant deadline;
    Callback<Timestamp> done;
  };
  // One request in flight, and the calls that share it.
  struct Sent {
    uint32_t count = 0;
    std::vector<Waiter> waiters;
  };

  void ScheduleSweep();
  void Sweep();
  void GiveUpIfStalled();
  void LookForSuccessor();

  rpc::EventLoop* const loop_;
  const std::shared_ptr<LeaderFinder> finder_;
  const Limits limits_;
  metrics::Counter* const stalled_;
  std::shared_ptr<rpc::ReconnectingStream> stream_;
  // Loop thread only.
  std::shared_ptr<rpc::Channel> channel_;
  rpc::StallWatch watch_;
  // The stream sent an unexpected response, or stalled, and is being closed.
  bool given_up_ = false;
  // Sweeps since the last answer.
  int quiet_sweeps_ = 0;

  Mutex mutex_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  bool sweeping_ ABSL_GUARDED_BY(mutex_) = false;
  std::deque<Waiter> waiting_ ABSL_GUARDED_BY(mutex_);
  std::deque<Sent> sent_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pdclient

#endif  // FLOTILLA_COMMON_PDCLIENT_TSO_STREAM_H_
