// The fences of one restore, which are its only state (proto/flotilla/backup.proto has the phases).
//
// It is used by one coroutine.
#ifndef FLOTILLA_CLIENT_BACKUP_RESTORE_FENCES_H_
#define FLOTILLA_CLIENT_BACKUP_RESTORE_FENCES_H_

#include <optional>
#include <utility>
#include <vector>

#include "client/backup/cluster.h"
#include "client/backup/restore_target.h"

namespace flotilla::backup {

class RestoreFences {
 public:
  using Phase = v1::Fence::Phase;

  // `cluster` and `targets` must outlive it. `fence` names the restore.
  RestoreFences(Cluster* cluster, std::vector<Target>* targets, v1::Fence fence)
      : cluster_(*cluster), targets_(*targets), fence_(std::move(fence)) {}

  // Finds the phases of all targets. FailedPrecondition: a region has the fence of something else.
  StatusTask Read();
  bool Has(Phase phase) const;
  bool HasOnly(Phase phase) const;
  bool HasCleared() const;
  bool IsComplete() const;
  // One process has cleared all regions, and may have written some parts.
  bool IsWriting() const { return HasOnly(v1::Fence::WRITING) && !has_two_times_; }
  // From WRITING on, it has the timestamps of the rows.
  const v1::Fence& fence() const { return fence_; }

  // Sets the phase in the regions that had one of the phases `from` last. It is done with each of
  // these before it begins with the next.
  template <typename... Phases>
  StatusTask Set(Phase phase, Phases... from) {
    return SetFrom(phase, {from...});
  }
  // Lets clients in again once all rows are written.
  StatusTask Finish();
  // Lets them in at any other time. If it HasCleared, the ranges are emptied first.
  StatusTask Cancel();

 private:
  StatusTask SetFrom(Phase phase, std::vector<Phase> from);
  StatusTask Change(Target& target, std::vector<KeyRange> ranges,
                    const std::optional<v1::Fence>& wanted, Phase seen);
  absl::Status Note(Target& target, const KeyRange& region, const v1::Fence& fence);

  Cluster& cluster_;
  std::vector<Target>& targets_;
  // Its phase is not used.
  v1::Fence fence_;
  // Two processes have begun to write with timestamps of their own.
  bool has_two_times_ = false;
};

// A restore or a standby that has fences.
struct Fenced {
  v1::Fence fence;
  // The ranges of its regions, in order, for Cluster::OpenRegions.
  std::vector<KeyRange> regions;
};
TaskOr<std::vector<Fenced>> ListFenced(Cluster& cluster);
// Returns when PD knows that the fences are lifted, or after a few seconds.
StatusTask AwaitLifted(Cluster& cluster, const v1::Fence& fence);

enum class Outcome { kAsBefore, kEmpty, kRestored };
// Ends a restore without its backup, and returns what its ranges hold now.
TaskOr<Outcome> EndRestore(Cluster& cluster, const Fenced& restore);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_RESTORE_FENCES_H_
