// Store options that can be changed at run time. PD persists the values that operators set and
// distributes them to all stores; for unset options a store uses its own configuration.
//
// A new option needs a member here, a declaration, and a store::LiveOptions::Bind for the component
// that uses it.
#ifndef FLOTILLA_COMMON_CONFIG_LIVE_STORE_OPTIONS_H_
#define FLOTILLA_COMMON_CONFIG_LIVE_STORE_OPTIONS_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "common/config/option_set.h"

namespace flotilla::config {

struct LiveStoreOptions {
  std::string log_level = "info";
  uint64_t snapshot_bytes_per_second = 100ull << 20;
  std::chrono::milliseconds consistency_interval{24 * 3'600'000};
  uint64_t consistency_bytes_per_second = 32ull << 20;
  // Per-second thresholds for a hot region; 0: disabled.
  uint64_t hot_requests = 5000;
  uint64_t hot_bytes = 32ull << 20;
  uint32_t hot_cpu_percent = 25;
  // Hot regions are split only if a thread of their store needs this much of a core; 0: always.
  uint32_t busy_cpu_percent = 70;
  // The largest region of this size still fits into one answer of a store with 1 GiB of memory.
  uint64_t split_bytes = 144ull << 20;
  uint64_t split_keys = 1'440'000;
  std::chrono::milliseconds scrub_interval = std::chrono::days(7);
  uint64_t scrub_bytes_per_second = 16ull << 20;
  std::chrono::milliseconds slow_requests{1000};
  bool serves_queries = true;
  std::chrono::milliseconds write_delay{100};
  std::chrono::milliseconds shared_delay{2};
  uint64_t max_import_bytes = 16ull << 30;
  // 0: by the size of a region.
  uint64_t max_log_bytes = 0;
  uint64_t max_log_entries = 1'000'000;
  std::chrono::milliseconds region_heartbeat_interval{60'000};
  std::chrono::milliseconds merge_timeout{2500};
  uint64_t max_snapshot_bytes = 64ull << 30;
  std::chrono::milliseconds consistency_timeout{900'000};

  // Beyond three quarters of a region's size, a snapshot is cheaper than the log.
  uint64_t LogBytesPerRegion() const {
    return max_log_bytes != 0 ? max_log_bytes : std::max<uint64_t>(64 << 20, split_bytes / 4 * 3);
  }
};

// Declares the options, which write to `live`; it must outlive the set.
void AddLiveStoreOptions(OptionSet& options, LiveStoreOptions& live);

// Sets an option to the value that `text` is in a configuration file. NotFound: there is none of
// that name. InvalidArgument, with name and limit: it takes no such value.
absl::Status SetText(const OptionSet& options, const std::string& name, const std::string& text);

}  // namespace flotilla::config

#endif  // FLOTILLA_COMMON_CONFIG_LIVE_STORE_OPTIONS_H_
