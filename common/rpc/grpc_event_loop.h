// The event loop of production: one gRPC completion queue, polled by one thread. It serves the RPCs
// of servers and clients alike. On two cores a process has only one;
// docs/internals/request_path.md says why.
//
// Thread-safe. Handlers and callbacks run on the loop thread and must not block it.
#ifndef FLOTILLA_COMMON_RPC_GRPC_EVENT_LOOP_H_
#define FLOTILLA_COMMON_RPC_GRPC_EVENT_LOOP_H_

#include <atomic>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/thread_scheduler.h"
#include "common/rpc/event_loop.h"
#include "common/rpc/stream.h"

namespace grpc {
class Alarm;
class ServerBuilder;
class ServerCompletionQueue;
}  // namespace grpc

namespace flotilla::rpc {

class GrpcEventLoop final : public EventLoop {
 public:
  // A server's loop has priority over worker threads when cores are scarce: under overload it must
  // still reject excess requests and forward Raft and PD messages. It takes effect if the system
  // permits it, and changes nothing if every thread has a core.
  enum class Priority { kNormal, kBeforeWorkers };

  // An operation of a client that is under way: Stop cancels it and waits for its end.
  class Operation {
   public:
    // Any thread. The operation then ends soon, with its usual callback.
    virtual void Cancel() = 0;

    // Neighbours in the loop's list, under the loop's mutex; private to the loop.
    Operation* previous = nullptr;
    Operation* next = nullptr;

   protected:
    Operation() = default;
    ~Operation() = default;
    Operation(const Operation&) = delete;
    Operation& operator=(const Operation&) = delete;
  };

  // `name`: of the thread, at most 15 characters. `clock` must outlive the loop.
  GrpcEventLoop(std::string name, const env::Clock* clock, Priority priority = Priority::kNormal);
  // A further loop for the server of `first`, called NAME-`number`. REQUIRES: that server has not
  // started. Stop this loop before `first`.
  GrpcEventLoop(GrpcEventLoop& first, int number);
  // Stops first.
  ~GrpcEventLoop() override;
  GrpcEventLoop(const GrpcEventLoop&) = delete;
  GrpcEventLoop& operator=(const GrpcEventLoop&) = delete;

  // Call once.
  void Start();
  // Cancels the clients' operations, runs the timers that still wait at once, and returns when all
  // have ended. Idempotent. REQUIRES: servers on this loop are shut down; not on the loop thread.
  void Stop();

  void Post(Task task) override;
  void RunAfter(env::Duration delay, Task task) override;
  void RunAfterListening(env::Duration delay, Task task) override;
  bool stopping() const override { return stopping_.load(); }
  const env::Clock& clock() const override { return *clock_; }
  env::Instant last_backlog() const override { return polls_.backlog_at; }
  void CallUnary(const std::shared_ptr<Channel>& channel, std::string_view method,
                 const Message& request, std::unique_ptr<Message> response,
                 const CallOptions& options, UnaryDone done) override;
  std::shared_ptr<StreamControl> OpenStream(const std::shared_ptr<Channel>& channel,
                                            std::string_view method,
                                            std::shared_ptr<ClientStreamHandler> handler) override;

  bool InLoopThread() const { return std::this_thread::get_id() == thread_.get_id(); }

  // --- For the adapters in this folder ----------------------------------------------------------
  // Runs `task` before the loop waits the next time, or after kMaxEventsFirst events: when what is
  // here already was looked at. Loop thread only.
  void RunBeforeWaiting(Task task) { pause_.tasks.push_back(std::move(task)); }
  // See StreamControl::AwaitTurn.
  void RunInTurn(env::Flow flow, size_t requests, Task task) {
    pause_.turns.Push(flow, requests, std::move(task));
  }
  // Requests are being refused: once all connections are read, what comes next is left to gather
  // for kGatherTime. Each look at the network costs about as much as a refusal does, and the more
  // it finds the less it costs. Loop thread only.
  void Gather() { pause_.gathers = true; }
  // False when the loop is stopping: the operation must not begin.
  [[nodiscard]] bool Register(Operation* operation);
  void Unregister(Operation* operation);
  grpc::ServerCompletionQueue* queue() { return queue_.get(); }
  // What the queue was made with; a server that uses the queue must be built by it. Once.
  std::unique_ptr<grpc::ServerBuilder> TakeServerBuilder();
  // Releases `object` once nothing on the queue can point to it any more.
  void KeepUntilStopped(std::shared_ptr<void> object);

