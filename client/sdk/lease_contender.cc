#include "client/sdk/lease_contender.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "client/sdk/bounded_wait.h"
#include "client/sdk/region_op.h"
#include "client/sdk/txn/await.h"
#include "common/base/bytes.h"
#include "common/base/printable.h"
#include "flotilla/lock.pb.h"

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;
using txn::Await;

constexpr std::chrono::seconds kLongestLease = std::chrono::hours(24);
// It outlasts the failure of a server.
constexpr std::chrono::seconds kLongestClaim{10};
// The last attempt gets so long, however little of the wait is left.
constexpr env::Duration kShortestAttempt = milliseconds(500);
// A failure is reported after the withdrawal, or after this time.
constexpr env::Duration kWithdrawalPatience = milliseconds(250);
constexpr BackoffCurve kContention = {milliseconds(10), milliseconds(500)};
constexpr std::string_view kBeforeHolder = " by ";

constexpr StoreMethod<lock::v1::AwaitReleaseRequest, lock::v1::AwaitReleaseResponse> kAwaitRelease(
    "flotilla.lock.v1.Locks/AwaitRelease", UntypedStoreMethod::Kind::kLongWait);

class AwaitReleaseOp final : public TypedRegionOp<&kAwaitRelease> {
 public:
  // A request must be answered well before its own timeout, which is the call's at the most.
  static void Run(Core* core, const std::string& key, env::Duration left,
                  RawClient::StatusCallback done) {
    const auto timeout = std::chrono::ceil<milliseconds>(left + kShortestAttempt);
    auto* const op = new AwaitReleaseOp(core, timeout, std::move(done));
    op->request_.set_key(core->codec().ToRequestKey(key));
    op->request_.set_wait_ms(
        static_cast<uint32_t>(env::Millis(std::min<env::Duration>(
            {left, core->options().request_timeout / 2, std::chrono::seconds(5)}))) +
        1);
    op->Start();
  }

 private:
  AwaitReleaseOp(Core* core, milliseconds timeout, RawClient::StatusCallback done)
      : TypedRegionOp(core, Effect::kRead, core->BudgetFor(timeout)), done_(std::move(done)) {}

  Locator::Position position() const override { return {request_.key()}; }
  bool MayReadNearby() const override { return false; }
  void FitTo(const CachedRegion&) override {}
  absl::StatusOr<bool> Accept() override { return true; }
  void Finish(absl::Status status) override {
    RawClient::StatusCallback done = std::move(done_);
    delete this;
    std::move(done)(std::move(status));
  }

  RawClient::StatusCallback done_;
};

absl::Status HeldBy(const RawClient::Value& value) {
  constexpr size_t kMaxHolderBytes = 200;
  const size_t at = value.has_value() ? value->find(kBeforeHolder) : std::string::npos;
  const std::string holder =
      at == std::string::npos ? "" : value->substr(at + kBeforeHolder.size(), kMaxHolderBytes);
  return absl::AbortedError(fmt::format("the lock is held by another client{}{}",
                                        holder.empty() ? "" : ", ", Printable(holder)));
}

bool MayPass(const absl::Status& status) {
  return absl::IsAborted(status) || absl::IsUnavailable(status) ||
         absl::IsDeadlineExceeded(status) || absl::IsResourceExhausted(status) ||
         IsUndetermined(status);
}

void SleepOn(Core* core, env::Duration time, RawClient::StatusCallback done) {
  core->executor().PostAfter(
      time, [done = std::move(done)]() mutable { std::move(done)(absl::OkStatus()); });
}

// Its coroutines run one after the other.
class Contender {
 public:
  Contender(Core* core, Lease::Terms terms)
      : core_(core),
        terms_(std::move(terms)),
        end_(core->clock().Now() + std::clamp(terms_.wait, milliseconds(0), kLongestTime)),
        prefix_(fmt::format("lock {:016x}-", core->jitter().Pick(UINT64_MAX))) {}

  Task<absl::StatusOr<std::shared_ptr<Lease>>> Contend() {
    for (int attempt = 0;; ++attempt) {
      auto lease = co_await TryOnce(attempt);
      if (lease.ok() || !MayPass(lease.status())) co_return lease;
      const env::Duration left = end_ - core_->clock().Now();
      if (left <= env::Duration::zero()) {
        if (!IsUndetermined(lease.status())) co_return lease;
        co_return absl::UnavailableError(
            fmt::format("the lock was not acquired: {}", FromAbsl(lease.status().message())));
      }
      absl::Status waited = lease.status();
      if (absl::IsAborted(waited)) {
        waited = co_await Await<absl::Status>(&AwaitReleaseOp::Run, core_, terms_.key, left);
      }
      if (waited.ok()) continue;
      // The wait has used the time of the last attempt.
      if (absl::IsAborted(lease.status()) && core_->clock().Now() > end_) co_return lease;
      const env::Duration pause = std::min(
          end_ - core_->clock().Now(), core_->jitter().Draw(kContention, std::min(attempt, 16)));
      CO_RETURN_IF_ERROR(co_await Await<absl::Status>(&SleepOn, core_, pause));
    }
  }

