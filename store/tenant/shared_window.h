// How many requests each keyspace may have in service while several use the store. With equal
// windows, keyspaces that flood it get equal parts, and the queue is in front of the store, where
// the requests of others pass it.
//
// The window grows until requests take longer than they do in an idle store by a set delay, so a
// keyspace gets what the others leave. Once a second it closes to its minimum for a moment, to
// measure that idle latency anew: it depends on the disk, the network and the kind of requests.
//
// Thread: one calls Adjust; the rest is thread-safe.
#ifndef FLOTILLA_STORE_TENANT_SHARED_WINDOW_H_
#define FLOTILLA_STORE_TENANT_SHARED_WINDOW_H_

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "common/env/clock.h"

namespace flotilla::store {

class SharedWindow {
 public:
  static constexpr int64_t kMinPlaces = 8;
  // Between two calls of Adjust.
  static constexpr env::Duration kRound = std::chrono::milliseconds(10);

  explicit SharedWindow(env::Duration delay) : delay_(delay) {}

  int64_t places() const { return places_.load(std::memory_order_relaxed); }
  // For the requests of keyspaces that use at least half of kMinPlaces.
  void OnServed(env::Instant entered, env::Instant now);
  // `has_waiters`: requests have waited since the last call. Returns false when it has nothing to
  // adjust for, and need not be called until there are such requests again.
  bool Adjust(env::Instant now, bool has_waiters);

 private:
  void BeginProbe(env::Instant now);
  void MaybeEndProbe(env::Instant now);
  // Of the requests since the last call; nothing if there was none.
  std::optional<env::Duration> TakeMean();
  void Resize(double places);

  const env::Duration delay_;
  std::atomic<int64_t> places_{8 * kMinPlaces};
  // Requests that have entered before it are not counted.
  std::atomic<env::Instant> counts_from_{};
  std::atomic<int64_t> served_{0};
  std::atomic<int64_t> served_nanos_{0};

  // The size outside of probes.
  double wanted_ = 8 * kMinPlaces;
  std::optional<env::Instant> probes_since_;
  env::Instant next_probe_{};
  // The results of the last probes; the least counts, because a probe may meet a slow sync.
  std::array<env::Duration, 3> idle_{env::Duration::max(), env::Duration::max(),
                                     env::Duration::max()};
  size_t probes_ = 0;
  env::Duration mean_{};
  env::Instant served_at_{};
  env::Instant next_shrink_{};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TENANT_SHARED_WINDOW_H_
