// Hands out one permit for each write of a client, on its arrival. Writes beyond what the store can
// take at once wait for their turn, in the order in which they came. What the store proposes itself
// (splits, changes of members, reads behind proposals) needs none. A request that has to wait for
// something else, such as a lock, destroys its permit and asks again.
//
// ServerIsBusy is the last resort, because clients of the public protocol wait for 2 to 10 seconds
// after it, or give up. A write is refused
//   - when more than WriteLimits::max_waiting_bytes would wait,
//   - when its turn would take more than half of the time that its client waits, or 10 s,
//   - at once, instead of waiting, when its client has less than kMinPatience: such a client is
//     served better by an early refusal.
//
// Writes under way that do not move for a second, in a region without a quorum for example, are
// passed. This is a stage for that: other writes may neither come nor end meanwhile.
//
// Thread-safe, but for what the stage's thread calls.
#ifndef FLOTILLA_STORE_REQUEST_WRITE_ADMISSION_H_
#define FLOTILLA_STORE_REQUEST_WRITE_ADMISSION_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/stage.h"
#include "common/rpc/done.h"
#include "store/request/write_limiter.h"

namespace flotilla::store {

class WriteAdmission final : public env::Stage {
 public:
  // client-rust waits for 2 s.
  static constexpr env::Duration kMinPatience = std::chrono::milliseconds(1500);

  // Both must outlive it, and so must it all permits.
  WriteAdmission(WriteLimiter* limiter, const env::Clock* clock)
      : limiter_(limiter), clock_(clock) {}

  // Set once, after Scheduler::Add.
  void SetWaker(env::Waker* waker) { waker_ = waker; }

  // For a write of so many bytes whose client waits no longer than `allowed`; else ServerIsBusy.
  absl::StatusOr<std::unique_ptr<rpc::Permit>> Acquire(uint64_t bytes, env::Duration allowed);
  // Due at once, whatever the load: for writes that others wait for, such as commits and rollbacks.
  std::unique_ptr<rpc::Permit> AcquireUrgent(uint64_t bytes);

  uint64_t waiting_bytes() const { return waiting_bytes_.load(); }

  std::string_view name() const override { return "write-queue"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_look_; }

 private:
  class WritePermit;
  struct Waiting {
    WritePermit* permit;
    absl::AnyInvocable<void() &&> proceed;
  };

  void Queue(Waiting write);
  void SendWaiting();
  std::optional<Waiting> TakeNext();
  bool MayWait(uint64_t bytes, env::Duration allowed) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // How long a write would wait, by how fast the queue has moved since it formed.
  env::Duration ExpectedWait(uint64_t bytes) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  WriteLimiter* const limiter_;
  const env::Clock* const clock_;
  env::Waker* waker_ = nullptr;
  std::optional<env::Instant> next_look_;  // The stage's own.
  std::atomic<uint64_t> waiting_bytes_{0};
  mutable Mutex mutex_;
  std::deque<Waiting> queue_ ABSL_GUARDED_BY(mutex_);
  // A thread takes writes out of the queue.
  bool is_sending_ ABSL_GUARDED_BY(mutex_) = false;
  // The stage will look at the queue without being woken.
  bool is_watched_ ABSL_GUARDED_BY(mutex_) = false;
  env::Instant formed_at_ ABSL_GUARDED_BY(mutex_){};
  uint64_t sent_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  // When the first one in the queue became the first.
  env::Instant moved_at_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_REQUEST_WRITE_ADMISSION_H_
