#include "store/heartbeat/pd_poller.h"

#include <algorithm>

namespace flotilla::store {

bool PdPoller::RunOnce() {
  if (const env::Instant now = clock_->Now(); !is_waiting_ && now >= next_) {
    is_waiting_ = true;
    polled_at_ = now;
    next_ = now + interval_;
    Poll();
  }
  absl::AnyInvocable<void()> handle;
  {
    MutexLock lock(mailbox_->mutex);
    handle = std::exchange(mailbox_->handle, nullptr);
    if (std::exchange(mailbox_->is_urged, false)) PollWithin(env::Duration::zero());
  }
  if (handle == nullptr) return !is_waiting_ && clock_->Now() >= next_;
  is_waiting_ = false;
  handle();
  return clock_->Now() >= next_;
}

void PdPoller::PollWithin(env::Duration delay) {
  next_ = std::min(next_, std::max(clock_->Now() + delay, polled_at_ + kMinInterval));
}

void PdPoller::PollSoon() {
  MutexLock lock(mailbox_->mutex);
  mailbox_->is_urged = true;
  if (mailbox_->waker != nullptr) mailbox_->waker->Wake();
}

void PdPoller::SetWaker(env::Waker* waker) {
  MutexLock lock(mailbox_->mutex);
  mailbox_->waker = waker;
}

}  // namespace flotilla::store
