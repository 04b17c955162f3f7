// Holds up a thread that goes through a whole region: reading and writing it takes more of the
// machine than sending it does, and clients feel it alike.
//
// Call it after small pieces of work. How long a thread works without a pause matters as much as
// how much it does: a thread that clients wait for may have to wait for all of it, whatever the
// priorities say, since schedulers let a thread finish its slice of some milliseconds.
#ifndef FLOTILLA_STORE_SNAPSHOT_WORK_PACE_H_
#define FLOTILLA_STORE_SNAPSHOT_WORK_PACE_H_

#include <cstdint>
#include <thread>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/units.h"
#include "common/env/clock.h"
#include "store/snapshot/pacer.h"

namespace flotilla::store {

// Thread-safe: several threads share one rate.
class WorkPace {
 public:
  // While clients are served as usual. Not what may be sent in a second: a narrow network is no
  // reason to read slowly.
  static constexpr uint64_t kMostExportedPerSecond = 150 * kMiB;
  // To check a file takes a 16th of what it takes to write it.
  static constexpr uint64_t kCheckFactor = 16;

  // `clock` must outlive it.
  WorkPace(Pacer pacer, const env::Clock* clock) : clock_(clock), pacer_(std::move(pacer)) {}

  // So many bytes more are done: returns when the next ones may be.
  void OnDone(uint64_t bytes);
  // Releases all waiting threads, and disables later waits.
  void Stop();

 private:
  // On a machine whose processors are all taken, a thread of low priority gets next to nothing. One
  // that falls behind the least rate has the usual priority until it has caught up. Other threads
  // keep theirs: a snapshot that a crash left is installed by the one that starts all others, and
  // they inherit its priority.
  void AdjustPriority(bool is_late, bool is_ahead) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  Mutex mutex_;
  CondVar stops_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  Pacer pacer_ ABSL_GUARDED_BY(mutex_);
  std::thread::id hurrying_ ABSL_GUARDED_BY(mutex_);  // Which one has the usual priority for it.
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SNAPSHOT_WORK_PACE_H_
