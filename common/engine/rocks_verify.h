// Verifies RocksDB's files against their checksums, without its caches.
//
// Thread-safe.
#ifndef FLOTILLA_COMMON_ENGINE_ROCKS_VERIFY_H_
#define FLOTILLA_COMMON_ENGINE_ROCKS_VERIFY_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"

namespace rocksdb {
class ColumnFamilyHandle;
class DB;
class Env;
}  // namespace rocksdb

namespace flotilla::engine {

// Manifests and write-ahead files consist of blocks of this size, and no record crosses a block.
inline constexpr size_t kRecordBlockBytes = 32 << 10;

// Whether the records of one block are undamaged. A short block is the last one of its file, and
// may end with a write that a crash interrupted.
bool AreRecordsIntact(std::string_view block);

// The zeros that a power loss leaves of a write decrypt to noise. If they follow the valid records
// of the block `stored`, this puts them back into `decrypted`, which then reads like a plain block.
void RestoreUnwrittenHeader(std::string_view stored, char* decrypted);

// Verifies the current manifest and the write-ahead files in `dir`, which may be in use. Call it
// before opening a database: RocksDB takes a damaged record length in the last block for an
// interrupted write, drops all later records, and deletes the tables that they name. `env` null:
// the file system.
absl::Status VerifyRecordFiles(rocksdb::Env* env, const std::string& dir);

// A table or a blob file, as the manifest describes it.
struct DataFile {
  uint64_t number = 0;
  uint64_t size_bytes = 0;
  uint32_t family_id = 0;
  bool is_blob = false;

  std::string Name() const;
};

// Appends the files that the column family uses now.
void ListDataFiles(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                   std::vector<DataFile>& files);

// Reads the whole file, past the page cache if the file system allows it. `on_read` is called with
// the size of each piece; it may block, and returns false to cancel.
// DataLoss: damaged. Internal: a read failed. NotFound: no such file. Unavailable: it could not be
// opened. Cancelled: by `on_read`.
absl::Status VerifyDataFile(rocksdb::DB& db, const DataFile& file,
                            absl::FunctionRef<bool(uint64_t bytes)> on_read);

}  // namespace flotilla::engine

#endif  // FLOTILLA_COMMON_ENGINE_ROCKS_VERIFY_H_
