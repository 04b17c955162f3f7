// A store's part in garbage collection (docs/operating/gc.md): it follows PD's safe points, reports
// the ranges in which no older lock is left (pd/gc/gc_rounds.h) and the old snapshots that are
// being read, and owns the collector.
//
// A transaction that started exactly at one of PD's points, as at its own barrier, must be able to
// finish. SafePoints include their own timestamp, so they get PD's less one.
//
// Thread: that of PdSync.
#ifndef FLOTILLA_STORE_GC_GARBAGE_COLLECTION_H_
#define FLOTILLA_STORE_GC_GARBAGE_COLLECTION_H_

#include <cstddef>
#include <cstdint>
#include <functional>

#include "flotilla/gc.pb.h"
#include "store/concurrency/snapshot_readers.h"
#include "store/format/safe_points.h"
#include "store/gc/collector.h"
#include "store/region/region_index.h"

namespace flotilla::store {

class GarbageCollection {
 public:
  // These limit one report. The next one begins at the first key that PD still waits for.
  static constexpr int kMaxRanges = 2048;
  static constexpr size_t kMaxRangeBytes = 1 << 20;

  // Returns the safe timestamp of a region that is led here: no transaction that started at or
  // below it has a prewritten key there, and no commit at or below it will come. 0: unknown.
  using SafeTs = std::function<uint64_t(const RegionView&)>;

  // `safe_points` is that of `parts`. `readers` must outlive it.
  GarbageCollection(const GarbageCollector::Parts& parts, SafePoints* safe_points,
                    SnapshotReaders* readers, SafeTs safe_ts);

  GarbageCollector& collector() { return collector_; }

  gc::v1::Report Report();
  // True: PD waits for this store, which should report again soon.
  bool Follow(const gc::v1::Orders& orders);

 private:
  bool HasTxnData() const;
  void AddResolved(gc::v1::Report& report) const;

  const RegionIndex* const index_;
  const engine::KvEngine* const engine_;
  const KeyCodec* const codec_;
  const env::Clock* const clock_;
  SafePoints* const safe_points_;
  SnapshotReaders* const readers_;
  const SafeTs safe_ts_;
  GarbageCollector collector_;
  gc::v1::Orders orders_;
  bool has_txn_data_ = false;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_GC_GARBAGE_COLLECTION_H_
