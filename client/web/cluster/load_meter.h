// Throughput, latency and errors of client requests, from the counters that the stores report.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_LOAD_METER_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_LOAD_METER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/toolkit/cluster_health.h"
#include "client/toolkit/json.h"
#include "client/toolkit/key_spaces.h"
#include "flotilla/inspection.pb.h"

namespace flotilla::web {

// Successful requests a second, by their latency.
struct RequestRates {
  void Add(const RequestRates& other);
  // Seconds, interpolated within a bucket. None without requests.
  std::optional<double> Quantile(double share) const;

  double total = 0;
  // By the upper bound of the bucket, in seconds.
  std::map<double, double> buckets = {};
};

struct Load {
  void Add(const Load& other);

  RequestRates reads;
  RequestRates writes;
  // Requests a second that were refused or failed.
  double read_errors = 0;
  double write_errors = 0;
};

// One store's load between its last two reports.
class LoadMeter {
 public:
  void OnReport(absl::StatusOr<inspection::v1::GetLoadResponse> report);

  // The last report did not arrive, so the load is unknown.
  bool has_failed() const { return has_failed_; }
  // A second, by their kind.
  const std::map<std::string, double>& errors() const { return errors_; }
  const Load& load() const { return load_; }
  const auto& regions() const { return last_.regions(); }

 private:
  inspection::v1::GetLoadResponse last_;
  Load load_;
  std::map<std::string, double> errors_;
  bool has_failed_ = false;
};

// By store id.
using LoadMeters = std::map<uint64_t, LoadMeter>;

// Keys a second.
struct KeyRates {
  double sum() const { return reads + writes; }

  double reads = 0;
  double writes = 0;
};

// Of the busiest regions of each store, by their ids.
std::map<uint64_t, KeyRates> RatesOfRegions(const LoadMeters& meters);

// [time, reads, writes, read p50, read p99, write p50, write p99, read errors, write errors]: a
// second, and in milliseconds.
toolkit::Json SampleToJson(int64_t wall_ms, const Load& load);
// In milliseconds, or null.
toolkit::Json QuantileToJson(const RequestRates& rates, double share);

inline constexpr size_t kMaxBusyRegionsShown = 64;
// [{"id", "reads", "writes", "hot"}] in keys a second, the busiest first. A region is hot with at
// least 100 keys a second and three times the load of the other busy regions, if there are any.
// The only region of a space is not hot while the others have less than 100 keys a second.
toolkit::Json BusyRegionsToJson(const toolkit::ClusterState& state, const LoadMeters& meters,
                                const toolkit::KeySpaces& spaces = {});

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_LOAD_METER_H_
