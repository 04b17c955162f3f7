// A group's log as its RawNode reads it: what is durable, from the cache of recent entries or else
// from the log engine. It never waits for the disk: it submits a read to the LogFetcher, and the
// node asks again after OnFetched.
//
// The owner reports each append twice: Submit, when the append goes to the log writer, and
// OnPersisted, when it is durable, before RawNode::OnPersisted of the same token. In between the
// core keeps the entries itself and does not ask for them.
//
// Thread: the raft worker that owns the group.
#ifndef FLOTILLA_COMMON_RAFTLOG_GROUP_LOG_H_
#define FLOTILLA_COMMON_RAFTLOG_GROUP_LOG_H_

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "common/base/fifo.h"
#include "common/base/ids.h"
#include "common/base/prefetch.h"
#include "common/raft/log_reader.h"
#include "common/raft/ready.h"
#include "common/raftlog/entry_cache.h"
#include "common/raftlog/log_engine.h"
#include "common/raftlog/log_fetcher.h"

namespace flotilla::raftlog {

// An entry's approximate overhead in the log.
inline constexpr uint64_t kEntryOverheadBytes = 64;

// What the groups of a raft worker share. All must outlive their logs; the cache belongs to the
// worker's thread.
struct SharedLogParts {
  const LogEngine* engine = nullptr;
  EntryCache* cache = nullptr;
  LogFetcher* fetcher = nullptr;
  LogUsage* usage = nullptr;
  // The size of one read, for a follower and for apply; at least one entry.
  uint64_t follower_read_bytes = 1 << 20;
  uint64_t apply_read_bytes = 1 << 20;
  // Stored entries in flight to lagging followers. The groups of the process that have such
  // followers share it evenly.
  uint64_t catch_up_bytes = UINT64_MAX;
};

class GroupLog final : public raft::LogReader {
 public:
  // Makes the snapshots that the core asks for; Unavailable while one is being made.
  using SnapshotSource =
      absl::AnyInvocable<absl::StatusOr<raft::Snapshot>(PeerId to, Index min_index)>;

  // `state` is what the engine holds of the group (GroupState{} of a group that it does not know).
  // `shared` must outlive the log.
  GroupLog(RegionId region_id, const GroupState& state, const SharedLogParts* shared,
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

  // Entries of the last one's term, up to `last` and with so many bytes, have become durable
  // without these calls, and are in the usage already. REQUIRES: no append is under way.
  void SkipTo(Index last, uint64_t bytes);

  // Forgets the entries up to and including `index` and returns the change to submit. Reads see it
  // at once. REQUIRES: truncated().index < index <= last_index(), and the data of everything up to
  // `index` are durable.
  absl::StatusOr<LogChange> Truncate(Index index);

  // A read has ended. Its entries can be read until DropFetched, unless the log was overwritten
  // since it was submitted. Returns the error of a disk.
  absl::Status OnFetched(FetchedEntries fetched);
  void DropFetched() { fetched_.clear(); }
  // The entries up to and including `index` need not stay in memory.
  void Uncache(Index index) { cached_.TruncateTo(index); }
  // Call every few seconds. A group that sent no stored entries since the last call leaves its
  // share of catch_up_bytes to the others.
  void MaybeEndCatchUp();
  bool has_catch_up() const { return catch_up_ != CatchUp::kNone; }

  raft::EntryId truncated() const override { return truncated_; }
  Index last_index() const override { return last_.index; }
  absl::StatusOr<Term> TermAt(Index index) const override;
  // Unavailable: entry `low` is not in memory.
  absl::StatusOr<raft::EntryList> Entries(Index low, Index high, uint64_t max_bytes) const override;
  bool MayReadForApply(Index low) override { return HasOrFetches(low, shared_.apply_read_bytes); }
  uint64_t BytesForFollower(Index low, uint64_t inflight_bytes) override;
  absl::StatusOr<bool> HasConfChange(Index low, Index high) const override {
    return shared_.engine->HasConfChange(region_id_, low, high);
  }
  absl::StatusOr<raft::Snapshot> SnapshotFor(PeerId to, Index min_index) override;

  // Durable entries, and about their bytes (exact until the first truncation, which drops a
  // proportional share): for the decision when to truncate.
  uint64_t entry_count() const { return last_.index - truncated_.index; }
  uint64_t bytes() const { return bytes_; }
  // The approximate space that these entries take in the log.
  uint64_t footprint() const { return bytes_ + entry_count() * kEntryOverheadBytes; }

  // Loads what a steady append needs into the CPU's cache.
  void Prefetch() const { PrefetchRange(this, &fetched_); }

 private:
  // Describes the log after a submitted append has become durable.
  struct Pending {
    raft::PersistToken token;
    std::optional<raft::EntryId> reset_to;
    raft::EntryId first;  // Its index is 0 if the append has no entries.
    raft::EntryId last;
    uint64_t bytes = 0;
  };

  struct Read {
    Index low;
    uint64_t ticket = 0;
  };
  enum class CatchUp : uint8_t { kNone, kActive, kIdle };

  // True if entry `low` is in memory. Otherwise makes sure that a read will end.
  bool HasOrFetches(Index low, uint64_t max_bytes);
  // The fetched entries from `low` on; empty if there are none.
  std::span<const raft::Entry> FetchedFrom(Index low) const;
  void ForgetReads();
  uint64_t BytesOf(uint64_t entries) const;
  // Updates the usage with the present footprint.
  void Account();

  const RegionId region_id_;
  const SharedLogParts& shared_;

  raft::EntryId truncated_;
  raft::EntryId last_;
  Index last_term_from_;  // All entries from this one on are known to have the last one's term.
  uint64_t bytes_ = 0;
  uint64_t accounted_ = 0;  // The footprint that the usage knows.
  uint64_t accounted_entries_ = 0;
  EntryCache::Group cached_;
  Fifo<Pending> pending_;  // In the order of submission.
  CatchUp catch_up_ = CatchUp::kNone;

  std::vector<raft::EntryList> fetched_;
  std::vector<Read> reads_;  // Submitted, and still valid.
  SnapshotSource snapshots_;
};

}  // namespace flotilla::raftlog

#endif  // FLOTILLA_COMMON_RAFTLOG_GROUP_LOG_H_
