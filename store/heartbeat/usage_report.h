// The stage that sends PD the usage of the keyspaces and the entries for the audit log, and brings
// back the quotas. While PD does not answer, the last ones stay in force.
//
// Thread: its own.
#ifndef FLOTILLA_STORE_HEARTBEAT_USAGE_REPORT_H_
#define FLOTILLA_STORE_HEARTBEAT_USAGE_REPORT_H_

#include <chrono>
#include <memory>
#include <optional>
#include <string_view>

#include "common/auth/directory.h"
#include "common/env/stage.h"
#include "common/pdclient/pd_client.h"
#include "store/tenant/keyspace_sizes.h"
#include "store/tenant/tenants.h"

namespace flotilla::store {

class UsageReport final : public env::Stage {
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

  std::string_view name() const override { return "usage"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_look_; }

 private:
  // Where the PD client leaves an answer, which may come after the end of this stage.
  struct Mailbox {
    Mutex mutex;
    std::optional<absl::StatusOr<usage::v1::ReportResponse>> answer ABSL_GUARDED_BY(mutex);
  };

  void Send(env::Instant now);
  void Follow(const usage::v1::ReportResponse& answer);

  const Parts parts_;
  KeyspaceSizes sizes_;
  env::Instant sent_at_;
  env::Instant next_report_;
  env::Instant next_look_;
  env::Duration cpu_{};
  // Nothing: no report is under way.
  std::optional<int> sent_entries_;
  const std::shared_ptr<Mailbox> mailbox_ = std::make_shared<Mailbox>();
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_HEARTBEAT_USAGE_REPORT_H_
