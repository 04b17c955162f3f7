// A region's data at one moment, and cursors over them. Scans and jobs read through it; a point get
// needs only the permit.
//
// Not thread-safe. Cursors must not outlive their snapshot, and it must not move while they exist.
#ifndef FLOTILLA_STORE_RANGE_REGION_SNAPSHOT_H_
#define FLOTILLA_STORE_RANGE_REGION_SNAPSHOT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/engine/cursor.h"
#include "store/region/erasures.h"
#include "store/region/region_index.h"
#include "store/txn/cursor.h"

namespace flotilla::store {

// What is in the engine now may be answered for the region of `view`, if the permit still holds
// after it was read. PublishedPeer has the reasons.
struct ReadPermit {
  // For the data of this replica, however old. EpochNotMatch if they are not those of `view`.
  static absl::StatusOr<ReadPermit> ForReplica(RegionViewPtr view);
  // EpochNotMatch when the data were taken away or replaced meanwhile.
  absl::Status CheckAfterRead() const;

  RegionViewPtr view;
  uint64_t generation = 0;
};

struct CursorOptions {
  bool reverse = false;
  // Jobs that read a whole region would displace what clients need from the block cache.
  bool fill_cache = false;
  // The number of rows that the caller will probably take.
  size_t expected_rows = SIZE_MAX;
};

// The raw pairs of a range that have not expired.
class RawCursor {
 public:
  // The views live until the next call of Next.
  struct Row {
    std::string_view engine_key;
    std::string_view value;
    uint64_t ttl_seconds = 0;  // 0: it never expires.
    uint64_t expire_at_ms = 0;
  };

  RawCursor(engine::Cursor records, int64_t now_ms)
      : records_(std::move(records)), now_ms_(now_ms) {}
  absl::StatusOr<const Row*> Next(engine::Budget& budget);

 private:
  engine::Cursor records_;
  int64_t now_ms_;
  Row row_;
};

class RegionSnapshot {
 public:
  // Fails if the permit does not hold any more. After that, changes of the region do not matter.
  static absl::StatusOr<RegionSnapshot> Take(const engine::KvEngine* engine, ReadPermit permit);
  // As Take, with ReadPermit::ForReplica.
  static absl::StatusOr<RegionSnapshot> OfReplica(const engine::KvEngine* engine,
                                                  RegionViewPtr view);
  // For a snapshot that is known to hold all of `range`, such as one taken while applying an entry.
  RegionSnapshot(const engine::KvEngine* engine, KeyRange range,
                 std::shared_ptr<const engine::Snapshot> snapshot)
      : engine_(engine), own_range_(std::move(range)), data_{std::move(snapshot), nullptr} {}

  const KeyRange& range() const { return permit_.view ? permit_.view->region.range() : own_range_; }
  // REQUIRES: it was taken with a permit.
  const RegionView& view() const { return *permit_.view; }

  // All ranges are of engine keys, and are clipped to the region.
  engine::Cursor Records(engine::ColumnFamily cf, const KeyRange& range,
                         const CursorOptions& options = {}) const;
  RawCursor RawRows(const KeyRange& range, int64_t now_ms, const CursorOptions& options = {}) const;
  txn::Cursor TxnRows(std::vector<KeyRange> ranges, const txn::ReadRules& rules,
                      const CursorOptions& options = {});

  txn::Reader TxnReader() const { return txn::Reader(*engine_, data_.snapshot.get()); }
  std::unique_ptr<txn::KeyCursor> TxnKeys(const KeyRange& range) const;
  // Those of `range` with a timestamp above `after`.
  absl::StatusOr<Erasures> ErasuresAfter(const KeyRange& range, uint64_t after) const;

  // These three require a permit too. The index of the last entry that the snapshot includes.
  absl::StatusOr<uint64_t> AppliedIndex() const;
  uint64_t generation() const { return permit_.generation; }
  // Passes the gaps that TxnRows has found on to later snapshots of the replica.
  absl::Status ShareGaps();

 private:
  const engine::KvEngine* engine_;
  KeyRange own_range_;
  ReadPermit permit_;
  txn::GapIndex::View data_;
  txn::Gaps found_gaps_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RANGE_REGION_SNAPSHOT_H_
