// Keeps another cluster up to date: it copies the keys as of one timestamp, and then applies each
// commit in order. Its position is in the target's PD, and a named feed keeps the later changes in
// the source. After a restart it applies some commits again, which leads to the same keys.
#ifndef FLOTILLA_CLIENT_BACKUP_MIRROR_H_
#define FLOTILLA_CLIENT_BACKUP_MIRROR_H_

#include <cstdint>

#include "client/backup/cluster_feed.h"

namespace flotilla::backup {

struct MirrorState {
  // Both clusters have accepted the mirror.
  bool has_begun = false;
  // The target has all changes up to this timestamp of the source. 0: it is still being copied.
  uint64_t position = 0;
  // The puts and deletions that this call has applied.
  uint64_t events = 0;
};

// It waits out outages of either cluster, and returns only with an error or when it is cancelled.
// It keeps `state` up to date. AlreadyExists: the target has keys of its own where the mirror would
// write.
StatusTask RunMirror(Cluster& source, Cluster& target, const Scope& scope, MirrorState& state);

// Removes the mirror's position from both clusters; the keys stay. NotFound: neither has one.
StatusTask ForgetMirror(Cluster& source, Cluster& target, const Scope& scope);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_MIRROR_H_
