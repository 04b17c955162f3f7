// Keys at which regions must be split: permanently at the borders of keyspaces and arcs, and once
// where a client requests it and waits.
//
// Thread-safe. Its lock is taken before the cluster's.
#ifndef FLOTILLA_PD_SCHEDULE_SPLIT_QUEUE_H_
#define FLOTILLA_PD_SCHEDULE_SPLIT_QUEUE_H_

#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "pd/cluster/cluster.h"
#include "pd/schedule/schedule_view.h"

namespace flotilla::pd {

// Keys that split requests may wait for at a time.
inline constexpr size_t kMaxWaitingSplitKeys = 100'000;

struct SplitOutcome {
  // Keys at which a region begins now, and these regions.
  size_t finished_keys = 0;
  std::vector<RegionId> regions;
};
using SplitCallback = absl::AnyInvocable<void(absl::StatusOr<SplitOutcome>) &&>;

class SplitQueue {
 public:
  // Regions shall be cut at these keys, as long as this leadership lasts.
  void AddBorders(const std::vector<std::string>& keys);
  // Regions may be merged over these keys again.
  void RemoveBorders(const std::vector<std::string>& keys);
  // Returns whether any were removed since the last call.
  bool TakeRemovals();

  // Requests splits at these keys; `done` is called when all are made, or at the deadline with the
  // progress. ResourceExhausted: too many keys wait already. Unavailable: the leadership ended.
  void SplitAt(std::vector<std::string> keys, env::Instant deadline, SplitCallback done);
  // Returns the regions that span a border or a requested key, so that they need not wait for the
  // patrol. Looks at the next `limit` keys at which no region is known to begin.
  std::vector<RegionPtr> RegionsToCut(const Cluster& cluster, size_t limit);
  // Answers the requests that are done or overdue.
  void Answer(const Cluster& cluster, env::Instant now);
  // Waiting requests fail with `reason`, and so do later ones.
  void Close(const absl::Status& reason);

  // Runs `look` with the borders, and the keys that are waited for, under the lock.
  void WithKeys(
      absl::FunctionRef<void(const SplitBoundaries& borders, const SplitBoundaries& asked_for)>
          look) const;

 private:
  struct Wait {
    std::vector<std::string> keys;
    env::Instant deadline;
    SplitCallback done;
  };

  void CollectKeys() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  SplitBoundaries borders_ ABSL_GUARDED_BY(mutex_);
  bool has_removals_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<Wait> waits_ ABSL_GUARDED_BY(mutex_);
  // The keys of all waiting requests.
  SplitBoundaries asked_for_ ABSL_GUARDED_BY(mutex_);
  size_t waiting_keys_ ABSL_GUARDED_BY(mutex_) = 0;
  // Borders and requested keys, until a region begins there or they are no longer wanted.
  SplitBoundaries uncut_ ABSL_GUARDED_BY(mutex_);
  std::string next_uncut_ ABSL_GUARDED_BY(mutex_);
  absl::Status closed_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SCHEDULE_SPLIT_QUEUE_H_
