// Keeps async commit and one-phase commit, whose commit timestamps the store computes, from
// changing what a read has returned.
//
//  - A read raises the store's max-read timestamp to its version, then looks for memory locks.
//  - A prewrite puts its memory locks and reads that timestamp in one step, and commits above it.
//
// So a read either is below the commit or waits until the prewrite is settled. Reads that another
// store served are covered by a timestamp from PD, fetched after this store took the region over.
//
// A read looks only at the memory locks of its own region. A prewrite of the region that had the
// key before a split or merge was either applied before that, or is refused.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_CONCURRENCY_READ_GUARD_H_
#define FLOTILLA_STORE_CONCURRENCY_READ_GUARD_H_

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/pdclient/pd_client.h"
#include "store/txn/commands.h"

namespace flotilla::store {

// The engine keys that a read covers.
struct ReadSpan {
  std::span<const std::string> keys = {};
  std::span<const KeyRange> ranges = {};
  RegionId region_id = {};
};

class ReadGuard {
 public:
  // How far a version may be ahead of PD's estimated time without asking PD. A bogus version within
  // this margin delays the visibility of commits by at most as much.
  static constexpr env::Duration kMaxLead = std::chrono::milliseconds(200);

  struct Reader {
    env::Instant deadline;
    absl::AnyInvocable<void(absl::Status) &&> resume;
  };
  // It must not move between Lock and Unlock.
  struct MemoryLock {
    std::span<const std::string> keys;
    txn::Timestamp start_ts = 0;
    // A lower bound of the commit timestamp.
    txn::Timestamp min_commit_ts = 0;
    std::vector<Reader> readers;
    // Instead of keys.
    std::optional<KeyRange> range = {};
    // Lock sets it.
    RegionId region_id = {};

    bool is_held() const { return !keys.empty() || range.has_value(); }
  };

  // Both must outlive it, and it the calls to PD.
  ReadGuard(pdclient::PdClient* pd, const env::Clock* clock) : pd_(pd), clock_(clock) {}

  txn::Timestamp max_ts() const { return max_ts_.load(); }
  // Raises the max-read timestamp to `version`; the maximum timestamp leaves it as it is. False,
  // and no change: PD may not have issued that timestamp yet, so RaiseAfterCheck must decide.
  bool TryRaise(txn::Timestamp version);
  // Fails with a region error if `version` lies in PD's future, or PD does not answer.
  void RaiseAfterCheck(txn::Timestamp version, pdclient::StatusCallback done);
  // Raises it to a new timestamp from PD, and returns that.
  void Sync(pdclient::Callback<txn::Timestamp> done);

  // By how much timestamps have jumped ahead since `start_ts` within the last few seconds, as under
  // a new leader of PD. A lock must not age by that before its client has had the time to renew it.
  int64_t RecentJumpMillis(txn::Timestamp start_ts) const;

  enum class Commit { kToBeChosen, kDecided };
  // Returns the max-read timestamp, and raises the lock's min_commit_ts above it unless the commit
  // is decided.
  // REQUIRES: the caller holds the latches of the keys.
  txn::Timestamp Lock(RegionId region_id, MemoryLock& lock, Commit commit = Commit::kToBeChosen);
  // Returns the reads that waited for it.
  std::vector<Reader> Unlock(RegionId region_id, MemoryLock& lock);
  // True if a commit at or below `version` may be under way in `span`; `reader()` then waits for
  // it.
  bool MustWait(const ReadSpan& span, txn::Timestamp version, absl::FunctionRef<Reader()> reader);
  std::vector<Reader> TakeExpired(env::Instant now);
  bool has_readers() const { return readers_.load() != 0; }
  // Returns the oldest start timestamp of the range's memory locks; the maximum if it has none.
  txn::Timestamp OldestStartIn(RegionId region_id, const KeyRange& range) const;
  // The regions that have memory locks. One may be named several times.
  std::vector<RegionId> LockedRegions() const;

 private:
  // The memory locks of some regions.
  struct alignas(64) Shard {
    MemoryLock* Find(const ReadSpan& span, txn::Timestamp version) const
        ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex);

    mutable Mutex mutex;
    absl::btree_map<std::string_view, MemoryLock*> locks ABSL_GUARDED_BY(mutex);
    std::vector<MemoryLock*> range_locks ABSL_GUARDED_BY(mutex);
  };

  struct Jump {
    env::Instant seen_at;
    int64_t to_ms = 0;
    int64_t by_ms = 0;
  };

  void Raise(txn::Timestamp version);
  // PD has allocated the timestamp since `asked`.
  void NoteTime(txn::Timestamp timestamp, env::Instant asked);
  size_t ShardOf(RegionId region_id) const { return region_id.value() % shards_.size(); }

  pdclient::PdClient* const pd_;
  const env::Clock* const clock_;
  std::atomic<txn::Timestamp> max_ts_{0};
  // PD's time minus the monotonic clock, as of the last answer.
  std::atomic<int64_t> pd_offset_ms_{INT64_MIN / 2};
  mutable Mutex jump_mutex_;
  // As `pd_offset_ms_`, but an upper bound.
  int64_t highest_offset_ms_ ABSL_GUARDED_BY(jump_mutex_) = INT64_MAX / 2;
  std::vector<Jump> jumps_ ABSL_GUARDED_BY(jump_mutex_);
  std::atomic<size_t> readers_{0};
  std::array<Shard, 31> shards_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONCURRENCY_READ_GUARD_H_
