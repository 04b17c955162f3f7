// The mirror of one key set. It fences the target's keys, copies the source's as of one timestamp,
// and then takes the target from one state of the source to a later one, in a transaction each.
//
// It is a coroutine of its own, so that the trouble of one set holds no other up.
#ifndef FLOTILLA_CLIENT_BACKUP_SET_MIRROR_H_
#define FLOTILLA_CLIENT_BACKUP_SET_MIRROR_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "client/backup/change_writer.h"
#include "client/backup/cluster_feed.h"
#include "client/backup/mirror.h"

namespace flotilla::backup {

// It may pass by itself, and the client has already paused between its own attempts.
bool IsOutage(const absl::Status& status);
// AlreadyExists: the target has keys of that set.
StatusTask CheckUnused(Cluster& target, const v1::KeySet& set);

class SetMirror {
 public:
  // They must outlive it.
  struct Parts {
    Cluster* source;
    Cluster* target;
    v1::Fence fence;
    const MirrorOptions* options;
    // Stores the copy() of all sets in the target's PD, and calls OnSaved.
    std::function<StatusTask()> save;
    uint64_t* events;
  };
  SetMirror(const Parts* parts, v1::KeySet set, std::optional<v1::Mirror::Copy> saved);

  // It goes on after any failure, until it is stopped.
  client::internal::Detached Run();
  void Stop() { stop_ = absl::CancelledError("stopped"); }
  bool is_running() const { return is_running_; }

  // None: the target's keys are not the mirror's.
  const std::optional<v1::Mirror::Copy>& copy() const { return copy_; }
  bool is_copying() const { return !copy_.has_value() || copy_->position() == 0; }
  void OnSaved(const v1::Mirror::Copy& copy) {
    saved_reach_ = std::max(saved_reach_, copy.reach());
  }
  // The source must keep the changes after it.
  uint64_t needed() const;
  // Clients of the target see all changes up to it. 0: it is being copied.
  uint64_t shown() const { return shown_; }
  // Why it makes no progress, unless that is an outage.
  const absl::Status& trouble() const { return trouble_; }
  const v1::KeySet& set() const { return set_; }

 private:
  using Write = std::function<StatusTask()>;

  StatusTask Follow();
  // Returns the timestamp after which the feed begins.
  TaskOr<uint64_t> Claim(ChangeWriter& writer);
  StatusTask SetFences(v1::Fence::Phase phase);
  StatusTask Apply(feed::Batch& batch, ChangeWriter& writer);
  StatusTask Flush(ChangeWriter& writer);
  // Repeats `write` during outages.
  StatusTask Persist(const Write& write);
  absl::Status status() const { return stop_.ok() ? runtime_.status() : stop_; }

  const Parts& parts_;
  Runtime& runtime_;
  const v1::KeySet set_;
  std::optional<v1::Mirror::Copy> copy_;
  // These two are the target's.
  std::optional<ClusterKeys> keys_;
  std::vector<KeyRange> ranges_;
  // The fences admit only the present attempt, which has this timestamp of the target.
  uint64_t writer_ = 0;
  // The timestamp of the contents that are being copied.
  uint64_t copied_at_ = UINT64_MAX;
  uint64_t shown_ = 0;
  // The timestamp of the last event.
  uint64_t last_ = 0;
  // No transaction may end before this timestamp, because the source had no such state, or the
  // target may have a later one.
  uint64_t hold_ = 0;
  uint64_t saved_reach_ = 0;
  absl::Status trouble_;
  absl::Status stop_;
  bool is_running_ = false;
  // This process has moved the position.
  bool has_advanced_ = false;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_SET_MIRROR_H_
