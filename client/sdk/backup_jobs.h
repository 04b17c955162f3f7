// What PD knows of backups, as tools see it (proto/flotilla/backup_jobs.proto).
//
// Every call waits for its answer: never on a thread of the client's. Thread-safe.
#ifndef FLOTILLA_CLIENT_SDK_BACKUP_JOBS_H_
#define FLOTILLA_CLIENT_SDK_BACKUP_JOBS_H_

#include "absl/status/statusor.h"
#include "common/pdclient/pd_client.h"
#include "flotilla/backup_jobs.pb.h"

namespace flotilla::client {

absl::StatusOr<backup::v1::GetJobsResponse> GetBackupJobs(pdclient::PdClient& pd);
absl::Status ChangeBackupJobs(pdclient::PdClient& pd, backup::v1::JobsChange change);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_BACKUP_JOBS_H_
