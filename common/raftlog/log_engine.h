// Where the Raft logs of all groups of a process live: the write-ahead log of the data.
//
// Every stored entry and state carries an XXH3 checksum that is checked when it is read.
// Thread-safe; writes of one group come from one thread at a time.
#ifndef FLOTILLA_COMMON_RAFTLOG_LOG_ENGINE_H_
#define FLOTILLA_COMMON_RAFTLOG_LOG_ENGINE_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/crypt/keyring.h"
#include "common/raft/types.h"

namespace flotilla::raftlog {

// One group's part of a batch. Its fields take effect in the order in which they are declared here.
struct LogChange {
  RegionId region_id;
  // Forgets everything that is stored for the group, records included.
  bool clear = false;
  // Drops the whole log, which now starts after this position (an installed snapshot, a new child).
  std::optional<raft::EntryId> reset_to;
  // Drops stored entries at or after the first one's index, then appends.
  raft::EntryList entries;
  std::optional<raft::HardState> hard_state;
  // Drops entries up to and including this position.
  std::optional<raft::EntryId> truncate_to;
  // Small durable facts of the tenant beside the log: (name, value); an empty value removes it.
  // E.g. "tombstone", "installing".
  std::vector<std::pair<std::string, std::string>> records;

  bool empty() const {
    return !clear && !reset_to && entries.empty() && !hard_state && !truncate_to && records.empty();
  }
  // Returns the change's approximate size in a batch.
  size_t ByteSize() const;
};

// Changes of the logs of many groups that become durable together, by one sync.
struct LogBatch {
  std::vector<LogChange> changes;
  size_t ByteSize() const;
};

// What is stored for one group, entries aside.
struct GroupState {
  raft::HardState hard_state;
  raft::EntryId truncated;  // The log starts after this position.
  raft::EntryId last;       // `truncated` when there is no entry.
  uint64_t bytes = 0;       // The total size of the entries' data.
  std::map<std::string, std::string> records;
};

// Makes the entries of full segments obsolete: it flushes the data that they wrote, and has the
// logs truncated. May block for a moment.
using FlushPreparation = absl::AnyInvocable<void()>;

class LogEngine {
 public:
  virtual ~LogEngine() = default;

  // If it returns OK, the whole batch is durable, atomically. After an error the process must stop,
  // because the contents of the disk are unknown.
  virtual absl::Status Write(const LogBatch& batch) = 0;

  // Writes to the disk and syncs it like Write, but changes nothing.
  virtual absl::Status Probe() { return absl::OkStatus(); }

  // Everything known about every group. DataLoss names the group whose data do not match their
  // checksum, or whose entries have a gap.
  virtual absl::StatusOr<std::map<RegionId, GroupState>> LoadAll() const = 0;
  // NotFound: nothing is stored for the group.
  virtual absl::StatusOr<GroupState> Load(RegionId region_id) const = 0;

  // Entries [low, high), cut once `max_bytes` is passed but never empty.
  // OutOfRange: not all of them are stored. DataLoss: a checksum does not match.
  virtual absl::StatusOr<raft::EntryList> Entries(RegionId region_id, Index low, Index high,
                                                  uint64_t max_bytes) const = 0;
  // Raft workers call these two and Load, which the engine on segments answers from memory.
  virtual absl::StatusOr<Term> TermAt(RegionId region_id, Index index) const = 0;
  // Whether one of the entries [low, high) changes the members. Errors as Entries.
  virtual absl::StatusOr<bool> HasConfChange(RegionId region_id, Index low, Index high) const;

  // `preparation` runs on an engine thread whenever much was written. Null removes the preparation,
  // which no longer runs once this returns.
  virtual void SetFlushPreparation(FlushPreparation preparation) = 0;
  // About so many bytes are truncated at a time, so files of that size are worth keeping for reuse.
  // The preparation may call it.
  virtual void ExpectTruncationsOf(uint64_t /*bytes*/) {}

  // Returns the approximate size of the logs on disk.
  virtual uint64_t ApproximateBytes() const = 0;
  // The last Write left space to reclaim, so as not to take long. An empty one continues with that.
  virtual bool IsReclaiming() const { return false; }

  // The size of the files, by the key that encrypts them.
  virtual crypt::BytesByKey BytesByKey() const { return {{crypt::kNoKey, ApproximateBytes()}}; }
  // Rewrites a part of what does not have the current key, and returns its size; 0: there is none
  // that it can rewrite. Errors as Write.
  virtual absl::StatusOr<uint64_t> RewriteOldKeys() { return 0; }

  // Grows with each Write that changed something. After reopening, it is at least what it was when
  // the last Write returned. A lower value means that the files are an older copy, or that the disk
  // lost synced data. Thread-safe.
  virtual uint64_t DurablePosition() const = 0;
};

// How much the logs of all groups of a process hold: entries that may still be asked for.
//
// Thread-safe. Written by the groups' logs, read where truncation is decided.
class LogUsage {
 public:
  void AddGroup() { groups_.fetch_add(1, std::memory_order_relaxed); }
  // Removes a group whose log holds `bytes` from the totals.
  void RemoveGroup(uint64_t bytes) {
    groups_.fetch_sub(1, std::memory_order_relaxed);
    Move(bytes, 0);
  }
  // Records that a group's log changed from `before` to `after` bytes.
  void Move(uint64_t before, uint64_t after) {
    bytes_.fetch_add(after - before, std::memory_order_relaxed);
  }

  void MoveEntries(uint64_t before, uint64_t after) {
    entries_.fetch_add(after - before, std::memory_order_relaxed);
  }
  // A group begins or ends to send stored entries to a lagging follower.
  void BeginCatchUp() { catch_ups_.fetch_add(1, std::memory_order_relaxed); }
  void EndCatchUp() { catch_ups_.fetch_sub(1, std::memory_order_relaxed); }

  uint64_t catch_ups() const { return catch_ups_.load(std::memory_order_relaxed); }
  uint64_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  uint64_t entries() const { return entries_.load(std::memory_order_relaxed); }
  uint64_t groups() const { return groups_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> bytes_{0};  // Differences wrap around, their sum does not.
  std::atomic<uint64_t> entries_{0};
  std::atomic<uint64_t> groups_{0};
  std::atomic<uint64_t> catch_ups_{0};
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_LOG_ENGINE_H_
