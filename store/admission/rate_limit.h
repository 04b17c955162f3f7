// A token bucket that limits bytes per second. Not thread-safe.
#ifndef FLOTILLA_STORE_ADMISSION_RATE_LIMIT_H_
#define FLOTILLA_STORE_ADMISSION_RATE_LIMIT_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "common/env/clock.h"

namespace flotilla::store {

class RateLimit {
 public:
  static constexpr env::Duration kMaxLate = std::chrono::milliseconds(50);

  // 0: no limit. Unused time is saved up to `max_late`: on a busy machine a thread wakes up late,
  // and would fall behind the rate with every pause.
  explicit RateLimit(uint64_t bytes_per_second, env::Duration max_late = kMaxLate)
      : bytes_per_second_(bytes_per_second), max_late_(max_late) {}

  // When the next byte may pass: what passed before has been paid for by then.
  env::Instant next() const { return next_; }
  // For what passes from now on.
  void set_bytes_per_second(uint64_t value) { bytes_per_second_ = value; }
  void OnPassed(uint64_t bytes, env::Instant now) {
    if (bytes_per_second_ == 0) return;
    const env::Instant start = std::max(next_, now - max_late_);
    const double seconds = static_cast<double>(bytes) / static_cast<double>(bytes_per_second_);
    next_ =
        start + std::chrono::duration_cast<env::Duration>(std::chrono::duration<double>(seconds));
  }

 private:
  uint64_t bytes_per_second_;
  const env::Duration max_late_;
  env::Instant next_{};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_ADMISSION_RATE_LIMIT_H_
