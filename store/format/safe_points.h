// Up to which timestamps a store has lost old versions: everywhere by garbage collection, and in
// some ranges by erasures. All these timestamps only grow.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_FORMAT_SAFE_POINTS_H_
#define FLOTILLA_STORE_FORMAT_SAFE_POINTS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/gc_point.h"
#include "common/base/key_range.h"
#include "common/base/mutex.h"

namespace flotilla::store {

// A point that holds nothing back is a varint. Others begin with a zero.
// REQUIRES: it is not 0.
void PutGcPoint(std::string& out, const GcPoint& point);
bool GetGcPoint(std::string_view& in, GcPoint& point);

// Cuts an engine range so that all keys of a part have the same point.
std::vector<KeyRange> SplitAtHolds(const GcPoint& point, KeyRange range);
// No key of the engine range has a higher point.
uint64_t HighestIn(const GcPoint& point, const KeyRange& range);

class SafePoints {
 public:
  // Transactions that started at or below it are rolled back, whatever their TTL.
  GcPoint txn() const;
  uint64_t highest_txn() const { return highest_txn_.load(); }
  // Old versions and rollback marks up to it may be gone from the engine. It is raised before they
  // go, so a command checks it after it has read.
  GcPoint gc_point() const;
  // The highest of all keys. Nearly all requests are above it.
  uint64_t gc() const { return highest_gc_.load(); }
  // The highest of these engine keys, for a request at `since`. It is gc() if that is below
  // `since`.
  uint64_t GcOf(uint64_t since, std::span<const std::string> keys,
                std::span<const KeyRange> ranges = {}) const;

  // How long after its TTL a lock that blocks no request is rolled back. PD sets it.
  uint64_t lock_grace_ms() const { return lock_grace_ms_.load(); }
  void set_lock_grace_ms(uint64_t grace_ms) { lock_grace_ms_ = grace_ms; }

  void RaiseTxn(const GcPoint& point);
  void RaiseGc(const GcPoint& point);

  // Like gc(), it is raised before the versions of the engine range go.
  void RaiseErased(const KeyRange& range, uint64_t timestamp);
  // False for nearly all requests, which then need not call the next function.
  bool HasErasedAfter(uint64_t timestamp) const { return last_erased_.load() > timestamp; }
  // The timestamp of the last erasure of any of these engine keys. It may be 0 if GC has passed it.
  uint64_t ErasedAt(std::span<const std::string> keys, std::span<const KeyRange> ranges = {}) const;

  // It counts the replicas that were removed or replaced by a snapshot, before their data go.
  void CountDroppedReplica() { ++dropped_replicas_; }
  uint64_t dropped_replicas() const { return dropped_replicas_.load(); }

 private:
  static void Raise(std::atomic<uint64_t>& point, uint64_t timestamp) {
    uint64_t before = point.load();
    while (before < timestamp && !point.compare_exchange_weak(before, timestamp)) {
    }
  }

  std::atomic<uint64_t> highest_txn_{0};
  std::atomic<uint64_t> highest_gc_{0};
  std::atomic<uint64_t> lock_grace_ms_{45'000};
  std::atomic<uint64_t> last_erased_{0};
  std::atomic<uint64_t> dropped_replicas_{0};
  mutable Mutex mutex_;
  GcPoint txn_ ABSL_GUARDED_BY(mutex_);
  GcPoint gc_ ABSL_GUARDED_BY(mutex_);
  // Each timestamp holds from its key up to the next one.
  std::map<std::string, uint64_t, std::less<>> erased_ ABSL_GUARDED_BY(mutex_) = {{"", 0}};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_FORMAT_SAFE_POINTS_H_
