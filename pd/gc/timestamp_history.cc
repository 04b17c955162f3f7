#include "pd/gc/timestamp_history.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <iterator>

#include "pd/tso/timestamp.h"

namespace flotilla::pd {

void TimestampHistory::Begin(int64_t former_ms, int64_t now_ms) {
  MutexLock lock(mutex_);
  samples_ = {{env::Millis(clock_->Now() - begun_), std::min(former_ms, now_ms)}};
  samples_ = Until(now_ms);
}

void TimestampHistory::Note(int64_t now_ms) {
  MutexLock lock(mutex_);
  samples_ = Until(now_ms);
  // The first two are the jump between the terms, and stay.
  if (samples_.size() < 4) return;
  const auto middle = samples_.end() - 2;
  const int64_t on_line = Interpolate({middle[-1], middle[1]}, &Sample::elapsed_ms,
                                      &Sample::physical_ms, middle->elapsed_ms);
  if (std::abs(on_line - middle->physical_ms) <= kToleranceMs) samples_.erase(middle);
  if (samples_.size() > kMaxSamples) samples_.erase(samples_.begin() + 2);
}

uint64_t TimestampHistory::Ago(env::Duration age, int64_t now_ms) const {
  MutexLock lock(mutex_);
  const std::vector<Sample> samples = Until(now_ms);
  const int64_t physical_ms = Interpolate(samples, &Sample::elapsed_ms, &Sample::physical_ms,
                                          samples.back().elapsed_ms - env::Millis(age));
  return Timestamp{.physical_ms = std::max<int64_t>(0, physical_ms)}.Packed();
}

int64_t TimestampHistory::AgeMillis(uint64_t timestamp, int64_t now_ms) const {
  MutexLock lock(mutex_);
  const std::vector<Sample> samples = Until(now_ms);
  return samples.back().elapsed_ms - Interpolate(samples, &Sample::physical_ms, &Sample::elapsed_ms,
                                                 static_cast<int64_t>(timestamp >> kLogicalBits));
}

// Before the first sample, timestamps are taken to have run at the normal speed.
int64_t TimestampHistory::Interpolate(const std::vector<Sample>& samples, Axis from, Axis to,
                                      int64_t value) {
  const auto next = std::partition_point(
      samples.begin(), samples.end(), [&](const Sample& sample) { return sample.*from <= value; });
  if (next == samples.end()) return samples.back().*to;
  const Sample& after = *next;
  if (next == samples.begin()) return after.*to - (after.*from - value);
  const Sample& before = *std::prev(next);
  const double share =
      static_cast<double>(value - before.*from) / static_cast<double>(after.*from - before.*from);
  return before.*to + std::llround(share * static_cast<double>(after.*to - before.*to));
}

std::vector<TimestampHistory::Sample> TimestampHistory::Until(int64_t now_ms) const {
  std::vector<Sample> samples = samples_;
  // Another thread may have noted a later one since the caller read `now_ms`.
  if (!samples.empty()) now_ms = std::max(now_ms, samples.back().physical_ms);
  samples.push_back({env::Millis(clock_->Now() - begun_), now_ms});
  return samples;
}

}  // namespace flotilla::pd
