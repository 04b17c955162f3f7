// When the leases of etcd's API expire. Grants and revocations are replicated; keep-alives are not.
// The timers exist only on the leader, so a new leader starts them all again at the full TTL.
//
// The stored leases are the list of what must expire: a lease without a timer gets one when the
// leader first sees it.
//
// Thread-safe.
#ifndef FLOTILLA_PD_LEADER_LEASE_TIMERS_H_
#define FLOTILLA_PD_LEADER_LEASE_TIMERS_H_

#include <chrono>
#include <cstdint>
#include <optional>

#include "absl/container/btree_map.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "flotilla/pd_meta.pb.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

class LeaseTimers {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(500);

  // `clock` must outlive it.
  explicit LeaseTimers(const env::Clock* clock) : clock_(clock) {}

  // Restarts the timer, unless the lease has expired and its revocation is under way.
  void Renew(const meta::v1::EtcdLease& lease);
  // Rounded down. nullopt: the lease has expired.
  std::optional<int64_t> RemainingSeconds(const meta::v1::EtcdLease& lease);

  // While this member leads `term`: proposes to revoke the leases that have expired.
  void Tick(MetaStore& store, Term term);

 private:
  struct Timer {
    env::Instant started;
    bool has_expired = false;
  };

  Timer& TimerOf(const meta::v1::EtcdLease& lease) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  int64_t RemainingMillis(const meta::v1::EtcdLease& lease, const Timer& timer) const;
  meta::v1::EtcdCommand::Expire FindExpired(const MetaReader& reader);

  const env::Clock* const clock_;
  Mutex mutex_;
  env::Instant next_tick_ ABSL_GUARDED_BY(mutex_);
  // By the leases' serial numbers.
  absl::btree_map<int64_t, Timer> timers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_LEADER_LEASE_TIMERS_H_
