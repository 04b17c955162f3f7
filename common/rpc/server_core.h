// What the calls of one server share. Internal to common/rpc; includes gRPC.
#ifndef FLOTILLA_COMMON_RPC_SERVER_CORE_H_
#define FLOTILLA_COMMON_RPC_SERVER_CORE_H_

#include <google/protobuf/message.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_service_method.h>
#include <grpcpp/impl/service_type.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/byte_buffer.h>

#include <atomic>
#include <deque>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "common/base/fair_shares.h"
#include "common/base/mutex.h"
#include "common/env/log_window.h"
#include "common/metrics/registry.h"
#include "common/rpc/caller_check.h"
#include "common/rpc/completion.h"
#include "common/rpc/grpc_event_loop.h"
#include "common/rpc/method_metrics.h"
#include "common/rpc/server.h"

namespace flotilla::rpc {

// A gRPC service whose methods are added at run time, all for the completion queue.
class DynamicService final : public grpc::Service {
 public:
  enum class Kind { kUnary, kStream };
  // Returns the method's index.
  int Add(std::string_view method, Kind kind);

  void RequestUnary(int index, grpc::ServerContext* context, grpc::ByteBuffer* request,
                    grpc::internal::ServerAsyncStreamingInterface* responder,
                    grpc::ServerCompletionQueue* queue, Completion* tag) {
    RequestAsyncUnary(index, context, request, responder, queue, queue, tag->HandOver());
  }
  void RequestStream(int index, grpc::ServerContext* context,
                     grpc::internal::ServerAsyncStreamingInterface* responder,
                     grpc::ServerCompletionQueue* queue, Completion* tag) {
    RequestAsyncBidiStreaming(index, context, responder, queue, queue, tag->HandOver());
  }

 private:
  // gRPC keeps pointers to the names.
  std::deque<std::string> names_;
};

// Counts the calls and streams that gRPC still knows of; a server waits for none.
class LiveCalls {
 public:
  void Add() { count_.fetch_add(1); }
  void Remove() {
    if (count_.fetch_sub(1) != 1) return;
    MutexLock lock(mutex_);
    none_.NotifyAll();
  }
  // False when some are left after `timeout`.
  bool WaitForNone(env::Duration timeout);

 private:
  std::atomic<size_t> count_{0};
  Mutex mutex_;
  CondVar none_;
};

// What a draining server refuses.
enum class Draining {
  kNo,
  // New streams of requests are refused. Others are accepted: pending requests may depend on their
  // messages.
  kRequests,
  // All new streams.
  kAll,
};
// The status of refused calls.
absl::Status ShuttingDown();

struct ServerCore {
  ServerCore(ServerOptions options, metrics::Registry* registry);

  const ServerOptions options;
  metrics::Registry* const registry;
  metrics::Gauge& open_streams;
  metrics::Counter& refused;
  metrics::Counter& expired;
  RegionErrorCounters region_errors;
  env::SlowLog slow;
  DynamicService service;
  // Unary calls that a handler has and has not answered.
  std::atomic<size_t> unary_calls{0};
  LiveCalls live_calls;
  FairShares stream_shares{options.max_streams};
  std::atomic<size_t> stream_count{0};
  // Those among them that answer requests.
  std::atomic<size_t> request_streams{0};
  std::atomic<env::Instant> last_unary_call{};
  std::atomic<Draining> draining{Draining::kNo};
  // No more requests are read or handled, even from clients that keep sending.
  std::atomic<bool> refuses_requests{false};
};

// What the calls on one loop of a server share.
struct ServerLoop {
  ServerLoop(ServerCore* server, GrpcEventLoop* event_loop)
      : core(server),
        loop(event_loop),
        caller_check(core->options.guard, core->options.users, &loop->clock(), core->options.name,
                     core->registry) {}

  ServerCore* const core;
  GrpcEventLoop* const loop;
  // Loop thread only.
  CallerCheck caller_check;
};

// Parses a request, and sets `extra_bytes` to what it takes beyond its size. Internal: it is no
// such message. ResourceExhausted: see ServerOptions::max_parsing_bytes.
absl::Status ParseRequest(const ServerCore& core, grpc::ByteBuffer& bytes,
                          google::protobuf::Message& request, size_t& extra_bytes);

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_SERVER_CORE_H_
