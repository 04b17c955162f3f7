// The change from table format 5 to 6, whose checksums also cover the position of a block. RocksDB
// 7.8, in releases 0.1.0 to 0.3.0, would report such tables as damaged. So a database first gets an
// empty column family whose name is a notice: RocksDB refuses to open a database without all its
// column families, and names the missing ones.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_TABLE_FORMAT_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_TABLE_FORMAT_H_

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "common/env/clock.h"
#include "common/env/fail_stop.h"
#include "common/env/stage.h"

namespace rocksdb {
class ColumnFamilyHandle;
class DB;
class Status;
struct ColumnFamilyDescriptor;
struct DBOptions;
}  // namespace rocksdb

namespace flotilla::engine {

class RocksKvEngine;

// As rocksdb::DB::Open. If the database has the notice, `families` write format 6.
rocksdb::Status OpenInTableFormat(const rocksdb::DBOptions& options, const std::string& path,
                                  std::vector<rocksdb::ColumnFamilyDescriptor> families,
                                  std::vector<rocksdb::ColumnFamilyHandle*>* handles,
                                  rocksdb::DB** db);

// Makes the engine write and export format 6 from now on, also after a restart. Existing tables
// stay until they are compacted. Writes to the disk. REQUIRES: the engine has format 5.
absl::Status RaiseTableFormat(RocksKvEngine& engine);

// Calls RaiseTableFormat once that is allowed. It also gives new tables partitions once the files
// exceed `partition_above_bytes`: they slow down reads from the cache, and pay only when whole
// filters and indexes would crowd it. As the only stage that changes options, it calls
// RocksKvEngine::FitSizes too.
//
// Thread: its own.
class OptionsUpdater final : public env::Stage {
 public:
  // The pointers must outlive it. A failed write stops the process.
  OptionsUpdater(RocksKvEngine* engine, const env::Clock* clock, env::FailStop* fail_stop,
                 std::function<bool()> is_allowed, uint64_t partition_above_bytes = UINT64_MAX);

  std::string_view name() const override { return "engine-options"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_; }
  bool in_background() const override { return true; }

 private:
  RocksKvEngine* const engine_;
  const env::Clock* const clock_;
  env::FailStop* const fail_stop_;
  const std::function<bool()> is_allowed_;
  const uint64_t partition_above_bytes_;
  bool has_format_6_;
  env::Instant next_;
};

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_TABLE_FORMAT_H_
