#include "common/multiraft/lease.h"

#include <functional>
#include <utility>

#include "common/base/check.h"

namespace flotilla::multiraft {

env::Instant LeaderLease::Renew(env::Instant now) const {
  MutexLock lock(mutex_);
  if (length_ == env::Duration::zero()) return env::Instant::min();
  env::Instant expiry = now + length_;
  if (const size_t needed = (voters_.size() + 1) / 2; needed > 0) {
    absl::InlinedVector<env::Instant, 8> until;
    for (const auto& voter : voters_) until.push_back(voter->load(std::memory_order_acquire));
    std::ranges::sort(until, std::greater<>());
    expiry = std::min(expiry, until[needed - 1]);
  }
  if (expiry > expiry_.load()) expiry_.store(expiry, std::memory_order_release);
  return expiry;
}

void LeaderLease::RelyOn(Term term, Supports voters, env::Duration length) {
  MutexLock lock(mutex_);
  term_.store(term.value(), std::memory_order_release);
  voters_ = std::move(voters);
  length_ = length;
}

void LeaderLease::StopRelying(env::Instant now) {
  Renew(now);
  MutexLock lock(mutex_);
  voters_.clear();
  length_ = {};
}

void LeaderLease::Expire() {
  MutexLock lock(mutex_);
  voters_.clear();
  length_ = {};
  expiry_.store(env::Instant::min(), std::memory_order_release);
}

LeaseKeeper::LeaseKeeper(std::shared_ptr<LeaderLease> lease, env::Duration length)
    : lease_(std::move(lease)), length_(length), granted_(length) {
  CHECK(lease_ != nullptr);
}

void LeaseKeeper::OnLeader(Term term) {
  if (term == term_) return;
  OnNotLeader();
  term_ = term;
  granted_ = length_;
}

void LeaseKeeper::OnNotLeader() {
  if (term_ == Term()) return;
  lease_->Expire();
  term_ = Term();
  transferring_ = false;
  newest_round_ = 0;
  rounds_.clear();
  expiry_ = env::Instant::min();
}

void LeaseKeeper::OnRoundBegun(uint64_t round, env::Instant before) {
  if (round <= newest_round_) return;
  newest_round_ = round;
  if (rounds_.size() < kMaxRounds) rounds_.push_back({round, before});
}

void LeaseKeeper::OnTransferBegun() {
  if (transferring_) return;
  transferring_ = true;
  lease_->Expire();
}

void LeaseKeeper::OnQuorum(uint64_t round) {
  if (transferring_ || term_ == Term()) return;
  while (!rounds_.empty() && rounds_.front().number <= round) {
    const env::Instant expiry = rounds_.front().before + granted_;
    rounds_.pop_front();
    if (expiry <= expiry_) continue;
    expiry_ = expiry;
    lease_->Extend(term_, expiry);
  }
}

void LeaseKeeper::RelyOn(LeaderLease::Supports voters) {
  if (!transferring_ && term_ != Term()) lease_->RelyOn(term_, std::move(voters), granted_);
}

}  // namespace flotilla::multiraft
