// Throughput and latency of client requests, from the counters that the stores report.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_LOAD_METER_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_LOAD_METER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "client/toolkit/cluster_health.h"
#include "client/toolkit/json.h"
#include "flotilla/inspection.pb.h"

namespace flotilla::web {

// Requests a second, by their latency.
struct RequestRates {
  void Add(const RequestRates& other);
  // Seconds, interpolated within a bucket. None without requests, or if their latency is unknown.
  std::optional<double> Quantile(double share) const;

  double total = 0;
  // By the upper bound of the bucket, in seconds.
  std::map<double, double> buckets = {};
};

struct Load {
  void Add(const Load& other);

  RequestRates reads;
  RequestRates writes;
};

// One store's load between its last two reports.
class LoadMeter {
 public:
  void OnReport(absl::StatusOr<inspection::v1::GetLoadResponse> report);

  // The store is of release 0.1.0, and does not report its load.
  bool is_unsupported() const { return is_unsupported_; }
  // If it is unsupported: keys a second, by the store's last heartbeat to PD, without latency.
  Load LoadOf(const cli::StoreState& store) const;
  const auto& regions() const { return last_.regions(); }

 private:
  inspection::v1::GetLoadResponse last_;
  Load load_;
  bool is_unsupported_ = false;
};

// By store id.
using LoadMeters = std::map<uint64_t, LoadMeter>;

// [time, reads, writes, read p50, read p99, write p50, write p99]: a second, and in milliseconds.
cli::Json SampleToJson(int64_t wall_ms, const Load& load);
// In milliseconds, or null.
cli::Json QuantileToJson(const RequestRates& rates, double share);

inline constexpr size_t kMostBusyRegionsShown = 64;
// [{"id", "reads", "writes", "hot"}] in keys a second, the busiest first. A region is hot with at
// least 100 keys a second and twice the average.
cli::Json BusyRegionsToJson(const cli::ClusterState& state, const LoadMeters& meters);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_LOAD_METER_H_
