#include "store/admission/client_latency.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>
#include <utility>

namespace flotilla::store {
namespace {

uint64_t Sum(const std::vector<uint64_t>& counts) {
  return std::accumulate(counts.begin(), counts.end(), uint64_t{0});
}

// In buckets: 2.5 is in the middle of the third one. Each bucket's bound is twice the one before,
// so that a difference of 1 is a factor of 2.
double P99(const std::vector<uint64_t>& counts) {
  double left = 0.99 * static_cast<double>(Sum(counts));
  for (size_t bucket = 0; bucket < counts.size(); ++bucket) {
    const auto count = static_cast<double>(counts[bucket]);
    if (left <= count) return static_cast<double>(bucket) + left / count;
    left -= count;
  }
  return static_cast<double>(counts.size());
}

}  // namespace

ClientLatency::ClientLatency(const env::Clock* clock)
    : clock_(clock),
      asked_(clock->Now() - kPause),
      usual_p99_(std::numeric_limits<double>::infinity()) {}

void ClientLatency::Watch(std::vector<const metrics::Histogram*> latencies) {
  MutexLock lock(mutex_);
  latencies_ = std::move(latencies);
  counts_ = Count();
}

bool ClientLatency::IsUsual() {
  MutexLock lock(mutex_);
  const env::Instant now = clock_->Now();
  const env::Duration since = now - asked_;
  if (since < kInterval) return is_usual_;
  asked_ = now;
  std::optional<double> p99;
  if (since >= kPause) {
    usual_p99_ = TakeP99(kMinUsualRequests).value_or(usual_p99_);
  } else {
    p99 = TakeP99(kMinRequests);
    if (!p99.has_value() && now - judged_ < kLongestWindow) return is_usual_;
  }
  if (!p99.has_value()) counts_ = Count();
  judged_ = now;
  is_usual_ = !p99.has_value() || *p99 <= usual_p99_ + std::log2(kTolerated);
  return is_usual_;
}

bool ClientLatency::RunOnce() {
  MutexLock lock(mutex_);
  if (clock_->Now() - asked_ >= kPause) {
    usual_p99_ = TakeP99(kMinUsualRequests).value_or(usual_p99_);
  }
  return false;
}

std::optional<double> ClientLatency::TakeP99(uint64_t min_requests) {
  Counts counts = Count();
  Counts added(counts.size());
  std::transform(counts.begin(), counts.end(), counts_.begin(), added.begin(), std::minus<>());
  if (Sum(added) < min_requests) return std::nullopt;
  counts_ = std::move(counts);
  return P99(added);
}

ClientLatency::Counts ClientLatency::Count() const {
  Counts counts;
  for (const metrics::Histogram* latency : latencies_) {
    const auto buckets = latency->Collect().histogram.bucket;
    counts.resize(buckets.size());
    uint64_t below = 0;
    for (size_t i = 0; i < buckets.size(); ++i) {
      counts[i] += buckets[i].cumulative_count - std::exchange(below, buckets[i].cumulative_count);
    }
  }
  return counts;
}

}  // namespace flotilla::store
