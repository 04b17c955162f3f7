#include "client/sdk/client_metrics.h"

#include "flotilla/client/internal/undetermined.h"

namespace flotilla::client {
namespace {

// In the order of Operation.
constexpr const char* kOperationNames[] = {
    "get",          "put",   "delete",       "batch_get",        "batch_put",
    "batch_delete", "scan",  "delete_range", "compare_and_swap", "get_ttl",
    "checksum",     "split", "group_get",    "group_write"};
static_assert(std::size(kOperationNames) == static_cast<size_t>(Operation::kCount));

}  // namespace

ClientMetrics::ClientMetrics(metrics::Registry* registry)
    : region_loads(
          registry->AddCounter("flotilla_client_region_loads_total", "Region lookups sent to PD")),
      store_loads(registry->AddCounter("flotilla_client_store_loads_total",
                                       "Store address lookups sent to PD")),
      requests(registry->AddCounter("flotilla_client_requests_total",
                                    "Requests that were sent to stores, retries included")),
      resent_writes(registry->AddCounter("flotilla_client_resent_writes_total",
                                         "Writes that were sent again although an earlier copy may "
                                         "still arrive, because their caller allows it")),
      rejected_in_flight(registry->AddCounter(
          "flotilla_client_rejected_total", "Operations refused because too many were in flight")),
      in_flight(registry->AddGauge("flotilla_client_operations_in_flight", "Operations in flight")),
      registry_(registry),
      source_(registry, [this](metrics::Samples& samples) { Collect(samples); }) {}

void ClientMetrics::Collect(metrics::Samples& samples) const {
  for (size_t i = 0; i < operations_.size(); ++i) {
    const std::string name = kOperationNames[i];
    const auto add = [&](const char* result, uint64_t count) {
      samples.AddCounter("flotilla_client_operations_total", "Operations by result",
                         static_cast<double>(count), {{"operation", name}, {"result", result}});
    };
    add("ok", operations_[i].ok);
    add("failed", operations_[i].failed);
    add("undetermined", operations_[i].undetermined);
    samples.AddHistogram("flotilla_client_operation_seconds", "Operation latency, retries included",
                         operations_[i].latency, {{"operation", name}});
  }
  for (size_t i = 0; i < backoff_seconds_.size(); ++i) {
    const std::string kind(BackoffKindName(static_cast<BackoffKind>(i)));
    samples.AddCounter("flotilla_client_backoff_seconds_total", "Time waited before retries",
                       backoff_seconds_[i], {{"kind", kind}});
  }
}

void ClientMetrics::OnOperation(Operation operation, const absl::Status& status,
                                env::Duration latency) {
  PerOperation& metrics = operations_[static_cast<size_t>(operation)];
  if (status.ok()) {
    ++metrics.ok;
  } else if (internal::IsUndetermined(status)) {
    ++metrics.undetermined;
  } else {
    ++metrics.failed;
  }
  metrics.latency.Observe(env::Seconds(latency));
}

void ClientMetrics::OnRefusal(const char* arm) {
  MutexLock lock(mutex_);
  metrics::Counter*& counter = refusals_[arm];
  if (counter == nullptr) {
    counter = &registry_->AddCounter("flotilla_client_refusals_total",
                                     "Requests rejected by a store or failed in transit, by cause",
                                     {{"cause", arm}});
  }
  counter->Increment();
}

void ClientMetrics::OnBackoff(BackoffKind kind, env::Duration wait) {
  backoff_seconds_[static_cast<size_t>(kind)] += env::Seconds(wait);
}

}  // namespace flotilla::client
