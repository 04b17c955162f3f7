// The threads that run blocking HTTP handlers, and the bounded queue of requests that wait for
// them.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_HTTP_WORKERS_H_
#define FLOTILLA_COMMON_HTTP_WORKERS_H_

#include <cstddef>
#include <deque>
#include <thread>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/base/mutex.h"

namespace flotilla::http {

class Workers {
 public:
  using Task = absl::AnyInvocable<void() &&>;

  Workers(int threads, size_t max_waiting, const char* thread_name = "http-handler");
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
