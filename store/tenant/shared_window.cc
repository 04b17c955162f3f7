#include "store/tenant/shared_window.h"

#include <algorithm>
#include <cmath>

namespace flotilla::store {
namespace {

constexpr double kMaxPlaces = 16'384;
constexpr int64_t kProbeRequests = 4 * SharedWindow::kMinPlaces;
constexpr env::Duration kProbeInterval = std::chrono::seconds(1);
// Probes take at most one part in so many of the time.
constexpr int kProbeShare = 20;
// If no request ends for so long, those in service are stuck, as in a region without a leader.
constexpr env::Duration kStuckAfter = std::chrono::milliseconds(100);
constexpr env::Duration kWeighInterval = std::chrono::milliseconds(30);
// What a keyspace has got counts half after this time.
constexpr double kHalfLifeSeconds = 0.2;
// A keyspace is idle below it, which is two seconds after a single request.
constexpr double kIdleTaken = 0.001;
// A keyspace that gets this part of what the busiest one gets counts as its equal.
constexpr double kEqualPart = 0.95;
constexpr double kMaxStretch = 4;
// While no keyspace gets less than another, the delay is so many times longer. That lets batches
// grow, and still bounds the wait of the next request of a keyspace that is idle now.
constexpr int kEvenDelays = 20;

}  // namespace

int64_t SharedWindow::PlacesOf(const Tenant& tenant) const {
  if (is_probing_.load(std::memory_order_relaxed)) return kMinPlaces;
  return std::llround(static_cast<double>(places()) *
                      tenant.stretch.load(std::memory_order_relaxed));
}

void SharedWindow::Weigh(env::Instant now, Accounts& accounts) {
  if (now < weighed_at_ + kWeighInterval) return;
  const double kept = std::exp2(-env::Seconds(now - weighed_at_) / kHalfLifeSeconds);
  weighed_at_ = now;
  double most = 0;
  accounts.ForEachTenant([&](Tenant& tenant) {
    tenant.taken_lately =
        kept * (tenant.taken_lately + static_cast<double>(tenant.taken.exchange(0)));
    most = std::max(most, tenant.taken_lately);
  });
  is_uneven_ = most < kIdleTaken;
  accounts.ForEachTenant([&](Tenant& tenant) {
    const bool is_idle = tenant.taken_lately < kIdleTaken;
    // The power makes a small difference enough to correct a large one between the clients.
    tenant.stretch = is_idle ? 1 : std::min(std::pow(most / tenant.taken_lately, 4), kMaxStretch);
    is_uneven_ |= !is_idle && tenant.taken_lately < kEqualPart * most;
  });
}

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
  is_probing_ = true;
  counts_from_ = now;
  TakeMean();
}

void SharedWindow::MaybeEndProbe(env::Instant now) {
  const env::Duration took = now - counts_from_.load();
  if (served_.load() < kProbeRequests && took < std::max(3 * kRound, 4 * mean_)) return;
  if (const auto mean = TakeMean()) idle_[probes_++ % idle_.size()] = *mean;
  is_probing_ = false;
  next_probe_ = now + std::max(kProbeInterval, kProbeShare * took);
  served_at_ = now;
}

bool SharedWindow::Adjust(env::Instant now, bool has_waiters) {
  if (is_probing_.load()) {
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
  const env::Duration delay = (is_uneven_ ? 1 : kEvenDelays) * *delay_;
  const env::Duration target = probes_ == 0 ? delay : idle + std::max(delay, idle / 2);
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
