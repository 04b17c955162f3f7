// How many requests each keyspace may have in service while several use the store. The queue is
// then in front of the store, where the requests of others pass it.
//
// The window grows until requests take longer than they do in an idle store by a set delay, so a
// keyspace gets what the others leave. Once a second it closes to its minimum for a moment, to
// measure that idle latency anew: it depends on the disk, the network and the kind of requests.
// A keyspace that has lately got less than another has a larger window, so floods get equal parts.
//
// Thread: one calls Weigh and Adjust; the rest is thread-safe.
#ifndef FLOTILLA_STORE_TENANT_SHARED_WINDOW_H_
#define FLOTILLA_STORE_TENANT_SHARED_WINDOW_H_

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "common/base/tunable.h"
#include "common/env/clock.h"
#include "store/tenant/accounts.h"

namespace flotilla::store {

class SharedWindow {
 public:
  static constexpr int64_t kMinPlaces = 8;
  // Between two calls of Adjust.
  static constexpr env::Duration kRound = std::chrono::milliseconds(10);

  explicit SharedWindow(const Tunable<env::Duration>& delay) : delay_(delay) {}

  // 0: keyspaces get no fair shares.
  env::Duration delay() const { return *delay_; }
  int64_t places() const { return places_.load(std::memory_order_relaxed); }
  int64_t PlacesOf(const Tenant& tenant) const;
  bool HasRoom(const Tenant& tenant) const { return tenant.InService() < PlacesOf(tenant); }
  // For the requests of keyspaces that use at least half of kMinPlaces.
  void OnServed(env::Instant entered, env::Instant now);
  // Compares what the keyspaces have got. Call it before Adjust.
  void Weigh(env::Instant now, Accounts& accounts);
  // `has_waiters`: requests have waited since the last call. Returns false when it has nothing to
  // adjust for, and need not be called until there are such requests again.
  bool Adjust(env::Instant now, bool has_waiters);

 private:
  void BeginProbe(env::Instant now);
  void MaybeEndProbe(env::Instant now);
  // Of the requests since the last call; nothing if there was none.
  std::optional<env::Duration> TakeMean();
  void Resize(double places);

  const Tunable<env::Duration> delay_;
  std::atomic<int64_t> places_{8 * kMinPlaces};
  std::atomic<bool> is_probing_{false};
  // Requests that have entered before it are not counted.
  std::atomic<env::Instant> counts_from_{};
  std::atomic<int64_t> served_{0};
  std::atomic<int64_t> served_nanos_{0};

  // It is `places_` before rounding.
  double wanted_ = 8 * kMinPlaces;
  env::Instant next_probe_{};
  // The results of the last probes; the least counts, because a probe may meet a slow sync.
  std::array<env::Duration, 3> idle_{env::Duration::max(), env::Duration::max(),
                                     env::Duration::max()};
  size_t probes_ = 0;
  env::Duration mean_{};
  env::Instant served_at_{};
  env::Instant next_shrink_{};
  env::Instant weighed_at_{};
  // A keyspace that uses the store gets less than another, so latency counts more than throughput.
  bool is_uneven_ = true;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_TENANT_SHARED_WINDOW_H_
