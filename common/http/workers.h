// The threads that run blocking HTTP handlers, and the bounded queue of requests that wait for
// them.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_HTTP_WORKERS_H_
#define FLOTILLA_COMMON_HTTP_WORKERS_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <thread>
#include <vector>

#include "common/base/mutex.h"

namespace flotilla::http {

class Workers {
 public:
  using Task = std::function<void()>;

  Workers(int threads, size_t max_waiting);
  // REQUIRES: Stop was called.
  ~Workers();

  // False: too many wait already.
  [[nodiscard]] bool Add(Task task);
  // While held, no further task is begun.
  void Hold(bool held);
  // Drops what waits, and returns when no task runs any more. Idempotent.
  void Stop();

 private:
  void Run();

  const size_t max_waiting_;
  Mutex mutex_;
  CondVar changed_;
  std::deque<Task> waiting_ ABSL_GUARDED_BY(mutex_);
  // That run no task. What they are about to take does not count as waiting.
  size_t free_threads_ ABSL_GUARDED_BY(mutex_);
  bool held_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_WORKERS_H_
