// Usage and quotas (proto/flotilla/usage.proto), and the metrics by keyspace and by user.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_USAGE_API_H_
#define FLOTILLA_PD_API_USAGE_API_H_

#include <vector>

#include "common/base/mutex.h"
#include "common/metrics/registry.h"
#include "pd/api/request_guard.h"
#include "pd/api/usage_book.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

class UsageApi {
 public:
  // All must outlive the API.
  UsageApi(const RequestGuard* guard, MetaStore* store, const env::Clock* clock,
           metrics::Registry* metrics);

  void GetUsage(const usage::v1::GetUsageRequest& request, usage::v1::GetUsageResponse* response,
                rpc::Admitted call);
  void SetQuota(const usage::v1::SetQuotaRequest& request, usage::v1::SetQuotaResponse* response,
                rpc::Done done);
  void Report(const usage::v1::ReportRequest& request, usage::v1::ReportResponse* response,
              rpc::Done done);

 private:
  // All keyspaces, and then what lies outside of them if there is any.
  std::vector<usage::v1::KeyspaceUsage> Describe() const;
  void Enter(const usage::v1::ReportRequest& request, usage::v1::ReportResponse* response);
  void AddMetrics(metrics::Samples& samples) const;

  const RequestGuard* const guard_;
  MetaStore* const store_;
  const env::Clock* const clock_;
  mutable Mutex mutex_;
  mutable UsageBook book_ ABSL_GUARDED_BY(mutex_);
  // The stored quotas, as of this MetaReader::LastChange.
  std::vector<usage::v1::Quota> quotas_ ABSL_GUARDED_BY(mutex_);
  uint64_t quotas_as_of_ ABSL_GUARDED_BY(mutex_) = UINT64_MAX;
  uint64_t quotas_hash_ ABSL_GUARDED_BY(mutex_) = 0;
  UsageTotals by_keyspace_ ABSL_GUARDED_BY(mutex_);
  UsageTotals by_user_ ABSL_GUARDED_BY(mutex_);
  const metrics::Source metrics_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_USAGE_API_H_
