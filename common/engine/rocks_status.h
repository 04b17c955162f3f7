// What all users of RocksDB need: its slices and outcomes in our terms, and a durable directory.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_STATUS_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_STATUS_H_

#include <rocksdb/env.h>
#include <rocksdb/slice.h>
#include <rocksdb/status.h>

#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace flotilla::engine {

inline rocksdb::Slice ToSlice(std::string_view s) { return {s.data(), s.size()}; }
inline std::string_view FromSlice(const rocksdb::Slice& s) { return {s.data(), s.size()}; }

// `what` says what was tried. Corruption is DataLoss, a full disk ResourceExhausted, a held lock
// Unavailable.
absl::Status FromRocks(std::string_view what, const rocksdb::Status& status);

// Creates `path` durably if it is missing: RocksDB syncs the files in the directory, but not the
// directory's entry in its parent. Otherwise a member could restart without a log after a power
// loss, as if it had never voted. `env` null: the file system.
absl::Status MakeDirectoryOutlive(rocksdb::Env* env, const std::string& path);

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_STATUS_H_
