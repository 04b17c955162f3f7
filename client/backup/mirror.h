// Keeps another cluster up to date as a standby: its keys show only states that the source had, and
// refuse other writers until the standby is promoted. The mirror's positions are in the target's
// PD, and a named feed keeps the later changes in the source.
#ifndef FLOTILLA_CLIENT_BACKUP_MIRROR_H_
#define FLOTILLA_CLIENT_BACKUP_MIRROR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/backup/cluster.h"

namespace flotilla::backup {

struct MirrorOptions {
  Scope scope;
  // The target's keys are deleted where the mirror begins, or has lost changes before this call.
  bool replaces = false;
  // Several commits of the source become one of the target, up to this size.
  size_t batch_bytes = 2 << 20;
  // The target remembers them, so that a promotion can reach the source.
  std::vector<std::string> source_addresses;
};

struct MirrorState {
  // Both clusters have accepted the mirror.
  bool has_begun = false;
  // The target has all changes up to this timestamp of the source, except those of the key sets in
  // trouble. 0: it is still being copied.
  uint64_t position = 0;
  // Why these are not mirrored, in sentences.
  std::vector<std::string> troubles;
  // As in v1::Mirror.
  std::vector<std::string> left_out;
  // The puts and deletions that this call has applied.
  uint64_t events = 0;
};

// It waits out outages of either cluster, and returns only with an error or when it is cancelled.
// It keeps `state` up to date. AlreadyExists: the target has keys of its own where a new mirror
// would write.
StatusTask RunMirror(Cluster& source, Cluster& target, const MirrorOptions& options,
                     MirrorState& state);

// The name by which the target knows a mirror.
std::string NameOfMirror(uint64_t source_id, const Scope& scope);
// The names of the target's mirrors that fit. An unset `keyspace` fits all. NotFound: there is
// none. FailedPrecondition: they are of several sources.
TaskOr<std::vector<std::string>> FindMirrors(Cluster& target, std::optional<uint64_t> source_id,
                                             const std::optional<std::string>& keyspace);

// Shuts the mirror out and lets all clients write, without the source. It returns the mirror as it
// was saved last. FailedPrecondition: some keys were not completely copied; only these stay fenced.
// AlreadyExists: an earlier call has done it all. CloseSource (promotion.h) should follow.
TaskOr<v1::Mirror> Promote(Cluster& target, const std::string& name);
// The same for all keys, and then the target forgets the mirror. NotFound: it has none.
StatusTask ForgetInTarget(Cluster& target, const std::string& name);
// Lets garbage collection pass the mirror's position. NotFound: the source has none.
StatusTask ForgetInSource(Cluster& source, uint64_t target_id, const Scope& scope);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_MIRROR_H_
