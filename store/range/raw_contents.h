// The raw keys of a range as of a timestamp. A key had the value before its first later change, and
// without such a change it has the value still. The keys must have had history since then.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_RANGE_RAW_CONTENTS_H_
#define FLOTILLA_STORE_RANGE_RAW_CONTENTS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "store/format/raw_history.h"
#include "store/range/region_snapshot.h"

namespace flotilla::store {

class RawContents {
 public:
  // The views live until the next call of Next.
  struct Key {
    // Its `ttl_seconds` is not set.
    RawCursor::Row row;
    // False: it did not exist then, or has expired since. Only `row.engine_key` is set.
    bool exists = false;
    bool has_changed = false;
  };

  RawContents(const RegionSnapshot& snapshot, const KeyRange& range, uint64_t timestamp,
              int64_t now_ms)
      : changes_(snapshot.Records(engine::ColumnFamily::kWrite, range)),
        rows_(snapshot.RawRows(range, now_ms)),
        timestamp_(timestamp),
        now_ms_(now_ms) {}

  // Null at the end. It may pause.
  absl::StatusOr<const Key*> Next(engine::Budget& budget);

 private:
  // Leaves `change_` at the first later change of a key behind `engine_key_`, if there is one.
  absl::Status FindChange(engine::Budget& budget);

  engine::Cursor changes_;
  RawCursor rows_;
  uint64_t timestamp_;
  int64_t now_ms_;
  std::optional<RawChange> change_;
  const RawCursor::Row* row_ = nullptr;
  // These two describe the key that was returned last.
  std::string engine_key_;
  Key key_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RANGE_RAW_CONTENTS_H_
