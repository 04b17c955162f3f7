// The rules of scheduled backups (proto/flotilla/backup_jobs.proto). Pure functions.
#ifndef FLOTILLA_PD_META_BACKUP_JOBS_H_
#define FLOTILLA_PD_META_BACKUP_JOBS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "flotilla/backup_jobs.pb.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

inline constexpr int kMaxSchedules = 16;
inline constexpr int kMaxMirrors = 16;
inline constexpr int64_t kLogRetryMs = 20'000;

// InvalidArgument names the field and its limit.
absl::Status CheckJobsChange(const backup::v1::JobsChange& change);

// Is the time too far ahead to be explained by the skew between two clocks?
inline bool IsInFuture(int64_t time_ms, int64_t now_ms) { return time_ms > now_ms + 60'000; }

// A new schedule is due at once, and a failed run is repeated after at most five minutes. Times
// that were missed are made up for with one run, and so is a clock that was set back.
int64_t DueMs(const backup::v1::ScheduleState& state, int64_t now_ms);
bool IsLate(const backup::v1::ScheduleState& state, int64_t now_ms);

// All but the header.
void DescribeJobs(const MetaReader& reader, int64_t now_ms, backup::v1::GetJobsResponse& response);

// It fails once the mirror of that process was promoted, ended or taken over.
absl::Status CheckMirrorWriter(const backup::v1::Jobs& jobs, uint64_t writer);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_BACKUP_JOBS_H_
