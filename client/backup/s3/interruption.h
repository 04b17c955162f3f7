// Ends the waits of a location in S3 when the user interrupts a command. Thread-safe.
#ifndef FLOTILLA_CLIENT_BACKUP_S3_INTERRUPTION_H_
#define FLOTILLA_CLIENT_BACKUP_S3_INTERRUPTION_H_

#include <algorithm>
#include <chrono>
#include <optional>

#include "common/base/mutex.h"
#include "common/env/clock.h"

namespace flotilla::backup {

class Interruption {
 public:
  // From now on a request gets two more seconds, which suffice for saving a command's progress.
  void Interrupt() {
    MutexLock lock(mutex_);
    if (!at_.has_value()) at_ = env::SystemClock().Now();
    interrupted_.NotifyAll();
  }

  // Returns false, and early, once it is interrupted.
  bool Pause(env::Duration time) {
    MutexLock lock(mutex_);
    if (!at_.has_value()) interrupted_.WaitFor(mutex_, time);
    return !at_.has_value();
  }

  // Whether work that began at that time has to be given up.
  bool MustAbort(env::Instant began) const {
    MutexLock lock(mutex_);
    return at_.has_value() && env::SystemClock().Now() > std::max(began, *at_) + kTimeLeft;
  }

 private:
  static constexpr env::Duration kTimeLeft = std::chrono::seconds(2);

  mutable Mutex mutex_;
  CondVar interrupted_;
  std::optional<env::Instant> at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_S3_INTERRUPTION_H_
