// How fast snapshots are made, checked and sent: at full speed while clients are served as fast as
// usual, slower while they are not, and never below a floor, because the region lacks a replica
// until then.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_ADMISSION_PACER_H_
#define FLOTILLA_STORE_ADMISSION_PACER_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <thread>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/units.h"
#include "common/env/clock.h"
#include "store/admission/rate_limit.h"

namespace flotilla::store {

class Pacer {
 public:
  // Are clients served as fast as usual? Null: always at full speed.
  using AreClientsWell = std::function<bool()>;

  static constexpr env::Duration kInterval = std::chrono::milliseconds(100);
  // A p99 of a few hundred requests is noisy. With larger steps the rate would jump between its
  // extremes.
  static constexpr uint64_t kStepDivisor = 16;
  // All snapshots of a store together: 100 GB in less than an hour.
  static constexpr uint64_t kMinPerSecond = 32 * kMiB;
  // Above the floor, lost time is made up only to this extent. A longer burst would occupy a core
  // here and one at the receiver, and requests would wait for its end.
  static constexpr env::Duration kMaxBurst = std::chrono::milliseconds(1);

  // Bytes a second; `max_rate` 0: no limit. A `max_rate` below `min_rate` holds.
  Pacer(uint64_t max_rate, AreClientsWell are_clients_well, uint64_t min_rate = kMinPerSecond)
      : max_rate_(max_rate),
        min_rate_(min_rate),
        are_clients_well_(std::move(are_clients_well)),
        rate_(are_clients_well_ == nullptr ? max_rate : std::min(3 * min_rate, max_rate)) {}

  // From now on. REQUIRES: a limit, as before.
  void SetMaxRate(uint64_t max_rate) {
    if (max_rate == max_rate_) return;
    max_rate_ = max_rate;
    rate_ = are_clients_well_ == nullptr ? max_rate : Limit(rate_);
  }

  void OnPassed(uint64_t bytes, env::Instant now) {
    pace_.set_bytes_per_second(RateAt(now));
    pace_.OnPassed(bytes, now);
    floor_.set_bytes_per_second(max_rate_ == 0 ? min_rate_ : std::min(min_rate_, max_rate_));
    floor_.OnPassed(bytes, now);
  }
  // When the next bytes may pass.
  env::Instant next() const { return std::min(pace_.next(), floor_.next()); }
  // Negative while more has passed than the floor requires.
  env::Duration LagBehindFloor(env::Instant now) const { return now - floor_.next(); }

  // Bytes a second from `now` on.
  uint64_t RateAt(env::Instant now) {
    if (are_clients_well_ == nullptr || now < adjust_at_) return rate_;
    adjust_at_ = now + kInterval;
    const uint64_t step = rate_ / kStepDivisor;
    rate_ = Limit(are_clients_well_() ? rate_ + step : rate_ - step);
    return rate_;
  }

 private:
  uint64_t Limit(uint64_t rate) const { return std::min(std::max(rate, min_rate_), max_rate_); }

  uint64_t max_rate_;
  const uint64_t min_rate_;
  const AreClientsWell are_clients_well_;
  uint64_t rate_;
  env::Instant adjust_at_{};
  RateLimit pace_{0, kMaxBurst};
  RateLimit floor_{0};
};

// The pauses of a thread whose work cannot be measured in bytes. It takes none while clients are
// served as usual, and otherwise up to twice as long as it has worked.
class DutyCycle {
 public:
  // ClientLatency learns what is usual only while it is not asked, so short jobs do not ask.
  static constexpr env::Duration kShortWork = std::chrono::milliseconds(500);
  // Requests that wait for the thread must not miss their deadlines because of a pause.
  static constexpr env::Duration kMaxPause = std::chrono::milliseconds(100);

  explicit DutyCycle(Pacer::AreClientsWell are_clients_well)
      : share_(kWhole, std::move(are_clients_well), kWhole / 3) {}

  void OnWorked(env::Instant from, env::Instant until);
  // When the next work may begin.
  env::Instant next() const { return next_; }

 private:
  static constexpr uint64_t kWhole = 3000;

  Pacer share_;
  env::Instant busy_since_{};
  env::Instant next_{};
};

// Throttles a thread that processes a whole region: reading and writing it takes more of the
// machine than sending it does, and it affects clients as much.
//
// Call it after small pieces of work. How long a thread works without a pause matters as much as
// how much it does: a thread that clients wait for may have to wait for all of it, whatever the
// priorities say, since schedulers let a thread finish its slice of some milliseconds.
//
// Thread-safe: several threads share one rate.
class WorkPace {
 public:
  // The export rate while clients are served as usual. It does not follow the send rate, because a
  // slow network is no reason to read slowly.
  static constexpr uint64_t kMaxExportedPerSecond = 150 * kMiB;
  // To check a file takes a 16th of what it takes to write it.
  static constexpr uint64_t kCheckFactor = 16;

  // `clock` must outlive it.
  WorkPace(Pacer pacer, const env::Clock* clock) : clock_(clock), pacer_(std::move(pacer)) {}

  // Accounts for `bytes` of finished work, and blocks until more work is allowed.
  void OnDone(uint64_t bytes);
  void SetMaxRate(uint64_t max_rate) {
    MutexLock lock(mutex_);
    pacer_.SetMaxRate(max_rate);
  }
  // Releases all waiting threads, and disables later waits.
  void Stop();

 private:
  // On a machine whose processors are all taken, a thread of low priority gets next to nothing. One
  // that falls behind the least rate has the usual priority until it has caught up. Other threads
  // keep theirs: a snapshot that a crash left is installed by the one that starts all others, and
  // they inherit its priority.
  void AdjustPriority(bool is_late, bool is_ahead) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  Mutex mutex_;
  CondVar stops_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  Pacer pacer_ ABSL_GUARDED_BY(mutex_);
  std::thread::id hurrying_ ABSL_GUARDED_BY(mutex_);  // The thread that has normal priority.
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_ADMISSION_PACER_H_
