// Sorts a write batch by key. A memtable is a skip list, and most of an insert's time is cache
// misses on the way through it: keys that are inserted in order share much of that way.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_SORTED_BATCH_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_SORTED_BATCH_H_

#include <optional>
#include <span>

namespace rocksdb {
class ColumnFamilyHandle;
class WriteBatch;
}  // namespace rocksdb

namespace flotilla::engine {

// A batch with the same effect, which has only the last put or deletion of each key. nullopt if
// sorting does not pay, or if the batch deletes a range. `families`: all that it writes to.
std::optional<rocksdb::WriteBatch> SortedBatch(
    const rocksdb::WriteBatch& batch, std::span<rocksdb::ColumnFamilyHandle* const> families);

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_SORTED_BATCH_H_
