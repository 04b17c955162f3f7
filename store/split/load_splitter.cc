#include "store/split/load_splitter.h"

#include <algorithm>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/log.h"

namespace flotilla::store {
namespace {

// Fewer requests show nothing.
constexpr size_t kMinSamples = 20;
// If the busier part would keep more than this share of the load, a split is not worth it.
constexpr double kMaxForOnePart = 0.75;
constexpr double kHotShare = 0.5;

std::string_view LastKeyOf(const LoadSample& sample) {
  return sample.last_key.empty() ? sample.key : sample.last_key;
}

// Load below a key.
class LoadBelow {
 public:
  void Add(std::string_view key, double load) { loads_.emplace_back(key, load); }
  // REQUIRES: once, after the last Add.
  void Sum() {
    std::sort(loads_.begin(), loads_.end());
    double sum = 0;
    for (auto& [key, load] : loads_) load = sum += load;
  }
  double operator()(std::string_view key) const {
    const auto at =
        std::lower_bound(loads_.begin(), loads_.end(), key,
                         [](const auto& entry, std::string_view k) { return entry.first < k; });
    return at == loads_.begin() ? 0 : std::prev(at)->second;
  }

 private:
  std::vector<std::pair<std::string_view, double>> loads_;
};

class LoadMap {
 public:
  LoadMap(std::span<const LoadSample> samples, const LoadCosts& costs) {
    for (const LoadSample& sample : samples) {
      const double load = costs.Of(sample);
      begins_below_.Add(sample.key, load);
      ends_below_.Add(LastKeyOf(sample), load);
      total_ += load;
    }
    begins_below_.Sum();
    ends_below_.Sum();
  }
  // Share of the busier part, after a split at `key`.
  double BusierPart(std::string_view key) const {
    if (total_ <= 0) return 1;
    return std::max(begins_below_(key), total_ - ends_below_(key)) / total_;
  }

