// What a restore does about rights, so that it lets in no client that the backup's cluster had shut
// out. It decides that before it changes anything, and applies it before it writes the first key.
#ifndef FLOTILLA_CLIENT_BACKUP_RESTORE_RIGHTS_H_
#define FLOTILLA_CLIENT_BACKUP_RESTORE_RIGHTS_H_

#include <cstdint>
#include <optional>

#include "client/backup/restore.h"

namespace flotilla::backup {

struct RightsOptions {
  // False: only settings are restored.
  bool has_keys = true;
  // Also the users and their grants are wanted, and not only what keeps clients out.
  bool applies_all = false;
  // With `applies_all`: exactly those of the backup, also if they were taken away later.
  bool readmits = false;
};

// What is known of the rights in a backup's cluster.
struct SavedRights {
  static SavedRights Of(const v1::Settings& settings, bool is_whole);

  // Takes away what a later record lacks, and gives nothing.
  void Tighten(const SavedRights& later);

  // Unset: the cluster had no TLS, or nothing was recorded.
  std::optional<auth::v1::State> state;
  // False: `state` has only what keeps clients out.
  bool is_whole = false;
  // The cluster had rights that `state` lacks.
  bool is_withheld = false;
};

// Those of `manifest`, tightened by the later backups and the logs of its cluster that can be read.
// It blocks.
absl::StatusOr<SavedRights> ReadSavedRights(const Archive& archive, const Manifest& manifest);

// Returns the rights to add to `present`, which is unset without TLS. FailedPrecondition: the
// restore would admit more clients than it may. `now` is in seconds since the Unix epoch. Pure.
absl::StatusOr<auth::v1::State> ChooseRights(const SavedRights& saved,
                                             const std::optional<auth::v1::State>& present,
                                             bool is_same_cluster, const RightsOptions& options,
                                             int64_t now);

// Both of the above, for ApplyRights. It changes nothing.
TaskOr<auth::v1::State> PlanRights(Cluster& cluster, const Archive& archive,
                                   const Manifest& manifest, const RightsOptions& options);

// FailedPrecondition: the keys of a disabled keyspace would go into an enabled one of another
// cluster.
StatusTask CheckStaysDisabled(Cluster& cluster, const Manifest& manifest,
                              const RestoreOptions& options);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_RESTORE_RIGHTS_H_
