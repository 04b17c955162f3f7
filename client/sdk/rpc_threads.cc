#include "client/sdk/rpc_threads.h"

#include <algorithm>
#include <climits>
#include <string>
#include <utility>

#include "common/config/cpu_budget.h"
#include "common/env/process.h"
#include "common/pdclient/tso_stream.h"
#include "flotilla/client/internal/wait.h"

namespace flotilla::client {
namespace {

constexpr uint32_t kMaxRpcThreads = 64;

// Returns when the thread has finished what it is doing now.
void AwaitTurnOf(rpc::EventLoop& loop) {
  internal::WaitFor<bool>(
      [&loop](auto done) { loop.Post([done = std::move(done)]() mutable { done(true); }); });
}

}  // namespace

size_t RpcThreads::LimitFor(uint32_t option) {
  if (option == 0) return static_cast<size_t>(config::RpcThreadsFor(env::UsableCores()));
  return std::min(option, kMaxRpcThreads);
}

RpcThreads::RpcThreads(rpc::EventLoop* first, size_t limit) : threads_(limit) {
  threads_.front().loop = first;
}

RpcThreads::~RpcThreads() = default;

RpcThreads::Turn RpcThreads::Count(Thread& thread) {
  ++thread.in_flight;
  return Turn(&thread);
}

RpcThreads::Turn RpcThreads::Take() {
  if (is_stopping_.load()) return Count(threads_.front());
  const size_t started = started_.load();
  size_t best = 0;
  int fewest = INT_MAX;
  for (size_t i = 0; i < started && fewest >= kBusyRequests; ++i) {
    const int in_flight = threads_[i].in_flight.load(std::memory_order_relaxed);
    if (in_flight >= fewest) continue;
    best = i;
    fewest = in_flight;
  }
  if (fewest >= kBusyRequests && started < threads_.size() && !is_starting_.exchange(true)) {
    threads_.front().loop->Post([this] { StartAnother(); });
  }
  return Count(threads_[best]);
}

bool RpcThreads::IsFurtherThread() const {
  for (size_t i = 1; i < started_.load(); ++i) {
    if (static_cast<const rpc::GrpcEventLoop*>(threads_[i].loop)->InLoopThread()) return true;
  }
  return false;
}

void RpcThreads::StartAnother() {
  const size_t number = started_.load();
  if (is_stopping_.load() || number == threads_.size()) return;
  further_.push_back(std::make_unique<rpc::GrpcEventLoop>("client-rpc-" + std::to_string(number),
                                                          &threads_.front().loop->clock()));
  further_.back()->Start();
  threads_[number].number = number;
  threads_[number].loop = further_.back().get();
  started_.store(number + 1);
  is_starting_.store(false);
}

void RpcThreads::Stop() {
  if (is_stopping_.exchange(true)) return;
  // A callback may have chosen a thread just before, and a loop that has stopped drops its tasks.
  AwaitTurnOf(*threads_.front().loop);
  for (const auto& loop : further_) AwaitTurnOf(*loop);
  for (const auto& loop : further_) loop->Stop();
}

SpreadingPdClient::~SpreadingPdClient() {
  for (const auto& [number, stream] : streams_) stream->Stop();
}

pdclient::TsoStream& SpreadingPdClient::StreamOf(const RpcThreads::Thread& thread) {
  MutexLock lock(mutex_);
  std::shared_ptr<pdclient::TsoStream>& stream = streams_[thread.number];
  if (stream == nullptr) stream = pd_->OpenTsoStream(thread.loop);
  return *stream;
}

void SpreadingPdClient::GetTimestampsBy(env::Instant deadline, uint32_t count,
                                        pdclient::Callback<pdclient::Timestamp> done) {
  RpcThreads::Turn turn = threads_->Take();
  const RpcThreads::Thread& thread = *turn;
  auto end = [turn = std::move(turn),
              done = std::move(done)](absl::StatusOr<pdclient::Timestamp> timestamp) mutable {
    turn.reset();
    std::move(done)(std::move(timestamp));
  };
  if (thread.number == 0) return pd_->GetTimestampsBy(deadline, count, std::move(end));
  StreamOf(thread).Get(count, std::move(end), deadline);
}

void SpreadingPdClient::SendRegionHeartbeat(pdpb::RegionHeartbeatRequest heartbeat) {
  pd_->SendRegionHeartbeat(std::move(heartbeat));
}

void SpreadingPdClient::SetHeartbeatListener(pdclient::HeartbeatListener* listener) {
  pd_->SetHeartbeatListener(listener);
}

void SpreadingPdClient::Call(
    std::string_view method, std::unique_ptr<Message> request, std::unique_ptr<Message> response,
    absl::AnyInvocable<void(absl::Status, std::unique_ptr<Message>) &&> done) {
  pd_->Call(method, std::move(request), std::move(response), std::move(done));
}

}  // namespace flotilla::client
