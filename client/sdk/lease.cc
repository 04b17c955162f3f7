#include "client/sdk/lease.h"

#include <algorithm>
#include <utility>

#include "common/errors/errors.h"

namespace flotilla::client {
namespace {

constexpr int kRenewalsPerLease = 5;
constexpr env::Duration kRenewalPause = std::chrono::milliseconds(20);
// The timer of a released lease goes away within this time.
constexpr env::Duration kLongestLeaseTimer = std::chrono::seconds(2);

// The last tenth allows for differences between the stores' clocks.
env::Duration UsablePart(const Lease::Terms& terms) { return env::Duration(terms.length) * 9 / 10; }

}  // namespace

Lease::Lease(Core* core, Terms terms, std::string value, uint64_t token, env::Instant sent_at)
    : core_(core),
      terms_(std::move(terms)),
      value_(std::move(value)),
      token_(token),
      valid_until_(sent_at + UsablePart(terms_)),
      renewed_at_(sent_at) {}

env::Duration Lease::Left() {
  MutexLock lock(mutex_);
  return std::max(valid_until_ - core_->clock().Now(), env::Duration::zero());
}

// Renewals begin at a fixed pace, and each may take as long as the lease lasts. So neither a lost
// request nor a long queue costs the lease.
void Lease::Keep() {
  const env::Duration left = Left();
  if (left == env::Duration::zero()) return MaybeReportLoss();
  const env::Duration interval = env::Duration(terms_.length) / kRenewalsPerLease;
  env::Duration wait;
  {
    MutexLock lock(mutex_);
    wait = renewed_at_ + interval - core_->clock().Now();
  }
  if (wait <= env::Duration::zero()) {
    Renew();
    wait = interval;
  }
  RunAfter(std::min({wait, left, kLongestLeaseTimer}), &Lease::Keep);
}

// The timer does not keep a released lease alive, and runs before the client ends.
void Lease::RunAfter(env::Duration wait, void (Lease::*step)()) {
  if (core_->closing()) return;
  core_->executor().PostAfter(wait, [weak = weak_from_this(), step] {
    if (const std::shared_ptr<Lease> self = weak.lock()) (*self.*step)();
  });
}

void Lease::Renew() {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(Left());
  if (left.count() == 0) return;
  const env::Instant sent_at = core_->clock().Now();
  {
    MutexLock lock(mutex_);
    renewed_at_ = sent_at;
  }
  core_->client->CompareAndSwapAsync(
      terms_.key, value_, value_, {.ttl = terms_.length, .timeout = left},
      [self = shared_from_this(), sent_at](const absl::StatusOr<CasResult>& result) {
        self->OnRenewed(sent_at, result);
      });
}

void Lease::OnRenewed(env::Instant sent_at, const absl::StatusOr<CasResult>& result) {
  // A new keyspace of the same name may have another holder at once.
  const bool is_lost =
      result.ok() ? !result->swapped : errors::Is(result.status(), errors::kKeyspaceDeleted);
  bool tries_again = false;
  {
    MutexLock lock(mutex_);
    const env::Instant now = core_->clock().Now();
    if (is_lost) {
      valid_until_ = std::min(valid_until_, now);
    } else if (!result.ok()) {
      tries_again = sent_at == renewed_at_;
    } else if (now < valid_until_) {
      valid_until_ = std::max(valid_until_, sent_at + UsablePart(terms_));
    }
  }
  if (tries_again) RunAfter(kRenewalPause, &Lease::Renew);
  MaybeReportLoss();
}

void Lease::OnEnd(EndCallback callback) {
  {
    MutexLock lock(mutex_);
    std::swap(on_end_, callback);
  }
  if (callback != nullptr) std::move(callback)(/*is_lost=*/false);
  MaybeReportLoss();
}

void Lease::MaybeReportLoss() {
  EndCallback on_end;
  {
    MutexLock lock(mutex_);
    if (core_->clock().Now() >= valid_until_) on_end = std::exchange(on_end_, nullptr);
  }
  if (on_end != nullptr) std::move(on_end)(/*is_lost=*/true);
}

void Lease::Release(RawClient::StatusCallback done) {
  bool was_held = false;
  EndCallback on_end;
  {
    MutexLock lock(mutex_);
    const env::Instant now = core_->clock().Now();
    was_held = now < valid_until_;
    valid_until_ = std::min(valid_until_, now);
    on_end = std::exchange(on_end_, nullptr);
  }
  if (on_end != nullptr) std::move(on_end)(/*is_lost=*/false);
  // After the length of the lease the key is gone anyway.
  const CallOptions options{
      std::min<std::chrono::milliseconds>(terms_.length, core_->options().timeout)};
  core_->client->CompareAndDeleteAsync(
      terms_.key, value_, options,
      [was_held, done = std::move(done)](const absl::StatusOr<CasResult>& result) mutable {
        if (was_held && (!result.ok() || result->swapped)) return std::move(done)(result.status());
        std::move(done)(absl::FailedPreconditionError("the lease had ended before its release"));
      });
}

}  // namespace flotilla::client
