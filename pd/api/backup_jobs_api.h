// The service BackupJobs (proto/flotilla/backup_jobs.proto), and its metrics.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_BACKUP_JOBS_API_H_
#define FLOTILLA_PD_API_BACKUP_JOBS_API_H_

#include "common/env/clock.h"
#include "common/metrics/registry.h"
#include "common/rpc/done.h"
#include "flotilla/backup_jobs.pb.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

class BackupJobsApi {
 public:
  // All must outlive the API.
  BackupJobsApi(const RequestGuard* guard, MetaStore* store, const env::Clock* clock,
                metrics::Registry* metrics);

  void GetJobs(const backup::v1::GetJobsRequest& request, backup::v1::GetJobsResponse* response,
               rpc::Done done);
  void ChangeJobs(const backup::v1::ChangeJobsRequest& request,
                  backup::v1::ChangeJobsResponse* response, rpc::Done done);
  void RecordBackup(const backup::v1::ChangeJobsRequest& request,
                    backup::v1::ChangeJobsResponse* response, rpc::Done done);

 private:
  void AddSamples(metrics::Samples& samples) const;

  const RequestGuard* const guard_;
  MetaStore* const store_;
  const env::Clock* const clock_;
  const metrics::Source figures_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_BACKUP_JOBS_API_H_
