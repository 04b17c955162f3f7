// Counts of the calls that a server takes. Commands of a batch are counted by the same names as
// calls of their own.
//
// Thread-safe, and without a lock: cheap enough for every call.
#ifndef FLOTILLA_COMMON_RPC_METHOD_METRICS_H_
#define FLOTILLA_COMMON_RPC_METHOD_METRICS_H_

#include <array>
#include <string>

#include "common/errors/region_error.h"
#include "common/metrics/registry.h"

namespace flotilla::rpc {

struct MethodMetrics {
  enum class Outcome {
    kSuccess,
    // A status other than OK, or a region error.
    kError,
    // The response's field `error` or `errors` is set: a lock, a conflict or a refusal.
    kKeyError,
  };

  // `method` is "package.Service/Method".
  MethodMetrics(metrics::Registry* registry, const std::string& server, const std::string& method);

  // Counts the end of a call that is not a stream.
  void OnEnded(Outcome outcome, double after_seconds) const {
    seconds.Observe(after_seconds);
    if (outcome == Outcome::kSuccess) return success_seconds.Observe(after_seconds);
    (outcome == Outcome::kError ? errors : key_errors).Increment();
  }

  metrics::Counter& requests;
  metrics::Counter& errors;
  metrics::Counter& key_errors;
  metrics::Histogram& seconds;
  metrics::Histogram& success_seconds;
};

// Region errors returned to clients, by kind.
class RegionErrorCounters {
 public:
  RegionErrorCounters(metrics::Registry* registry, const std::string& server);

  void Count(const errorpb::Error& error) { Count(errors::KindOf(error)); }
  void Count(size_t kind) { counters_[kind]->Increment(); }
  double CountOf(size_t kind) const { return counters_[kind]->Value(); }

 private:
  std::array<metrics::Counter*, errors::kRegionErrorKinds> counters_{};
};

}  // namespace flotilla::rpc

#endif  // FLOTILLA_COMMON_RPC_METHOD_METRICS_H_
