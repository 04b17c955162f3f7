// The network between the members of Raft groups, over gRPC: two streams to each other store, each
// on a connection of its own, carrying the messages of all regions in batches
// (proto/flotilla/raft.proto). What replicates goes by the one, in order and as large as it is;
// heartbeats and votes by the other, so that on a narrow link they do not wait behind it. A store
// with many cores has several streams of the first kind, each for some of the regions.
//
// Thread-safe. Messages are queued and encoded on the loop thread. They are dropped, and the store
// reported unreachable, when its queue is full or its stream breaks; Raft repeats what matters. A
// stalled stream is closed, together with its connection (stall_watch.h).
#ifndef FLOTILLA_COMMON_TRANSPORT_GRPC_TRANSPORT_H_
#define FLOTILLA_COMMON_TRANSPORT_GRPC_TRANSPORT_H_

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/base/tunable.h"
#include "common/metrics/registry.h"
#include "common/net/transport.h"
#include "common/rpc/backoff.h"
#include "common/rpc/channel.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/stall_watch.h"

namespace flotilla::rpc {

struct GrpcTransportOptions {
  // This store, and its cluster; a cluster id of 0 is not checked by the receiver.
  StoreId store_id;
  Tunable<ClusterId> cluster_id = ClusterId();
  // What may wait for one stream.
  size_t max_queue_messages = 65'536;
  size_t max_queue_bytes = 64 << 20;
  // What goes into one batch.
  size_t max_batch_messages = 1024;
  size_t max_batch_bytes = 1 << 20;
  BackoffOptions backoff;
  StallWatchOptions stall = {};
  // To each store.
  int replication_streams = 1;
  // The streams are spread over these and the transport's own loop. They must outlive it.
  std::vector<EventLoop*> further_loops = {};
  // Batches to stores in other zones are compressed. Empty: none are.
  std::string zone = {};
};

// Finds a store's host:port. Called on the loop thread before each attempt to connect; must not
// block, and calls its callback once, on any thread.
using AddressResolver = absl::AnyInvocable<void(
    StoreId, absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>) const>;

class GrpcTransport final : public net::Transport {
 public:
  // `loop`, `pool` and `registry` must outlive the transport.
  GrpcTransport(const GrpcTransportOptions& options, EventLoop* loop, ChannelPool* pool,
                AddressResolver resolver, net::UnreachableHandler unreachable,
                metrics::Registry* registry);
  // Stops first. The handlers are not called any more once the loop has stopped as well.
  ~GrpcTransport() override;

  // A message to this store itself is a programmer error of the host.
  void Send(net::Envelope envelope) override;
  void SendAll(std::vector<net::Envelope>& envelopes) override;
  env::Instant last_backlog() const override;

  // Closes the streams to all stores; later messages are dropped.
  void Stop();
  // For a server that started before its cluster had an id. Thread-safe.
  void SetClusterId(ClusterId id);

 private:
  struct Shared;
  class Link;

  // 0 is for heartbeats and votes, and the others are for replication.
  using Lane = int;

  Lane LaneOf(const net::Envelope& envelope) const;
  static std::string_view Name(Lane lane);
  std::shared_ptr<Link> LinkTo(StoreId store_id, Lane lane);

  const std::shared_ptr<Shared> shared_;
  Mutex mutex_;
  size_t links_made_ ABSL_GUARDED_BY(mutex_) = 0;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::map<std::pair<StoreId, Lane>, std::shared_ptr<Link>> links_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_TRANSPORT_GRPC_TRANSPORT_H_
