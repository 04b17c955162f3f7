// The data engine's settings, and their translation to RocksDB's options.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_OPTIONS_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_OPTIONS_H_

#include <cstdint>
#include <functional>
#include <string>

#include "common/base/units.h"
#include "common/crypt/keyring.h"
#include "common/engine/kv_engine.h"
#include "common/env/fail_stop.h"
#include "common/metrics/registry.h"

namespace rocksdb {
class Env;
struct ColumnFamilyOptions;
struct DBOptions;
}  // namespace rocksdb

namespace flotilla::engine {

// So many flushes are merged into the first level together.
inline constexpr unsigned kLevel0Tables = 8;

struct RocksKvOptions {
  // Cache of uncompressed blocks, index and filter blocks included, for all column families.
  uint64_t block_cache_bytes = 256 * kMiB;
  // A separate cache for the column family kMeta, which is filled whenever one of its tables is
  // written or opened: raft workers read it, and must not wait for the disk. 0: none.
  uint64_t meta_cache_bytes = 0;
  // A column family's memtable is flushed, with all others, when it has grown to this.
  uint64_t memtable_bytes = 64 * kMiB;
  // RocksKvEngine::FitSizes lets the memtables grow with the data, up to this; 0: they do not.
  uint64_t max_memtable_bytes = 0;
  // The size of the level below level 0, until it grows with the flushes.
  uint64_t first_level_bytes = 64 * kMiB;
  // All memtables together, those that are being flushed included; beyond it a flush starts.
  uint64_t total_memtable_bytes = 192 * kMiB;
  // Threads for flushes and compactions.
  int background_jobs = 2;
  // Threads that one compaction of level 0 may use, also beyond `background_jobs`.
  int subcompactions = 1;
  // Filters and indexes are read in parts. OptionsUpdater may turn it on later.
  bool has_partitions = true;
  // Size of a table file at the last levels.
  uint64_t table_file_bytes = 64 * kMiB;
  // "none", "lz4" or "zstd", for all levels but the last and for the last one.
  std::string compression = "lz4";
  std::string bottommost_compression = "zstd";
  // Values of so many bytes or more are written once, to blob files, and tables refer to them, so
  // that compactions do not rewrite them; 0: none.
  uint64_t min_blob_bytes = 32 * kKiB;
  // Called by ExportRange with the bytes that it wrote since the last call, at intervals; may block
  // to throttle it. Null: not throttled.
  std::function<void(uint64_t bytes)> on_exported;
  // Deletions are flushed once they make this many bytes of tables garbage; a sixteenth of it
  // triggers a compaction.
  uint64_t garbage_bytes = 64 * kMiB;
  // A compaction fails and is retried if it would leave less free disk space than this; 0: no
  // limit.
  uint64_t keep_free_bytes = 0;
  // A flush or compaction that finds less calls this before it writes, unless it is null.
  std::function<void()> free_space;
  // Open table files; -1: all stay open.
  int max_open_files = 4096;
  // Null: nothing is counted.
  metrics::Registry* metrics = nullptr;
  // Called when a flush or compaction fails (null: the process aborts), and when a read finds
  // damage (null: only the reader gets the error).
  env::FailStop* fail_stop = nullptr;
  // Null: no file is encrypted. It must outlive the engine.
  const crypt::Keyring* keys = nullptr;
  // Where the files are; null: the file system. For tests.
  rocksdb::Env* env = nullptr;
};

// Options of the database and, for every column family alike, of its tables.
rocksdb::DBOptions MakeDbOptions(const RocksKvOptions& options);
rocksdb::ColumnFamilyOptions MakeColumnFamilyOptions(const RocksKvOptions& options);
// Changes a copy of those options into the ones of kMeta.
void AdaptToMeta(const RocksKvOptions& options, rocksdb::ColumnFamilyOptions& family);

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_OPTIONS_H_
