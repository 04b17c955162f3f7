// The copy of PD's metadata that stores keep, for the time when PD has lost its disks.
//
// It leaves out what stores report again by themselves (regions, positions of their logs), so that
// it is small and seldom changes. What changes all the time, the ids and timestamps that were given
// out, stands beside the pairs as limits.
#ifndef FLOTILLA_PD_RECOVERY_METADATA_COPY_H_
#define FLOTILLA_PD_RECOVERY_METADATA_COPY_H_

#include <memory>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "flotilla/pd_recovery.pb.h"
#include "pd/leader/leader_state.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

// Kinds of metadata that do not fit are left out, the largest first.
inline constexpr size_t kMaxCopyBytes = 8 << 20;

// Does the key hold what stores report by themselves or a recovery rebuilds, so that a copy
// leaves it out?
bool IsReported(std::string_view key);
// The kind that a key of the metadata belongs to, such as "keyspace".
std::string KindOf(std::string_view key);
// Is `a` later in PD's history?
bool IsLater(const pdrecovery::v1::Position& a, const pdrecovery::v1::Position& b);
// XXH3 of the pairs; never 0.
uint64_t ChecksumOf(const pdrecovery::v1::Copy& copy);
// Each as high as the higher one of the two.
void Raise(pdrecovery::v1::Limits& limits, const pdrecovery::v1::Limits& others);
pdrecovery::v1::Limits LimitsOf(const meta::v1::ClusterMeta& cluster);

absl::StatusOr<pdrecovery::v1::Copy> MakeCopy(const MetaReader& reader,
                                              size_t max_bytes = kMaxCopyBytes);

// Looks for changes at most once in kInterval, however many stores ask, and reads the metadata only
// if there are any. Thread-safe.
class CopySource {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(5);

  explicit CopySource(const env::Clock* clock) : clock_(clock) {}

  // What a store that has the copy of `checksum` needs. `state` leads.
  absl::StatusOr<pdrecovery::v1::Copy> ChangesSince(uint64_t checksum, const MetaReader& reader,
                                                    LeaderState& state);

 private:
  absl::Status Refresh(const MetaReader& reader, Term term) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const env::Clock* const clock_;
  Mutex mutex_;
  std::shared_ptr<const pdrecovery::v1::Copy> copy_ ABSL_GUARDED_BY(mutex_);
  // The copy's pairs are the state as of `position_`, which advances while nothing changes.
  pdrecovery::v1::Position position_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_change_ ABSL_GUARDED_BY(mutex_) = 0;
  env::Instant refreshed_at_ ABSL_GUARDED_BY(mutex_);
  Term term_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_RECOVERY_METADATA_COPY_H_
