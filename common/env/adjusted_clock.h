// A clock whose wall time is told by others, and advances with the monotonic clock in between. So
// steps of this machine's wall clock do not affect it. Until it is set, it shows that clock.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENV_ADJUSTED_CLOCK_H_
#define FLOTILLA_COMMON_ENV_ADJUSTED_CLOCK_H_

#include <atomic>
#include <cstdint>

#include "common/env/clock.h"

namespace flotilla::env {

class AdjustedClock final : public Clock {
 public:
  // `own` must outlive it.
  explicit AdjustedClock(const Clock* own) : own_(own) {}

  Instant Now() const override { return own_->Now(); }
  int64_t WallMillis() const override {
    const int64_t offset_ms = offset_ms_.load(std::memory_order_relaxed);
    return offset_ms == kUnset ? own_->WallMillis() : Millis(Now().time_since_epoch()) + offset_ms;
  }

  // The time was `wall_ms` at the instant `at`.
  void Set(int64_t wall_ms, Instant at) { offset_ms_ = wall_ms - Millis(at.time_since_epoch()); }
  bool is_set() const { return offset_ms_.load() != kUnset; }

 private:
  static constexpr int64_t kUnset = INT64_MIN;

  const Clock* const own_;
  std::atomic<int64_t> offset_ms_{kUnset};
};

}  // namespace flotilla::env

#endif  // FLOTILLA_COMMON_ENV_ADJUSTED_CLOCK_H_