 private:
  class WakeCompletion;
  struct Timer {
    env::Instant at;
    uint64_t order;
    mutable Task task;
    bool operator<(const Timer& other) const {
      return std::pair(at, order) < std::pair(other.at, other.order);
    }
  };

  // So many events may be processed before callbacks that wait for a pause. A few tens of
  // microseconds each.
  static constexpr int kMaxEventsFirst = 64;
  // Much less than what a request takes while others are refused (admission.write-delay).
  static constexpr std::chrono::milliseconds kGatherTime = std::chrono::milliseconds(3);

  void TakePriority();
  void Run();
  void RunPosted();
  void RunDueTimers();
  void Pause(env::LentThread& lent);
  void MaybeRunListeners(bool was_empty);
  // The queue was asked for its next event at `asked_at`.
  void MeasureBacklog(env::Instant asked_at, bool was_empty);
  // Shuts the queue down when the loop is stopping and nothing is left to do.
  void MaybeShutDown();
  bool IsShutDown();

  const std::string name_;
  const env::Clock* const clock_;
  const Priority priority_;
  std::unique_ptr<grpc::ServerBuilder> builder_;
  std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  std::thread thread_;

  // Separate states, so that a busy loop is not woken: see event_loop.cc.
  std::atomic<bool> polling_{false};
  std::atomic<bool> has_posted_{false};
  // Set under the mutex, with the operations that it cancels.
  std::atomic<bool> stopping_{false};

  struct {
    env::Instant last;  // Loop thread only.
    std::atomic<env::Instant> backlog_at{env::Instant::min()};
  } polls_;

  Mutex mutex_;
  bool shut_down_ ABSL_GUARDED_BY(mutex_) = false;
  bool wake_armed_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<Task> posted_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::shared_ptr<void>> kept_ ABSL_GUARDED_BY(mutex_);
  Operation* first_operation_ ABSL_GUARDED_BY(mutex_) = nullptr;
  // It belongs to the thread that has set `wake_armed_`.
  std::unique_ptr<grpc::Alarm> wake_alarm_;
  std::unique_ptr<WakeCompletion> wake_completion_;

  // Loop thread only.
  std::vector<Task> running_;
  // What happens before the loop waits the next time.
  struct {
    std::vector<Task> tasks;
    env::FairQueue<Task> turns{/*credit=*/32 * kRequestsOfTurn};
    bool gathers = false;
    bool empty() const { return tasks.empty() && turns.empty() && !gathers; }
  } pause_;
  struct {
    std::set<Timer> waiting;
    uint64_t next_order = 0;
    // These are due, and wait for the loop to catch up, but not beyond `listens_until`.
    std::vector<Task> listeners;
    env::Instant listens_until;
    int empty_polls = 0;
  } timers_;
};

// The loops of a server besides its first one.
class FurtherLoops {
 public:
  // `threads` includes `first`, which must outlive these and be stopped after them.
  FurtherLoops(GrpcEventLoop& first, int threads);

  void Start();
  void Stop();
  template <typename Loop = GrpcEventLoop>
  std::vector<Loop*> all() const {
    std::vector<Loop*> loops;
    loops.reserve(loops_.size());
    for (const auto& loop : loops_) loops.push_back(loop.get());
    return loops;
  }

 private:
  std::vector<std::unique_ptr<GrpcEventLoop>> loops_;
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_GRPC_EVENT_LOOP_H_
