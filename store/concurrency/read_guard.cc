#include "store/concurrency/read_guard.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/errors/errors.h"
#include "common/errors/region_error.h"
#include "tikv/errorpb.pb.h"

namespace flotilla::store {
namespace {

// Clients ask for a timestamp once a second while they hold locks, but must find PD's new leader.
constexpr env::Duration kGraceAfterJump = std::chrono::seconds(5);

}  // namespace

void ReadGuard::Raise(txn::Timestamp version) {
  txn::Timestamp before = max_ts_.load();
  while (before < version && !max_ts_.compare_exchange_weak(before, version)) {
  }
}

bool ReadGuard::TryRaise(txn::Timestamp version) {
  if (version == txn::kMaxTimestamp || version <= max_ts_.load()) return true;
  const int64_t limit_ms =
      env::Millis(clock_->Now().time_since_epoch() + kMaxLead) + pd_offset_ms_.load();
  if (static_cast<int64_t>(txn::MillisOf(version)) > limit_ms) return false;
  Raise(version);
  return true;
}

void ReadGuard::RaiseAfterCheck(txn::Timestamp version, pdclient::StatusCallback done) {
  Sync([this, version, done = std::move(done)](absl::StatusOr<txn::Timestamp> now) mutable {
    if (!now.ok()) {
      return std::move(done)(absl::UnavailableError(
          absl::StrCat("cannot check the timestamp without PD: ", now.status().message())));
    }
    if (TryRaise(version)) return std::move(done)(absl::OkStatus());
    // Some clients give up at the first words; all do at this arm.
    std::move(done)(errors::FromRegionError(errors::RequestFault(
        absl::StrCat(errors::kTimestampAheadWords.words, ": timestamp ", version,
                     " is ahead of PD's, ", *now, "; use timestamps from PD"))));
  });
}

void ReadGuard::NoteTime(txn::Timestamp timestamp, env::Instant asked) {
  const env::Instant now = clock_->Now();
  const auto pd_ms = static_cast<int64_t>(txn::MillisOf(timestamp));
  const int64_t offset_ms = pd_ms - env::Millis(now.time_since_epoch());
  MutexLock lock(jump_mutex_);
  const int64_t jump_ms = offset_ms - highest_offset_ms_;
  highest_offset_ms_ = pd_ms - env::Millis(asked.time_since_epoch());
  if (jump_ms > env::Millis(kMaxLead)) {
    std::erase_if(jumps_, [now](const Jump& old) { return now >= old.seen_at + kGraceAfterJump; });
    jumps_.push_back({now, pd_ms, jump_ms});
  }
  pd_offset_ms_ = offset_ms;
}

int64_t ReadGuard::RecentJumpMillis(txn::Timestamp start_ts) const {
  const env::Instant now = clock_->Now();
  const auto start_ms = static_cast<int64_t>(txn::MillisOf(start_ts));
  int64_t sum_ms = 0;
  MutexLock lock(jump_mutex_);
  for (const Jump& jump : jumps_) {
    if (now >= jump.seen_at + kGraceAfterJump) continue;
    sum_ms += std::clamp<int64_t>(jump.to_ms - start_ms, 0, jump.by_ms);
  }
  return sum_ms;
}

void ReadGuard::Sync(pdclient::Callback<txn::Timestamp> done) {
  pd_->GetTimestamps(1, [this, asked = clock_->Now(),
                         done = std::move(done)](absl::StatusOr<txn::Timestamp> now) mutable {
    if (now.ok()) {
      NoteTime(*now, asked);
      Raise(*now);
    }
    std::move(done)(std::move(now));
  });
}

txn::Timestamp ReadGuard::Lock(RegionId region_id, MemoryLock& lock, Commit commit) {
  Shard& shard = shards_[ShardOf(region_id)];
  MutexLock guard(shard.mutex);
  lock.region_id = region_id;
  for (const std::string& key : lock.keys) shard.locks.emplace(key, &lock);
  if (lock.range.has_value()) shard.range_locks.push_back(&lock);
  const txn::Timestamp max_ts = max_ts_.load();
  if (commit == Commit::kToBeChosen) lock.min_commit_ts = std::max(lock.min_commit_ts, max_ts + 1);
  return max_ts;
}

std::vector<ReadGuard::Reader> ReadGuard::Unlock(RegionId region_id, MemoryLock& lock) {
  Shard& shard = shards_[ShardOf(region_id)];
  MutexLock guard(shard.mutex);
  for (const std::string& key : std::exchange(lock.keys, {})) shard.locks.erase(key);
  if (std::exchange(lock.range, std::nullopt).has_value()) std::erase(shard.range_locks, &lock);
  readers_ -= lock.readers.size();
  return std::exchange(lock.readers, {});
}

ReadGuard::MemoryLock* ReadGuard::Shard::Find(const ReadSpan& span, txn::Timestamp version) const {
  for (const std::string& key : span.keys) {
    const auto at = locks.find(key);
    if (at != locks.end() && at->second->min_commit_ts <= version) return at->second;
  }
  for (const KeyRange& range : span.ranges) {
    for (auto at = locks.lower_bound(range.start); at != locks.end() && range.Contains(at->first);
         ++at) {
      if (at->second->min_commit_ts <= version) return at->second;
    }
  }
  for (MemoryLock* const lock : range_locks) {
    const KeyRange& locked = *lock->range;
    const auto has_key = [&](const std::string& key) { return locked.Contains(key); };
    const auto overlaps = [&](const KeyRange& range) { return locked.Overlaps(range); };
    if (lock->min_commit_ts > version) continue;
    if (std::ranges::any_of(span.keys, has_key) || std::ranges::any_of(span.ranges, overlaps)) {
      return lock;
    }
  }
  return nullptr;
}

bool ReadGuard::MustWait(const ReadSpan& span, txn::Timestamp version,
                         absl::FunctionRef<Reader()> reader) {
  // A read of the newest value may be ordered before a commit that was not answered yet.
  if (version == txn::kMaxTimestamp) return false;
  Shard& shard = shards_[ShardOf(span.region_id)];
  MutexLock guard(shard.mutex);
  MemoryLock* const lock = shard.Find(span, version);
  if (lock == nullptr) return false;
  lock->readers.push_back(reader());
  ++readers_;
  return true;
}

std::vector<ReadGuard::Reader> ReadGuard::TakeExpired(env::Instant now) {
  std::vector<Reader> expired;
  if (!has_readers()) return expired;
  for (Shard& shard : shards_) {
    MutexLock guard(shard.mutex);
    std::vector<MemoryLock*> all = shard.range_locks;
    for (const auto& [key, lock] : shard.locks) {
      if (key == lock->keys.front()) all.push_back(lock);
    }
    for (MemoryLock* const lock : all) {
      auto& readers = lock->readers;
      const auto late = std::partition(readers.begin(), readers.end(), [now](const Reader& reader) {
        return reader.deadline > now;
      });
      std::move(late, readers.end(), std::back_inserter(expired));
      readers.erase(late, readers.end());
    }
  }
  readers_ -= expired.size();
  return expired;
}

txn::Timestamp ReadGuard::OldestStartIn(RegionId region_id, const KeyRange& range) const {
  const Shard& shard = shards_[ShardOf(region_id)];
  txn::Timestamp oldest = txn::kMaxTimestamp;
  MutexLock guard(shard.mutex);
  for (auto at = shard.locks.lower_bound(range.start);
       at != shard.locks.end() && range.Contains(at->first); ++at) {
    oldest = std::min(oldest, at->second->start_ts);
  }
  for (const MemoryLock* const lock : shard.range_locks) {
    if (lock->range->Overlaps(range)) oldest = std::min(oldest, lock->start_ts);
  }
  return oldest;
}

std::vector<RegionId> ReadGuard::LockedRegions() const {
  std::vector<RegionId> regions;
  for (const Shard& shard : shards_) {
    MutexLock guard(shard.mutex);
    for (const auto& [key, lock] : shard.locks) regions.push_back(lock->region_id);
    for (const MemoryLock* const lock : shard.range_locks) regions.push_back(lock->region_id);
  }
  return regions;
}

}  // namespace flotilla::store
