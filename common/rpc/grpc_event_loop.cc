// The loop thread: take a completion, run it, run what was posted, run the timers that are due;
// and when there is nothing left to take, run what waits for that.
//
// How a post wakes the loop without waking it too often:
//   1. The loop announces `polling_`, then looks at `has_posted_` once more, then polls.
//   2. A post sets `has_posted_`, then looks at `polling_`.
//   3. Both are sequentially consistent, so at least one of the two sees the other: either the loop
//      runs the task before it polls, or the post arms the alarm that ends the poll.
// A busy loop is therefore not woken and finds the tasks after its present event.

#include "common/rpc/grpc_event_loop.h"

#include <grpcpp/alarm.h>
#include <grpcpp/server_builder.h>
#include <poll.h>
#include <pthread.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "common/base/check.h"
#include "common/base/log.h"
#include "common/env/clock.h"
#include "common/env/guest.h"
#include "common/env/process.h"
#include "common/rpc/completion.h"

namespace flotilla::rpc {
namespace {

// Three times the share of a thread at 0.
constexpr int kNice = -5;
// After a completion, gRPC's next poll returns without looking at the sockets, and each further
// one reads only one of them. So many empty polls in a row precede a turn.
constexpr int kPollsBeforeTurn = 4;
constexpr env::Duration kLongestListening = std::chrono::seconds(1);

}  // namespace

class GrpcEventLoop::WakeCompletion final : public Completion {
 public:
  explicit WakeCompletion(GrpcEventLoop* loop) : loop_(loop) {}
  void OnCompletion(bool /*ok*/) override {
    MutexLock lock(loop_->mutex_);
    loop_->wake_armed_ = false;
  }

 private:
  GrpcEventLoop* const loop_;
};

GrpcEventLoop::GrpcEventLoop(std::string name, const env::Clock* clock, Priority priority)
    : name_(std::move(name)),
      clock_(clock),
      priority_(priority),
      builder_(std::make_unique<grpc::ServerBuilder>()),
      queue_(builder_->AddCompletionQueue()),
      wake_alarm_(std::make_unique<grpc::Alarm>()),
      wake_completion_(std::make_unique<WakeCompletion>(this)) {
  CHECK(name_.size() <= 15);
}

GrpcEventLoop::GrpcEventLoop(GrpcEventLoop& first, int number)
    : name_(first.name_ + "-" + std::to_string(number)),
      clock_(first.clock_),
      priority_(first.priority_),
      queue_(first.builder_->AddCompletionQueue()),
      wake_alarm_(std::make_unique<grpc::Alarm>()),
      wake_completion_(std::make_unique<WakeCompletion>(this)) {
  CHECK(name_.size() <= 15);
}

GrpcEventLoop::~GrpcEventLoop() { Stop(); }

std::unique_ptr<grpc::ServerBuilder> GrpcEventLoop::TakeServerBuilder() {
  CHECK(builder_ != nullptr);
  return std::move(builder_);
}

void GrpcEventLoop::Start() {
  CHECK(!thread_.joinable());
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), name_.c_str());
    TakePriority();
    const env::LibraryCode library;
    Run();
  });
}

void GrpcEventLoop::Stop() {
  CHECK(!InLoopThread());
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    for (Operation* at = first_operation_; at != nullptr; at = at->next) at->Cancel();
  }
  if (thread_.joinable()) {
    Post([] {});
    thread_.join();
  } else if (!IsShutDown()) {
    // The queue must be shut down even if the loop was never started.
    Run();
  }
  std::vector<std::shared_ptr<void>> kept;
  MutexLock lock(mutex_);
  kept.swap(kept_);
}

bool GrpcEventLoop::IsShutDown() {
  MutexLock lock(mutex_);
  return shut_down_;
}

void GrpcEventLoop::KeepUntilStopped(std::shared_ptr<void> object) {
  MutexLock lock(mutex_);
  if (!shut_down_) kept_.push_back(std::move(object));
}

