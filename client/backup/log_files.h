// The files of continuous logs (docs/internals/backup_internals.md). A log is a folder of segments.
// Each says how far the log reaches with it, so there is no checkpoint that could be ahead of them.
//
// Thread-safe. All calls but VisitSegments block, so coroutines offload them.
#ifndef FLOTILLA_CLIENT_BACKUP_LOG_FILES_H_
#define FLOTILLA_CLIENT_BACKUP_LOG_FILES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "client/backup/archive.h"
#include "flotilla/feed.pb.h"

namespace flotilla::backup {

// So many segments are fetched at a time, because an idle log has 28,800 small ones a day.
inline constexpr int kSegmentsAtOnce = 64;

// What the name of a segment's file says.
struct SegmentName {
  std::string log;
  uint64_t number = 0;
  uint64_t after = 0;
  // The size of the file, if the name is from a listing.
  uint64_t bytes = 0;
};

struct Segment {
  v1::SegmentHeader header;
  v1::SegmentBody body;
};

struct Log {
  // In order, and at least one.
  std::vector<SegmentName> segments;
  v1::SegmentHeader last;
  // It is DataLoss if damaged segments follow these.
  absl::Status damage;
};

// All its segments are damaged, so its cluster and its keys are unknown.
struct UnreadableLog {
  SegmentName last;
  absl::Status damage;
};

// The oldest first. It needs no key. Logs without an intact segment go to `unreadable`, if that is
// not null.
absl::StatusOr<std::vector<Log>> ListLogs(const Archive& archive,
                                          std::vector<UnreadableLog>* unreadable = nullptr);
std::string NewLogName(int64_t wall_ms, uint64_t random);

// AlreadyExists: another process has written the segment of that number.
absl::Status WriteSegment(const Archive& archive, const v1::SegmentHeader& header,
                          std::string_view encoded);
absl::StatusOr<Segment> ReadSegment(const Archive& archive, const SegmentName& name);
// Backups before this timestamp cannot be continued to the log's end, because segments are missing.
// It needs no key.
absl::StatusOr<uint64_t> UnbrokenSince(const Archive& archive, const Log& log);
// The segments that a backup with that timestamp needs to reach `until`, from the newest back.
// `visit` is offloaded, for one after the other. DataLoss: one is missing. REQUIRES: the log
// reaches `until`.
StatusTask VisitSegments(Runtime& runtime, const Archive& archive, const Log& log,
                         uint64_t backup_timestamp, uint64_t until,
                         const std::function<absl::Status(Segment&)>& visit);

// Adds the times of an event of the kind GAP to the header of its segment.
void RecordGap(const feed::v1::Event& event, v1::SegmentHeader& header);
// Turns the header of a segment into the beginning of the next one's.
void AdvanceHeader(v1::SegmentHeader& header);

struct Gaps {
  // In these times, a range was erased before the log had read it. They are in order.
  std::vector<v1::Gap> erased;
  // The segments with the changes of these times are missing.
  std::vector<v1::Gap> missing;
  // Erasures up to this timestamp are not listed, because the log's header did not record them
  // yet, or because they are too many.
  uint64_t unknown_until = 0;
};
// It needs no key.
absl::StatusOr<Gaps> ListGaps(const Archive& archive, const Log& log);

// Deletes the segments that no backup from the timestamp `oldest` on needs.
absl::Status PruneLog(const Archive& archive, const Log& log, uint64_t oldest);
// Deletes the segments that no backup needs. It needs no key.
absl::Status PruneLogs(const Archive& archive);

// The bytes of a segment's file, and back. For the second, `body` may be null.
std::string EncodeSegment(const Segment& segment, const std::optional<Cipher>& cipher);
absl::Status DecodeSegment(std::string_view bytes, const std::optional<Cipher>& cipher,
                           v1::SegmentHeader& header, v1::SegmentBody* body);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_LOG_FILES_H_
