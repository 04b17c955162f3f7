// Limits the bytes of writes in progress on a store: enough to keep it busy and no more, because
// further ones would only wait.
//
// When even the shortest write of an interval took longer than the delay that is wanted, then all
// of them were queued: the limit shrinks by a quarter. When none was queued, and writes had
// to wait, it grows by an eighth. So under any load the writes that are admitted take about the
// wanted delay, whatever a write costs and wherever it waits.
// The limit never falls below what one sync of the log should cover: a slow disk is
// slow with few writes, too.
//
// Inside the limit no write can pass another. So in a shared store the limit also shrinks while
// writes wait mostly for threads, because more of them would then add much latency and little
// throughput. The time of syncs and of the network never has that effect.
//
// A write with less time left than the fastest recent write took is refused as well: it would miss
// its deadline, and delay the others.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_ADMISSION_WRITE_LIMITER_H_
#define FLOTILLA_STORE_ADMISSION_WRITE_LIMITER_H_

#include <atomic>
#include <chrono>
#include <cstdint>

#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/base/tunable.h"
#include "common/base/units.h"
#include "common/config/live_store_options.h"
#include "common/env/clock.h"
#include "common/metrics/registry.h"

namespace flotilla::store {

struct WriteLimits {
  // What a write should take at most while there are too many.
  Tunable<env::Duration> delay = config::LiveStoreOptions().write_delay;
  // Between these the limit moves.
  uint64_t min_bytes = 1 * kMiB;
  uint64_t max_bytes = 64 * kMiB;
  // Writes beyond the limit that may wait for their turn (write_queue.h).
  uint64_t max_waiting_bytes = 100 * kMiB;
  // In a shared store, the waiting writes of one flow leave room for the requests of others.
  uint64_t max_waiting_bytes_of_flow = 75 * kMiB;
  size_t max_waiting_of_flow = 37'500;
};

class WriteLimiter {
 public:
  // The approximate memory that a write takes besides its command.
  static constexpr uint64_t kOverheadBytes = 512;
  static constexpr env::Duration kInterval = std::chrono::milliseconds(100);

  // `clock` and `metrics` must outlive the limiter.
  WriteLimiter(const WriteLimits& limits, const env::Clock* clock, metrics::Registry* metrics);

  // True: the write is under way until Leave. A write of any size may go alone, and a large one as
  // soon as there is room for a small one.
  bool TryEnter(uint64_t bytes);
  // For when what is under way does not move, in a group without a quorum for example: lets the
  // write in and makes room for others beside it. False at the upper limit.
  bool EnterBesideStuck(uint64_t bytes);
  void EnterAnyway(uint64_t bytes) { in_flight_.fetch_add(bytes); }
  // ServerIsBusy if a write would take longer than `allowed`.
  absl::Status CheckInTime(env::Duration allowed);
  // ServerIsBusy, counted.
  absl::Status Refuse();
  // `entered`: when, of a write that was applied; what was refused is no latency sample.
  void Leave(uint64_t bytes) { in_flight_.fetch_sub(bytes); }
  void LeaveApplied(uint64_t bytes, env::Instant entered, env::Instant now);
  // A write has waited for threads by so much longer, or shorter, than a shared store allows.
  void OnSharedWrite(env::Duration excess) {
    excess_nanos_.fetch_add(excess.count(), std::memory_order_relaxed);
  }
  bool HasRoomFor(uint64_t bytes) const { return Fits(in_flight_.load(), bytes); }

  const WriteLimits& limits() const { return limits_; }
  uint64_t in_flight() const { return in_flight_.load(std::memory_order_relaxed); }
  uint64_t limit() const { return limit_.load(std::memory_order_relaxed); }

 private:
  bool Fits(uint64_t before, uint64_t bytes) const {
    const uint64_t limit = this->limit();
    return before == 0 || before + bytes <= limit ||
           (before < limit && before + bytes <= limits_.max_bytes);
  }
  void Adjust();

  const WriteLimits limits_;
  const env::Clock* const clock_;
  const absl::Status busy_;
  metrics::Counter& refused_;
  metrics::Counter& late_;
  metrics::Gauge& in_flight_gauge_;
  metrics::Gauge& limit_gauge_;

  std::atomic<uint64_t> in_flight_{0};
  std::atomic<uint64_t> limit_;
  // These describe the current interval.
  std::atomic<env::Duration> shortest_{env::Duration::max()};
  std::atomic<int64_t> excess_nanos_{0};
  std::atomic<bool> was_full_{false};
  std::atomic<env::Instant> interval_end_;
  // What the fastest write of the last interval took, and for how long that value is valid.
  std::atomic<env::Duration> fastest_{env::Duration::zero()};
  std::atomic<env::Instant> fastest_until_{env::Instant{}};
  Mutex adjusting_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_ADMISSION_WRITE_LIMITER_H_
