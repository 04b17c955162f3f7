// Whether the engine again has all that the store had applied before its last start. The commit
// index is not durable, so any entry that was in a log at the start may have been applied.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_RESOLVE_REPLAY_WATCH_H_
#define FLOTILLA_STORE_RESOLVE_REPLAY_WATCH_H_

#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/engine/kv_engine.h"
#include "common/raftlog/log_engine.h"

namespace flotilla::store {

class ReplayWatch {
 public:
  // REQUIRES: no group has started. `log` must outlive it.
  absl::Status Begin(const raftlog::LogEngine* log);
  // All calls together pass over the regions once.
  absl::StatusOr<bool> IsDone(const engine::KvEngine& engine);

 private:
  const raftlog::LogEngine* log_ = nullptr;
  Mutex mutex_;
  // The last entries of the logs that are not known to be replayed.
  std::vector<std::pair<RegionId, raft::EntryId>> ends_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_RESOLVE_REPLAY_WATCH_H_
