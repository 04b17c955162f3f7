#include "pd/api/usage_book.h"

#include <algorithm>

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

void UsageBook::Add(const usage::v1::ReportRequest& report, env::Instant now) {
  std::erase_if(stores_, [now](const auto& one) { return now - one.second.reported_at > kWindow; });
  Store& store = stores_[report.store_id()];
  store.reported_at = now;
  store.sizes.clear();
  for (const usage::v1::Size& size : report.sizes()) store.sizes[size.keyspace_id()] = size;
  store.demands.clear();
  for (const usage::v1::Demand& one : report.demands()) store.demands[one.keyspace_id()] = one;
  store.intervals.push_back({now, report.seconds(), report.uses()});
  while (now - store.intervals.front().end >= kWindow) store.intervals.pop_front();
}

bool UsageBook::HasReported(uint64_t store_id, env::Instant now) const {
  const auto store = stores_.find(store_id);
  return store != stores_.end() && now - store->second.reported_at <= kFresh;
}

usage::v1::Size UsageBook::SizeOf(uint32_t keyspace, env::Instant now) const {
  usage::v1::Size sum;
  sum.set_keyspace_id(keyspace);
  for (const auto& [id, store] : stores_) {
    const auto size = store.sizes.find(keyspace);
    if (size == store.sizes.end() || now - store.reported_at > kFresh) continue;
    sum.set_bytes(sum.bytes() + size->second.bytes());
    sum.set_keys(sum.keys() + size->second.keys());
    sum.set_unmeasured_bytes(sum.unmeasured_bytes() + size->second.unmeasured_bytes());
  }
  return sum;
}

double UsageBook::ShareOf(uint64_t store_id, uint32_t keyspace, double rate,
                          env::Instant now) const {
  double stores = 0;
  double waiters = 0;
  double all = 0;
  double own = 0;
  bool has_waited = false;
  for (const auto& [id, store] : stores_) {
    if (now - store.reported_at > kFresh) continue;
    ++stores;
    const auto found = store.demands.find(keyspace);
    if (found == store.demands.end()) continue;
    const usage::v1::Demand& demand = found->second;
    const double wanted =
        demand.requests_per_second() + (demand.has_waited() ? kWaitersBoost * rate : 0);
    all += wanted;
    waiters += demand.has_waited() ? 1 : 0;
    if (id != store_id) continue;
    own = wanted;
    has_waited = demand.has_waited();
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
