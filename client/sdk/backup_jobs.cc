#include "client/sdk/backup_jobs.h"

#include <string>
#include <utility>

#include "common/pdclient/waiter.h"

namespace flotilla::client {
namespace {

template <typename Response, typename Request>
absl::StatusOr<Response> CallJobs(pdclient::PdClient& pd, const char* method, Request request) {
  pdclient::Waiter<Response> waiter;
  pd.CallMethod<Request, Response>(method, std::move(request), waiter.callback());
  absl::StatusOr<Response> response = waiter.Wait();
  if (!absl::IsUnimplemented(response.status())) return response;
  return absl::UnimplementedError("this PD is older than release 0.3.0, and knows of no backups");
}

}  // namespace

absl::StatusOr<backup::v1::GetJobsResponse> GetBackupJobs(pdclient::PdClient& pd) {
  return CallJobs<backup::v1::GetJobsResponse>(pd, "flotilla.backup.v1.BackupJobs/GetJobs",
                                               backup::v1::GetJobsRequest());
}

absl::Status ChangeBackupJobs(pdclient::PdClient& pd, backup::v1::JobsChange change) {
  backup::v1::ChangeJobsRequest request;
  *request.mutable_change() = std::move(change);
  return CallJobs<backup::v1::ChangeJobsResponse>(pd, "flotilla.backup.v1.BackupJobs/ChangeJobs",
                                                  std::move(request))
      .status();
}

}  // namespace flotilla::client
