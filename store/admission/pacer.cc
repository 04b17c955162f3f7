#include "store/admission/pacer.h"

#include "common/env/process.h"

namespace flotilla::store {

void DutyCycle::OnWorked(env::Instant from, env::Instant until) {
  if (from - next_ > kShortWork) busy_since_ = from;
  next_ = until;
  if (until - busy_since_ < kShortWork) return;
  const auto share = static_cast<int64_t>(share_.RateAt(until));
  next_ += std::min((until - from) * (static_cast<int64_t>(kWhole) - share) / share, kMaxPause);
}

void WorkPace::OnDone(uint64_t bytes) {
  {
    MutexLock lock(mutex_);
    env::Instant now = clock_->Now();
    const bool is_late = pacer_.LagBehindFloor(now) >= RateLimit::kMaxLate;
    pacer_.OnPassed(bytes, now);
    const bool is_ahead = pacer_.LagBehindFloor(now) < env::Duration::zero();
    AdjustPriority(is_late, is_ahead);
    const bool pauses = now < pacer_.next();
    while (!stopped_ && now < pacer_.next()) {
      stops_.WaitFor(mutex_, pacer_.next() - now);
      now = clock_->Now();
    }
    if (pauses || !is_ahead) return;
  }
  // Work that is slower than the rate would never give up its core.
  std::this_thread::yield();
}

void WorkPace::AdjustPriority(bool is_late, bool is_ahead) {
  const std::thread::id self = std::this_thread::get_id();
  if (hurrying_ == self) {
    if (!is_ahead) return;
    hurrying_ = {};
    env::SetThreadNice(env::kBackgroundNice);
  } else if (is_late && hurrying_ == std::thread::id() &&
             env::ThreadNice() == env::kBackgroundNice) {
    // Without permission for it, the thread keeps its low priority.
    hurrying_ = self;
    env::SetThreadNice(0);
  }
}

void WorkPace::Stop() {
  MutexLock lock(mutex_);
  stopped_ = true;
  stops_.NotifyAll();
}

}  // namespace flotilla::store
