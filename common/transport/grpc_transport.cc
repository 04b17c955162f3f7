#include "common/transport/grpc_transport.h"

#include <algorithm>
#include <utility>

#include "absl/container/btree_map.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/net/region_shard.h"
#include "common/rpc/reconnecting_stream.h"
#include "common/rpc/stream_queue.h"
#include "common/transport/raft_codec.h"
#include "common/transport/raft_packing.h"
#include "flotilla/raft.pb.h"

namespace flotilla::rpc {

// Shared with the links, which outlive the transport: streams end later, on the loop thread.
struct GrpcTransport::Shared {
  Shared(const GrpcTransportOptions& transport_options, EventLoop* event_loop,
         ChannelPool* channel_pool, AddressResolver address_resolver,
         net::UnreachableHandler unreachable_handler, metrics::Registry* registry)
      : options(transport_options),
        loop(event_loop),
        pool(channel_pool),
        resolver(std::move(address_resolver)),
        unreachable(std::move(unreachable_handler)),
        sent(registry->AddCounter("flotilla_raft_messages_sent_total", "Raft messages sent")),
        batches(registry->AddCounter("flotilla_raft_batches_sent_total",
                                     "Batches of Raft messages sent")),
        dropped(registry->AddCounter(
            "flotilla_raft_messages_dropped_total",
            "Outgoing Raft messages dropped: queue full or store unreachable")),
        stalled(registry->AddCounter("flotilla_raft_streams_stalled_total",
                                     "Raft streams closed because they stalled")),
        saved(registry->AddCounter("flotilla_raft_compression_saved_bytes_total",
                                   "Bytes saved by compressing Raft messages to other zones")) {}

  GrpcTransportOptions options;
  EventLoop* const loop;
  ChannelPool* const pool;
  const AddressResolver resolver;
  const net::UnreachableHandler unreachable;
  metrics::Counter& sent;
  metrics::Counter& batches;
  metrics::Counter& dropped;
  metrics::Counter& stalled;
  metrics::Counter& saved;
  // Maximum interval between checks for a stalled stream.
  static constexpr env::Duration kLongestLook = std::chrono::seconds(1);
};

// The queue and the stream of one lane to one store.
class GrpcTransport::Link final : public StreamDelegate, public std::enable_shared_from_this<Link> {
 public:
  Link(std::shared_ptr<Shared> shared, EventLoop* loop, StoreId to, Lane lane)
      : shared_(std::move(shared)),
        loop_(loop),
        to_(to),
        lane_(lane),
        queue_(shared_->options.max_queue_messages, shared_->options.max_queue_bytes),
        watch_(shared_->options.stall) {}

  // Separate from construction: the stream keeps its delegate.
  void Open(env::Random random) {
    stream_ =
        std::make_shared<ReconnectingStream>(loop_, "flotilla.raft.v1.RaftTransport/Exchange",
                                             shared_->options.backoff, random, shared_from_this());
  }
  void Close() {
    loop_->Post([self = shared_from_this()] { self->closed_ = true; });
    stream_->Stop();
  }

  void Push(net::Envelope&& envelope) {
    const size_t bytes = EnvelopeBytes(envelope);
    if (queue_.TryPush(std::move(envelope), bytes)) return;
    shared_->dropped.Increment();
    // Once until the stream moves again: the reports must not become a flood of their own.
    if (!full_reported_.exchange(true)) shared_->unreachable(to_);
  }
  void Wake() { stream_->Wake(); }

  void Connect(ConnectDone done) override {
    shared_->resolver(to_, [self = shared_from_this(),
                            done = std::move(done)](absl::StatusOr<std::string> address) mutable {
      if (!address.ok()) return std::move(done)(std::move(address).status());
      self->loop_->Post([self, address = *std::move(address), done = std::move(done)]() mutable {
        std::move(done)(self->ChannelTo(address));
      });
    });
  }

  std::unique_ptr<Message> NewIncoming() const override {
    return std::make_unique<raft::v1::ExchangeResponse>();
  }
  std::unique_ptr<Message> NewOutgoing() const override {
    return std::make_unique<raft::v1::CheckedBatch>();
  }
  bool WantsStream() override { return queue_.size() > 0; }
  void OnIncoming(Message* message) override {
    const auto& response = *static_cast<raft::v1::ExchangeResponse*>(message);
    const std::string& zone = shared_->options.zone;
    crosses_zones_ = !zone.empty() && !response.zone().empty() && response.zone() != zone;
    watch_.OnAcknowledged(Now());
  }

