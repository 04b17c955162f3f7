#include "client/sdk/backoff.h"

#include <algorithm>

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;

// Retries at once that an operation may make before it is slowed down: two stores that each name
// the other as leader must not be asked in a tight loop.
constexpr int kFreeRetries = 4;
constexpr int kMaxDoublings = 20;

struct KindFacts {
  std::string_view name;
  BackoffCurve curve;
};

// In the order of BackoffKind.
constexpr KindFacts kKindFacts[] = {
    {"none", {milliseconds(0), milliseconds(0)}},
    {"region_miss", {milliseconds(2), milliseconds(500)}},
    {"no_leader", {milliseconds(2), milliseconds(200)}},
    {"server_busy", {milliseconds(100), milliseconds(5000)}},
    {"store_unavailable", {milliseconds(20), milliseconds(300)}},
    {"not_ready", {milliseconds(2), milliseconds(500)}},
    {"region_initializing", {milliseconds(2), milliseconds(1000)}},
    {"disk_full", {milliseconds(500), milliseconds(5000)}},
    {"recovery", {milliseconds(100), milliseconds(10000)}},
    {"pd", {milliseconds(20), milliseconds(1000)}},
};
static_assert(std::size(kKindFacts) == static_cast<size_t>(BackoffKind::kCount));

}  // namespace

std::string_view BackoffKindName(BackoffKind kind) {
  return kKindFacts[static_cast<size_t>(kind)].name;
}

BackoffCurve CurveOf(BackoffKind kind) { return kKindFacts[static_cast<size_t>(kind)].curve; }

env::Duration BackoffJitter::Draw(const BackoffCurve& curve, int attempt) {
  const env::Duration full = std::min<env::Duration>(
      curve.cap, env::Duration(curve.base) * (int64_t{1} << std::min(attempt, kMaxDoublings)));
  const uint64_t half = static_cast<uint64_t>(full.count()) / 2;
  if (half == 0) return full;
  MutexLock lock(mutex_);
  return env::Duration(static_cast<int64_t>(half + random_.Uniform(half + 1)));
}

uint64_t BackoffJitter::Pick(uint64_t count) {
  MutexLock lock(mutex_);
  return random_.Uniform(count);
}

std::optional<env::Duration> RetryBudget::Next(BackoffKind kind, BackoffJitter& jitter,
                                               env::Instant now, env::Duration min) {
  if (now >= deadline_) return std::nullopt;
  ++retries_;
  uint8_t* attempts = &attempts_[static_cast<size_t>(kind)];
  if (kind == BackoffKind::kNone) {
    if (*attempts < kFreeRetries) {
      ++*attempts;
      return env::Duration::zero();
    }
    // Until its election timeout, a follower still names the failed store as leader.
    kind = BackoffKind::kNoLeader;
    attempts = &attempts_[static_cast<size_t>(kind)];
  }
  const env::Duration wait = std::max(min, jitter.Draw(CurveOf(kind), *attempts));
  if (*attempts < kMaxDoublings) ++*attempts;
  if (now + wait >= deadline_) return std::nullopt;
  if (wait > waits_left_) {
    waits_used_up_ = true;
    return std::nullopt;
  }
  waits_left_ -= wait;
  return wait;
}

}  // namespace flotilla::client
