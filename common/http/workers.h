// The threads that run blocking HTTP handlers, and the bounded queue of requests that wait for
// them. Teams that share a pool get FairShares of both, and a free thread goes to the team that has
// the fewest.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_HTTP_WORKERS_H_
#define FLOTILLA_COMMON_HTTP_WORKERS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/base/mutex.h"

namespace flotilla::http {

class Workers {
 public:
  using Task = absl::AnyInvocable<void() &&>;

  // A pool for teams has a third more threads, because the limits are those of a team alone.
  enum class Sharing { kNone, kByTeam };

  Workers(int threads, size_t max_waiting, Sharing sharing = Sharing::kNone,
          const char* thread_name = "http-handler");
  // REQUIRES: Stop was called.
  ~Workers();

  // False: too many wait already.
  [[nodiscard]] bool Add(Task task, const std::string& team = "");
  // While held, no further task is begun.
  void Hold(bool held);
  // Drops what waits, and returns when no task runs any more. Idempotent.
  void Stop();

 private:
  struct Team {
    size_t running = 0;
    // With the numbers of their arrivals.
    std::deque<std::pair<uint64_t, Task>> waiting;
  };
  using Teams = std::map<std::string, Team>;

  void Run();
  // The end if no task may begin.
  Teams::iterator NextTeam() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const size_t max_running_;
  const size_t max_waiting_;
  Mutex mutex_;
  CondVar changed_;
  // Those that have tasks.
  Teams teams_ ABSL_GUARDED_BY(mutex_);
  size_t running_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t waiting_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t arrivals_ ABSL_GUARDED_BY(mutex_) = 0;
  bool held_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_;
};

}  // namespace flotilla::http

#endif  // FLOTILLA_COMMON_HTTP_WORKERS_H_
