// The region heartbeat stream to PD's leader. Only the newest heartbeat of each region is queued.
//
// PD acknowledges reports within about a second by a response without a region, one for many
// reports. If none arrives in time, the stream is stalled although its connection is alive: it
// is closed like a broken one, and its connection with it. Instructions do not acknowledge
// reports: PD sends them on its own.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_PDCLIENT_HEARTBEAT_STREAM_H_
#define FLOTILLA_COMMON_PDCLIENT_HEARTBEAT_STREAM_H_

#include <deque>
#include <map>
#include <memory>

#include "common/base/mutex.h"
#include "common/metrics/registry.h"
#include "common/pdclient/leader_finder.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/reconnecting_stream.h"
#include "common/rpc/stall_watch.h"

namespace flotilla::pdclient {

class HeartbeatStream final : public rpc::StreamDelegate,
                              public std::enable_shared_from_this<HeartbeatStream> {
 public:
  // `stalled` counts streams that were closed because they stalled; it may be null.
  HeartbeatStream(rpc::EventLoop* loop, std::shared_ptr<LeaderFinder> finder, size_t max_waiting,
                  const rpc::StallWatchOptions& stall, metrics::Counter* stalled);

  // Once, before the rest.
  void Open(const rpc::BackoffOptions& backoff, env::Random random);
  // From here on the stream is kept open.
  void SetListener(HeartbeatListener* listener);
  void Send(pdpb::RegionHeartbeatRequest heartbeat, bool may_wait = false);
  // The listener is not called any more once this has returned. REQUIRES: not called by it.
  void Stop();

  void Connect(ConnectDone done) override;
  std::unique_ptr<Message> NewIncoming() const override;
  std::unique_ptr<Message> NewOutgoing() const override;
  void OnIncoming(Message* message) override;
  bool FillNext(Message* message) override;
  bool HasNext() override { return HasWaiting(); }
  bool WantsStream() override;
  void OnUp() override;
  void OnDown(const absl::Status& status, bool was_up) override;

 private:
  // A stream to `leader` is being opened: from here on it is watched.
  void OnConnecting(std::shared_ptr<rpc::Channel> leader);
  void KeepLooking();
  void Look();
  bool HasWaiting();

  rpc::EventLoop* const loop_;
  const std::shared_ptr<LeaderFinder> finder_;
  const size_t max_waiting_;
  const env::Duration look_interval_;
  metrics::Counter* const stalled_;
  std::shared_ptr<rpc::ReconnectingStream> stream_;
  // Loop thread only.
  std::shared_ptr<rpc::Channel> channel_;
  rpc::StallWatch watch_;
  env::Random random_{0};
  bool looking_ = false;
  bool stopped_ = false;

  // Held while the listener is called, and by nothing that it calls.
  Mutex listener_mutex_;
  HeartbeatListener* listener_ ABSL_GUARDED_BY(listener_mutex_) = nullptr;

  Mutex mutex_;
  std::map<uint64_t, pdpb::RegionHeartbeatRequest> waiting_ ABSL_GUARDED_BY(mutex_);
  // The regions of `waiting_`, the one that waits longest first.
  std::deque<uint64_t> order_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pdclient

#endif  // FLOTILLA_COMMON_PDCLIENT_HEARTBEAT_STREAM_H_
