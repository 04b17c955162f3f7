// Runs of deleted keys that scans need not pass again. A deleted key keeps its record until garbage
// collection, so each search for the head of a queue would read all jobs that are done.
//
// Gaps are a cache in the memory of one replica. Scans find them, and writes cut them.
#ifndef FLOTILLA_STORE_TXN_GAPS_H_
#define FLOTILLA_STORE_TXN_GAPS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/key_range.h"
#include "common/base/mutex.h"
#include "common/engine/kv_engine.h"

namespace flotilla::store::txn {

// No key in `range` is locked, and none exists at version `since` or later.
struct Gap {
  KeyRange range;  // Engine keys; it has both bounds.
  uint64_t since = 0;
  // About the records that a scan saves.
  uint64_t weight = 0;

  bool operator==(const Gap&) const = default;
};
// In key order, without overlaps.
using Gaps = std::vector<Gap>;

// The first part of a range that a scan has to read. It may be empty.
struct Segment {
  KeyRange range;
  // In the direction of the scan.
  bool follows_gap = false;
  bool precedes_gap = false;
};
Segment FirstSegment(std::span<const Gap> gaps, uint64_t version, KeyRange range, bool reverse);

// The gaps of one replica. Thread-safe.
class GapIndex {
 public:
  // Each of these bounds the gaps, and the keys of recent writes.
  static constexpr size_t kMaxBytes = 32 << 10;
  // Joined gaps hold only since the later version, which concurrent transactions may not have
  // reached. So the gaps that a queue leaves one after another are joined only beyond this number.
  static constexpr size_t kMaxNeighbours = 32;

  struct View {
    std::shared_ptr<const engine::Snapshot> snapshot;
    // They hold in the snapshot. Null: there are none.
    std::shared_ptr<const Gaps> gaps;
  };
  // A higher `generation` (PublishedPeer) means other data, and drops all gaps.
  View TakeView(const engine::KvEngine& engine, uint64_t generation);
  // A lock or commit record of `key` is written by the entry at `index`. REQUIRES: it is not
  // visible in the engine yet.
  void OnWrite(std::string_view key, uint64_t index);
  // Likewise for any keys.
  void OnUnknownWrites(uint64_t index);
  // `found` hold in a snapshot that has the entries up to `applied`. They are dropped if the keys
  // of later entries are not known; the next attempt then knows them.
  void Add(Gaps found, uint64_t generation, uint64_t applied);

 private:
  void Replace(Gaps gaps) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ForgetWrites(uint64_t until) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  uint64_t generation_ ABSL_GUARDED_BY(mutex_) = 0;
  std::shared_ptr<const Gaps> gaps_ ABSL_GUARDED_BY(mutex_);
  // The index and key of each write after entry `unknown_until_`. Writes are kept only for a while
  // after a scan has found gaps: most regions have none.
  std::vector<std::pair<uint64_t, std::string>> writes_ ABSL_GUARDED_BY(mutex_);
  uint64_t unknown_until_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t write_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool keeps_writes_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_STORE_TXN_GAPS_H_
