// Reads entries from a segment, with one read for those that lie close together.
#ifndef FLOTILLA_COMMON_RAFTLOG_SEGMENT_READS_H_
#define FLOTILLA_COMMON_RAFTLOG_SEGMENT_READS_H_

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "absl/status/status.h"
#include "common/env/file_system.h"
#include "common/raft/types.h"
#include "common/raftlog/segment_format.h"
#include "common/raftlog/segment_index.h"

namespace flotilla::raftlog {

// A segment as readers need it.
struct ReadableSegment {
  std::shared_ptr<env::ReadableFile> file;
  crypt::DataKeyPtr key;
};

// Appends the group's entries from `low` on to `entries`; all `places` are in `segment`. DataLoss:
// one does not match its checksum.
absl::Status ReadEntries(const ReadableSegment& segment, RegionId region_id, Index low,
                         std::span<const EntryPlace> places, raft::EntryList& entries);

// Fills in the payloads of the remainders of `segment`, which has `file_bytes`. Errors as above.
absl::Status ReadRemainders(const ReadableSegment& segment, uint64_t file_bytes,
                            std::vector<SegmentIndex::Remainder>& remainders);

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_SEGMENT_READS_H_
