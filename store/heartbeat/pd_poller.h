// A stage that calls PD at intervals, with one call in flight at a time. Each poller has its own
// thread, so that one which reads the disk delays no other.
#ifndef FLOTILLA_STORE_HEARTBEAT_PD_POLLER_H_
#define FLOTILLA_STORE_HEARTBEAT_PD_POLLER_H_

#include <chrono>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/stage.h"

namespace flotilla::store {

class PdPoller : public env::Stage {
 public:
  // No call begins sooner after the previous one.
  static constexpr env::Duration kMinInterval = std::chrono::milliseconds(50);

  ~PdPoller() override { SetWaker(nullptr); }
  void AddTo(env::Scheduler& scheduler) { SetWaker(scheduler.Add(this)); }

  std::string_view name() const final { return name_; }
  bool RunOnce() final;
  std::optional<env::Instant> next_deadline() const final {
    return is_waiting_ ? std::nullopt : std::optional(next_);
  }

 protected:
  PdPoller(std::string_view name, const env::Clock* clock, env::Duration interval,
           env::Duration first_delay = {})
      : name_(name), clock_(clock), interval_(interval), next_(clock->Now() + first_delay) {}

  // Makes exactly one call, with a callback from OnAnswer.
  virtual void Poll() = 0;
  // Returns a callback for any thread, which passes its argument to `handler` on the stage's
  // thread. It may outlive the stage.
  template <typename Handler>
  auto OnAnswer(Handler handler) {
    return [mailbox = mailbox_, handler](auto answer) {
      MutexLock lock(mailbox->mutex);
      mailbox->handle = [handler, answer = std::move(answer)] { handler(answer); };
      if (mailbox->waker != nullptr) mailbox->waker->Wake();
    };
  }
  // Shortens the current interval.
  void PollWithin(env::Duration delay);
  // The same from any thread, without a delay. The call begins after this one returns.
  void PollSoon();
  env::Instant polled_at() const { return polled_at_; }

 private:
  struct Mailbox {
    Mutex mutex;
    env::Waker* waker ABSL_GUARDED_BY(mutex) = nullptr;
    absl::AnyInvocable<void()> handle ABSL_GUARDED_BY(mutex);
    bool is_urged ABSL_GUARDED_BY(mutex) = false;
  };

  void SetWaker(env::Waker* waker);

  const std::string_view name_;
  const env::Clock* const clock_;
  const env::Duration interval_;
  const std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>();
  env::Instant next_;
  env::Instant polled_at_{};
  bool is_waiting_ = false;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_PD_POLLER_H_
