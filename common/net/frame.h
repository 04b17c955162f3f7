// A frame carries what one round of a raft worker has for another store, for any number of groups.
// common/multiraft/frame_sender.h says how frames are used.
//
// frame = kind | the number of the sender's raft workers | id | appends or run...
// appends = the size of the data | data | row...
// data  = the entries in the order of the rows, as the log stores them (stored_entry.h)
// row   = region | conf_ver | version | from | to | term | term and index of `prev` | commit |
//         the number of entries | the size of each payload
// run   = the id of a frame of appends | its first row | the number of rows
//
// All numbers are varints.
#ifndef FLOTILLA_COMMON_NET_FRAME_H_
#define FLOTILLA_COMMON_NET_FRAME_H_

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "common/net/envelope.h"

namespace flotilla::net {

enum class FrameKind : uint8_t {
  // Each row is an AppendRequest whose entries are commands of the message's term.
  kAppends = 1,
  // The rows of its runs were accepted and are durable. It replaces their AppendResponses.
  kAcknowledgement = 2,
  // The last entries of the rows of its runs are committed, and their leaders have applied them.
  kCommits = 3,
};

struct FrameHead {
  FrameKind kind = FrameKind::kAppends;
  uint64_t workers = 0;
  // Only frames of appends have one.
  uint64_t id = 0;
};

struct Run {
  uint64_t frame = 0;
  uint64_t first = 0;
  uint64_t count = 0;
};

// What a store remembers of a row, for the runs that will name it.
struct Row {
  // REQUIRES: FitsRow(append).
  explicit Row(const Envelope& append);
  Row(RegionId region_id, Epoch epoch, PeerId from, PeerId to, raft::EntryId last)
      : region_id(region_id), epoch(epoch), from(from), to(to), last(last) {}

  // Whether `response` says that the row was accepted, and nothing else.
  bool IsAcceptedBy(const Envelope& response) const;
  // Returns that response, from the store `follower` to the store `leader`.
  Envelope Acceptance(StoreId follower, StoreId leader) const;

  RegionId region_id;
  Epoch epoch;
  PeerId from;
  PeerId to;
  raft::EntryId last;
};

// The rest of a row's append.
struct RowBody {
  // REQUIRES: FitsRow(append).
  static RowBody Of(const Envelope& append);

  raft::EntryId prev;
  Index commit;
  std::span<const raft::Entry> entries;
};

// Larger appends gain nothing from a frame, which would copy them once more.
inline constexpr size_t kMaxRowBytes = 32 << 10;

bool FitsRow(const Envelope& envelope);

class FrameWriter {
 public:
  // It keeps the storage of the previous frame.
  void Begin(const FrameHead& head);
  void AddRow(const Row& row, const RowBody& body);
  // Names a row of an earlier frame, by a longer run if that is possible.
  void AddToRun(uint64_t frame, uint64_t row);

  bool empty() const { return row_count_ == 0 && run_.count == 0; }
  size_t bytes() const { return bytes_.size() + data_.size() + rows_.size(); }
  // `route` is a region of the worker that wrote the appends. The writer is empty afterwards.
  // REQUIRES: it is not empty.
  Envelope Take(StoreId from, StoreId to, RegionId route);

 private:
  void EndRun();

  // The head and the runs.
  std::string bytes_;
  std::string data_;
  std::string rows_;
  uint32_t row_count_ = 0;
  Run run_;
};

// It yields only rows that would pass the transport's checks as envelopes of their own.
class FrameReader {
 public:
  // `frame` must outlive it.
  explicit FrameReader(const Envelope& frame);

  const FrameHead& head() const { return head_; }
  // These return false at the end, and at whatever is malformed or of the other kind. The entries
  // of `append` share the frame's memory. Fields that a row does not have are left as they are.
  bool Next(Envelope& append);
  bool Next(Run& run);
  // True if the last Next has stopped before the end.
  bool is_malformed() const { return is_malformed_; }

 private:
  uint64_t Number();

  const Envelope& frame_;
  std::string_view rest_;
  // That of the remaining rows.
  std::string_view data_;
  bool is_malformed_ = false;
  FrameHead head_;
};

}  // namespace flotilla::net

#endif  // FLOTILLA_COMMON_NET_FRAME_H_
