// A thread that parses and formats large JSON, which would delay the other requests on an HTTP
// loop or on a thread of the cluster's client.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_WEB_DATA_JSON_THREAD_H_
#define FLOTILLA_CLIENT_WEB_DATA_JSON_THREAD_H_

#include <cstddef>

#include "absl/status/status.h"
#include "common/http/workers.h"
#include "common/metrics/registry.h"

namespace flotilla::web::data {

class JsonThread {
 public:
  using Task = http::Workers::Task;

  // `metrics` must outlive it.
  explicit JsonThread(metrics::Registry* metrics);
  ~JsonThread() { Stop(); }

  // Runs a task about few `bytes` at once, on the caller's thread.
  void Run(size_t bytes, Task task);
  // For a request that has written nothing. Unavailable, and the task is dropped, if it is large
  // and too many bytes are waiting.
  absl::Status TryRun(size_t bytes, Task task);
  // Drops waiting tasks, and later ones. Idempotent.
  void Stop() { thread_.Stop(); }

 private:
  metrics::Gauge& waiting_bytes_;
  http::Workers thread_;
};

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_JSON_THREAD_H_
