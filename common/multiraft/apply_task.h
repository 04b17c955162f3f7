// What the raft workers hand to the apply workers, and what comes back.
#ifndef FLOTILLA_COMMON_MULTIRAFT_APPLY_TASK_H_
#define FLOTILLA_COMMON_MULTIRAFT_APPLY_TASK_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "common/multiraft/proposal_queue.h"
#include "common/multiraft/state_machine.h"
#include "common/raft/conf_change.h"
#include "common/raft/types.h"

namespace flotilla::multiraft {

// Distinguishes a peer from an earlier one of the same region in this process, whose pending
// results must not reach this one.
using Incarnation = StrongInt<struct IncarnationTag>;

// Registers a group with its apply worker. The group's entries start after `applied`.
struct StartApplying {
  RegionId region_id;
  Incarnation incarnation;
  int raft_worker = 0;
  raft::EntryId applied;
  std::unique_ptr<StateMachine> state_machine;
};

// Committed entries, in order and without gap.
struct ApplyEntries {
  RegionId region_id;
  raft::EntryList entries;
  // The entries with callers waiting on this store, by index.
  absl::InlinedVector<PendingEntry, 1> pending;
  uint64_t bytes = 0;
  // If their commands are idempotent, the applied position may be saved later.
  bool may_defer = false;
};

// A position that was deferred is saved now.
struct SavePosition {
  RegionId region_id;
};

// A durable snapshot of the log replaces the state.
struct ApplySnapshot {
  RegionId region_id;
  raft::Snapshot snapshot;
};

// The install worker has installed the snapshot. The apply worker sends this to itself.
struct SnapshotApplied {
  RegionId region_id;
  CommandResult result;
};

// Likewise after StateMachine::Ingest.
struct EntryIngested {
  RegionId region_id;
};

// The group is being removed: earlier tasks are applied and written first. Reply: GroupStopped.
struct StopApplying {
  RegionId region_id;
  bool clears_log = false;
};

using ApplyTask = std::variant<StartApplying, ApplyEntries, SavePosition, ApplySnapshot,
                               SnapshotApplied, EntryIngested, StopApplying>;

// All that a raft worker has for one apply worker after one round: one push, one wake-up.
struct ApplyRound {
  std::vector<ApplyTask> tasks;
  uint64_t bytes = 0;  // The total size of the entries in `tasks`.
};

// The next round is probably as large, and growing to that size would move its items several times.
template <typename T>
std::vector<T> TakeRound(std::vector<T>& items) {
  std::vector<T> taken = std::exchange(items, {});
  items.reserve(taken.size() + taken.size() / 2);
  return taken;
}

// An event that the peer must process, in log order.
struct AppliedEvent {
  Index index;
  // Set for a change of membership that was not refused.
  std::optional<raft::ConfChange> conf_change;
  std::unique_ptr<AppliedEffect> effect;  // May be null.
};

// Everything up to `at` is applied and visible.
struct GroupApplied {
  RegionId region_id;
  Incarnation incarnation;
  raft::EntryId at;
  // Null unless the state was replaced by a snapshot of this configuration.
  std::unique_ptr<raft::ConfState> installed;
  std::vector<AppliedEvent> events;
};

}  // namespace flotilla::multiraft

#endif  // FLOTILLA_COMMON_MULTIRAFT_APPLY_TASK_H_
