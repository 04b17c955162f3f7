#include "store/tenant/shared_window.h"

#include <algorithm>

namespace flotilla::store {
namespace {

constexpr double kMaxPlaces = 16'384;
constexpr int64_t kProbeRequests = 4 * SharedWindow::kMinPlaces;
constexpr env::Duration kProbeInterval = std::chrono::seconds(1);
// Probes take at most one part in so many of the time.
constexpr int kProbeShare = 20;
// If no request ends for so long, those in service are stuck, as in a region without a leader.
constexpr env::Duration kStuckAfter = std::chrono::milliseconds(100);

}  // namespace

void SharedWindow::OnServed(env::Instant entered, env::Instant now) {
  if (entered < counts_from_.load(std::memory_order_relaxed)) return;
  served_nanos_.fetch_add((now - entered).count(), std::memory_order_relaxed);
  served_.fetch_add(1, std::memory_order_relaxed);
}

std::optional<env::Duration> SharedWindow::TakeMean() {
  const int64_t count = served_.exchange(0);
  if (count == 0) return std::nullopt;
  return env::Duration(served_nanos_.exchange(0) / count);
}

void SharedWindow::Resize(double places) {
  wanted_ = std::clamp<double>(places, kMinPlaces, kMaxPlaces);
  places_ = static_cast<int64_t>(wanted_);
}

void SharedWindow::BeginProbe(env::Instant now) {
  probes_since_ = now;
  places_ = kMinPlaces;
  counts_from_ = now;
  TakeMean();
}

void SharedWindow::MaybeEndProbe(env::Instant now) {
  const env::Duration took = now - *probes_since_;
  if (served_.load() < kProbeRequests && took < std::max(3 * kRound, 4 * mean_)) return;
  if (const auto mean = TakeMean()) idle_[probes_++ % idle_.size()] = *mean;
  probes_since_.reset();
  next_probe_ = now + std::max(kProbeInterval, kProbeShare * took);
  served_at_ = now;
  Resize(wanted_);
}

bool SharedWindow::Adjust(env::Instant now, bool has_waiters) {
  if (probes_since_.has_value()) {
    MaybeEndProbe(now);
    return true;
  }
  const std::optional<env::Duration> mean = TakeMean();
  if (!mean.has_value()) {
    if (has_waiters && now - served_at_ < std::max(kStuckAfter, 2 * mean_)) return true;
    if (has_waiters) Resize(2 * wanted_);
    served_at_ = now;
    return has_waiters;
  }
  mean_ = *mean;
  served_at_ = now;
  const env::Duration idle = std::ranges::min(idle_);
  const env::Duration target = probes_ == 0 ? delay_ : idle + std::max(delay_, idle / 2);
  // A probe is needed only if requests wait, or if their latency exceeds the target.
  if (now >= next_probe_ && (has_waiters || mean_ > target)) {
    BeginProbe(now);
  } else if (mean_ <= target) {
    if (has_waiters) Resize(1.125 * wanted_ + 1);
  } else if (now >= next_shrink_) {
    Resize(wanted_ * std::max(0.75, env::Seconds(target) / env::Seconds(mean_)));
    // Those in service have entered through the larger window.
    next_shrink_ = now + mean_;
  }
  return true;
}

}  // namespace flotilla::store
