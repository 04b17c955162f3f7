// The stage that sends PD the usage of the keyspaces and the entries for the audit log, and brings
// back the quotas. While PD does not answer, the last ones stay in force.
//
// Thread: its own.
#ifndef FLOTILLA_STORE_HEARTBEAT_USAGE_REPORT_H_
#define FLOTILLA_STORE_HEARTBEAT_USAGE_REPORT_H_

#include <chrono>
#include <vector>

#include "common/auth/directory.h"
#include "common/pdclient/pd_client.h"
#include "store/heartbeat/pd_poller.h"
#include "store/tenant/keyspace_sizes.h"
#include "store/tenant/tenants.h"

namespace flotilla::store {

class UsageReport final : public PdPoller {
 public:
  static constexpr env::Duration kInterval = std::chrono::seconds(1);

  // All must outlive the stage.
  struct Parts {
    StoreId store_id;
    Tenants* tenants = nullptr;
    pdclient::PdClient* pd = nullptr;
    // These two may be null.
    const auth::Directory* users = nullptr;
    env::ThreadCpuClock process_cpu = nullptr;
  };
  UsageReport(const Parts& parts, KeyspaceSizes sizes);

  // Before the stage runs and the store serves, so that no write passes a quota or the audit. It
  // calls `done` on the PD client's thread.
  void FetchQuotas(pdclient::PdClient& pd, pdclient::StatusCallback done);

 private:
  void Poll() override;
  void OnReported(int sent_entries, const absl::StatusOr<usage::v1::ReportResponse>& answer);
  void Follow(const usage::v1::ReportResponse& answer);

  const Parts parts_;
  KeyspaceSizes sizes_;
  // The last answer that had allowances, with the figures of the later ones.
  usage::v1::ReportResponse known_;
  // The last limits, with at least an equal part of each rate: leaders move also without PD.
  std::vector<TenantLimits> without_pd_;
  env::Instant sent_at_;
  env::Duration cpu_{};
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_USAGE_REPORT_H_
