// What all operations of one client share: the route caches, the clock, the executor, the limits,
// and the count of what is in flight.
#ifndef FLOTILLA_CLIENT_SDK_CORE_H_
#define FLOTILLA_CLIENT_SDK_CORE_H_

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "client/sdk/backoff.h"
#include "client/sdk/call_guard.h"
#include "client/sdk/client_metrics.h"
#include "client/sdk/executor.h"
#include "client/sdk/locator.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "flotilla/client/internal/boundary.h"
#include "flotilla/client/options.h"

namespace flotilla::client {

class RawClient;

// Longer times would overflow in nanoseconds, and mean "no limit" anyway.
inline constexpr std::chrono::milliseconds kLongestTime = std::chrono::hours(24 * 365);

// The base of Core, by which applications refer to it.
struct boundary::RawCore : GuardedKeys {
  // It is null for transactional keys.
  RawClient* client = nullptr;
};

// Thread-safe.
class Core : public boundary::RawCore {
 public:
  struct Parts {
    const env::Clock* clock;
    Executor* executor;
    Locator* locator;
    BackoffJitter* jitter;
    ClientMetrics* metrics;
    uint64_t cluster_id;
  };

  Core(Parts parts, ClientOptions options) : parts_(parts), options_(std::move(options)) {}

  const env::Clock& clock() const { return *parts_.clock; }
  Executor& executor() { return *parts_.executor; }
  Locator& locator() { return *parts_.locator; }
  const KeyCodec& codec() const { return parts_.locator->codec(); }
  BackoffJitter& jitter() { return *parts_.jitter; }
  ClientMetrics& metrics() { return *parts_.metrics; }
  const ClientOptions& options() const { return options_; }
  uint64_t cluster_id() const { return parts_.cluster_id; }
  // For the requests that name no source of their own. Set it before the first operation.
  const std::string& request_source() const { return request_source_; }
  void set_request_source(std::string source) { request_source_ = std::move(source); }

  // `timeout`: of the call; without one, that of the client.
  RetryBudget BudgetFor(std::chrono::milliseconds timeout) const {
    if (timeout.count() <= 0) timeout = options_.timeout;
    return RetryBudget(clock().Now() + std::min(timeout, kLongestTime), options_.retry_budget);
  }
  // Without a timeout of the call, each step has that of the client.
  RetryBudget RangeBudgetFor(std::chrono::milliseconds timeout) const {
    if (timeout.count() > 0) return BudgetFor(timeout);
    return RetryBudget::ForEachStep(options_.timeout, options_.retry_budget);
  }

  // Counts an operation in. ResourceExhausted when options.max_in_flight are under way, Cancelled
  // when the client is closing. EndOperation must follow success. The operations of a feed are not
  // `is_limited`, because it has a bounded number of them and must not end.
  absl::Status BeginOperation(bool is_limited = true) {
    const uint64_t before = in_flight_.fetch_add(1);
    // Checked after counting in, so that Close sees every operation that it must wait for.
    if (closing_.load()) {
      EndOperation();
      return absl::CancelledError("the client is closed");
    }
    if (is_limited && before >= options_.max_in_flight) {
      EndOperation();
      metrics().rejected_in_flight.Increment();
      return absl::ResourceExhaustedError(
          fmt::format("{} operations are in flight, the limit max_in_flight", before));
    }
    return absl::OkStatus();
  }

  void EndOperation() {
    // While the client is open no thread waits for the count. A closing client may be gone as soon
    // as the last operation was counted out, so the last touch of it is under the lock that Close
    // holds.
    if (!closing_.load()) {
      uint64_t count = in_flight_.load();
      while (count > 1) {
        if (in_flight_.compare_exchange_weak(count, count - 1)) return;
      }
    }
    MutexLock lock(mutex_);
    if (in_flight_.fetch_sub(1) == 1) drained_.NotifyAll();
  }

  uint64_t in_flight() const { return in_flight_.load(); }

  bool closing() const { return closing_.load(std::memory_order_relaxed); }
  // From now on new operations are refused, and those under way are not tried again.
  void StartClosing() { closing_.store(true); }
  // Also ends the waits of those under way, and returns when none is left.
  // REQUIRES: not called from a callback.
  void Close() {
    StartClosing();
    executor().ExpireAll();
    MutexLock lock(mutex_);
    while (in_flight_.load() != 0) {
      // Retries that were posted after ExpireAll wait for a moment at most, not for their deadline.
      drained_.WaitFor(mutex_, std::chrono::milliseconds(20));
      executor().ExpireAll();
    }
  }

 private:
  const Parts parts_;
  const ClientOptions options_;
  std::string request_source_;
  std::atomic<bool> closing_{false};
  std::atomic<uint64_t> in_flight_{0};
  Mutex mutex_;
  CondVar drained_;
};

// One operation of the caller, for the count of what is in flight and for the metrics.
//
// A value. REQUIRES: core->BeginOperation() was OK; End is called exactly once, last of all.
class OperationScope {
 public:
  OperationScope(Core* core, Operation operation)
      : core_(core), start_(core->clock().Now()), operation_(operation) {}

  Core* core() const { return core_; }

  void Record(const absl::Status& status) const {
    core_->metrics().OnOperation(operation_, status, core_->clock().Now() - start_);
  }
  void End() const { core_->EndOperation(); }

 private:
  Core* core_;
  env::Instant start_;
  Operation operation_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_CORE_H_
