#include "client/web/data/json_thread.h"

#include <spdlog/fmt/fmt.h>

#include <utility>

namespace flotilla::web::data {
namespace {

// Takes a few hundred microseconds.
constexpr size_t kMaxInlineBytes = 32 << 10;
constexpr size_t kMaxWaitingBytes = 256 << 20;

}  // namespace

JsonThread::JsonThread(const env::Clock* clock, metrics::Registry* metrics)
    : waiting_(metrics->AddGauge("flotilla_web_json_waiting_bytes",
                                 "Large requests and responses waiting to be parsed or formatted")),
      scheduler_(clock),
      waker_(scheduler_.Add(this)) {
  scheduler_.Start();
}

void JsonThread::Run(size_t bytes, Task task) {
  if (bytes <= kMaxInlineBytes) return std::move(task)();
  {
    MutexLock lock(mutex_);
    if (is_stopped_) return;
    tasks_.emplace_back(bytes, std::move(task));
    bytes_ += bytes;
    waiting_.Set(static_cast<double>(bytes_));
  }
  waker_->Wake();
}

absl::Status JsonThread::TryRun(size_t bytes, Task task) {
  if (bytes > kMaxInlineBytes) {
    MutexLock lock(mutex_);
    if (bytes_ >= kMaxWaitingBytes) {
      return absl::UnavailableError(fmt::format(
          "{} bytes of large requests and responses are waiting, the limit is {}; try again later",
          bytes_, kMaxWaitingBytes));
    }
  }
  Run(bytes, std::move(task));
  return absl::OkStatus();
}

void JsonThread::Stop() {
  scheduler_.Stop();
  // Destroyed after the lock is released: a dropped call responds.
  std::deque<std::pair<size_t, Task>> dropped;
  MutexLock lock(mutex_);
  is_stopped_ = true;
  dropped.swap(tasks_);
}

bool JsonThread::RunOnce() {
  Task task;
  {
    MutexLock lock(mutex_);
    if (tasks_.empty()) return false;
    bytes_ -= tasks_.front().first;
    task = std::move(tasks_.front().second);
    tasks_.pop_front();
    waiting_.Set(static_cast<double>(bytes_));
  }
  std::move(task)();
  return true;
}

}  // namespace flotilla::web::data
