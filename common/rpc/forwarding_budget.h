// What a server spends on forwarding: calls, memory, and on PD the time of its RPC thread.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_RPC_FORWARDING_BUDGET_H_
#define FLOTILLA_COMMON_RPC_FORWARDING_BUDGET_H_

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "common/base/fair_shares.h"
#include "common/env/clock.h"
#include "common/metrics/registry.h"

namespace flotilla::rpc {

struct ForwardingLimits {
  // Calls and streams of one caller; see FairShares.
  size_t calls = 4096;
  // Messages that are held. One of any size passes while less than this is held.
  size_t bytes = 64 << 20;
  // For paced traffic. Each message counts as so much larger than it is.
  size_t bytes_per_second = 64 << 20;
  size_t message_overhead = 16 << 10;
};

class ForwardingBudget : public std::enable_shared_from_this<ForwardingBudget> {
 public:
  // The share of one call or stream, until it is destroyed.
  class Share {
   public:
    Share(std::shared_ptr<ForwardingBudget> budget, std::unique_ptr<FairShares::Slot> slot);
    ~Share();

    // Unavailable: the server holds too much already.
    absl::Status Hold(size_t bytes);
    void Release(size_t bytes);
    // Its messages count against the rate from now on.
    void Pace() { is_paced_ = true; }
    void Charge(size_t bytes);
    // How long its next message must wait.
    env::Duration Delay() const;

   private:
    const std::shared_ptr<ForwardingBudget> budget_;
    const std::unique_ptr<FairShares::Slot> slot_;
    std::atomic<size_t> held_{0};
    std::atomic<bool> is_paced_{false};
  };

  // `clock` and `metrics` must outlive all shares.
  ForwardingBudget(const ForwardingLimits& limits, const env::Clock* clock,
                   metrics::Registry* metrics);

  // Unavailable: the caller has too many.
  absl::StatusOr<std::shared_ptr<Share>> Take(const std::string& caller);

 private:
  const ForwardingLimits limits_;
  const env::Clock* const clock_;
  metrics::Gauge& open_;
  metrics::Counter& bytes_;
  metrics::Counter& refused_;
  FairShares calls_{limits_.calls};
  std::atomic<size_t> held_{0};
  Mutex mutex_;
  env::Instant paid_until_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_FORWARDING_BUDGET_H_
