#include "pd/cluster/clock_vote.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <span>
#include <utility>

namespace flotilla::pd {
namespace {

constexpr env::Duration kVoteLife = std::chrono::seconds(5);
// A report that was delayed looks like a clock that is behind, so the highest of this time counts.
constexpr env::Duration kOffsetLife = std::chrono::milliseconds(1500);
// After a pause of this member, all reports that have waited for it seem to be behind alike.
constexpr env::Duration kOutvotedAfter = std::chrono::seconds(2);
constexpr env::Duration kTimeToReport = std::chrono::seconds(2);
constexpr env::Duration kPauseOfCounting = std::chrono::seconds(1);
// The member's own clock is read without a delay, so it is preferred if it is so close.
constexpr int64_t kCloseMs = 1000;

// The most offsets that agree. REQUIRES: they ascend.
std::span<const int64_t> LargestGroup(std::span<const int64_t> offsets) {
  std::span<const int64_t> largest;
  for (auto first = offsets.begin(); first != offsets.end(); ++first) {
    const auto end = std::upper_bound(first, offsets.end(), *first + ClockVote::kToleranceMs);
    if (end - first > std::ssize(largest)) largest = {first, end};
  }
  return largest;
}

}  // namespace

void ClockVote::Hear(Server server, int64_t wall_ms) {
  // Timestamps end in the year 4199.
  constexpr int64_t kLatestMs = int64_t{1} << 46;
  if (wall_ms <= 0 || wall_ms >= kLatestMs) return;
  const env::Instant now = own_->Now();
  const int64_t offset_ms = wall_ms - env::Millis(now.time_since_epoch());
  MutexLock lock(mutex_);
  const auto [found, is_new] = votes_.try_emplace(server);
  Vote& vote = found->second;
  if (std::exchange(vote.wall_ms, wall_ms) == wall_ms) return;
  vote.heard_at = now;
  if (is_new || offset_ms >= vote.offset_ms || now > vote.measured_at + kOffsetLife) {
    vote.offset_ms = offset_ms;
    vote.measured_at = now;
  }
}

std::vector<ClockVote::Dissent> ClockVote::Count(absl::FunctionRef<size_t()> count_servers) {
  const env::Instant now = own_->Now();
  const int64_t now_ms = env::Millis(now.time_since_epoch());
  const int64_t own_ms = own_->WallMillis() - now_ms;
  MutexLock lock(mutex_);
  std::erase_if(votes_, [now](const auto& one) { return now > one.second.heard_at + kVoteLife; });
  std::vector<int64_t> offsets = {own_ms};
  for (const auto& [server, vote] : votes_) offsets.push_back(vote.offset_ms);
  std::ranges::sort(offsets);
  const std::span<const int64_t> group = LargestGroup(offsets);
  std::optional<env::Instant> outvoted_since = std::exchange(outvoted_since_, std::nullopt);
  std::optional<env::Instant> doubted_since = std::exchange(doubted_since_, std::nullopt);
  if (now > std::exchange(counted_at_, now) + kPauseOfCounting) outvoted_since = doubted_since = {};
  if (votes_.empty() || 2 * group.size() <= offsets.size()) {
    outcome_ = votes_.empty() ? Outcome::kOpen : Outcome::kNoMajority;
    return {};
  }
  const int64_t median_ms = group[group.size() / 2];
  // The first servers to report may share a machine, and so its wrong clock.
  if (!time_.is_set() || std::abs(time_.WallMillis() - now_ms - median_ms) > kToleranceMs) {
    doubted_since_ = doubted_since.value_or(now);
    if (now < *doubted_since_ + kTimeToReport && 2 * group.size() <= count_servers()) {
      outcome_ = Outcome::kOpen;
      return {};
    }
  }
  const auto is_outside = [&](int64_t ms) { return ms < group.front() || ms > group.back(); };
  std::vector<Dissent> dissents;
  if (is_outside(own_ms)) dissents.push_back({std::nullopt, own_ms - median_ms});
  for (auto& [server, vote] : votes_) {
    vote.dissents = is_outside(vote.offset_ms);
    if (vote.dissents) dissents.push_back({server, vote.offset_ms - median_ms});
  }
  const bool is_close = std::abs(own_ms - median_ms) <= kCloseMs;
  if (!is_close) outvoted_since_ = outvoted_since.value_or(now);
  const bool has_lasted = outvoted_since_.has_value() && now >= *outvoted_since_ + kOutvotedAfter;
  outcome_ = has_lasted || !is_outside(own_ms) ? Outcome::kAgreed : Outcome::kOutvoted;
  if (outcome_ == Outcome::kAgreed) time_.Set(now_ms + (has_lasted ? median_ms : own_ms), now);
  return dissents;
}

bool ClockVote::Dissents(Server server) const {
  MutexLock lock(mutex_);
  const auto vote = votes_.find(server);
  return outcome_ == Outcome::kAgreed && vote != votes_.end() && vote->second.dissents;
}

ClockVote::Outcome ClockVote::outcome() const {
  MutexLock lock(mutex_);
  return outcome_;
}

}  // namespace flotilla::pd
