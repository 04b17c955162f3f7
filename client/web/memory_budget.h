// A number of bytes that concurrent requests share, which bounds their memory.
//
// Thread-safe; a Share is not.
#ifndef FLOTILLA_CLIENT_WEB_MEMORY_BUDGET_H_
#define FLOTILLA_CLIENT_WEB_MEMORY_BUDGET_H_

#include <cstddef>
#include <memory>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "common/base/mutex.h"
#include "common/metrics/registry.h"

namespace flotilla::web {

class MemoryBudget : public std::enable_shared_from_this<MemoryBudget> {
 public:
  // A share of up to this size is not counted, so that large requests cannot starve small ones.
  // The number of connections bounds their sum.
  static constexpr size_t kFreeBytes = 32 << 10;

  // The bytes of one request, which its destruction returns.
  class Share {
   public:
    explicit Share(MemoryBudget& budget) : budget_(budget.shared_from_this()) {}
    Share(Share&& other) noexcept
        : budget_(std::move(other.budget_)), bytes_(std::exchange(other.bytes_, 0)) {}
    Share& operator=(Share&& other) noexcept;
    ~Share() { Clear(); }

    // Unavailable, and the share is then empty, if the budget does not have that much left.
    absl::Status Resize(size_t bytes);
    // Blocks until Resize succeeds, or `gives_up` returns true. REQUIRES: the share is empty.
    absl::Status AwaitSize(size_t bytes, absl::FunctionRef<bool()> gives_up);
    void Clear() { Resize(0).IgnoreError(); }

    size_t bytes() const { return bytes_; }

   private:
    std::shared_ptr<MemoryBudget> budget_;
    size_t bytes_ = 0;
  };

  // `content`: for errors, such as "values". `gauge` shows the bytes in use, and must outlive it.
  MemoryBudget(size_t limit, const char* content, metrics::Gauge* gauge)
      : limit_(limit), content_(content), gauge_(gauge) {}

 private:
  const size_t limit_;
  const char* const content_;
  metrics::Gauge* const gauge_;
  Mutex mutex_;
  CondVar freed_;
  size_t used_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_MEMORY_BUDGET_H_
