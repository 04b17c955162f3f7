#include "client/sdk/lease.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "client/sdk/txn/await.h"
#include "common/base/bytes.h"
#include "common/errors/errors.h"

namespace flotilla::client {
namespace {

using txn::Await;

constexpr std::chrono::seconds kLongestLease = std::chrono::hours(24);
constexpr BackoffCurve kContention = {std::chrono::milliseconds(10),
                                      std::chrono::milliseconds(500)};
constexpr env::Duration kRenewalPause = std::chrono::milliseconds(20);

// The last tenth allows for differences between the stores' clocks.
env::Duration UsablePart(const Lease::Terms& terms) { return env::Duration(terms.length) * 9 / 10; }

// A request that gets no answer must leave time for others within the lease.
WriteOptions WritesOf(const Lease::Terms& terms) {
  return {.ttl = terms.length, .timeout = std::chrono::milliseconds(terms.length) / 5};
}

absl::Status HeldByAnother() { return absl::AbortedError("the lock is held by another client"); }

bool MayPass(const absl::Status& status) {
  return absl::IsAborted(status) || absl::IsUnavailable(status) ||
         absl::IsDeadlineExceeded(status) || absl::IsResourceExhausted(status) ||
         IsUndetermined(status);
}

void SleepOn(Core* core, env::Duration time, RawClient::StatusCallback done) {
  core->executor().PostAfter(
      time, [done = std::move(done)]() mutable { std::move(done)(absl::OkStatus()); });
}

Task<absl::Status> Swap(Core* core, const Lease::Terms& terms, RawClient::Value from,
                        std::string to) {
  const WriteOptions options{.ttl = terms.length};
  const auto result = co_await Await<absl::StatusOr<CasResult>>(
      &RawClient::CompareAndSwapAsync, core->client, terms.key, from, to, options);
  if (!result.ok()) co_return result.status();
  co_return result->swapped ? absl::OkStatus() : HeldByAnother();
}

// All values that this contender writes begin with `contender`.
Task<absl::StatusOr<std::shared_ptr<Lease>>> TryOnce(Core* core, const Lease::Terms& terms,
                                                     std::string contender, int attempt) {
  const CallOptions usual;
  CO_ASSIGN_OR_RETURN(const RawClient::Value present,
                      co_await Await<absl::StatusOr<RawClient::Value>>(
                          &RawClient::GetAsync, core->client, terms.key, usual));
  // An earlier attempt may have taken effect without an answer.
  if (present.has_value() && !present->starts_with(contender)) co_return HeldByAnother();
  const std::string claim = fmt::format("{}{}", contender, attempt);
  CO_RETURN_IF_ERROR(co_await Swap(core, terms, present, claim));
  const env::Instant deadline = core->BudgetFor({}).deadline();
  CO_ASSIGN_OR_RETURN(const uint64_t token,
                      co_await Await<absl::StatusOr<uint64_t>>(&pdclient::PdClient::GetTimestampsBy,
                                                               &core->locator().pd(), deadline, 1));
  const std::string value = fmt::format("{} token {}", claim, token);
  const env::Instant sent_at = core->clock().Now();
  CO_RETURN_IF_ERROR(co_await Swap(core, terms, claim, value));
  auto lease = std::make_shared<Lease>(core, terms, value, token, sent_at);
  if (lease->Left() > env::Duration::zero()) co_return lease;
  co_return absl::DeadlineExceededError("taking the lock took longer than its lease");
}

Task<absl::StatusOr<std::shared_ptr<Lease>>> Contend(Core* core, Lease::Terms terms) {
  const env::Instant end = core->clock().Now() + std::min(terms.wait, kLongestTime);
  const std::string contender = fmt::format("lock {:016x}-", core->jitter().Pick(UINT64_MAX));
  for (int attempt = 0;; ++attempt) {
    auto lease = co_await TryOnce(core, terms, contender, attempt);
    if (lease.ok() || !MayPass(lease.status())) co_return lease;
    const env::Duration left = end - core->clock().Now();
    if (left <= env::Duration::zero()) {
      if (!IsUndetermined(lease.status())) co_return lease;
      co_return absl::UnavailableError(
          fmt::format("the lock was not acquired: {}", FromAbsl(lease.status().message())));
    }
    const env::Duration pause =
        std::min(left, core->jitter().Draw(kContention, std::min(attempt, 16)));
    CO_RETURN_IF_ERROR(co_await Await<absl::Status>(&SleepOn, core, pause));
  }
}

}  // namespace

void Lease::Acquire(Core* core, Terms terms, RawClient::Callback<std::shared_ptr<Lease>> done) {
  if (terms.length < std::chrono::seconds(1) || terms.length > kLongestLease) {
    return std::move(done)(absl::InvalidArgumentError(
        fmt::format("LockOptions::lease is {} s; it must be from 1 to {}", terms.length.count(),
                    kLongestLease.count())));
  }
  if (absl::Status status = core->BeginOperation(); !status.ok()) return std::move(done)(status);
  terms.wait = std::max(terms.wait, std::chrono::milliseconds(0));
  txn::Spawn<std::shared_ptr<Lease>>(
      Contend(core, std::move(terms)),
      [core, done = std::move(done)](absl::StatusOr<std::shared_ptr<Lease>> lease) mutable {
        if (lease.ok()) (*lease)->RenewAfter((*lease)->Left() / 4);
        std::move(done)(std::move(lease));
        core->EndOperation();
      });
}

Lease::Lease(Core* core, Terms terms, std::string value, uint64_t token, env::Instant sent_at)
    : core_(core),
      terms_(std::move(terms)),
      value_(std::move(value)),
      token_(token),
      valid_until_(sent_at + UsablePart(terms_)) {}

env::Duration Lease::Left() {
  MutexLock lock(mutex_);
  return std::max(valid_until_ - core_->clock().Now(), env::Duration::zero());
}

// The timer does not keep a released lease alive, and runs before the client ends.
void Lease::RenewAfter(env::Duration wait) {
  if (core_->closing()) return;
  core_->executor().PostAfter(wait, [weak = weak_from_this()] {
    if (const std::shared_ptr<Lease> self = weak.lock()) self->Renew();
  });
}

void Lease::Renew() {
  if (Left() == env::Duration::zero()) return;
  const env::Instant sent_at = core_->clock().Now();
  core_->client->CompareAndSwapAsync(
      terms_.key, value_, value_, WritesOf(terms_),
      [this, self = shared_from_this(), sent_at](const absl::StatusOr<CasResult>& result) {
        // A new keyspace of the same name may have another holder at once.
        const bool is_lost = errors::Is(result.status(), errors::kKeyspaceDeleted);
        if (!result.ok() && !is_lost) return RenewAfter(kRenewalPause);
        {
          MutexLock lock(mutex_);
          const env::Instant now = core_->clock().Now();
          const bool is_renewed = !is_lost && result->swapped && now < valid_until_;
          valid_until_ = is_renewed ? sent_at + UsablePart(terms_) : std::min(valid_until_, now);
        }
        RenewAfter(Left() / 4);
      });
}

void Lease::Release(RawClient::StatusCallback done) {
  bool was_held = false;
  {
    MutexLock lock(mutex_);
    const env::Instant now = core_->clock().Now();
    was_held = now < valid_until_;
    valid_until_ = std::min(valid_until_, now);
  }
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
