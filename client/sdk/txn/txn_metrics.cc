#include "client/sdk/txn/txn_metrics.h"

#include <iterator>

#include "flotilla/client/internal/undetermined.h"

namespace flotilla::client::txn {
namespace {

// In the order of TxnOperation.
constexpr const char* kTxnOperationNames[] = {"begin",  "get",      "scan", "lock",
                                              "commit", "rollback", "admin"};
static_assert(std::size(kTxnOperationNames) == static_cast<size_t>(TxnOperation::kCount));
// In the order of CommitMode.
constexpr const char* kCommitModeNames[] = {"", "two_phase", "async", "one_phase"};

}  // namespace

TxnMetrics::TxnMetrics(metrics::Registry* registry)
    : retries(registry->AddCounter("flotilla_client_txn_retries_total",
                                   "Transactions that Run began again")),
      lock_waits(registry->AddCounter("flotilla_client_txn_lock_waits_total",
                                      "Requests repeated after a wait for a lock")),
      resolved_locks(registry->AddCounter("flotilla_client_txn_resolved_locks_total",
                                          "Locks of other transactions committed or removed")),
      heartbeats(registry->AddCounter("flotilla_client_txn_heartbeats_total",
                                      "Requests to extend the TTL of a transaction's locks")),
      barrier_failures(registry->AddCounter("flotilla_client_txn_gc_barrier_failures_total",
                                            "Failed attempts to set the client's GC barrier")),
      cleanup_failures(registry->AddCounter(
          "flotilla_client_txn_cleanup_failures_total",
          "Background commits and rollbacks that failed and left locks to be resolved")),
      open(registry->AddGauge("flotilla_client_txn_open", "Open transactions and snapshots")) {
  for (size_t i = 0; i < operations_.size(); ++i) {
    const char* const name = kTxnOperationNames[i];
    const auto counter = [&](const char* result) {
      return &registry->AddCounter("flotilla_client_txn_operations_total",
                                   "Transactional operations by result",
                                   {{"operation", name}, {"result", result}});
    };
    operations_[i] = {counter("ok"), counter("aborted"), counter("failed"), counter("undetermined"),
                      &registry->AddHistogram("flotilla_client_txn_operation_seconds",
                                              "Latency of transactional operations",
                                              metrics::LatencyBounds(), {{"operation", name}})};
  }
  for (size_t i = 1; i < commits_.size(); ++i) {
    commits_[i] = &registry->AddCounter("flotilla_client_txn_commits_total", "Commits by mode",
                                        {{"mode", kCommitModeNames[i]}});
  }
}

void TxnMetrics::OnOperation(TxnOperation operation, const absl::Status& status,
                             env::Duration latency) {
  const PerOperation& metrics = operations_[static_cast<size_t>(operation)];
  if (status.ok()) {
    metrics.ok->Increment();
  } else if (absl::IsAborted(status)) {
    metrics.aborted->Increment();
  } else {
    (internal::IsUndetermined(status) ? metrics.undetermined : metrics.failed)->Increment();
  }
  metrics.latency->Observe(env::Seconds(latency));
}

}  // namespace flotilla::client::txn
