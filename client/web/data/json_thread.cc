#include "client/web/data/json_thread.h"

#include <utility>

namespace flotilla::web::data {
namespace {

// Takes a few hundred microseconds.
constexpr size_t kMostInlineBytes = 32 << 10;

}  // namespace

JsonThread::JsonThread(const env::Clock* clock, metrics::Registry* metrics)
    : waiting_(metrics->AddGauge("flotilla_web_json_tasks",
                                 "Large requests and responses waiting to be parsed or formatted")),
      scheduler_(clock),
      waker_(scheduler_.Add(this)) {
  scheduler_.Start();
}

void JsonThread::Run(size_t bytes, Task task) {
  if (bytes <= kMostInlineBytes) return std::move(task)();
  {
    MutexLock lock(mutex_);
    if (is_stopped_) return;
    tasks_.push_back(std::move(task));
    waiting_.Increment();
  }
  waker_->Wake();
}

void JsonThread::Stop() {
  scheduler_.Stop();
  // Destroyed after the lock is released: a dropped call responds.
  std::deque<Task> dropped;
  MutexLock lock(mutex_);
  is_stopped_ = true;
  dropped.swap(tasks_);
}

bool JsonThread::RunOnce() {
  Task task;
  {
    MutexLock lock(mutex_);
    if (tasks_.empty()) return false;
    task = std::move(tasks_.front());
    tasks_.pop_front();
    waiting_.Decrement();
  }
  std::move(task)();
  return true;
}

}  // namespace flotilla::web::data
