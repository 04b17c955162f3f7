// The client's metrics, declared once. The client updates them; the registry's owner exports them.
#ifndef FLOTILLA_CLIENT_SDK_CLIENT_METRICS_H_
#define FLOTILLA_CLIENT_SDK_CLIENT_METRICS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <string_view>

#include "absl/status/status.h"
#include "client/sdk/backoff.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/metrics/registry.h"

namespace flotilla::client {

// The caller's operations.
enum class Operation : uint8_t {
  kGet,
  kPut,
  kDelete,
  kBatchGet,
  kBatchPut,
  kBatchDelete,
  kScan,
  kDeleteRange,
  kCompareAndSwap,
  kGetTtl,
  kChecksum,
  kSplit,
  kGroupGet,
  kGroupWrite,
  kCount,
};

// Thread-safe.
class ClientMetrics {
 public:
  explicit ClientMetrics(metrics::Registry* registry);

  void OnOperation(Operation operation, const absl::Status& status, env::Duration latency);
  // `arm`: of errorpb.Error, or "rpc". REQUIRES: a string literal.
  void OnRefusal(const char* arm);
  void OnBackoff(BackoffKind kind, env::Duration wait);

  metrics::Counter& region_loads;
  metrics::Counter& store_loads;
  metrics::Counter& requests;
  metrics::Counter& resent_writes;
  metrics::Counter& rejected_in_flight;
  metrics::Gauge& in_flight;

 private:
  // Not in the registry, where these series would be a tenth of a client's memory and start time.
  struct PerOperation {
    std::atomic<uint64_t> ok{0};
    std::atomic<uint64_t> failed{0};
    std::atomic<uint64_t> undetermined{0};
    metrics::Histogram latency{metrics::LatencyBounds()};
  };

  void Collect(metrics::Samples& samples) const;

  metrics::Registry* const registry_;
  std::array<PerOperation, static_cast<size_t>(Operation::kCount)> operations_;
  std::array<std::atomic<double>, static_cast<size_t>(BackoffKind::kCount)> backoff_seconds_{};
  Mutex mutex_;
  std::map<std::string_view, metrics::Counter*> refusals_ ABSL_GUARDED_BY(mutex_);
  const metrics::Source source_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_CLIENT_METRICS_H_
