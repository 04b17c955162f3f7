// An index of the Raft log's segments: each region's state, and the places of its entries.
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
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/raftlog/log_engine.h"
#include "common/raftlog/segment_format.h"

namespace flotilla::raftlog {

class SegmentIndex {
 public:
  // The data of a group that are still needed in one segment. The entries in `change` lack their
  // payloads, which are at `places`.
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
  // Returns the places of entries [low, high), cut as LogEngine::Entries says.
  absl::StatusOr<std::vector<EntryPlace>> Places(RegionId region_id, Index low, Index high,
                                                 uint64_t max_bytes) const;
  absl::StatusOr<Term> TermAt(RegionId region_id, Index index) const;
  absl::StatusOr<bool> HasConfChange(RegionId region_id, Index low, Index high) const;

  // What must be written again before the segment, the oldest one, is reclaimed.
  std::vector<Remainder> RemaindersOf(uint32_t segment) const;
  // The size of the payloads that are still needed of the segment.
  uint64_t PayloadBytesIn(uint32_t segment) const;
  // Returns the approximate space that all groups would need without obsolete data.
  uint64_t LiveBytes() const;
  // Returns true, and restarts the count, once entries of at least `bytes` were dropped.
  bool TakeDropped(uint64_t bytes) {
    return dropped_bytes_ >= bytes && std::exchange(dropped_bytes_, 0) > 0;
  }

 private:
  struct Group {
    Index first;  // The index of the entry at places[0].
    std::vector<EntryPlace> places;
    uint32_t oldest_segment = UINT32_MAX;  // Earlier segments hold nothing of the group.
    std::optional<raft::EntryId> truncated;
    std::optional<raft::HardState> hard_state;
    absl::btree_map<std::string, std::string> records;

    raft::EntryId start() const { return truncated.value_or(raft::EntryId{}); }
    raft::EntryId last() const;
    bool empty() const { return places.empty() && !hard_state && !truncated && records.empty(); }
  };

  void Append(const StoredChange& change, Group& group);
  // Puts copies in their places and replaces nothing else.
  void Place(const StoredChange& change, Group& group);
  // Returns the bytes that it dropped.
  uint64_t Truncate(const raft::EntryId& position, Group& group);
  // These keep the sums below, so that no decision has to walk through a large log. Forget returns
  // the bytes that it subtracted from entry_bytes_.
  void Count(std::span<const EntryPlace> places);
  uint64_t Forget(std::span<const EntryPlace> places);
  static absl::StatusOr<GroupState> StateOf(RegionId region_id, const Group& group);

  absl::flat_hash_map<RegionId, Group> groups_;
  absl::flat_hash_map<uint32_t, uint64_t> payload_bytes_;  // By segment.
  uint64_t entry_bytes_ = 0;
  uint64_t dropped_bytes_ = 0;
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_SEGMENT_INDEX_H_
