// Keeps the allocator from taking a store beyond its budget. Each thread keeps the memory that it
// has freed for some seconds, which saves page faults. With large values on many threads that can
// be more than all the memory in use, so near the budget the allocator is told to keep none.
//
// Thread: its own.
#ifndef FLOTILLA_STORE_CONFIG_MEMORY_WATCH_H_
#define FLOTILLA_STORE_CONFIG_MEMORY_WATCH_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>

#include "common/env/clock.h"
#include "common/env/stage.h"

namespace flotilla::store {

class MemoryWatch final : public env::Stage {
 public:
  // The allocator keeps memory again when the store has been below the limit for so long.
  static constexpr env::Duration kCalmFor = std::chrono::seconds(10);

  // `clock` must outlive it.
  MemoryWatch(uint64_t budget_bytes, const env::Clock* clock,
              std::function<uint64_t()> resident_bytes, std::function<void(bool)> keep_freed)
      : limit_bytes_(budget_bytes / 4 * 3),
        clock_(clock),
        resident_bytes_(std::move(resident_bytes)),
        keep_freed_(std::move(keep_freed)) {}

  std::string_view name() const override { return "memory"; }
  bool RunOnce() override {
    const env::Instant now = clock_->Now();
    const uint64_t room = limit_bytes_ - std::min(resident_bytes_(), limit_bytes_);
    if (room == 0) calm_at_ = now + kCalmFor;
    const bool keeps = now >= calm_at_;
    if (std::exchange(keeps_, keeps) != keeps) keep_freed_(keeps);
    // A process gains at most a few bytes in a nanosecond.
    const env::Duration until_full(room / 4);
    next_ = now + (keeps ? std::clamp(until_full, kShortestPause, kLongestPause) : kLongestPause);
    return false;
  }
  std::optional<env::Instant> next_deadline() const override { return next_; }

 private:
  static constexpr env::Duration kShortestPause = std::chrono::milliseconds(20);
  static constexpr env::Duration kLongestPause = std::chrono::seconds(1);

  const uint64_t limit_bytes_;
  const env::Clock* const clock_;
  const std::function<uint64_t()> resident_bytes_;
  const std::function<void(bool)> keep_freed_;
  env::Instant calm_at_ = env::Instant::min();
  env::Instant next_{};
  bool keeps_ = true;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONFIG_MEMORY_WATCH_H_
