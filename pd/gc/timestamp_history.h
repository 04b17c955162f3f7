// Which timestamp PD handed out how long ago, by the monotonic clock.
//
// Timestamps follow the wall clock at between half and twice its speed, and jump forward when a
// term begins. The difference of two timestamps therefore says little about the time between them
// once a clock has been wrong, and the retention must be measured here. The time between two terms
// counts as none, because a new leader cannot tell an outage from a clock that is ahead.
//
// `now_ms` is the physical part of the present timestamp. Thread-safe.
#ifndef FLOTILLA_PD_GC_TIMESTAMP_HISTORY_H_
#define FLOTILLA_PD_GC_TIMESTAMP_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/clock.h"

namespace flotilla::pd {

class TimestampHistory {
 public:
  // `clock` must outlive it.
  explicit TimestampHistory(const env::Clock* clock) : clock_(clock), begun_(clock->Now()) {}

  // At the beginning of a term. `former_ms`: what the last leader is known to have reached.
  void Begin(int64_t former_ms, int64_t now_ms);
  // About twice a second: with shorter steps, a change of speed would pass for rounding.
  void Note(int64_t now_ms);

  uint64_t Ago(env::Duration age, int64_t now_ms) const;
  // 0 for a timestamp in the future.
  int64_t AgeMillis(uint64_t timestamp, int64_t now_ms) const;

 private:
  static constexpr size_t kMaxSamples = 256;
  static constexpr int64_t kToleranceMs = 50;

  struct Sample {
    int64_t elapsed_ms = 0;
    int64_t physical_ms = 0;
  };
  using Axis = int64_t Sample::*;

  static int64_t Interpolate(const std::vector<Sample>& samples, Axis from, Axis to, int64_t value);
  // The samples, followed by the present.
  std::vector<Sample> Until(int64_t now_ms) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  const env::Instant begun_;
  mutable Mutex mutex_;
  // The points at which the speed changed. Neither member ever decreases.
  std::vector<Sample> samples_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_GC_TIMESTAMP_HISTORY_H_
