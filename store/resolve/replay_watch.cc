#include "store/resolve/replay_watch.h"

#include "common/base/status_macros.h"
#include "store/region/region_storage.h"

namespace flotilla::store {

absl::Status ReplayWatch::Begin(const raftlog::LogEngine* log) {
  log_ = log;
  ASSIGN_OR_RETURN(const auto groups, log->LoadAll());
  MutexLock lock(mutex_);
  for (const auto& [region_id, group] : groups) {
    if (group.last.index != Index()) ends_.emplace_back(region_id, group.last);
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> ReplayWatch::IsDone(const engine::KvEngine& engine) {
  MutexLock lock(mutex_);
  for (; !ends_.empty(); ends_.pop_back()) {
    const auto& [region_id, end] = ends_.back();
    ASSIGN_OR_RETURN(const auto stored,
                     engine.Get(engine::ColumnFamily::kMeta, AppliedKey(region_id)));
    if (stored.has_value()) {
      ASSIGN_OR_RETURN(const raft::EntryId applied, DecodeApplied(*stored));
      // A later leader may have cut off entries that were never committed.
      if (applied.index < end.index && applied.term <= end.term) return false;
    } else {
      // Either the replica was removed with its log, or its parent has yet to split again.
      const absl::StatusOr<raftlog::GroupState> group = log_->Load(region_id);
      if (absl::IsNotFound(group.status())) continue;
      RETURN_IF_ERROR(group.status());
      if (group->last.index != Index()) return false;
    }
  }
  return true;
}

}  // namespace flotilla::store
