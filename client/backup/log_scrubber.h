// Reads the segments of a running log again, a few at a time and round after round. So a log whose
// files are deleted, damaged or overwritten does not go on as if it could be restored.
//
// Thread: one at a time.
#ifndef FLOTILLA_CLIENT_BACKUP_LOG_SCRUBBER_H_
#define FLOTILLA_CLIENT_BACKUP_LOG_SCRUBBER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "client/backup/log_files.h"

namespace flotilla::backup {

class LogScrubber {
 public:
  // `archive` must outlive it. `keyspace` is as in Scope.
  LogScrubber(const Archive* archive, std::optional<std::string> keyspace)
      : archive_(*archive), keyspace_(std::move(keyspace)) {}

  // In the order of their numbers.
  void Add(SegmentName segment);
  // It blocks. DataLoss: no backup can be continued to the log's end any more. Other errors may
  // pass.
  absl::Status Step();

 private:
  absl::Status CheckNext();
  // Returns `damage`, unless a backup needs only segments from the number `first` on.
  absl::Status Judge(const absl::Status& damage, uint64_t first);

  const Archive& archive_;
  const std::optional<std::string> keyspace_;
  std::deque<SegmentName> segments_;
  size_t next_ = 0;
  // Of the segment before the next one, if this round has read it.
  std::optional<uint64_t> writer_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_LOG_SCRUBBER_H_
