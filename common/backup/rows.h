// The rows of backups as bytes. A row is its key with a varint length, a varint that is 0 for a
// deletion and otherwise 1 plus the expiry, and unless deleted its value with a varint length. Keys
// ascend. A file is one zstd frame of rows. Pure functions.
#ifndef FLOTILLA_COMMON_BACKUP_ROWS_H_
#define FLOTILLA_COMMON_BACKUP_ROWS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "flotilla/backup.pb.h"

namespace flotilla::backup {

struct Row {
  std::string_view key;
  std::string_view value = {};
  // Milliseconds since the Unix epoch; 0: never.
  uint64_t expire_at_ms = 0;
  // Only in the files of incremental backups.
  bool is_deleted = false;

  bool operator==(const Row&) const = default;
};

void PutRow(std::string& out, const Row& row);
// The rows point into `bytes`. DataLoss: they are malformed or out of order.
absl::StatusOr<std::vector<Row>> DecodeRows(std::string_view bytes);

// `on_progress`, if it is set, gets the bytes of each step of about 100 us.
std::string Compress(std::string_view rows,
                     const std::function<void(uint64_t)>& on_progress = nullptr);
// DataLoss: it is not one whole frame, or is larger than any piece.
absl::StatusOr<std::string> Decompress(std::string_view frame);
// What its header says. It is above any limit if there is no such header.
uint64_t DecompressedBytes(std::string_view frame);

// `arc_bytes` stand before the user's key.
void AddRow(v1::Sums& sums, const Row& row, size_t arc_bytes);
void AddSums(v1::Sums& sums, const v1::Sums& more);
bool AreEqual(const v1::Sums& a, const v1::Sums& b);

}  // namespace flotilla::backup

#endif  // FLOTILLA_COMMON_BACKUP_ROWS_H_
