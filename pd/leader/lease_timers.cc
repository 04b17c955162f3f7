#include "pd/leader/lease_timers.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"

namespace flotilla::pd {

LeaseTimers::Timer& LeaseTimers::TimerOf(const meta::v1::EtcdLease& lease) {
  return timers_.try_emplace(lease.serial(), Timer{.started = clock_->Now()}).first->second;
}

int64_t LeaseTimers::RemainingMillis(const meta::v1::EtcdLease& lease, const Timer& timer) const {
  return lease.ttl_seconds() * 1000 - env::Millis(clock_->Now() - timer.started);
}

void LeaseTimers::Renew(const meta::v1::EtcdLease& lease) {
  MutexLock lock(mutex_);
  Timer& timer = TimerOf(lease);
  if (!timer.has_expired) timer.started = clock_->Now();
}

std::optional<int64_t> LeaseTimers::RemainingSeconds(const meta::v1::EtcdLease& lease) {
  MutexLock lock(mutex_);
  const Timer& timer = TimerOf(lease);
  if (timer.has_expired) return std::nullopt;
  return std::max<int64_t>(0, RemainingMillis(lease, timer)) / 1000;
}

meta::v1::EtcdCommand::Expire LeaseTimers::FindExpired(const MetaReader& reader) {
  meta::v1::EtcdCommand::Expire expired;
  MutexLock lock(mutex_);
  if (clock_->Now() < next_tick_) return expired;
  next_tick_ = clock_->Now() + kInterval;
  absl::btree_map<int64_t, Timer> kept;
  // Read under the lock, so that the list has every lease whose timer a call has started.
  for (const meta::v1::EtcdLease& lease : MustRead(reader.EtcdLeases())) {
    Timer timer = TimerOf(lease);
    timer.has_expired = RemainingMillis(lease, timer) <= 0;
    if (timer.has_expired) *expired.add_leases() = lease;
    kept.emplace(lease.serial(), timer);
  }
  timers_ = std::move(kept);
  return expired;
}

void LeaseTimers::Tick(MetaStore& store, Term term) {
  meta::v1::Command command;
  *command.mutable_etcd()->mutable_expire() = FindExpired(store.reader());
  if (command.etcd().expire().leases().empty()) return;
  store.Propose(term, std::move(command), [](const absl::StatusOr<meta::v1::Result>& result) {
    if (result.ok()) return;
    LOG_DEBUG("PD leader: could not revoke expired leases, retrying: {}",
              result.status().ToString());
  });
}

}  // namespace flotilla::pd
