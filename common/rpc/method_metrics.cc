#include "common/rpc/method_metrics.h"

namespace flotilla::rpc {

MethodMetrics::MethodMetrics(metrics::Registry* registry, const std::string& server,
                             const std::string& method)
    : requests(registry->AddCounter("flotilla_rpc_requests_total", "RPCs received",
                                    {{"server", server}, {"method", method}})),
      errors(
          registry->AddCounter("flotilla_rpc_errors_total",
                               "RPCs that ended with a status other than OK or with a region error",
                               {{"server", server}, {"method", method}})),
      key_errors(registry->AddCounter(
          "flotilla_rpc_key_errors_total",
          "RPCs whose response holds an error other than a region error, such as a write conflict",
          {{"server", server}, {"method", method}})),
      seconds(registry->AddHistogram(
          "flotilla_rpc_duration_seconds", "Latency of RPCs, from the request to the response",
          metrics::LatencyBounds(), {{"server", server}, {"method", method}})),
      success_seconds(registry->AddHistogram("flotilla_rpc_success_duration_seconds",
                                             "Latency of the RPCs that ended without an error",
                                             metrics::LatencyBounds(),
                                             {{"server", server}, {"method", method}})) {}

RegionErrorCounters::RegionErrorCounters(metrics::Registry* registry, const std::string& server) {
  for (size_t kind = 0; kind < counters_.size(); ++kind) {
    counters_[kind] = &registry->AddCounter(
        "flotilla_rpc_region_errors_total", "Region errors returned to clients, by kind",
        {{"server", server}, {"error", std::string(errors::KindName(kind))}});
  }
}

}  // namespace flotilla::rpc
