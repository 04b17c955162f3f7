// History derived from a region's successive reports: how busy it is, and since when it has had its
// range.
#ifndef FLOTILLA_PD_CLUSTER_REGION_PAST_H_
#define FLOTILLA_PD_CLUSTER_REGION_PAST_H_

#include <algorithm>
#include <optional>

#include "common/env/clock.h"
#include "pd/cluster/region_info.h"

namespace flotilla::pd {

// A region leader's load per second, reads and writes combined.
struct Flow {
  double bytes = 0;
  double keys = 0;
  double cpu_percent = 0;  // 100 is one whole core.

  Flow& operator+=(const Flow& other) {
    bytes += other.bytes;
    keys += other.keys;
    cpu_percent += other.cpu_percent;
    return *this;
  }
  Flow& operator-=(const Flow& other) {
    bytes = std::max(0.0, bytes - other.bytes);
    keys = std::max(0.0, keys - other.keys);
    cpu_percent = std::max(0.0, cpu_percent - other.cpu_percent);
    return *this;
  }
};

// A region that does more than this in one of them is busy; small clusters at rest have none.
// Stores report such regions every few seconds (store/peer/split_watch.h).
inline constexpr Flow kBusy{.bytes = 1 << 20, .keys = 1000, .cpu_percent = 5};
// Reports in a row, give or take some, that make a region hot, and that cool it down again.
inline constexpr int kHotReports = 3;

struct RegionPast {
  // When its range or its version last changed, as far as this leadership knows.
  env::Instant range_since;
  // When one leader last replaced another.
  std::optional<env::Instant> leader_since;
  Flow flow;
  // Counts up with busy reports and down with others, from 0 to 2 * kHotReports.
  int busy_reports = 0;

  bool IsHot() const { return busy_reports >= kHotReports; }

  void OnReport(const RegionInfo& region) {
    // Reported again within a second, as after a change of leader: not a measurement.
    if (region.interval_seconds == 0) return;
    const auto seconds = static_cast<double>(region.interval_seconds);
    const Flow now{.bytes = static_cast<double>(region.bytes_written + region.bytes_read) / seconds,
                   .keys = static_cast<double>(region.keys_written + region.keys_read) / seconds,
                   .cpu_percent = static_cast<double>(region.cpu_percent)};
    flow = {.bytes = (flow.bytes + now.bytes) / 2,
            .keys = (flow.keys + now.keys) / 2,
            .cpu_percent = (flow.cpu_percent + now.cpu_percent) / 2};
    const bool busy =
        now.bytes >= kBusy.bytes || now.keys >= kBusy.keys || now.cpu_percent >= kBusy.cpu_percent;
    busy_reports = std::clamp(busy_reports + (busy ? 1 : -1), 0, 2 * kHotReports);
  }
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_CLUSTER_REGION_PAST_H_
