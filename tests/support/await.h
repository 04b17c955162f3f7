// Waiting for a condition in real time, with a deadline. Simulated time has SimWorld.
#ifndef FLOTILLA_TESTS_SUPPORT_AWAIT_H_
#define FLOTILLA_TESTS_SUPPORT_AWAIT_H_

#include <algorithm>
#include <chrono>
#include <functional>

#include "common/base/mutex.h"
#include "common/env/clock.h"

namespace flotilla {

// Asks again and again, until `condition` holds or the time is over. A condition that is expensive,
// such as one that starts a program, is asked less often: it would take the processor from the
// servers that it waits for.
inline bool Await(env::Duration within, const std::function<bool()>& condition) {
  const env::SystemClock clock;
  const env::Instant deadline = clock.Now() + within;
  Mutex mutex;
  CondVar never;
  MutexLock lock(mutex);
  for (env::Instant asked = clock.Now(); !condition(); asked = clock.Now()) {
    const env::Instant now = clock.Now();
    if (now >= deadline) return false;
    never.WaitFor(mutex, std::clamp<env::Duration>(5 * (now - asked), std::chrono::milliseconds(10),
                                                   std::chrono::milliseconds(250)));
  }
  return true;
}

}  // namespace flotilla

#endif  // FLOTILLA_TESTS_SUPPORT_AWAIT_H_
