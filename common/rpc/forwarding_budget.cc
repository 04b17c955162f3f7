#include "common/rpc/forwarding_budget.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace flotilla::rpc {

ForwardingBudget::ForwardingBudget(const ForwardingLimits& limits, const env::Clock* clock,
                                   metrics::Registry* metrics)
    : limits_(limits),
      clock_(clock),
      open_(metrics->AddGauge("flotilla_rpc_forwarded_calls",
                              "Calls and streams that are being forwarded to other servers")),
      bytes_(metrics->AddCounter("flotilla_rpc_forwarded_bytes_total",
                                 "Bytes of forwarded requests and responses")),
      refused_(metrics->AddCounter("flotilla_rpc_forwarding_refused_total",
                                   "Calls and streams ended by the limits of forwarding")) {}

absl::StatusOr<std::shared_ptr<ForwardingBudget::Share>> ForwardingBudget::Take(
    const std::string& caller) {
  if (auto slot = calls_.Take(caller))
    return std::make_shared<Share>(shared_from_this(), std::move(slot));
  refused_.Increment();
  return absl::UnavailableError(
      fmt::format("a server forwards at most {} calls and streams at a time", limits_.calls));
}

ForwardingBudget::Share::Share(std::shared_ptr<ForwardingBudget> budget,
                               std::unique_ptr<FairShares::Slot> slot)
    : budget_(std::move(budget)), slot_(std::move(slot)) {
  budget_->open_.Increment();
}

ForwardingBudget::Share::~Share() {
  Release(held_);
  budget_->open_.Decrement();
}

absl::Status ForwardingBudget::Share::Hold(size_t bytes) {
  // Small messages always pass, so that a bulk load ends no stream of timestamps.
  constexpr size_t kAlwaysHeldBytes = 4 << 10;
  if (held_ + bytes > kAlwaysHeldBytes && budget_->held_ >= budget_->limits_.bytes) {
    budget_->refused_.Increment();
    return absl::UnavailableError(fmt::format("a server holds at most {} MiB of forwarded messages",
                                              budget_->limits_.bytes >> 20));
  }
  held_ += bytes;
  budget_->held_ += bytes;
  budget_->bytes_.Increment(static_cast<double>(bytes));
  return absl::OkStatus();
}

void ForwardingBudget::Share::Release(size_t bytes) {
  held_ -= bytes;
  budget_->held_ -= bytes;
}

void ForwardingBudget::Share::Charge(size_t bytes) {
  constexpr env::Duration kBurst = std::chrono::milliseconds(10);
  if (!is_paced_) return;
  const ForwardingLimits& limits = budget_->limits_;
  const std::chrono::microseconds cost((bytes + limits.message_overhead) * 1'000'000 /
                                       limits.bytes_per_second);
  MutexLock lock(budget_->mutex_);
  budget_->paid_until_ = std::max(budget_->paid_until_, budget_->clock_->Now() - kBurst) + cost;
}

env::Duration ForwardingBudget::Share::Delay() const {
  if (!is_paced_) return {};
  MutexLock lock(budget_->mutex_);
  return std::max<env::Duration>(budget_->paid_until_ - budget_->clock_->Now(), {});
}

}  // namespace flotilla::rpc
