// How an imported pair becomes a version of its key. Pure functions.
//
// The pair's timestamp is old: reads, feeds and backups have passed it, and would never see a
// version that appeared there. So it becomes the start timestamp of a version that commits now. It
// still decides which version wins: if the key was written after it, the pair goes into the history
// below that write, at the next timestamp.
#ifndef FLOTILLA_STORE_TXN_IMPORTED_VERSION_H_
#define FLOTILLA_STORE_TXN_IMPORTED_VERSION_H_

#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "store/txn/reader.h"

namespace flotilla::store::txn {

// The views point into a request or a piece.
struct ImportedPair {
  // In request form.
  std::string_view key;
  std::string_view value;
  bool is_deletion = false;
  Timestamp timestamp = 0;
};

// No less than the bytes that its writes take in a log entry.
uint64_t EntryBytesOf(const ImportedPair& pair);

// Adds no writes if the pair was imported before. ServerIsBusy while a transaction is committing
// the key. REQUIRES: the key is latched, and `now` is a timestamp as for
// TxnCommand::takes_timestamp.
absl::Status ImportVersion(Reader& reader, const ImportedPair& pair, Timestamp now, Writes* writes);

using PutRecord =
    absl::FunctionRef<void(engine::ColumnFamily, std::string_view key, std::string_view value)>;

// For restores, which need not read. REQUIRES: the key has no records.
void RestoreVersion(std::string_view engine_key, std::string_view value, Timestamp start_ts,
                    Timestamp commit_ts, PutRecord put);

}  // namespace flotilla::store::txn

#endif  // FLOTILLA_STORE_TXN_IMPORTED_VERSION_H_
