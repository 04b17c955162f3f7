#include "client/sdk/txn/services.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

#include "common/base/bytes.h"
#include "flotilla/client/txn_client.h"

namespace flotilla::client::txn {

void DecidedCache::Add(Timestamp start_ts, Timestamp commit_ts) {
  MutexLock lock(mutex_);
  if (!commits_.emplace(start_ts, commit_ts).second) return;
  order_.push_back(start_ts);
  if (order_.size() <= kCapacity) return;
  commits_.erase(order_.front());
  order_.pop_front();
}

std::optional<Timestamp> DecidedCache::Find(Timestamp start_ts) const {
  MutexLock lock(mutex_);
  const auto found = commits_.find(start_ts);
  if (found == commits_.end()) return std::nullopt;
  return found->second;
}

void Services::GetTimestamp(RetryBudget budget, Callback<Timestamp> callback) {
  budget.BeginStep(core_->clock());
  AskForTimestamp(budget, std::move(callback));
}

void Services::AskForTimestamp(RetryBudget budget, Callback<Timestamp> callback) {
  if (core_->closing()) return std::move(callback)(absl::CancelledError("the client is closed"));
  pd_->GetTimestampsBy(
      budget.deadline(), 1,
      [this, budget, callback = std::move(callback)](absl::StatusOr<Timestamp> timestamp) mutable {
        if (timestamp.ok()) {
          pd_offset_ms_ = UnixTimeOf(*timestamp).count() - env::Millis(Now().time_since_epoch());
        }
        if (timestamp.ok() || absl::IsPermissionDenied(timestamp.status())) {
          return std::move(callback)(std::move(timestamp));
        }
        if (core_->closing()) return AskForTimestamp(budget, std::move(callback));
        const auto wait = budget.Next(BackoffKind::kPd, core_->jitter(), Now());
        if (!wait) {
          return std::move(callback)(absl::UnavailableError(
              fmt::format("no timestamp from PD: {}", FromAbsl(timestamp.status().message()))));
        }
        core_->metrics().OnBackoff(BackoffKind::kPd, *wait);
        core_->executor().PostAfter(*wait,
                                    [this, budget, callback = std::move(callback)]() mutable {
                                      AskForTimestamp(budget, std::move(callback));
                                    });
      });
}

uint64_t Services::LockTtlMs(const TxnIdentity& txn, env::Instant now) const {
  const int64_t pd_ms = env::Millis(now.time_since_epoch()) + pd_offset_ms();
  const int64_t age_ms =
      std::max(env::Millis(now - txn.began), pd_ms - UnixTimeOf(txn.start_ts).count());
  return static_cast<uint64_t>(age_ms + txn.options.lock_ttl.count());
}

void Services::Suspect(Timestamp start_ts) {
  const env::Instant until = Now() + kSuspicion;
  MutexLock lock(mutex_);
  suspect_ = start_ts;
  suspected_until_ = until;
}

Timestamp Services::suspect() const {
  const env::Instant now = Now();
  MutexLock lock(mutex_);
  return now < suspected_until_ ? suspect_ : 0;
}

bool Services::BeginBackground() {
  if (!core_->BeginOperation().ok()) return false;
  MutexLock lock(mutex_);
  ++background_;
  return true;
}

void Services::EndBackground() {
  {
    MutexLock lock(mutex_);
    if (--background_ == 0) idle_.NotifyAll();
  }
  core_->EndOperation();
}

void Services::CleanUp(absl::AnyInvocable<void(StatusCallback) &&> start) {
  if (!BeginBackground()) return metrics_.cleanup_failures.Increment();
  std::move(start)([this](const absl::Status& status) {
    if (!status.ok()) metrics_.cleanup_failures.Increment();
    EndBackground();
  });
}

size_t Services::background() const {
  MutexLock lock(mutex_);
  return background_;
}

bool Services::MayDeferCommits() const {
  const size_t operations = background();
  return operations >= busy_from_ && operations < core_->options().max_in_flight / 16;
}

void Services::AwaitBackground(env::Duration timeout) {
  const env::Instant deadline = Now() + timeout;
  MutexLock lock(mutex_);
  while (background_ > 0 && idle_.WaitFor(mutex_, deadline - Now())) {
  }
}

}  // namespace flotilla::client::txn
