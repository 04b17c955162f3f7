#include "client/web/data/value_budget.h"

#include <spdlog/fmt/fmt.h>

namespace flotilla::web::data {
namespace {

// Not counted, so that large batches cannot starve small ones. The number of connections bounds
// their sum.
constexpr size_t kFreeShareBytes = 32 << 10;

}  // namespace

ValueBudget::ValueBudget(size_t limit, metrics::Registry* metrics)
    : limit_(limit),
      gauge_(metrics->AddGauge("flotilla_web_batch_value_bytes",
                               "Values that batches and transactions have read and still hold")) {}

ValueBudget::Share& ValueBudget::Share::operator=(Share&& other) noexcept {
  std::swap(budget_, other.budget_);
  std::swap(bytes_, other.bytes_);
  return *this;
}

absl::Status ValueBudget::Share::Resize(size_t bytes) {
  Clear();
  if (bytes <= kFreeShareBytes) return absl::OkStatus();
  size_t used = budget_->used_.load();
  do {
    if (used + bytes > budget_->limit_) {
      return absl::UnavailableError(
          fmt::format("other batches hold {} bytes of values and this one needs {}, the limit is "
                      "{}; nothing was written, try again later",
                      used, bytes, budget_->limit_));
    }
  } while (!budget_->used_.compare_exchange_weak(used, used + bytes));
  bytes_ = bytes;
  budget_->gauge_.Increment(static_cast<double>(bytes));
  return absl::OkStatus();
}

void ValueBudget::Share::Clear() {
  if (bytes_ == 0) return;
  budget_->used_ -= bytes_;
  budget_->gauge_.Decrement(static_cast<double>(std::exchange(bytes_, 0)));
}

}  // namespace flotilla::web::data
