// Decides whether a split by load can help. A split makes batches smaller, and transactions span
// more regions, so it pays only if this store is short of CPU and another one has some to spare.
//
// Thread-safe. Place: PdSync measures with it every few seconds, and exchanges the result with PD;
// LoadSplitter asks it.
#ifndef FLOTILLA_STORE_SPLIT_CPU_WATCH_H_
#define FLOTILLA_STORE_SPLIT_CPU_WATCH_H_

#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/process.h"

namespace flotilla::store {

using CpuProbe = std::function<std::optional<env::CpuTimes>()>;

class CpuWatch {
 public:
  // What PD knows of other stores is up to two reports old. It counts once this store has been busy
  // for about that long, because stores on one machine lose their spare cores at the same moment.
  static constexpr env::Duration kBusyFor = std::chrono::seconds(9);
  static constexpr double kSpareCores = 0.75;

  // Without a probe, or if it tells nothing, every split is taken to help.
  CpuWatch(CpuProbe probe, const env::Clock* clock) : probe_(std::move(probe)), clock_(clock) {}

  // Measures the time since the last call. The store is busy if one of the threads that serve
  // requests needed `busy_share` of a core. True: it is busy, or there was no spare core.
  bool LacksCpu(double busy_share);
  // PD's answer to that.
  void OnOthers(bool lack_cpu);
  bool SplitHelps() const;

 private:
  struct Reading {
    env::Instant at;
    env::CpuTimes times;
  };

  const CpuProbe probe_;
  const env::Clock* const clock_;
  mutable Mutex mutex_;
  std::optional<Reading> last_ ABSL_GUARDED_BY(mutex_);
  env::Duration busy_for_ ABSL_GUARDED_BY(mutex_){};
  bool others_lack_cpu_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SPLIT_CPU_WATCH_H_
