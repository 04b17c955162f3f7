// One run of a schedule, which PD's leader starts (pd/leader/backup_scheduler.h).
#ifndef FLOTILLA_CLIENT_BACKUP_SCHEDULE_H_
#define FLOTILLA_CLIENT_BACKUP_SCHEDULE_H_

#include <string>
#include <vector>

#include "client/backup/create.h"
#include "flotilla/backup_jobs.pb.h"

namespace flotilla::backup {

// Leaves the schedule's token in the location, without which no run writes there. It blocks.
absl::Status MarkLocation(const Archive& archive, const v1::Schedule& schedule);

// Resumes the schedule's interrupted backup or makes a new one, and then deletes what has expired.
TaskOr<Manifest> RunSchedule(Cluster& cluster, const Archive& archive, const v1::Schedule& schedule,
                             Progress& progress);

// `own` are the schedule's complete backups. Empty: the next one is a full one. Pure.
std::string ParentFor(const std::vector<Listed>& own, const v1::Schedule& schedule,
                      const std::string& key_id, int64_t now_ms);

// The schedule's backups that are neither among its newest `keep` complete ones, nor the last of
// one of the newest `keep` intervals, nor needed for the span `keep_for_ms` or by a remaining
// backup. They are in an order in which they can be deleted. Pure.
std::vector<std::string> ExpiredBackups(const std::vector<Listed>& backups,
                                        const v1::Schedule& schedule, uint64_t cluster_id,
                                        int64_t now_ms);

Scope ScopeOf(const v1::Schedule& schedule);
// FailedPrecondition: this is not the location that the schedule was set with. It blocks.
absl::Status CheckMark(const Archive& archive, const v1::Schedule& schedule);

}  // namespace flotilla::backup

#endif  // FLOTILLA_CLIENT_BACKUP_SCHEDULE_H_