  bool FillNext(Message* message) override {
    raft::v1::EnvelopeBatch batch;
    const GrpcTransportOptions& options = shared_->options;
    if (const size_t queued = queue_.size(); queued > 1) {
      ReserveForPacking(std::min(queued, options.max_batch_messages),
                        std::min(queue_.bytes(), options.max_batch_bytes), batch.mutable_packed());
    }
    uint64_t messages = 0;
    const auto add = [&batch, &messages](const net::Envelope& envelope) {
      messages += std::max(1u, envelope.framed_messages);
      // The receiver takes the packed ones first, so none may follow one that is not.
      if (batch.envelopes().empty() && TryPack(envelope, batch.mutable_packed())) return;
      AddToBatch(envelope, &batch);
    };
    const size_t taken = queue_.TakeUpTo(options.max_batch_messages, options.max_batch_bytes, add);
    const env::Instant now = Now();
    if (taken == 0 && !watch_.ShouldAsk(now)) return false;
    full_reported_.store(false);
    batch.set_cluster_id((*options.cluster_id).value());
    batch.set_from_store(options.store_id.value());
    batch.set_to_store(to_.value());
    auto* const sealed = static_cast<raft::v1::CheckedBatch*>(message);
    SealBatch(batch, sealed);
    if (crosses_zones_) MaybeCompress(*sealed);
    sealed->set_acknowledge(watch_.OnSend(now));
    KeepLooking();
    shared_->sent.Increment(static_cast<double>(messages));
    shared_->batches.Increment();
    return true;
  }

  void OnUp() override {
    LOG_INFO("raft stream to store {} for {} is up", to_, Name(lane_));
    watch_.OnUp();
  }

  void OnDown(const absl::Status& status, bool was_up) override {
    if (was_up) {
      LOG_WARN("raft stream to store {} for {} broke: {}", to_, Name(lane_), status.ToString());
    }
    watch_.OnDown();
    // The store may come back in another zone.
    crosses_zones_ = false;
    // What broke a stream may have spoiled its connection for the next one, such as the table that
    // headers are compressed with. One that could not connect waits before it tries again, and the
    // stream does so itself: both together would fail, and lose what is queued, when the store is
    // back already.
    channel_ = nullptr;
    shared_->dropped.Increment(static_cast<double>(queue_.Clear()));
    if (!absl::IsCancelled(status)) shared_->unreachable(to_);
  }

 private:
  env::Instant Now() const { return loop_->clock().Now(); }

  void MaybeCompress(raft::v1::CheckedBatch& sealed) {
    constexpr size_t kMinBytes = 512;
    // Values that are compressed or encrypted already should cost little time.
    constexpr int kSkippedAfterFailure = 7;
    const size_t bytes = sealed.batch().size();
    if (bytes < kMinBytes || batches_to_skip_-- > 0) return;
    batches_to_skip_ = TryCompress(sealed) ? 0 : kSkippedAfterFailure;
    shared_->saved.Increment(static_cast<double>(bytes - sealed.batch().size()));
  }

  std::shared_ptr<Channel> ChannelTo(const std::string& address) {
    if (channel_ == nullptr || channel_->address() != address) {
      channel_ = shared_->pool->NewChannel(address);
    }
    watch_.OnOpening(Now());
    KeepLooking();
    return channel_;
  }

  void KeepLooking() {
    if (looking_ || closed_ || !watch_.is_watching() || loop_->stopping()) return;
    looking_ = true;
    const env::Duration look = std::min(Shared::kLongestLook, shared_->options.stall.timeout / 4);
    loop_->RunAfter(look, [self = shared_from_this()] { self->Look(); });
  }

  void Look() {
    looking_ = false;
    if (closed_) return;
    const env::Instant now = Now();
    const env::Duration allowed = watch_.timeout();
    if (watch_.GivesUp(now)) {
      shared_->stalled.Increment();
      LOG_WARN("raft stream to store {} for {} stalled for {:.1f} s, closing its connection", to_,
               Name(lane_), env::Seconds(allowed));
      channel_ = nullptr;
      stream_->Restart();
    } else if (watch_.ShouldAsk(now)) {
      stream_->Wake();
    }
    KeepLooking();
  }

