#include "common/http/workers.h"

#include <pthread.h>

#include <utility>

#include "common/base/check.h"

namespace flotilla::http {

Workers::Workers(int threads, size_t max_waiting, const char* thread_name)
    : max_waiting_(max_waiting), free_threads_(threads) {
  CHECK(threads > 0);
  for (int i = 0; i < threads; ++i) {
    threads_.emplace_back([this] { Run(); });
    pthread_setname_np(threads_.back().native_handle(), thread_name);
  }
}

Workers::~Workers() { CHECK(threads_.empty()); }

bool Workers::Add(Task task) {
  MutexLock lock(mutex_);
  if (stopped_ || waiting_.size() >= max_waiting_ + free_threads_) return false;
  waiting_.push_back(std::move(task));
  changed_.NotifyOne();
  return true;
}

void Workers::Hold(bool held) {
  MutexLock lock(mutex_);
  held_ = held;
  if (!held) changed_.NotifyAll();
}

void Workers::Stop() {
  {
    // They are destroyed after the lock is released, because a dropped call responds.
    std::deque<Task> dropped;
    MutexLock lock(mutex_);
    stopped_ = true;
    dropped.swap(waiting_);
  }
  changed_.NotifyAll();
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

void Workers::Run() {
  while (true) {
    Task task;
    {
      MutexLock lock(mutex_);
      while (!stopped_ && (held_ || waiting_.empty())) changed_.Wait(mutex_);
      if (stopped_) return;
      task = std::move(waiting_.front());
      waiting_.pop_front();
      --free_threads_;
    }
    std::move(task)();
    MutexLock lock(mutex_);
    ++free_threads_;
  }
}

}  // namespace flotilla::http
