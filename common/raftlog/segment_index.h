// What the segments of the Raft log hold, by region: states whole, of entries where they lie.
//
// It is made by applying frames in their order, from the oldest segment that is still needed.
// Until all are applied a log may lack entries: copies of them follow in later frames.
//
// Not thread-safe.
#ifndef FLOTILLA_COMMON_RAFTLOG_SEGMENT_INDEX_H_
#define FLOTILLA_COMMON_RAFTLOG_SEGMENT_INDEX_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/raftlog/log_engine.h"
#include "common/raftlog/segment_format.h"

namespace flotilla::raftlog {

class SegmentIndex {
 public:
  // What one segment still has of a group: `change` with entries that lack their data, and where
  // these are.
  struct Remainder {
    LogChange change;
    std::vector<EntryPlace> places;
  };

  // Applies a change that lies in the segment. `moved`: its entries are copies of stored ones.
  void Apply(const StoredChange& change, bool moved, uint32_t segment);
  // REQUIRES: each append follows what is stored, without a gap.
  void CheckAppends(const LogBatch& batch) const;

  // DataLoss: an entry is missing, or does not match its checksum.
  absl::StatusOr<std::map<RegionId, GroupState>> LoadAll() const;
  absl::StatusOr<GroupState> Load(RegionId region_id) const;
  // Of entries [low, high), cut as LogEngine::Entries says.
  absl::StatusOr<std::vector<EntryPlace>> Places(RegionId region_id, Index low, Index high,
                                                 uint64_t max_bytes) const;
  absl::StatusOr<Term> TermAt(RegionId region_id, Index index) const;

  // What must be written again before the segment, the oldest one, is reclaimed.
  std::vector<Remainder> RemaindersOf(uint32_t segment) const;
  // What all groups would take in segments, about, if nothing obsolete lay between.
  uint64_t LiveBytes() const;
  // Were entries of so many bytes dropped since this was last true?
  bool TakeDropped(uint64_t bytes) {
    return dropped_bytes_ >= bytes && std::exchange(dropped_bytes_, 0) > 0;
  }

 private:
  struct Group {
    std::optional<raft::HardState> hard_state;
    std::optional<raft::EntryId> truncated;
    std::map<std::string, std::string> records;
    Index first;  // Of `places`.
    std::vector<EntryPlace> places;
    uint32_t oldest_segment = UINT32_MAX;  // None before it has anything of the group.

    raft::EntryId start() const { return truncated.value_or(raft::EntryId{}); }
    raft::EntryId last() const;
    uint64_t EntryBytes() const;
    bool empty() const { return !hard_state && !truncated && records.empty() && places.empty(); }
  };

  static void Append(const StoredChange& change, Group& group);
  // Puts copies in their places and replaces nothing else.
  static void Place(const StoredChange& change, Group& group);
  // Returns the bytes that it dropped.
  static uint64_t Truncate(const raft::EntryId& position, Group& group);
  static absl::StatusOr<GroupState> StateOf(RegionId region_id, const Group& group);

  absl::flat_hash_map<RegionId, Group> groups_;
  uint64_t dropped_bytes_ = 0;
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_SEGMENT_INDEX_H_
