#include "client/sdk/txn/keeper.h"

#include <algorithm>
#include <utility>

#include "client/sdk/txn/failure.h"
#include "client/sdk/txn/txn_op.h"

namespace flotilla::client::txn {
namespace {

constexpr env::Duration kKeeperTick = std::chrono::milliseconds(100);
constexpr int kHeartbeatsPerTtl = 3;
constexpr std::chrono::milliseconds kTimestampInterval{1000};
constexpr int64_t kJumpMs = 200;
// Each change of a barrier is a replicated write in PD.
constexpr env::Duration kBarrierPause = std::chrono::seconds(1);
constexpr env::Duration kBarrierRenewal = std::chrono::seconds(10);

}  // namespace

Keeper::Hold Keeper::Add(const TxnIdentity& txn, env::Duration age) {
  Hold hold;
  bool was_ticking = false;
  {
    MutexLock lock(mutex_);
    hold = held_.insert(held_.end(), {txn, txn.began + kProtectAfter - age});
    was_ticking = std::exchange(is_ticking_, true);
  }
  services_->metrics().open.Increment();
  if (!was_ticking) ScheduleTick();
  return hold;
}

void Keeper::SetPrimary(Hold hold, const std::string& primary) {
  const env::Instant now = services_->Now();
  MutexLock lock(mutex_);
  hold->txn.primary = primary;
  hold->heartbeat_at =
      primary.empty() ? env::Instant::max() : now + hold->txn.options.lock_ttl / kHeartbeatsPerTtl;
}

void Keeper::Remove(Hold hold) {
  services_->metrics().open.Decrement();
  MutexLock lock(mutex_);
  held_.erase(hold);
}

void Keeper::Protect(Timestamp timestamp, StatusCallback callback) {
  bool is_covered = false;
  {
    MutexLock lock(mutex_);
    is_covered = barrier_ != 0 && barrier_ <= timestamp;
    if (!is_covered) waiters_.push_back({timestamp, std::exchange(callback, nullptr)});
  }
  if (is_covered) return std::move(callback)(absl::OkStatus());
  UpdateBarrier();
}

void Keeper::Stop() {
  {
    MutexLock lock(mutex_);
    is_stopped_ = true;
  }
  UpdateBarrier();
}

void Keeper::ScheduleTick() {
  services_->core().executor().PostAfter(kKeeperTick, [weak = weak_from_this()] {
    if (const std::shared_ptr<Keeper> self = weak.lock()) self->Tick();
  });
}

void Keeper::Tick() {
  if (services_->core().closing()) return;
  const env::Instant now = services_->Now();
  std::vector<TxnIdentity> due;
  bool goes_on = false;
  bool needs_time = false;
  {
    MutexLock lock(mutex_);
    const int64_t offset_ms = services_->pd_offset_ms();
    const bool has_jumped = offset_ms - std::exchange(pd_offset_ms_, offset_ms) > kJumpMs;
    for (Held& held : held_) {
      if (held.txn.primary.empty()) continue;
      needs_time |= now >= std::max(next_timestamp_, held.txn.began + kTimestampInterval);
      if (held.heartbeat_at > now && !has_jumped) continue;
      held.heartbeat_at = now + held.txn.options.lock_ttl / kHeartbeatsPerTtl;
      due.push_back(held.txn);
    }
    if (needs_time) next_timestamp_ = now + kTimestampInterval;
    goes_on = is_ticking_ = !held_.empty() || has_barrier_;
  }
  for (const TxnIdentity& txn : due) SendHeartbeat(txn);
  if (needs_time) AskForTime();
  UpdateBarrier();
  if (goes_on) ScheduleTick();
}

// Others judge locks by timestamps. If these have jumped, the next tick renews all locks.
void Keeper::AskForTime() {
  if (!services_->BeginBackground()) return;
  services_->GetTimestamp(services_->core().BudgetFor(kTimestampInterval),
                          [services = services_](const auto&) { services->EndBackground(); });
}

// Its result does not matter: the commit finds out whether the locks were lost.
void Keeper::SendHeartbeat(const TxnIdentity& txn) {
  if (!services_->BeginBackground()) return;
  services_->metrics().heartbeats.Increment();
  kvrpcpb::TxnHeartBeatRequest request;
  request.set_primary_lock(txn.primary);
  request.set_start_version(txn.start_ts);
  request.set_advise_lock_ttl(services_->LockTtlMs(txn, services_->Now()));
  KeyCall<&methods::kKvTxnHeartBeat>::Run(
      services_, services_->core().BudgetFor(txn.options.lock_ttl), txn.primary, std::move(request),
      [services = services_](const auto&) { services->EndBackground(); });
}

Timestamp Keeper::WantedBarrier(env::Instant now) const {
  Timestamp oldest = kMaxTimestamp;
  bool is_needed = false;
  for (const Held& held : held_) {
    if (held.txn.start_ts < safe_point_) continue;
    oldest = std::min(oldest, held.txn.start_ts);
    is_needed |= held.protect_at <= now;
  }
  return is_needed && !is_stopped_ ? oldest : 0;
}

void Keeper::UpdateBarrier() {
  const env::Instant now = services_->Now();
  Timestamp wanted = 0;
  std::vector<Waiter> waiters;
  bool calls = false;
  {
    MutexLock lock(mutex_);
    if (is_calling_pd_) return;
    wanted = WantedBarrier(now);
    const bool differs = wanted == 0 ? has_barrier_ : wanted != barrier_;
    const bool is_urgent = !waiters_.empty() || is_stopped_ || !has_barrier_;
    calls = differs ? is_urgent || now >= called_at_ + kBarrierPause
                    : wanted != 0 && now >= called_at_ + kBarrierRenewal;
    if (!calls && waiters_.empty()) return;
    waiters.swap(waiters_);
    is_calling_pd_ = true;
    if (calls) {
      called_at_ = now;
      has_barrier_ = wanted != 0;
      // While the call is in flight PD has either the old or the new one.
      if (barrier_ != 0) barrier_ = wanted == 0 ? 0 : std::max(barrier_, wanted);
    }
  }
  if (!calls) return OnBarrier(wanted, std::move(waiters));
  if (!services_->BeginBackground()) return OnBarrier(0, std::move(waiters));
  if (wanted != 0) return SetBarrier(wanted, std::move(waiters));
  pdpb::DeleteGCBarrierRequest request;
  request.set_barrier_id(barrier_id_);
  // If this fails, the barrier expires.
  services_->pd().CallMethod<pdpb::DeleteGCBarrierRequest, pdpb::DeleteGCBarrierResponse>(
      "pdpb.PD/DeleteGCBarrier", std::move(request),
      [this, waiters = std::move(waiters)](const auto&) mutable {
        OnBarrier(0, std::move(waiters));
        services_->EndBackground();
      });
}

void Keeper::SetBarrier(Timestamp timestamp, std::vector<Waiter> waiters) {
  pdpb::SetGCBarrierRequest request;
  request.set_barrier_id(barrier_id_);
  request.set_barrier_ts(timestamp);
  request.set_ttl_seconds(kBarrierTtl.count());
  auto on_set = [this, timestamp, waiters = std::move(waiters)](
                    const absl::StatusOr<pdpb::SetGCBarrierResponse>& response) mutable {
    if (response.ok()) {
      OnBarrier(timestamp, std::move(waiters));
      return services_->EndBackground();
    }
    services_->metrics().barrier_failures.Increment();
    // PD refuses a barrier below its safe point. The client learns that point, so that one
    // transaction that is too old does not leave all others without a barrier.
    pdpb::GetGCStateRequest question;
    question.set_exclude_gc_barriers(true);
    // Another user's barrier may keep this keyspace's safe point below the cluster's.
    if (services_->codec().is_v2()) {
      question.mutable_keyspace_scope()->set_keyspace_id(services_->codec().keyspace().value());
    }
    services_->pd().CallMethod<pdpb::GetGCStateRequest, pdpb::GetGCStateResponse>(
        "pdpb.PD/GetGCState", std::move(question),
        [this, timestamp, waiters = std::move(waiters)](
            const absl::StatusOr<pdpb::GetGCStateResponse>& state) mutable {
          if (state.ok() && state->gc_state().txn_safe_point() > timestamp) {
            MutexLock lock(mutex_);
            safe_point_ = state->gc_state().txn_safe_point();
            for (Waiter& waiter : waiters) waiters_.push_back(std::move(waiter));
            waiters.clear();
          }
          OnBarrier(0, std::move(waiters));
          services_->EndBackground();
        });
  };
  services_->pd().CallMethod<pdpb::SetGCBarrierRequest, pdpb::SetGCBarrierResponse>(
      "pdpb.PD/SetGCBarrier", std::move(request), std::move(on_set));
}

void Keeper::OnBarrier(Timestamp confirmed, std::vector<Waiter> waiters) {
  Timestamp safe_point = 0;
  bool has_more = false;
  {
    MutexLock lock(mutex_);
    is_calling_pd_ = false;
    barrier_ = confirmed;
    safe_point = safe_point_;
    has_more = !waiters_.empty() || (is_stopped_ && has_barrier_);
  }
  for (Waiter& waiter : waiters) {
    std::move(waiter.callback)(
        waiter.timestamp >= safe_point
            ? absl::OkStatus()
            : ToStatus({.kind = TxnError::Kind::kSnapshotTooOld, .start_ts = waiter.timestamp}));
  }
  if (has_more) UpdateBarrier();
}

}  // namespace flotilla::client::txn
