#include "client/web/cluster/load_meter.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

namespace flotilla::web {
namespace {

using inspection::v1::GetLoadResponse;
using BucketCounts = google::protobuf::RepeatedField<uint64_t>;

constexpr double kLeastHotKeysPerSecond = 100;
constexpr double kHotFactor = 2;

// None if a count fell: the store has restarted.
RequestRates RatesBetween(const BucketCounts& before, const BucketCounts& after,
                          const google::protobuf::RepeatedField<double>& bounds, double seconds) {
  RequestRates rates;
  if (bounds.empty() || after.size() != bounds.size() + 1 || before.size() != after.size()) {
    return rates;
  }
  for (int i = 0; i < after.size(); ++i) {
    if (after[i] < before[i]) return {};
    const double rate = static_cast<double>(after[i] - before[i]) / seconds;
    rates.buckets[i < bounds.size() ? bounds[i] : 2 * bounds[i - 1]] = rate;
    rates.total += rate;
  }
  return rates;
}

struct KeyRates {
  double sum() const { return reads + writes; }

  double reads = 0;
  double writes = 0;
};

std::map<uint64_t, KeyRates> RatesOfRegions(const cli::ClusterState& state,
                                            const LoadMeters& meters) {
  std::map<uint64_t, KeyRates> rates;
  bool has_old_store = false;
  for (const auto& [store, meter] : meters) {
    has_old_store = has_old_store || meter.is_unsupported();
    for (const GetLoadResponse::RegionLoad& region : meter.regions()) {
      KeyRates& of_region = rates[region.region_id()];
      of_region.reads += region.read_keys_per_second();
      // During a change of the leader, two stores may report the same writes.
      of_region.writes = std::max(of_region.writes, region.written_keys_per_second());
    }
  }
  if (!has_old_store) return rates;
  for (const pdpb::Region& region : state.regions) {
    const auto meter = meters.find(region.leader().store_id());
    const auto figures = state.figures.find(region.region().id());
    if (meter == meters.end() || figures == state.figures.end()) continue;
    const KeyRates reported{figures->second.read_keys_per_second(),
                            figures->second.written_keys_per_second()};
    if (meter->second.is_unsupported() && reported.sum() > 0) rates[figures->first] = reported;
  }
  return rates;
}

double ToTenths(double value) { return std::round(value * 10) / 10; }

}  // namespace

void RequestRates::Add(const RequestRates& other) {
  total += other.total;
  for (const auto& [bound, rate] : other.buckets) buckets[bound] += rate;
}

std::optional<double> RequestRates::Quantile(double share) const {
  double left = 0;
  for (const auto& [bound, rate] : buckets) left += rate * share;
  double lower = 0;
  for (const auto& [bound, rate] : buckets) {
    if (rate > 0 && left <= rate) return lower + (bound - lower) * left / rate;
    left -= rate;
    lower = bound;
  }
  return std::nullopt;
}

void Load::Add(const Load& other) {
  reads.Add(other.reads);
  writes.Add(other.writes);
}

void LoadMeter::OnReport(absl::StatusOr<GetLoadResponse> report) {
  is_unsupported_ = absl::IsUnimplemented(report.status());
  load_ = {};
  const GetLoadResponse before =
      std::exchange(last_, std::move(report).value_or(GetLoadResponse()));
  const double seconds = static_cast<double>(last_.uptime_ms() - before.uptime_ms()) / 1000;
  if (seconds <= 0) return;
  load_.reads = RatesBetween(before.reads(), last_.reads(), last_.bounds(), seconds);
  load_.writes = RatesBetween(before.writes(), last_.writes(), last_.bounds(), seconds);
}

Load LoadMeter::LoadOf(const cli::StoreState& store) const {
  const pdpb::TimeInterval& interval = store.stats.interval();
  if (!is_unsupported_ || interval.end_timestamp() <= interval.start_timestamp()) return load_;
  const auto seconds = static_cast<double>(interval.end_timestamp() - interval.start_timestamp());
  // A store counts the writes of its followers too.
  const double led = static_cast<double>(store.detail.leaders()) /
                     static_cast<double>(std::max<uint64_t>(1, store.detail.peers()));
  return {{.total = static_cast<double>(store.stats.keys_read()) / seconds},
          {.total = static_cast<double>(store.stats.keys_written()) * led / seconds}};
}

cli::Json QuantileToJson(const RequestRates& rates, double share) {
  const std::optional<double> seconds = rates.Quantile(share);
  return seconds.has_value() ? cli::Json(std::round(*seconds * 1e6) / 1e3) : cli::Json();
}

cli::Json SampleToJson(int64_t wall_ms, const Load& load) {
  return cli::Json::array({wall_ms, ToTenths(load.reads.total), ToTenths(load.writes.total),
                           QuantileToJson(load.reads, 0.5), QuantileToJson(load.reads, 0.99),
                           QuantileToJson(load.writes, 0.5), QuantileToJson(load.writes, 0.99)});
}

cli::Json BusyRegionsToJson(const cli::ClusterState& state, const LoadMeters& meters) {
  const std::map<uint64_t, KeyRates> by_id = RatesOfRegions(state, meters);
  std::vector<std::pair<uint64_t, KeyRates>> busy(by_id.begin(), by_id.end());
  std::stable_sort(busy.begin(), busy.end(),
                   [](const auto& a, const auto& b) { return a.second.sum() > b.second.sum(); });
  // Stores report their busiest regions only, so both sums are lower bounds of all keys.
  double keys = 0;
  for (const auto& [id, rates] : busy) keys += rates.sum();
  Load requests;
  for (const cli::StoreState& store : state.stores) {
    const auto meter = meters.find(store.store.id());
    if (meter != meters.end()) requests.Add(meter->second.LoadOf(store));
  }
  const double average = std::max(keys, requests.reads.total + requests.writes.total) /
                         static_cast<double>(std::max<size_t>(1, state.regions.size()));
  const double hot = std::max(kLeastHotKeysPerSecond, kHotFactor * average);
  busy.resize(std::min(busy.size(), kMostBusyRegionsShown));
  cli::Json list = cli::Json::array();
  for (const auto& [id, rates] : busy) {
    list.push_back({{"id", id},
                    {"reads", ToTenths(rates.reads)},
                    {"writes", ToTenths(rates.writes)},
                    {"hot", rates.sum() >= hot}});
  }
  return list;
}

}  // namespace flotilla::web
