#include "pd/api/usage_book.h"

#include <algorithm>
#include <cmath>

#include "common/base/usage.h"

namespace flotilla::pd {
namespace {

// A store at which requests have waited asks for this much more of the rate. So stores that all
// wait come to equal parts, and one whose load begins gets a part at all.
constexpr double kWaitersBoost = 0.04;
// Of what no store asks for, this much is for those at which requests have waited.
constexpr double kWaitersPartOfSpare = 0.9;

// Within its bucket, as if the latencies were spread evenly.
double P99Of(const usage::v1::Use& use) {
  double above = 0.01 * static_cast<double>(use.requests());
  for (int bucket = std::min<int>(use.latencies_size(), kLatencyBuckets) - 1; bucket >= 0;
       --bucket) {
    const auto count = static_cast<double>(use.latencies(bucket));
    const double end = static_cast<double>(kFirstLatencyMicros << bucket) / 1e6;
    if (count > above) return end - (bucket == 0 ? end : end / 2) * above / count;
    above -= count;
  }
  return 0;
}

}  // namespace

void AddUse(usage::v1::Use& sum, const usage::v1::Use& more) {
  sum.set_requests(sum.requests() + more.requests());
  sum.set_errors(sum.errors() + more.errors());
  sum.set_delayed(sum.delayed() + more.delayed());
  sum.set_read_bytes(sum.read_bytes() + more.read_bytes());
  sum.set_written_bytes(sum.written_bytes() + more.written_bytes());
  sum.set_cpu_seconds(sum.cpu_seconds() + more.cpu_seconds());
  sum.set_seconds(sum.seconds() + more.seconds());
  for (int i = 0; i < more.latencies_size(); ++i) {
    if (i == sum.latencies_size()) sum.add_latencies(0);
    sum.set_latencies(i, sum.latencies(i) + more.latencies(i));
  }
}

usage::v1::Rates RatesOf(const usage::v1::Use& use, double seconds) {
  usage::v1::Rates rates;
  if (use.requests() == 0 || seconds <= 0) return rates;
  rates.set_requests(static_cast<double>(use.requests()) / seconds);
  rates.set_errors(static_cast<double>(use.errors()) / seconds);
  rates.set_delayed(static_cast<double>(use.delayed()) / seconds);
  rates.set_read_bytes(static_cast<double>(use.read_bytes()) / seconds);
  rates.set_written_bytes(static_cast<double>(use.written_bytes()) / seconds);
  rates.set_cpu_cores(use.cpu_seconds() / seconds);
  rates.set_mean_seconds(use.seconds() / static_cast<double>(use.requests()));
  rates.set_p99_seconds(P99Of(use));
  return rates;
}

void UsageTotals::Add(const std::string& name, const usage::v1::Use& use, env::Instant now) {
  if (!totals_.contains(name)) {
    std::erase_if(totals_,
                  [now](const auto& one) { return now - one.second.used_at > kForgetAfter; });
  }
  const bool has_room = totals_.size() < kMaxNames || totals_.contains(name);
  Total& total = totals_[has_room ? name : kOtherNames];
  AddUse(total.use, use);
  total.used_at = now;
}

void UsageBook::Count(const Store& store, int sign) {
  for (const usage::v1::Size& size : store.sizes) {
    Sum& sum = sums_[size.keyspace_id()];
    sum.parts += sign;
    sum.bytes += sign * size.bytes();
    sum.keys += sign * size.keys();
    sum.unmeasured_bytes += sign * size.unmeasured_bytes();
    if (sum.parts == 0) sums_.erase(size.keyspace_id());
  }
  for (const auto& [keyspace, demand] : store.demands) {
    Sum& sum = sums_[keyspace];
    sum.parts += sign;
    sum.requests_per_second += sign * demand.requests_per_second();
    sum.waiters += demand.has_waited() ? sign : 0;
    if (sum.parts == 0) sums_.erase(keyspace);
  }
}

void UsageBook::Expire(env::Instant now) {
  while (!fresh_.empty() && now - fresh_.begin()->first > kFresh) {
    Count(stores_.at(fresh_.begin()->second), -1);
    stale_.insert(fresh_.extract(fresh_.begin()));
  }
  while (!stale_.empty() && now - stale_.begin()->first > kWindow)
    stores_.erase(stale_.extract(stale_.begin()).value().second);
}

UsageBook::Sum UsageBook::SumOf(uint32_t keyspace, env::Instant now) {
  Expire(now);
  const auto it = sums_.find(keyspace);
  return it == sums_.end() ? Sum() : it->second;
}

void UsageBook::Add(const usage::v1::ReportRequest& report, env::Instant now) {
  Expire(now);
  Store& store = stores_[report.store_id()];
  stale_.erase({store.reported_at, report.store_id()});
  if (fresh_.erase({store.reported_at, report.store_id()}) > 0) Count(store, -1);
  fresh_.emplace(now, report.store_id());
  store.reported_at = now;
  store.sizes = report.sizes();
  store.demands.clear();
  for (const usage::v1::Demand& one : report.demands()) {
    // Any other number would stay in the sum for ever.
    if (std::isfinite(one.requests_per_second())) store.demands[one.keyspace_id()] = one;
  }
  Count(store, 1);
  store.intervals.push_back({now, report.seconds(), report.uses()});
  while (now - store.intervals.front().end >= kWindow) store.intervals.pop_front();
}

bool UsageBook::HasReported(uint64_t store_id, env::Instant now) const {
  const auto store = stores_.find(store_id);
  return store != stores_.end() && now - store->second.reported_at <= kFresh;
}

usage::v1::Size UsageBook::SizeOf(uint32_t keyspace, env::Instant now) {
  const Sum sum = SumOf(keyspace, now);
  usage::v1::Size size;
  size.set_keyspace_id(keyspace);
  size.set_bytes(sum.bytes);
  size.set_keys(sum.keys);
  size.set_unmeasured_bytes(sum.unmeasured_bytes);
  return size;
}

double UsageBook::ShareOf(uint64_t store_id, uint32_t keyspace, double rate, env::Instant now) {
  const Sum sum = SumOf(keyspace, now);
  const auto stores = static_cast<double>(fresh_.size());
  const double waiters = sum.waiters;
  const double all = sum.requests_per_second + waiters * kWaitersBoost * rate;
  double own = 0;
  bool has_waited = false;
  if (all > 0 && HasReported(store_id, now) && stores_.at(store_id).demands.contains(keyspace)) {
    const usage::v1::Demand& demand = stores_.at(store_id).demands.at(keyspace);
    has_waited = demand.has_waited();
    own = demand.requests_per_second() + (has_waited ? kWaitersBoost * rate : 0);
  }
  if (all >= rate) return rate * own / all;
  const double for_waiters = waiters > 0 ? kWaitersPartOfSpare * (rate - all) : 0;
  return own + (rate - all - for_waiters) / std::max(stores, 1.0) +
         (has_waited ? for_waiters / waiters : 0);
}

std::pair<UsageBook::Uses, double> UsageBook::RecentUses(env::Instant now) const {
  Uses uses;
  double longest = 0;
  for (const auto& [id, store] : stores_) {
    double seconds = 0;
    for (const Interval& interval : store.intervals) {
      if (now - interval.end >= kWindow) continue;
      seconds += interval.seconds;
      for (const auto& use : interval.uses) AddUse(uses[{use.keyspace_id(), use.user()}], use);
    }
    longest = std::max(longest, seconds);
  }
  return {std::move(uses), longest};
}

}  // namespace flotilla::pd
