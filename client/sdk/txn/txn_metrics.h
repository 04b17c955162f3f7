// The metrics of a client's transactions. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_TXN_TXN_METRICS_H_
#define FLOTILLA_CLIENT_SDK_TXN_TXN_METRICS_H_

#include <array>
#include <cstdint>

#include "absl/status/status.h"
#include "common/env/clock.h"
#include "common/metrics/registry.h"
#include "flotilla/client/txn_types.h"

namespace flotilla::client::txn {

// The caller's operations that reach the cluster.
enum class TxnOperation : uint8_t {
  kBegin,
  kGet,
  kScan,
  kLock,
  kCommit,
  kRollback,
  kAdmin,
  kCount
};

class TxnMetrics {
 public:
  explicit TxnMetrics(metrics::Registry* registry);

  void OnOperation(TxnOperation operation, const absl::Status& status, env::Duration latency);
  // REQUIRES: `mode` is not kAuto.
  void OnCommit(CommitMode mode) { commits_[static_cast<size_t>(mode)]->Increment(); }

  metrics::Counter& retries;
  metrics::Counter& lock_waits;
  metrics::Counter& resolved_locks;
  metrics::Counter& heartbeats;
  metrics::Counter& barrier_failures;
  metrics::Counter& cleanup_failures;
  metrics::Gauge& open;

 private:
  struct PerOperation {
    metrics::Counter* ok = nullptr;
    metrics::Counter* aborted = nullptr;
    metrics::Counter* failed = nullptr;
    metrics::Counter* undetermined = nullptr;
    metrics::Histogram* latency = nullptr;
  };

  std::array<PerOperation, static_cast<size_t>(TxnOperation::kCount)> operations_;
  std::array<metrics::Counter*, 4> commits_{};  // By CommitMode.
};

}  // namespace flotilla::client::txn

#endif  // FLOTILLA_CLIENT_SDK_TXN_TXN_METRICS_H_
