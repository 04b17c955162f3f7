// The old snapshots that clients are reading, as the stores have reported them to this PD leader
// (store/concurrency/snapshot_readers.h).
//
// Thread-safe.
#ifndef FLOTILLA_PD_GC_GC_READERS_H_
#define FLOTILLA_PD_GC_GC_READERS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "common/base/gc_point.h"
#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "flotilla/gc.pb.h"

namespace flotilla::pd {

class GcReaders {
 public:
  // `clock` must outlive it.
  explicit GcReaders(const env::Clock* clock) : clock_(clock), begun_(clock->Now()) {}

  void OnReport(StoreId store, const gc::v1::Report& report, const GcPoint& txn_safe_point);

  // The age of the oldest report: reads since then may be unknown. None: one of `stores` has not
  // reported to this leader yet. Stores that have been silent for long do not count.
  std::optional<env::Duration> Delay(const std::vector<StoreId>& stores) const;
  // Of those that have read within `idle`, the one with the oldest timestamp in each keyspace. The
  // one without a keyspace holds back all keys.
  std::map<std::optional<uint32_t>, gc::v1::Reader> Oldest(env::Duration idle) const;

 private:
  // For each keyspace.
  static constexpr size_t kMaxPerStore = 128;

  struct Entry {
    gc::v1::Reader reader;
    env::Instant reported_at;
  };
  struct Store {
    env::Instant reported_at;
    std::map<std::optional<uint32_t>, std::vector<Entry>> keyspaces;
  };

  const env::Clock* const clock_;
  const env::Instant begun_;
  mutable Mutex mutex_;
  absl::btree_map<StoreId, Store> stores_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_GC_GC_READERS_H_
