// A thread that parses and formats large JSON, which would delay the other requests on an HTTP
// loop or on a thread of the cluster's client.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_WEB_DATA_JSON_THREAD_H_
#define FLOTILLA_CLIENT_WEB_DATA_JSON_THREAD_H_

#include <cstddef>
#include <deque>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/stage.h"
#include "common/env/thread_scheduler.h"
#include "common/metrics/registry.h"

namespace flotilla::web::data {

class JsonThread final : private env::Stage {
 public:
  using Task = absl::AnyInvocable<void() &&>;

  // `clock` and `metrics` must outlive it.
  JsonThread(const env::Clock* clock, metrics::Registry* metrics);
  ~JsonThread() override { Stop(); }

  // Runs a task about few `bytes` at once, on the caller's thread.
  void Run(size_t bytes, Task task);
  // For a request that has written nothing. Unavailable, and the task is dropped, if it is large
  // and too many bytes are waiting.
  absl::Status TryRun(size_t bytes, Task task);
  // Drops waiting tasks, and later ones. Idempotent.
  void Stop();

 private:
  std::string_view name() const override { return "web-json"; }
  bool RunOnce() override;

  metrics::Gauge& waiting_;
  Mutex mutex_;
  std::deque<std::pair<size_t, Task>> tasks_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  env::ThreadScheduler scheduler_;
  env::Waker* const waker_;
};

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_JSON_THREAD_H_
