// Are clients served as fast as usual while snapshots are made, sent and installed? Judged by the
// latencies that the store counts anyway.
//
// Usual is the p99 latency of the latest time without such work, which is when IsUsual was not
// called for kPause: snapshots ask all the time. As a stage it keeps that value recent, so that an
// earlier bulk load does not count as usual.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_ADMISSION_CLIENT_LATENCY_H_
#define FLOTILLA_STORE_ADMISSION_CLIENT_LATENCY_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/env/stage.h"
#include "common/metrics/registry.h"

namespace flotilla::store {

class ClientLatency final : public env::Stage {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(100);
  static constexpr env::Duration kPause = std::chrono::seconds(2);
  // A p99 needs so many requests. Until they have come the last answer holds, but not beyond
  // kLongestWindow: so light a load leaves capacity, and its few slow requests have other causes.
  static constexpr uint64_t kMinRequests = 200;
  static constexpr env::Duration kLongestWindow = std::chrono::milliseconds(500);
  // The usual p99 is kept for longer, so it needs more requests.
  static constexpr uint64_t kMinUsualRequests = 1000;
  // Clients notice a p99 of twice the usual one: throttling must start before that.
  static constexpr double kTolerated = 1.5;

  // `clock` must outlive it.
  explicit ClientLatency(const env::Clock* clock);
  // `latencies` must measure requests of similar cost, so not scans, with the buckets of
  // metrics::LatencyBounds. They must outlive it.
  void Watch(std::vector<const metrics::Histogram*> latencies);

  // False while the p99 latency is more than kTolerated times the usual one.
  bool IsUsual();

  std::string_view name() const override { return "client-latency"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return clock_->Now() + kPause; }

 private:
  // By bucket.
  using Counts = std::vector<uint64_t>;

  Counts Count() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The p99 of the requests since `counts_`, which then advances; nullopt if there are too few.
  std::optional<double> TakeP99(uint64_t min_requests) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  Mutex mutex_;
  std::vector<const metrics::Histogram*> latencies_ ABSL_GUARDED_BY(mutex_);
  env::Instant asked_ ABSL_GUARDED_BY(mutex_);
  env::Instant judged_ ABSL_GUARDED_BY(mutex_);
  Counts counts_ ABSL_GUARDED_BY(mutex_);  // As of the last judgement.
  double usual_p99_ ABSL_GUARDED_BY(mutex_);
  bool is_usual_ ABSL_GUARDED_BY(mutex_) = true;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_ADMISSION_CLIENT_LATENCY_H_
