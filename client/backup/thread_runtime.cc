#include "client/backup/thread_runtime.h"

#include <algorithm>
#include <chrono>

#include "common/base/check.h"

namespace flotilla::backup {

ThreadRuntime::ThreadRuntime(const env::Clock* clock, int threads, Notice notice)
    : Runtime(clock, env::Random(env::Random::SystemSeed())),
      notice_(std::move(notice)),
      executor_(clock) {
  // The queue needs no bound of its own, because each coroutine has at most one place in it.
  if (threads > 0) workers_.emplace(threads, SIZE_MAX / 2);
}

ThreadRuntime::~ThreadRuntime() {
  if (workers_) workers_->Stop();
  const MutexLock wait_for_posters(mutex_);
}

void ThreadRuntime::Post(env::Duration wait, Job job) {
  MutexLock lock(mutex_);
  executor_.PostAfter(wait, std::move(job));
  posted_.NotifyOne();
}

void ThreadRuntime::RunElsewhere(std::function<void()> work) {
  if (!workers_) return work();
  const bool is_added = workers_->Add(std::move(work));
  CHECK(is_added);
}

void ThreadRuntime::RunRound(const Tick& tick) {
  constexpr env::Duration kTickInterval = std::chrono::milliseconds(100);
  {
    MutexLock lock(mutex_);
    const env::Instant now = clock().Now();
    const env::Duration wait = executor_.next_deadline().value_or(now + kTickInterval) - now;
    if (wait > env::Duration::zero()) posted_.WaitFor(mutex_, std::min(wait, kTickInterval));
  }
  if (tick && status().ok()) Cancel(tick());
  executor_.RunOnce();
}

}  // namespace flotilla::backup