  // Deletes the contender's value, for as long as one could last. A confirmation that is still on
  // its way then finds no claim.
  Task<absl::Status> Withdraw() {
    const env::Instant end = core_->clock().Now() + terms_.length;
    const CallOptions usual;
    for (int attempt = 0; has_written_ && core_->clock().Now() < end; ++attempt) {
      const auto present = co_await Await<absl::StatusOr<RawClient::Value>>(
          &RawClient::GetAsync, core_->client, terms_.key, usual);
      if (present.ok() && !IsOwn(*present)) break;
      absl::StatusOr<CasResult> deleted = present.ok() ? absl::UnknownError("") : present.status();
      if (present.ok()) {
        deleted = co_await Await<absl::StatusOr<CasResult>>(
            &RawClient::CompareAndDeleteAsync, core_->client, terms_.key, **present, usual);
      }
      if (deleted.ok() ? deleted->swapped : !MayPass(deleted.status())) co_return deleted.status();
      const env::Duration pause = core_->jitter().Draw(kContention, std::min(attempt, 16));
      CO_RETURN_IF_ERROR(co_await Await<absl::Status>(&SleepOn, core_, pause));
    }
    co_return absl::OkStatus();
  }

 private:
  bool IsOwn(const RawClient::Value& value) const {
    return value.has_value() && value->starts_with(prefix_);
  }
  milliseconds Timeout() const {
    return std::max(std::chrono::ceil<milliseconds>(deadline_ - core_->clock().Now()),
                    milliseconds(1));
  }

  Task<absl::Status> Swap(RawClient::Value from, std::string to, std::chrono::seconds ttl) {
    const WriteOptions options{.ttl = ttl, .timeout = Timeout()};
    const bool had_written = std::exchange(has_written_, true);
    const auto result = co_await Await<absl::StatusOr<CasResult>>(
        &RawClient::CompareAndSwapAsync, core_->client, terms_.key, from, to, options);
    if (!result.ok() || result->swapped) co_return result.status();
    has_written_ = had_written;
    if (IsOwn(result->previous)) co_return absl::UnavailableError("an earlier claim arrived late");
    if (result->previous.has_value()) co_return HeldBy(result->previous);
    co_return absl::DeadlineExceededError("the claim to the lock has expired");
  }

  Task<absl::StatusOr<std::shared_ptr<Lease>>> TryOnce(int attempt) {
    deadline_ = core_->BudgetFor({}).deadline();
    if (terms_.wait.count() > 0) {
      deadline_ = std::min(deadline_, std::max(end_, core_->clock().Now() + kShortestAttempt));
    }
    const CallOptions options{Timeout()};
    CO_ASSIGN_OR_RETURN(const RawClient::Value present,
                        co_await Await<absl::StatusOr<RawClient::Value>>(
                            &RawClient::GetAsync, core_->client, terms_.key, options));
    // An earlier attempt may have taken effect without an answer.
    if (present.has_value() && !IsOwn(present)) co_return HeldBy(present);
    const std::string claim =
        fmt::format("{}{}{}{}", prefix_, attempt, kBeforeHolder, terms_.holder);
    CO_RETURN_IF_ERROR(co_await Swap(present, claim, std::min(terms_.length, kLongestClaim)));
    CO_ASSIGN_OR_RETURN(const uint64_t token, co_await Await<absl::StatusOr<uint64_t>>(
                                                  &pdclient::PdClient::GetTimestampsBy,
                                                  &core_->locator().pd(), deadline_, 1));
    const std::string value =
        fmt::format("{}{} token {}{}{}", prefix_, attempt, token, kBeforeHolder, terms_.holder);
    const env::Instant sent_at = core_->clock().Now();
    CO_RETURN_IF_ERROR(co_await Swap(claim, value, terms_.length));
    auto lease = std::make_shared<Lease>(core_, terms_, value, token, sent_at);
    if (lease->Left() > env::Duration::zero()) co_return lease;
    co_return absl::DeadlineExceededError("taking the lock took longer than its lease");
  }

  Core* const core_;
  const Lease::Terms terms_;
  const env::Instant end_;
  // All values that this contender writes begin with it.
  const std::string prefix_;
  // Of the present attempt.
  env::Instant deadline_;
  bool has_written_ = false;
};

internal::Detached RunContender(Core* core, Lease::Terms terms,
                                RawClient::Callback<std::shared_ptr<Lease>> done) {
  Contender contender(core, std::move(terms));
  absl::StatusOr<std::shared_ptr<Lease>> lease = co_await contender.Contend();
  if (lease.ok()) {
    (*lease)->Keep();
    std::move(done)(std::move(lease));
  } else {
    std::function<void(absl::Status)> report;
    WaitAtMost<absl::Status>(
        core->executor(), kWithdrawalPatience, [&](auto end, const WaitEnded&) { report = end; },
        [] { return absl::OkStatus(); },
        [failure = lease.status(), done = std::move(done)](const absl::Status&) mutable {
          std::move(done)(failure);
        });
    report(co_await contender.Withdraw());
  }
  core->EndOperation();
}

}  // namespace

void AcquireLease(Core* core, Lease::Terms terms,
                  RawClient::Callback<std::shared_ptr<Lease>> done) {
  if (terms.length < std::chrono::seconds(1) || terms.length > kLongestLease) {
    return std::move(done)(absl::InvalidArgumentError(
        fmt::format("LockOptions::lease is {} s; it must be from 1 to {}", terms.length.count(),
                    kLongestLease.count())));
  }
  if (absl::Status status = core->BeginOperation(); !status.ok()) return std::move(done)(status);
  RunContender(core, std::move(terms), std::move(done));
}

}  // namespace flotilla::client