void GrpcEventLoop::Post(Task task) {
  {
    MutexLock lock(mutex_);
    if (shut_down_) return;
    posted_.push_back(std::move(task));
    has_posted_.store(true);
    if (!polling_.load() || std::exchange(wake_armed_, true)) return;
  }
  // Without the lock, because the loop often takes this thread's core at once, and needs the lock.
  // In the past: an alarm set to "now" fires up to a millisecond late.
  wake_alarm_->Set(queue_.get(), gpr_inf_past(GPR_CLOCK_MONOTONIC), wake_completion_->HandOver());
}

void GrpcEventLoop::RunAfter(env::Duration delay, Task task) {
  const env::Instant at = clock_->Now() + delay;
  Post([this, at, task = std::move(task)]() mutable {
    timers_.waiting.insert(Timer{at, timers_.next_order++, std::move(task)});
  });
}

void GrpcEventLoop::RunAfterListening(env::Duration delay, Task task) {
  RunAfter(delay, [this, task = std::move(task)]() mutable {
    if (timers_.listeners.empty()) timers_.listens_until = clock_->Now() + kLongestListening;
    timers_.listeners.push_back(std::move(task));
    timers_.empty_polls = 0;
  });
}

bool GrpcEventLoop::Register(Operation* operation) {
  MutexLock lock(mutex_);
  if (stopping_) return false;
  operation->next = first_operation_;
  if (first_operation_ != nullptr) first_operation_->previous = operation;
  first_operation_ = operation;
  return true;
}

void GrpcEventLoop::Unregister(Operation* operation) {
  MutexLock lock(mutex_);
  if (operation->next != nullptr) operation->next->previous = operation->previous;
  if (operation->previous != nullptr) {
    operation->previous->next = operation->next;
  } else {
    CHECK(first_operation_ == operation);
    first_operation_ = operation->next;
  }
}

void GrpcEventLoop::RunPosted() {
  {
    MutexLock lock(mutex_);
    has_posted_.store(false);
    running_.swap(posted_);
  }
  for (Task& task : running_) std::move(task)();
  running_.clear();
}

void GrpcEventLoop::RunDueTimers() {
  const bool stopping = stopping_.load();
  const env::Instant now = clock_->Now();
  while (!timers_.waiting.empty() && (stopping || timers_.waiting.begin()->at <= now)) {
    Task task = std::move(timers_.waiting.begin()->task);
    timers_.waiting.erase(timers_.waiting.begin());
    std::move(task)();
  }
}

void GrpcEventLoop::Pause(env::LentThread& lent) {
  for (size_t served = 0; !pause_.turns.empty();) {
    const size_t requests = pause_.turns.next_cost();
    if (served > 0 && served + requests > kRequestsOfTurn) break;
    served += requests;
    pause_.turns.Pop()();
  }
  lent.RunStages();
  running_.swap(pause_.tasks);
  for (Task& task : running_) std::move(task)();
  running_.clear();
}

// gRPC reads the next socket only when all messages of the previous one have been handled. So a
// flooded loop may leave a server's answers unread for seconds, while its timers run on time.
void GrpcEventLoop::MaybeRunListeners(bool was_empty) {
  timers_.empty_polls = was_empty ? timers_.empty_polls + 1 : 0;
  if (timers_.empty_polls < kPollsBeforeTurn && clock_->Now() < timers_.listens_until) return;
  for (Task& task : std::exchange(timers_.listeners, {})) std::move(task)();
}

void GrpcEventLoop::MaybeShutDown() {
  if (!stopping_.load()) return;
  MutexLock lock(mutex_);
  if (shut_down_ || !posted_.empty() || !timers_.waiting.empty() || first_operation_ != nullptr)
    return;
  if (!pause_.tasks.empty() || !pause_.turns.empty() || !timers_.listeners.empty()) return;
  // The alarm may not have been set yet, which needs the queue.
  if (wake_armed_) return;
  shut_down_ = true;
  queue_->Shutdown();
}

