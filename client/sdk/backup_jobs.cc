#include "client/sdk/backup_jobs.h"

#include <utility>

#include "client/sdk/pd_call.h"

namespace flotilla::client {

absl::StatusOr<backup::v1::GetJobsResponse> GetBackupJobs(pdclient::PdClient& pd) {
  return CallPd<backup::v1::GetJobsResponse>(&pd, "flotilla.backup.v1.BackupJobs/GetJobs",
                                             backup::v1::GetJobsRequest());
}

absl::Status ChangeBackupJobs(pdclient::PdClient& pd, backup::v1::JobsChange change) {
  backup::v1::ChangeJobsRequest request;
  *request.mutable_change() = std::move(change);
  return CallPd<backup::v1::ChangeJobsResponse>(&pd, "flotilla.backup.v1.BackupJobs/ChangeJobs",
                                                std::move(request))
      .status();
}

}  // namespace flotilla::client
