// What the coroutines of backups, restores, logs and mirrors run on. They all run on one thread and
// so need no locks. What blocks or computes for long, such as any call of a Location, is offloaded.
// The simulator has a runtime of its own, and so runs the same code as the command.
//
// A coroutine waits for everything that it has begun, also after a failure. So nothing outlives it,
// and reference parameters are safe.
//
// GCC 12 may destroy a braced temporary or a lambda with copied captures twice if it is part of a
// co_await expression. Give these a name first.
//
// Not thread-safe.
#ifndef FLOTILLA_CLIENT_BACKUP_RUNTIME_H_
#define FLOTILLA_CLIENT_BACKUP_RUNTIME_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <type_traits>
#include <utility>

#include "client/sdk/txn/await.h"
#include "common/env/adjusted_clock.h"
#include "common/env/random.h"

namespace flotilla::backup {

using StatusTask = client::Task<absl::Status>;
template <typename T>
using TaskOr = client::Task<absl::StatusOr<T>>;

class Runtime {
 public:
  using Job = absl::AnyInvocable<void() &&>;

  // `clock` must outlive it.
  Runtime(const env::Clock* clock, const env::Random& random) : clock_(clock), random_(random) {}
  virtual ~Runtime() = default;

  // Its wall time is this machine's until Cluster::LearnTime has set it.
  const env::Clock& clock() const { return clock_; }
  void SetWallTime(int64_t wall_ms) { clock_.Set(wall_ms, clock_.Now()); }
  // For the names of backups and files.
  uint64_t RandomNumber() { return random_.Next(); }
  // Tells the user of something that does not end the command.
  virtual void Notify(const std::string& text) = 0;

  // Asks the coroutines to end with this error. Their loops check status().
  void Cancel(const absl::Status& why) { status_.Update(why); }
  const absl::Status& status() const { return status_; }

  // `co_await Await<T>(start)` calls `start(done)`, and returns the T that `done` gets on any
  // thread.
  template <typename T, typename Start>
  auto Await(Start start) {
    auto hop = [this, start](auto resume) {
      start([this, resume](T result) {
        Post({}, [resume, result = std::move(result)]() mutable { resume(std::move(result)); });
      });
    };
    return client::txn::CallbackAwaiter<T, decltype(hop)>(hop);
  }
  // `co_await Offload(work)` returns the result of `work()`, which runs on another thread.
  template <typename Work>
  auto Offload(Work work) {
    return Await<std::invoke_result_t<Work>>(
        [this, work](auto done) { RunElsewhere([work, done] { done(work()); }); });
  }
  // Returns status() afterwards.
  StatusTask Sleep(env::Duration time);

  // Calls `step` from `width` coroutines, again and again. Each ends when its step returns false.
  // After a failure or a cancellation no further step begins.
  StatusTask Repeat(size_t width, const std::function<TaskOr<bool>()>& step);
  // The same for the numbers below `count`, which begin in order.
  StatusTask ForEach(size_t count, size_t width, const std::function<StatusTask(size_t)>& step);

 protected:
  // Runs `job` on the coroutines' thread. It is thread-safe.
  virtual void Post(env::Duration wait, Job job) = 0;
  virtual void RunElsewhere(std::function<void()> work) = 0;

 private:
  env::AdjustedClock clock_;
  env::Random random_;
  absl::Status status_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_RUNTIME_H_
