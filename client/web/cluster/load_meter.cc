#include "client/web/cluster/load_meter.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

namespace flotilla::web {
namespace {

using inspection::v1::GetLoadResponse;
using BucketCounts = google::protobuf::RepeatedField<uint64_t>;

constexpr double kMinHotKeysPerSecond = 100;
// Under an even load, a region that is about to split has twice the load of one that just did.
constexpr double kHotFactor = 3;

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

// Decides which regions stand out. Each is compared with the mean of the others, weighted by their
// load, so that idle regions do not lower it.
class HotRegions {
 public:
  // All must outlive it.
  HotRegions(const toolkit::ClusterState* state, const toolkit::KeySpaces* spaces,
             const std::map<uint64_t, KeyRates>* rates)
      : state_(state), spaces_(spaces), busy_(rates->size()) {
    for (const auto& [id, of_region] : *rates) {
      const double rate = of_region.sum();
      sum_ += rate;
      weighted_rates_ += rate * rate;
      weighted_keys_ += rate * KeysOf(id);
    }
  }

  bool IsHot(uint64_t id, double rate) const {
    if (rate < kMinHotKeysPerSecond) return false;
    const double others = sum_ - rate;
    if (others < kMinHotKeysPerSecond && !SharesItsSpace(id)) return false;
    if (busy_ == 1 || others <= 0) return true;
    const double usual_rate = (weighted_rates_ - rate * rate) / others;
    const double usual_keys = (weighted_keys_ - rate * KeysOf(id)) / others;
    // An even load over the keys gives a larger region more of it.
    const double size_factor = usual_keys >= 1 ? std::max(1.0, KeysOf(id) / usual_keys) : 1;
    return rate >= kHotFactor * size_factor * usual_rate;
  }

 private:
  double KeysOf(uint64_t id) const {
    const auto found = state_->figures.find(id);
    return found == state_->figures.end() ? 0
                                          : static_cast<double>(found->second.approximate_keys());
  }

  bool SharesItsSpace(uint64_t id) const {
    const std::vector<pdpb::Region>& regions = state_->regions;
    for (size_t i = 1; i < regions.size(); ++i) {
      const metapb::Region& left = regions[i - 1].region();
      const metapb::Region& right = regions[i].region();
      if (left.id() != id && right.id() != id) continue;
      if (spaces_->StartOf(left).space == spaces_->StartOf(right).space) return true;
    }
    return false;
  }

  const toolkit::ClusterState* const state_;
  const toolkit::KeySpaces* const spaces_;
  const size_t busy_;
  double sum_ = 0;
  double weighted_rates_ = 0;
  double weighted_keys_ = 0;
};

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
  read_errors += other.read_errors;
  write_errors += other.write_errors;
}

void LoadMeter::OnReport(absl::StatusOr<GetLoadResponse> report) {
  load_ = {};
  errors_.clear();
  has_failed_ = !report.ok();
  if (has_failed_) {
    // Its counts stay, so that the next report gives rates again.
    last_.clear_regions();
    return;
  }
  const GetLoadResponse before = std::exchange(last_, *std::move(report));
  const double seconds = static_cast<double>(last_.uptime_ms() - before.uptime_ms()) / 1000;
  if (seconds <= 0) return;
  load_.reads = RatesBetween(before.reads(), last_.reads(), last_.bounds(), seconds);
  load_.writes = RatesBetween(before.writes(), last_.writes(), last_.bounds(), seconds);
  // The first report has nothing to be compared with.
  if (!before.has_errors()) return;
  const auto rate = [seconds](uint64_t earlier, uint64_t later) {
    return static_cast<double>(later - std::min(earlier, later)) / seconds;
  };
  load_.read_errors = rate(before.errors().reads(), last_.errors().reads());
  load_.write_errors = rate(before.errors().writes(), last_.errors().writes());
  for (const auto& [kind, count] : last_.errors().kinds()) {
    const auto earlier = before.errors().kinds().find(kind);
    errors_[kind] = rate(earlier == before.errors().kinds().end() ? 0 : earlier->second, count);
  }
}

std::map<uint64_t, KeyRates> RatesOfRegions(const LoadMeters& meters) {
  std::map<uint64_t, KeyRates> rates;
  for (const auto& [store, meter] : meters) {
    for (const GetLoadResponse::RegionLoad& region : meter.regions()) {
      KeyRates& of_region = rates[region.region_id()];
      of_region.reads += region.read_keys_per_second();
      // During a change of the leader, two stores may report the same writes.
      of_region.writes = std::max(of_region.writes, region.written_keys_per_second());
    }
  }
  return rates;
}

toolkit::Json QuantileToJson(const RequestRates& rates, double share) {
  const std::optional<double> seconds = rates.Quantile(share);
  return seconds.has_value() ? toolkit::Json(std::round(*seconds * 1e6) / 1e3) : toolkit::Json();
}

toolkit::Json SampleToJson(int64_t wall_ms, const Load& load) {
  return toolkit::Json::array({wall_ms, ToTenths(load.reads.total), ToTenths(load.writes.total),
                               QuantileToJson(load.reads, 0.5), QuantileToJson(load.reads, 0.99),
                               QuantileToJson(load.writes, 0.5), QuantileToJson(load.writes, 0.99),
                               ToTenths(load.read_errors), ToTenths(load.write_errors)});
}

toolkit::Json BusyRegionsToJson(const toolkit::ClusterState& state, const LoadMeters& meters,
                                const toolkit::KeySpaces& spaces) {
  const std::map<uint64_t, KeyRates> by_id = RatesOfRegions(meters);
  std::vector<std::pair<uint64_t, KeyRates>> busy(by_id.begin(), by_id.end());
  std::stable_sort(busy.begin(), busy.end(),
                   [](const auto& a, const auto& b) { return a.second.sum() > b.second.sum(); });
  const HotRegions hot(&state, &spaces, &by_id);
  busy.resize(std::min(busy.size(), kMaxBusyRegionsShown));
  toolkit::Json list = toolkit::Json::array();
  for (const auto& [id, rates] : busy) {
    list.push_back({{"id", id},
                    {"reads", ToTenths(rates.reads)},
                    {"writes", ToTenths(rates.writes)},
                    {"hot", hot.IsHot(id, rates.sum())}});
  }
  return list;
}

}  // namespace flotilla::web
