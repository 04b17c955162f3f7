// Counts of latencies in buckets that grow by 3 %, so that percentiles cost little memory and are
// right to 3 %.
#ifndef FLOTILLA_CLIENT_CLI_BENCH_LATENCY_HISTOGRAM_H_
#define FLOTILLA_CLIENT_CLI_BENCH_LATENCY_HISTOGRAM_H_

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdint>

#include "common/env/clock.h"

namespace flotilla::cli {

// Not thread-safe.
class LatencyHistogram {
 public:
  void Record(env::Duration latency) {
    const uint64_t ns = static_cast<uint64_t>(std::max<int64_t>(latency.count(), 0));
    ++buckets_[BucketOf(ns)];
    ++count_;
    sum_ns_ += ns;
    max_ns_ = std::max(max_ns_, static_cast<int64_t>(ns));
  }

  void Merge(const LatencyHistogram& other) {
    for (size_t i = 0; i < kBuckets; ++i) buckets_[i] += other.buckets_[i];
    count_ += other.count_;
    sum_ns_ += other.sum_ns_;
    max_ns_ = std::max(max_ns_, other.max_ns_);
  }

  uint64_t count() const { return count_; }
  env::Duration max() const { return env::Duration(max_ns_); }
  env::Duration mean() const {
    return env::Duration(count_ == 0 ? 0 : static_cast<int64_t>(sum_ns_ / count_));
  }

  // `quantile` in [0, 1]: 0.99 is p99. Zero when nothing was recorded.
  env::Duration Quantile(double quantile) const {
    if (count_ == 0) return env::Duration::zero();
    const auto rank =
        static_cast<uint64_t>(std::max(1.0, std::ceil(quantile * static_cast<double>(count_))));
    uint64_t seen = 0;
    for (size_t i = 0; i < kBuckets; ++i) {
      seen += buckets_[i];
      if (seen >= rank) {
        return env::Duration(std::min(static_cast<int64_t>(MiddleOf(i)), max_ns_));
      }
    }
    return max();
  }

 private:
  // 32 buckets for each doubling.
  static constexpr int kSubBits = 5;
  static constexpr size_t kBuckets = (64 - kSubBits + 1) << kSubBits;

  static size_t BucketOf(uint64_t ns) {
    constexpr uint64_t kLinear = uint64_t{1} << kSubBits;
    if (ns < kLinear) return ns;
    const int shift = static_cast<int>(std::bit_width(ns)) - kSubBits - 1;
    const uint64_t sub = (ns >> shift) - kLinear;
    return ((static_cast<uint64_t>(shift) + 1) << kSubBits) + sub;
  }

  static uint64_t MiddleOf(size_t bucket) {
    constexpr uint64_t kLinear = uint64_t{1} << kSubBits;
    if (bucket < kLinear) return bucket;
    const int shift = static_cast<int>(bucket >> kSubBits) - 1;
    const uint64_t low = (kLinear + (bucket & (kLinear - 1))) << shift;
    return low + ((uint64_t{1} << shift) >> 1);
  }

  std::array<uint64_t, kBuckets> buckets_{};
  uint64_t count_ = 0;
  uint64_t sum_ns_ = 0;
  int64_t max_ns_ = 0;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_BENCH_LATENCY_HISTOGRAM_H_
