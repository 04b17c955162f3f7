#include "store/admission/write_limiter.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/errors/region_error.h"

namespace flotilla::store {
namespace {

uint64_t Millis(env::Duration duration) {
  return std::chrono::ceil<std::chrono::milliseconds>(duration).count();
}

// A store that has just started does not know how fast it is.
uint64_t FirstLimit(const WriteLimits& limits) {
  return std::min(4 * limits.min_bytes, limits.max_bytes);
}

}  // namespace

WriteLimiter::WriteLimiter(const WriteLimits& limits, const env::Clock* clock,
                           metrics::Registry* metrics)
    : limits_(limits),
      clock_(clock),
      busy_(errors::ServerIsBusy("too many writes are under way", Millis(*limits.delay))),
      refused_(metrics->AddCounter("flotilla_store_writes_refused_total",
                                   "Writes refused because too many were in progress")),
      late_(metrics->AddCounter("flotilla_store_writes_late_total",
                                "Writes refused because they would have missed their deadlines")),
      in_flight_gauge_(metrics->AddGauge("flotilla_store_writes_in_flight_bytes",
                                         "Bytes of writes in progress")),
      limit_gauge_(metrics->AddGauge("flotilla_store_writes_limit_bytes",
                                     "Current limit on writes in progress, in bytes")),
      limit_(FirstLimit(limits)),
      interval_end_(clock->Now() + kInterval) {
  CHECK(0 < limits.min_bytes && limits.min_bytes <= limits.max_bytes);
  limit_gauge_.Set(static_cast<double>(limit()));
}

bool WriteLimiter::TryEnter(uint64_t bytes) {
  for (uint64_t before = in_flight_.load(); Fits(before, bytes);) {
    if (in_flight_.compare_exchange_weak(before, before + bytes)) return true;
  }
  was_full_.store(true, std::memory_order_relaxed);
  return false;
}

bool WriteLimiter::EnterBesideStuck(uint64_t bytes) {
  const uint64_t after = in_flight_.fetch_add(bytes) + bytes;
  if (after > limits_.max_bytes) {
    Leave(bytes);
    return false;
  }
  limit_.store(std::clamp(after + limits_.min_bytes, limit(), limits_.max_bytes));
  return true;
}

absl::Status WriteLimiter::CheckInTime(env::Duration allowed) {
  if (allowed >= fastest_.load(std::memory_order_relaxed) ||
      clock_->Now() >= fastest_until_.load(std::memory_order_relaxed)) {
    return absl::OkStatus();
  }
  late_.Increment();
  return busy_;
}

absl::Status WriteLimiter::Refuse() {
  was_full_.store(true, std::memory_order_relaxed);
  refused_.Increment();
  return busy_;
}

void WriteLimiter::LeaveApplied(uint64_t bytes, env::Instant entered, env::Instant now) {
  Leave(bytes);
  const env::Duration took = now - entered;
  env::Duration shortest = shortest_.load(std::memory_order_relaxed);
  while (took < shortest && !shortest_.compare_exchange_weak(shortest, took)) {
  }
  if (now < interval_end_.load(std::memory_order_relaxed)) return;
  MutexLock lock(adjusting_);
  if (now < interval_end_.load(std::memory_order_relaxed)) return;
  interval_end_.store(now + kInterval, std::memory_order_relaxed);
  Adjust();
}

void WriteLimiter::Adjust() {
  const env::Duration shortest = shortest_.exchange(env::Duration::max());
  const bool all_stood = shortest > *limits_.delay;
  const bool was_full = was_full_.exchange(false);
  fastest_.store(shortest, std::memory_order_relaxed);
  fastest_until_.store(clock_->Now() + 2 * kInterval, std::memory_order_relaxed);
  uint64_t limit = this->limit();
  if (excess_nanos_.exchange(0) > 0) {
    // The lower bound is there for slow syncs, and these writes do not wait for the disk.
    limit = std::max(limits_.min_bytes / 4, limit - limit / 4);
  } else if (all_stood) {
    limit = std::max(limits_.min_bytes, limit - limit / 4);
  } else if (was_full) {
    limit = std::min(limits_.max_bytes, limit + limit / 8);
  }
  limit_.store(limit, std::memory_order_relaxed);
  limit_gauge_.Set(static_cast<double>(limit));
  in_flight_gauge_.Set(static_cast<double>(in_flight()));
}

}  // namespace flotilla::store
