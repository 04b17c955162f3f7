// Runs blocking tasks on a few threads, until all have ended or one has failed.
//
// Thread-safe.
#ifndef FLOTILLA_CLIENT_BACKUP_PARALLEL_H_
#define FLOTILLA_CLIENT_BACKUP_PARALLEL_H_

#include <chrono>
#include <functional>
#include <utility>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/http/workers.h"

namespace flotilla::backup {

// Called on the caller's thread a few times a second. Its error ends the work.
using Tick = std::function<absl::Status()>;

class Parallel {
 public:
  explicit Parallel(int threads) : workers_(threads, SIZE_MAX / 2) {}
  ~Parallel() { workers_.Stop(); }

  // Tasks may add tasks. After a failure those that have not begun are left out.
  void Add(std::function<absl::Status()> task) {
    MutexLock lock(mutex_);
    pending_ += workers_.Add([this, task = std::move(task)] {
      const absl::Status outcome = status().ok() ? task() : absl::OkStatus();
      MutexLock done(mutex_);
      status_.Update(outcome);
      if (--pending_ == 0) is_idle_.NotifyAll();
    });
  }

  // Returns the first failure when no task runs any more.
  absl::Status Wait(const Tick& tick) {
    while (true) {
      const absl::Status ticked = status().ok() ? tick() : absl::OkStatus();
      MutexLock lock(mutex_);
      status_.Update(ticked);
      if (pending_ > 0) is_idle_.WaitFor(mutex_, std::chrono::milliseconds(100));
      if (pending_ == 0) return status_;
    }
  }

  // Long tasks should end when it is not OK.
  absl::Status status() const {
    MutexLock lock(mutex_);
    return status_;
  }

 private:
  mutable Mutex mutex_;
  CondVar is_idle_;
  size_t pending_ ABSL_GUARDED_BY(mutex_) = 0;
  absl::Status status_ ABSL_GUARDED_BY(mutex_);
  http::Workers workers_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_PARALLEL_H_
