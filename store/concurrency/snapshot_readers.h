// Which old snapshots clients read at this store, and when they last did. PD keeps those snapshots
// from garbage collection (docs/operating/gc.md), so clients need no barrier.
//
// A read lowers one atomic, the oldest version of the present window. Versions mostly rise, so it
// is written a few times per window and otherwise stays in every core's cache. When a window ends,
// its version joins a list, unless it was still new.
//
// If PD asks for it, each keyspace has a window and a list of its own. Only the reads of versions
// that are no longer new go there, because they need the mutex.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_CONCURRENCY_SNAPSHOT_READERS_H_
#define FLOTILLA_STORE_CONCURRENCY_SNAPSHOT_READERS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "store/format/safe_points.h"

namespace flotilla::store {

class SnapshotReaders {
 public:
  static constexpr size_t kMaxReaders = 64;
  // The readers of further keyspaces count for all keys.
  static constexpr size_t kMaxKeyspaces = 256;
  static constexpr size_t kMaxReadersOfKeyspace = 16;
  // The retention covers a snapshot of this age, so short transactions are not listed.
  static constexpr int64_t kNewMs = 2000;

  struct Reader {
    uint64_t version = 0;
    env::Instant read_at;
    std::string caller;
    // None: it counts for all keys.
    std::optional<uint32_t> keyspace = std::nullopt;
  };

  // Both must outlive it.
  SnapshotReaders(const env::Clock* clock, const SafePoints* safe_points)
      : clock_(clock), safe_points_(safe_points) {}

  // `key` is one of those that are read.
  void OnRead(uint64_t version, std::string_view key = {}) {
    if (version < new_from_.load(std::memory_order_relaxed) && AddToKeyspace(version, key)) return;
    uint64_t oldest = oldest_.load(std::memory_order_relaxed);
    while (version < oldest && version > safe_points_->highest_txn() &&
           !oldest_.compare_exchange_weak(oldest, version, std::memory_order_relaxed)) {
    }
  }
  // Whether this is the version that was listed last, and its client is unknown.
  bool WantsCaller(uint64_t version) const {
    return version == anonymous_.load(std::memory_order_relaxed) && version != 0;
  }
  void SetCaller(uint64_t version, std::string caller);

  // `now`: PD's present timestamp.
  void SetTime(uint64_t now, bool by_keyspace = false);
  // About once a second.
  void EndWindow();
  // For each keyspace, the oldest version first; each was read later than those before it.
  std::vector<Reader> List() const;

 private:
  struct Lane {
    // Of the present window.
    uint64_t oldest = UINT64_MAX;
    std::vector<Reader> readers = {};
  };

  // False: the read must count for all keys.
  bool AddToKeyspace(uint64_t version, std::string_view key);

  const env::Clock* const clock_;
  const SafePoints* const safe_points_;
  std::atomic<uint64_t> oldest_{UINT64_MAX};
  std::atomic<uint64_t> anonymous_{0};
  // While this is 0, readers are not tracked by keyspace.
  std::atomic<uint64_t> new_from_{0};
  mutable Mutex mutex_;
  // PD's time, and when it was received.
  int64_t pd_ms_ ABSL_GUARDED_BY(mutex_) = 0;
  env::Instant pd_at_ ABSL_GUARDED_BY(mutex_);
  // The transaction safe point when the window began.
  GcPoint point_ ABSL_GUARDED_BY(mutex_);
  std::map<std::optional<uint32_t>, Lane> lanes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONCURRENCY_SNAPSHOT_READERS_H_
