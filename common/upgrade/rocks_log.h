// Reads a Raft log that is kept in RocksDB, as stores did below cluster version 0.2.0 and PD
// members below 0.3.0.
//
//   key      = region id (8 bytes, big-endian) | kind (1 byte) | rest
//   value    = checksum (8 bytes, big-endian) | head | data
//   checksum = XXH3 of `data`, seeded by the XXH3 of key and head
//
// Numbers in values are LEB128 varints. Entries up to the truncated position may still have rows.
#ifndef FLOTILLA_COMMON_UPGRADE_ROCKS_LOG_H_
#define FLOTILLA_COMMON_UPGRADE_ROCKS_LOG_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "common/raftlog/log_engine.h"

namespace rocksdb {
class DB;
class Env;
}  // namespace rocksdb

namespace flotilla::upgrade {

// A scan of a region meets the kinds in this order.
enum class RowKind : uint8_t {
  kHardState = 1,  // Rest empty; data: term, vote, commit.
  kTruncated = 2,  // Rest empty; data: term, index of the position before the log's first entry.
  kRecord = 3,     // Rest is the record's name; data is its value.
  kEntry = 4,      // Rest is the index, big-endian; head: term, type; data is the payload.
};

// The change that writes the row into another log. DataLoss: the row is damaged.
absl::StatusOr<raftlog::LogChange> ParseRow(std::string_view key, std::string_view value);

class RocksLog {
 public:
  // Changes no file. DataLoss: the database is damaged. `env` null: the file system.
  static absl::StatusOr<RocksLog> Open(const std::string& path, rocksdb::Env* env = nullptr);

  // Calls `take` with changes that rebuild all logs in an empty engine. DataLoss: a row is damaged,
  // or entries are missing.
  absl::Status Read(absl::FunctionRef<absl::Status(raftlog::LogChange)> take) const;
  // As LogEngine::DurablePosition.
  uint64_t position() const;

 private:
  explicit RocksLog(rocksdb::DB* db);

  std::shared_ptr<rocksdb::DB> db_;
};

}  // namespace flotilla::upgrade

#endif  // FLOTILLA_COMMON_UPGRADE_ROCKS_LOG_H_
