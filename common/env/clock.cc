#include "common/env/clock.h"

#include <time.h>

#include <ctime>

#include "common/base/check.h"

namespace flotilla::env {

Instant SystemClock::Now() const {
  // CLOCK_MONOTONIC, and with it std::chrono::steady_clock, stands still while the machine is
  // suspended: a lease would hold for longer than the others wait for it.
  timespec now = {};
  CHECK(clock_gettime(CLOCK_BOOTTIME, &now) == 0);
  return Instant(std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec));
}

int64_t SystemClock::WallMillis() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

Duration ThreadCpuTime() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec);
}

Duration ProcessCpuTime() {
  timespec time{};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec);
}

}  // namespace flotilla::env
