// Splits regions that are hot where their load divides best, and remembers keys that are hot by
// themselves, for which no split helps.
//
// Thread-safe; never blocks. Place: LoadWatch of a region's leader -> LoadSplitter ->
// RegionSplitter; PdSync reports the hot keys to PD.
#ifndef FLOTILLA_STORE_SPLIT_LOAD_SPLITTER_H_
#define FLOTILLA_STORE_SPLIT_LOAD_SPLITTER_H_

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/metrics/registry.h"
#include "flotilla/store_registry.pb.h"
#include "store/region/load_samples.h"
#include "store/region/region_index.h"
#include "store/split/cpu_watch.h"
#include "store/split/key_groups.h"
#include "store/split/region_splitter.h"

namespace flotilla::store {

// What requests cost, in any unit.
struct LoadCosts {
  double per_request = 1;
  double per_byte = 0;
  // Besides the two above.
  double per_scan = 0;

  double Of(const LoadSample& sample) const;
};

// Where to split a region that is hot, by a sample of its requests.
//
// Pure.
struct LoadSplitKey {
  // Empty: no split takes a quarter of the load away from the region.
  std::string split_key;
  // The key that has at least half of the load; empty: none has.
  std::string hot_key;
  // The hot key's share of the load, from 0 to 1.
  double hot_share = 0;
};

// The key that leaves the busier of both parts with the least load. A scan over the key counts for
// both, because it becomes two requests. `samples` are in the order of time: the key must divide
// the earlier half as well as the later one, so that a load which moves through the range, such as
// inserts of ascending keys, causes no split.
LoadSplitKey FindLoadSplitKey(const std::vector<LoadSample>& samples, const KeyRange& range,
                              const LoadCosts& costs);

// What a region's leader serves in a second.
struct RegionLoad {
  double requests = 0;
  // Scans are also counted in `requests`.
  double scans = 0;
  double bytes = 0;
  // The cores that scans keep busy. It exceeds 1 only if several scans run at a time.
  double scan_cpu = 0;
};

// From any of these on a region is hot. 0: no limit.
struct LoadLimits {
  double requests = 0;
  double bytes = 0;
  double scan_cpu = 0;
  // See CpuWatch::LacksCpu. 0: hot regions are split whether or not that helps.
  double busy_cpu = 0;

  bool IsHot(const RegionLoad& load) const;
  bool operator==(const LoadLimits&) const = default;
};

class LoadSplitter {
 public:
  // Hot keys that are reported; the busiest ones.
  static constexpr size_t kMaxHotKeys = 20;
  // A hot key is forgotten when its region was not found hot for so long.
  static constexpr env::Duration kForgetAfter = std::chrono::seconds(30);

  // All must outlive the splitter.
  LoadSplitter(RegionSplitter* splitter, const KeyGroups* groups, const env::Clock* clock,
               const LoadLimits& limits, metrics::Registry* metrics, CpuProbe probe = nullptr);

  void SetLimits(const LoadLimits& limits);
  LoadLimits limits() const;
  CpuWatch& cpu() { return cpu_; }

  // The region has been hot all the time while the samples were taken.
  void OnHot(const RegionViewPtr& view, const RegionLoad& load, std::vector<LoadSample> samples);
  // The busiest first.
  std::vector<registry::v1::HotKey> HotKeys();

 private:
  struct KnownKey {
    registry::v1::HotKey key;
    env::Instant seen;
  };

  RegionSplitter* const splitter_;
  const KeyGroups* const groups_;
  const env::Clock* const clock_;
  CpuWatch cpu_;
  metrics::Counter& splits_;
  metrics::Counter& useless_splits_;
  metrics::Gauge& hot_key_count_;
  mutable Mutex mutex_;
  LoadLimits limits_ ABSL_GUARDED_BY(mutex_);
  std::map<RegionId, KnownKey> hot_keys_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SPLIT_LOAD_SPLITTER_H_
