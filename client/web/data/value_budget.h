// Bounds the memory of the values that all batches together have read, until their responses are
// formatted. A read counts once it is complete, because its size is unknown before.
//
// Thread-safe; a Share is not.
#ifndef FLOTILLA_CLIENT_WEB_DATA_VALUE_BUDGET_H_
#define FLOTILLA_CLIENT_WEB_DATA_VALUE_BUDGET_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "common/metrics/registry.h"

namespace flotilla::web::data {

class ValueBudget : public std::enable_shared_from_this<ValueBudget> {
 public:
  // The bytes of one batch, which its destruction returns.
  class Share {
   public:
    explicit Share(ValueBudget& budget) : budget_(budget.shared_from_this()) {}
    Share(Share&& other) noexcept
        : budget_(other.budget_), bytes_(std::exchange(other.bytes_, 0)) {}
    Share& operator=(Share&& other) noexcept;
    ~Share() { Clear(); }

    // Unavailable, and the share is then empty, if the budget does not have that much left.
    absl::Status Resize(size_t bytes);
    void Clear();

   private:
    std::shared_ptr<ValueBudget> budget_;
    size_t bytes_ = 0;
  };

  // `metrics` must outlive it.
  ValueBudget(size_t limit, metrics::Registry* metrics);

 private:
  const size_t limit_;
  metrics::Gauge& gauge_;
  std::atomic<size_t> used_ = 0;
};

}  // namespace flotilla::web::data

#endif  // FLOTILLA_CLIENT_WEB_DATA_VALUE_BUDGET_H_
