#include "client/web/memory_budget.h"

#include <fmt/format.h>

#include <chrono>

namespace flotilla::web {
namespace {

// How often a waiting thread checks whether to give up.
constexpr std::chrono::milliseconds kGiveUpInterval{100};

}  // namespace

MemoryBudget::Share& MemoryBudget::Share::operator=(Share&& other) noexcept {
  std::swap(budget_, other.budget_);
  std::swap(bytes_, other.bytes_);
  return *this;
}

absl::Status MemoryBudget::Share::Resize(size_t bytes) {
  if (bytes <= kFreeBytes) bytes = 0;
  if (bytes == bytes_) return absl::OkStatus();
  MemoryBudget& budget = *budget_;
  MutexLock lock(budget.mutex_);
  const size_t others = budget.used_ - bytes_;
  const bool fits = others + bytes <= budget.limit_;
  if (bytes < bytes_ || !fits) budget.freed_.NotifyAll();
  bytes_ = fits ? bytes : 0;
  budget.used_ = others + bytes_;
  budget.gauge_->Set(static_cast<double>(budget.used_));
  if (fits) return absl::OkStatus();
  return absl::UnavailableError(fmt::format(
      "other requests hold {} bytes of {} and this one needs {}, the limit is {}; try again later",
      others, budget.content_, bytes, budget.limit_));
}

absl::Status MemoryBudget::Share::AwaitSize(size_t bytes, absl::FunctionRef<bool()> gives_up) {
  MemoryBudget& budget = *budget_;
  while (true) {
    absl::Status status = Resize(bytes);
    if (status.ok() || gives_up()) return status;
    MutexLock lock(budget.mutex_);
    if (budget.used_ + bytes > budget.limit_) budget.freed_.WaitFor(budget.mutex_, kGiveUpInterval);
  }
}

}  // namespace flotilla::web
