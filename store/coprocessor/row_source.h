// The rows of a request's ranges at its version. After an index scan TiDB asks for thousands of
// single rows, and those are looked up, which costs a fraction of opening a cursor for each.
//
// Not thread-safe.
#ifndef FLOTILLA_STORE_COPROCESSOR_ROW_SOURCE_H_
#define FLOTILLA_STORE_COPROCESSOR_ROW_SOURCE_H_

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "store/range/region_snapshot.h"

namespace flotilla::store {

class RowSource {
 public:
  // The ranges are of engine keys, and ascend. `points` has for each the key that it holds at most,
  // or null. The snapshot and the keys must outlive it.
  RowSource(RegionSnapshot* snapshot, const std::vector<KeyRange>& ranges,
            std::vector<const std::string*> points, const txn::ReadRules& rules,
            const CursorOptions& options);

  // As for txn::Cursor.
  absl::StatusOr<txn::Row*> Next(engine::Budget& budget);
  const txn::ReadRules& rules() const { return rules_; }

 private:
  RegionSnapshot* const snapshot_;
  // Both are in the order of reading.
  std::vector<KeyRange> ranges_;
  std::vector<const std::string*> points_;
  size_t next_ = 0;
  const txn::ReadRules rules_;
  const CursorOptions options_;
  std::unique_ptr<txn::Cursor> cursor_;
  txn::Reader reader_;
  txn::KeyState state_;
  txn::Row row_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_COPROCESSOR_ROW_SOURCE_H_