 private:
  LoadBelow begins_below_;
  LoadBelow ends_below_;
  double total_ = 0;
};

double ShareOf(double value, double limit) { return limit > 0 ? value / limit : 0; }

// Each criterion counts by how near it is to its limit.
LoadCosts CostsOf(const RegionLoad& load, const LoadLimits& limits) {
  return {.per_request = ShareOf(1, limits.requests),
          .per_byte = ShareOf(1, limits.bytes),
          .per_scan = load.scans > 0 ? ShareOf(load.scan_cpu / load.scans, limits.scan_cpu) : 0};
}

}  // namespace

double LoadCosts::Of(const LoadSample& sample) const {
  return per_request + per_byte * static_cast<double>(sample.bytes) +
         (sample.last_key.empty() ? 0 : per_scan);
}

LoadSplitKey FindLoadSplitKey(const std::vector<LoadSample>& samples, const KeyRange& range,
                              const LoadCosts& costs) {
  LoadSplitKey found;
  if (samples.size() < kMinSamples) return found;
  const std::span<const LoadSample> all(samples);
  const LoadMap earlier(all.first(all.size() / 2), costs);
  const LoadMap later(all.subspan(all.size() / 2), costs);
  double total = 0;
  std::map<std::string_view, double> load_of_key;
  for (const LoadSample& sample : samples) {
    const double load = costs.Of(sample);
    total += load;
    load_of_key[sample.key] += LastKeyOf(sample) == sample.key ? load : 0;
  }
  double min = kMaxForOnePart;
  for (const auto& [key, load] : load_of_key) {
    if (load >= kHotShare * total && total > 0) {
      found.hot_key = std::string(key);
      found.hot_share = load / total;
    }
    // Keys that were sampled before the region was split may lie outside it.
    if (key <= range.start || (!range.end.empty() && key >= range.end)) continue;
    const double busier = std::max(earlier.BusierPart(key), later.BusierPart(key));
    if (busier > min) continue;
    min = busier;
    found.split_key = std::string(key);
  }
  return found;
}

bool LoadLimits::IsHot(const RegionLoad& load) const {
  return ShareOf(load.requests, requests) >= 1 || ShareOf(load.bytes, bytes) >= 1 ||
         ShareOf(load.scan_cpu, scan_cpu) >= 1;
}

LoadSplitter::LoadSplitter(RegionSplitter* splitter, const KeyGroups* groups,
                           const env::Clock* clock, const LoadLimits& limits,
                           metrics::Registry* metrics, CpuProbe probe)
    : splitter_(splitter),
      groups_(groups),
      clock_(clock),
      cpu_(std::move(probe), clock),
      splits_(
          metrics->AddCounter("flotilla_store_load_splits_total", "Region splits caused by load")),
      useless_splits_(metrics->AddCounter(
          "flotilla_store_load_splits_skipped_total",
          "Times that a hot region was not split, because this store had enough CPU or no other "
          "store had any to spare")),
      hot_key_count_(metrics->AddGauge("flotilla_store_hot_keys",
                                       "Hot keys: single keys with most of the load of a hot "
                                       "region led by this store, which no split can relieve")),
      limits_(limits) {}

void LoadSplitter::SetLimits(const LoadLimits& limits) {
  MutexLock lock(mutex_);
  limits_ = limits;
}

LoadLimits LoadSplitter::limits() const {
  MutexLock lock(mutex_);
  return limits_;
}

void LoadSplitter::OnHot(const RegionViewPtr& view, const RegionLoad& load,
                         std::vector<LoadSample> samples) {
  const Region& region = view->region;
  // A group counts as its first key.
  for (LoadSample& sample : samples) {
    sample.key = groups_->BoundaryBefore(sample.key);
    sample.last_key = groups_->BoundaryBefore(sample.last_key);
  }
  LoadSplitKey found = FindLoadSplitKey(samples, region.range(), CostsOf(load, limits()));
  const bool is_stuck = found.split_key.empty() && !found.hot_key.empty();
  {
    MutexLock lock(mutex_);
    hot_keys_.erase(region.id());
    if (is_stuck) {
      KnownKey& known = hot_keys_[region.id()];
      known.seen = clock_->Now();
      known.key.set_region_id(region.id().value());
      known.key.set_key(std::move(found.hot_key));
      known.key.set_requests_per_second(load.requests * found.hot_share);
      known.key.set_bytes_per_second(load.bytes * found.hot_share);
    }
    hot_key_count_.Set(static_cast<double>(hot_keys_.size()));
  }
  if (found.split_key.empty()) return;
  if (limits().busy_cpu > 0 && !cpu_.SplitHelps()) return useless_splits_.Increment();
  LOG_INFO(
      "region {}: hot, splitting it by load: {:.0f} requests and {:.0f} bytes per second, scans "
      "use {:.0f} % of a core",
      region.id(), load.requests, load.bytes, 100 * load.scan_cpu);
  splitter_->Split(
      view, {std::move(found.split_key)},
      [id = region.id(), splits = &splits_](absl::StatusOr<std::vector<metapb::Region>> regions) {
        if (regions.ok()) return splits->Increment();
        LOG_WARN("region {}: hot, but the split failed: {}", id, regions.status().ToString());
      });
}

std::vector<registry::v1::HotKey> LoadSplitter::HotKeys() {
  std::vector<registry::v1::HotKey> keys;
  {
    MutexLock lock(mutex_);
    const env::Instant now = clock_->Now();
    std::erase_if(hot_keys_,
                  [now](const auto& entry) { return now - entry.second.seen >= kForgetAfter; });
    hot_key_count_.Set(static_cast<double>(hot_keys_.size()));
    for (const auto& [region, known] : hot_keys_) keys.push_back(known.key);
  }
  std::sort(keys.begin(), keys.end(), [](const auto& a, const auto& b) {
    return a.requests_per_second() > b.requests_per_second();
  });
  if (keys.size() > kMaxHotKeys) keys.resize(kMaxHotKeys);
  return keys;
}

}  // namespace flotilla::store
