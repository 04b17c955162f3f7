// Keeps compactions from filling the disk. A compaction temporarily needs as much space as it
// reads, and is retried after ENOSPC; ENOSPC in a flush of the log engine, on the same disk, stops
// the process.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_MERGE_ROOM_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_MERGE_ROOM_H_

#include <rocksdb/env.h>

#include <cstdint>
#include <functional>
#include <memory>

namespace flotilla::engine {

// Wraps `base` (null: the file system) so that compaction writes fail with NoSpace as soon as less
// than `keep_free` bytes of the disk are free. Before that, they and flushes call `free_space`,
// unless it is null.
std::unique_ptr<rocksdb::Env> LimitMerges(rocksdb::Env* base, uint64_t keep_free,
                                          std::function<void()> free_space);

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_MERGE_ROOM_H_
