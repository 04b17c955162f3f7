// The RPC threads of a client that may have more than one (ClientOptions::threads).
//
// A request goes to the first thread that has fewer than kBusyRequests in flight, so that a few
// requests still share their messages, and otherwise to the one with the fewest. Another thread is
// started only when all are busy. The first thread also loads routes and runs the timers.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_RPC_THREADS_H_
#define FLOTILLA_CLIENT_SDK_RPC_THREADS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/pdclient/grpc_pd_client.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/grpc_event_loop.h"

namespace flotilla::client {

class RpcThreads {
 public:
  // A lower number makes messages so small that each request costs client and store much more CPU.
  // A higher one leaves an application with a dozen waiting threads on one RPC thread.
  static constexpr int kBusyRequests = 8;

  // Each has its own cache line, because every request changes a count.
  struct alignas(64) Thread {
    size_t number = 0;
    rpc::EventLoop* loop = nullptr;
    std::atomic<int> in_flight{0};
  };
  struct Release {
    void operator()(Thread* thread) const { --thread->in_flight; }
  };
  // Counts a request as in flight on a thread.
  using Turn = std::unique_ptr<Thread, Release>;

  // The limit for the value of ClientOptions::threads.
  static size_t LimitFor(uint32_t option);

  // `limit` includes `first`, which must outlive it.
  RpcThreads(rpc::EventLoop* first, size_t limit);
  ~RpcThreads();

  Turn Take();
  // Whether the caller is one of the threads besides the first.
  bool IsFurtherThread() const;
  // Stops all threads but the first, which gets all later requests. REQUIRES: the first still runs,
  // and the caller is none of them. Idempotent.
  void Stop();

 private:
  static Turn Count(Thread& thread);
  // On the first thread, whose scheduling policy and signal mask the new one inherits.
  void StartAnother();

  std::vector<Thread> threads_;
  // The first so many threads take requests.
  std::atomic<size_t> started_{1};
  std::atomic<bool> is_starting_{false};
  std::atomic<bool> is_stopping_{false};
  // The first thread only, and then Stop.
  std::vector<std::unique_ptr<rpc::GrpcEventLoop>> further_;
};

// A PD client with a stream of timestamps for each thread that asks for some. A single stream would
// keep its thread busy with a quarter of the work of all transactions.
class SpreadingPdClient final : public pdclient::PdClient {
 public:
  // `pd` runs on the first of `threads`. Both must outlive it.
  SpreadingPdClient(pdclient::GrpcPdClient* pd, RpcThreads* threads) : pd_(pd), threads_(threads) {}
  ~SpreadingPdClient() override;

  ClusterId cluster_id() const override { return pd_->cluster_id(); }
  std::shared_ptr<rpc::Detours> detours() const override { return pd_->detours(); }
  void GetTimestamps(uint32_t count, pdclient::Callback<pdclient::Timestamp> done) override {
    GetTimestampsBy(env::Instant::max(), count, std::move(done));
  }
  void GetTimestampsBy(env::Instant deadline, uint32_t count,
                       pdclient::Callback<pdclient::Timestamp> done) override;
  void SendRegionHeartbeat(pdpb::RegionHeartbeatRequest heartbeat) override;
  void SetHeartbeatListener(pdclient::HeartbeatListener* listener) override;
  void Call(std::string_view method, std::unique_ptr<Message> request,
            std::unique_ptr<Message> response,
            absl::AnyInvocable<void(absl::Status, std::unique_ptr<Message>) &&> done) override;

 private:
  pdclient::TsoStream& StreamOf(const RpcThreads::Thread& thread);

  pdclient::GrpcPdClient* const pd_;
  RpcThreads* const threads_;
  Mutex mutex_;
  // By the number of their thread. The first thread uses that of `pd_`.
  std::map<size_t, std::shared_ptr<pdclient::TsoStream>> streams_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_RPC_THREADS_H_
