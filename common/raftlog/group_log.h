// A group's log as its RawNode reads it: what is durable, from the cache of recent entries or else
// from the log engine.
//
// The owner reports each append twice: Submit, when the append goes to the log writer, and
// OnPersisted, when it is durable, before RawNode::OnPersisted of the same token. In between the
// core keeps the entries itself and does not ask for them.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_RAFTLOG_GROUP_LOG_H_
#define FLOTILLA_COMMON_RAFTLOG_GROUP_LOG_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/base/fifo.h"
#include "common/base/ids.h"
#include "common/raft/log_reader.h"
#include "common/raft/ready.h"
#include "common/raftlog/entry_cache.h"
#include "common/raftlog/log_engine.h"

namespace flotilla::raftlog {

// Limits how much log a raft worker reads from the disk in one round for followers that are far
// behind. This bounds the delay that such followers cause to other groups.
//
// Groups that may not read take turns in later rounds, so that one which needs much delays none.
//
// Not thread-safe: each raft worker owns one.
class ReadBudget {
 public:
  explicit ReadBudget(uint64_t bytes_per_round)
      : bytes_per_round_(bytes_per_round), left_(bytes_per_round) {}

  void BeginRound() { left_ = bytes_per_round_; }
  // Gives the turn to the next waiting group, which keeps it until the next call. Returns nullopt
  // if no bytes are left or no group waits.
  std::optional<RegionId> TakeTurn() {
    turn_.reset();
    if (left_ == 0 || waiting_.empty()) return std::nullopt;
    turn_ = waiting_.front();
    waiting_.pop_front();
    return turn_;
  }
  bool has_waiting() const { return !waiting_.empty(); }

  // False: the group waits for its turn.
  bool MayRead(RegionId region_id) {
    if (left_ > 0 && (waiting_.empty() || turn_ == region_id)) return true;
    if (std::find(waiting_.begin(), waiting_.end(), region_id) == waiting_.end()) {
      waiting_.push_back(region_id);
    }
    return false;
  }
  // One read may exceed the remaining budget.
  void Spend(uint64_t bytes) { left_ -= std::min(left_, bytes); }

 private:
  const uint64_t bytes_per_round_;
  uint64_t left_;
  std::optional<RegionId> turn_;
  std::deque<RegionId> waiting_;  // No group is listed twice.
};

// An entry's approximate overhead in the log: key, checksum, head and RocksDB's framing.
inline constexpr uint64_t kEntryOverheadBytes = 64;

// What the groups of a raft worker share. All must outlive their logs; cache and budget belong to
// the worker's thread.
struct SharedLogParts {
  const LogEngine* engine = nullptr;
  EntryCache* cache = nullptr;
  ReadBudget* budget = nullptr;
  LogUsage* usage = nullptr;
};

class GroupLog final : public raft::LogReader {
 public:
  // Makes the snapshots that the core asks for; Unavailable while one is being made.
  using SnapshotSource =
      absl::AnyInvocable<absl::StatusOr<raft::Snapshot>(PeerId to, Index min_index)>;

  // `state` is what the engine holds of the group (GroupState{} of a group that it does not know).
  GroupLog(RegionId region_id, const GroupState& state, const SharedLogParts& shared,
           SnapshotSource snapshots);
  // Takes the group's entries out of the cache, and the group out of the usage.
  ~GroupLog() override;
  GroupLog(const GroupLog&) = delete;
  GroupLog& operator=(const GroupLog&) = delete;

  // Turns an append into the change to submit to the log writer: snapshot, entries and hard state
  // are taken out of it; messages and token stay. The caller adds records to the change and skips
  // the submission of a change that is empty.
  LogChange Submit(raft::LogAppend& append);
  // The oldest submitted append is durable; `token` is its token.
  void OnPersisted(const raft::PersistToken& token);

  // Forgets the entries up to and including `index` and returns the change to submit. Reads see it
  // at once. REQUIRES: truncated().index < index <= last_index(), and the data of everything up to
  // `index` are durable.
  absl::StatusOr<LogChange> Truncate(Index index);

  raft::EntryId truncated() const override { return truncated_; }
  Index last_index() const override { return last_.index; }
  absl::StatusOr<Term> TermAt(Index index) const override;
  absl::StatusOr<std::vector<raft::Entry>> Entries(Index low, Index high,
                                                   uint64_t max_bytes) const override;
  // Reads from the cache do not count against the budget.
  bool MayReadForFollower(Index low) override;
  absl::StatusOr<raft::Snapshot> SnapshotFor(PeerId to, Index min_index) override;

  // Durable entries, and about their bytes (exact until the first truncation, which drops a
  // proportional share): for the decision when to truncate.
  uint64_t entry_count() const { return last_.index - truncated_.index; }
  uint64_t bytes() const { return bytes_; }
  // The approximate space that these entries take in the log.
  uint64_t footprint() const { return bytes_ + entry_count() * kEntryOverheadBytes; }

 private:
  // Describes the log after a submitted append has become durable.
  struct Pending {
    raft::PersistToken token;
    std::optional<raft::EntryId> reset_to;
    Index first;  // The index of the append's first entry; 0: it has none.
    raft::EntryId last;
    uint64_t bytes = 0;
  };

  uint64_t BytesOf(uint64_t entries) const;
  // Updates usage_ with the present footprint.
  void Account();

  const RegionId region_id_;
  const LogEngine* const engine_;
  EntryCache* const cache_;
  ReadBudget* const budget_;
  LogUsage* const usage_;
  SnapshotSource snapshots_;

  raft::EntryId truncated_;
  raft::EntryId last_;
  uint64_t bytes_ = 0;
  uint64_t accounted_ = 0;  // The footprint that usage_ knows.
  Fifo<Pending> pending_;   // In the order of submission.
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_GROUP_LOG_H_