void GrpcEventLoop::TakePriority() {
  if (priority_ == Priority::kNormal || env::SetThreadNice(kNice)) return;
  // The first loop of the process speaks for all.
  if (absl::ascii_isdigit(name_.back())) return;
  LOG_INFO(
      "thread {} runs at normal priority: a higher one requires CAP_SYS_NICE, or an RLIMIT_NICE of "
      "{} (ulimit -e)",
      name_, 20 - kNice);
}

// gRPC looks at the network only when its queue is empty. That takes system calls, while an event
// that was queued already comes within a microsecond.
void GrpcEventLoop::MeasureBacklog(env::Instant asked_at, bool was_empty) {
  constexpr env::Duration kPollTime = std::chrono::microseconds(50);
  constexpr env::Duration kBacklog = std::chrono::milliseconds(10);
  const env::Instant now = clock_->Now();
  if (asked_at - polls_.last > kBacklog) polls_.backlog_at.store(now, std::memory_order_relaxed);
  if (was_empty || now - asked_at > kPollTime) polls_.last = now;
}

void GrpcEventLoop::Run() {
  // The stages that a burst of events has woken run once, after all of them.
  env::LentThread lent;
  int events_first = 0;
  int empty_polls = 0;
  while (true) {
    if (has_posted_.load()) RunPosted();
    if (!timers_.waiting.empty()) RunDueTimers();
    MaybeShutDown();
    if (lent.has_stages()) lent.HandOverLongRuns();

    gpr_timespec until = gpr_inf_future(GPR_CLOCK_MONOTONIC);
    if (!timers_.waiting.empty()) {
      const env::Duration left =
          std::min(timers_.waiting.begin()->at - clock_->Now(), env::kMaxWait);
      until = gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                           gpr_time_from_nanos(left.count(), GPR_TIMESPAN));
    }
    if (!timers_.listeners.empty()) until = gpr_inf_past(GPR_CLOCK_MONOTONIC);
    if (!pause_.empty() || lent.has_stages()) {
      // Only what is here.
      until = gpr_inf_past(GPR_CLOCK_MONOTONIC);
      if (++events_first > kMaxEventsFirst) {
        events_first = 0;
        Pause(lent);
        continue;
      }
    }
    polling_.store(true);
    if (has_posted_.load()) {
      polling_.store(false);
      continue;
    }
    void* tag = nullptr;
    bool ok = false;
    const env::Instant asked_at = clock_->Now();
    const grpc::CompletionQueue::NextStatus next = queue_->AsyncNext(&tag, &ok, until);
    polling_.store(false);
    if (next == grpc::CompletionQueue::SHUTDOWN) return;
    MeasureBacklog(asked_at, next == grpc::CompletionQueue::TIMEOUT);
    if (next == grpc::CompletionQueue::GOT_EVENT) {
      Completion::Complete(tag, ok);
      empty_polls = 0;
    } else if (++empty_polls >= kPollsBeforeTurn) {
      events_first = empty_polls = 0;
      Pause(lent);
      // A wait after each socket would delay every request by the number of connections.
      if (std::exchange(pause_.gathers, false)) poll(nullptr, 0, kGatherTime.count());
    } else if (pause_.turns.empty()) {
      events_first = 0;
      Pause(lent);
    }
    if (!timers_.listeners.empty()) MaybeRunListeners(next == grpc::CompletionQueue::TIMEOUT);
  }
}

FurtherLoops::FurtherLoops(GrpcEventLoop& first, int threads) {
  for (int i = 1; i < threads; ++i) loops_.push_back(std::make_unique<GrpcEventLoop>(first, i));
}

void FurtherLoops::Start() {
  for (const auto& loop : loops_) loop->Start();
}

void FurtherLoops::Stop() {
  for (const auto& loop : loops_) loop->Stop();
}

}  // namespace flotilla::rpc
