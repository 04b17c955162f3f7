// The core's read-only view of what is durable. Writes leave through Ready, so the core cannot do
// I/O even by mistake.
#ifndef FLOTILLA_COMMON_RAFT_LOG_READER_H_
#define FLOTILLA_COMMON_RAFT_LOG_READER_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "common/raft/types.h"

namespace flotilla::raft {

// Called on the thread that owns the RawNode. Sees at least everything reported by the last
// OnPersisted.
class LogReader {
 public:
  virtual ~LogReader() = default;

  // The position just before the first entry: (0, 0) for a new log, else where it was truncated.
  virtual EntryId truncated() const = 0;
  // Index of the last entry; truncated().index when there is none.
  virtual Index last_index() const = 0;
  Index first_index() const { return truncated().index + 1; }

  // OutOfRange below truncated() or beyond last_index().
  virtual absl::StatusOr<Term> TermAt(Index index) const = 0;

  // Entries [low, high), or the first of them: cut once `max_bytes` is passed, but never empty.
  // REQUIRES: first_index() <= low < high <= last_index() + 1, and one of the next two allows it.
  virtual absl::StatusOr<EntryList> Entries(Index low, Index high, uint64_t max_bytes) const = 0;

  // False: the entries from `low` on are not in memory. The owner fetches them, and then looks for
  // a Ready again.
  virtual bool MayReadForApply(Index /*low*/) { return true; }
  // How many bytes of the entries from `low` on may be sent now to a follower that has not
  // acknowledged `inflight_bytes`. 0: none, until it does or the owner calls
  // RawNode::SendPostponed.
  virtual uint64_t BytesForFollower(Index /*low*/, uint64_t /*inflight_bytes*/) {
    return UINT64_MAX;
  }

  // Whether one of the entries [low, high) changes the members. REQUIRES: they are in the log.
  virtual absl::StatusOr<bool> HasConfChange(Index low, Index high) const {
    for (; low < high; ++low) {
      const absl::StatusOr<EntryList> one = Entries(low, low + 1, 0);
      if (!one.ok()) return one.status();
      if (one->front().type == EntryType::kConfChange) return true;
    }
    return false;
  }

  // A snapshot at `min_index` or later, for `to`. Unavailable while it is being made: the core asks
  // again.
  virtual absl::StatusOr<Snapshot> SnapshotFor(PeerId to, Index min_index) = 0;
};

}  // namespace flotilla::raft

#endif  // FLOTILLA_COMMON_RAFT_LOG_READER_H_
