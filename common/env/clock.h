// Time is injected by constructor: production code reads a Clock, never the system clock.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENV_CLOCK_H_
#define FLOTILLA_COMMON_ENV_CLOCK_H_

#include <chrono>
#include <cstdint>

namespace flotilla::env {

using Duration = std::chrono::nanoseconds;

// The monotonic time line of one process: leases, timeouts, deadlines. Never goes back.
struct MonotonicTimeline {
  using rep = Duration::rep;
  using period = Duration::period;
  using duration = Duration;
  using time_point = std::chrono::time_point<MonotonicTimeline>;
  static constexpr bool is_steady = true;
};
using Instant = MonotonicTimeline::time_point;

// In seconds, for metrics.
inline double Seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

// Rounded down.
inline int64_t Millis(Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

class Clock {
 public:
  virtual ~Clock() = default;
  virtual Instant Now() const = 0;
  // Milliseconds since the Unix epoch by the wall clock, which may jump in either direction: for
  // timestamps and TTL, never for safety.
  virtual int64_t WallMillis() const = 0;
};

class SystemClock final : public Clock {
 public:
  Instant Now() const override;
  int64_t WallMillis() const override;
};

// A clock that advances only when set explicitly: for tests and the simulator. Not thread-safe.
class ManualClock final : public Clock {
 public:
  Instant Now() const override { return now_; }
  int64_t WallMillis() const override { return wall_millis_; }
  // Moves both time lines.
  void Advance(Duration by) {
    now_ += by;
    wall_millis_ += Millis(by);
  }
  void SetWallMillis(int64_t millis) { wall_millis_ = millis; }

 private:
  Instant now_{};
  int64_t wall_millis_ = 1'700'000'000'000;
};

// CPU time of the calling thread since it started. Null: it is not measured. Simulated code gets no
// such clock, because its answers differ between two runs of one seed.
using ThreadCpuClock = Duration (*)();

Duration ThreadCpuTime();
// Likewise of all threads together.
Duration ProcessCpuTime();

// How long a thread waits at most before it looks at the clock again.
// SystemClock advances while the machine is suspended. The system's waits do not count that time:
// without a bound, what was due meanwhile would come late by as much.
inline constexpr Duration kMaxWait = std::chrono::seconds(1);

}  // namespace flotilla::env

#endif  // FLOTILLA_COMMON_ENV_CLOCK_H_