  const std::shared_ptr<Shared> shared_;
  EventLoop* const loop_;
  const StoreId to_;
  const Lane lane_;
  StreamQueue<net::Envelope> queue_;
  std::atomic<bool> full_reported_{false};
  std::shared_ptr<ReconnectingStream> stream_;
  // Loop thread only. Raft does not share a connection with clients' requests, nor wait behind
  // them.
  std::shared_ptr<Channel> channel_;
  StallWatch watch_;
  bool crosses_zones_ = false;
  int batches_to_skip_ = 0;
  bool looking_ = false;
  bool closed_ = false;
};

GrpcTransport::GrpcTransport(const GrpcTransportOptions& options, EventLoop* loop,
                             ChannelPool* pool, AddressResolver resolver,
                             net::UnreachableHandler unreachable, metrics::Registry* registry)
    : shared_(std::make_shared<Shared>(options, loop, pool, std::move(resolver),
                                       std::move(unreachable), registry)) {}

GrpcTransport::~GrpcTransport() { Stop(); }

void GrpcTransport::SetClusterId(ClusterId id) { shared_->options.cluster_id.Set(id); }

void GrpcTransport::Send(net::Envelope envelope) {
  CHECK(envelope.to_store != shared_->options.store_id);
  const std::shared_ptr<Link> link = LinkTo(envelope.to_store, LaneOf(envelope));
  if (link == nullptr) {
    shared_->dropped.Increment();
    return;
  }
  link->Push(std::move(envelope));
  link->Wake();
}

// A stream that is woken for the first message would send it alone.
void GrpcTransport::SendAll(std::vector<net::Envelope>& envelopes) {
  // Streams are woken in a fixed order, so that a simulation repeats.
  absl::btree_map<std::pair<StoreId, Lane>, std::shared_ptr<Link>> used;
  for (net::Envelope& envelope : envelopes) {
    CHECK(envelope.to_store != shared_->options.store_id);
    const Lane lane = LaneOf(envelope);
    std::shared_ptr<Link>& link = used[{envelope.to_store, lane}];
    if (link == nullptr) link = LinkTo(envelope.to_store, lane);
    if (link == nullptr) {
      shared_->dropped.Increment();
    } else {
      link->Push(std::move(envelope));
    }
  }
  envelopes.clear();
  for (const auto& [to, link] : used) {
    if (link != nullptr) link->Wake();
  }
}

env::Instant GrpcTransport::last_backlog() const {
  env::Instant last = shared_->loop->last_backlog();
  for (const EventLoop* loop : shared_->options.further_loops)
    last = std::max(last, loop->last_backlog());
  return last;
}

// An append that overtakes the one before it is rejected, and so is what answers out of order
// understood late; nothing else of Raft's depends on an order.
GrpcTransport::Lane GrpcTransport::LaneOf(const net::Envelope& envelope) const {
  const raft::MessageBody& body = envelope.message.body;
  const bool replicates = std::holds_alternative<raft::AppendRequest>(body) ||
                          std::holds_alternative<raft::AppendResponse>(body) ||
                          std::holds_alternative<raft::AppendRejection>(body) ||
                          std::holds_alternative<raft::InstallSnapshot>(body) ||
                          std::holds_alternative<raft::ForwardedProposal>(body);
  const auto streams = static_cast<uint64_t>(shared_->options.replication_streams);
  return replicates ? 1 + static_cast<Lane>(net::ShardOf(envelope.region_id, streams)) : 0;
}

std::string_view GrpcTransport::Name(Lane lane) {
  return lane == 0 ? "heartbeats and votes" : "replication";
}

std::shared_ptr<GrpcTransport::Link> GrpcTransport::LinkTo(StoreId store_id, Lane lane) {
  MutexLock lock(mutex_);
  if (stopped_) return nullptr;
  std::shared_ptr<Link>& link = links_[{store_id, lane}];
  if (link == nullptr) {
    const std::vector<EventLoop*>& further = shared_->options.further_loops;
    const size_t number = lane == 0 ? 0 : ++links_made_ % (further.size() + 1);
    link = std::make_shared<Link>(shared_, number == 0 ? shared_->loop : further[number - 1],
                                  store_id, lane);
    // Jitter needs no secret: stores differ by their ids.
    link->Open(env::Random(shared_->options.store_id.value() << 32 | store_id.value()));
  }
  return link;
}

void GrpcTransport::Stop() {
  MutexLock lock(mutex_);
  if (stopped_) return;
  stopped_ = true;
  for (const auto& [to, link] : links_) link->Close();
  links_.clear();
}

}  // namespace flotilla::rpc
