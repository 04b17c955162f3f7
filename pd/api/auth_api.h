// Users, groups and grants (proto/flotilla/auth.proto). On every member, it also keeps the
// directory of the member's own servers up to date with the replicated state.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_AUTH_API_H_
#define FLOTILLA_PD_API_AUTH_API_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "common/auth/directory.h"
#include "common/base/mutex.h"
#include "common/env/stage.h"
#include "common/rpc/method_binder.h"
#include "pd/api/issuers.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

class AuthApi final : public env::Stage {
 public:
  static constexpr env::Duration kInterval = std::chrono::milliseconds(200);

  // All must outlive the API. `directory` and `roles` are null without TLS, and then there are no
  // users.
  struct Parts {
    const RequestGuard* guard = nullptr;
    MetaStore* store = nullptr;
    const env::Clock* clock = nullptr;
    auth::Directory* directory = nullptr;
    const tls::AccessPolicy* roles = nullptr;
    metrics::Registry* metrics = nullptr;
    // Null: no keys are fetched.
    PageFetcher fetch = nullptr;
  };
  explicit AuthApi(const Parts& parts);

  void Get(const auth::v1::GetRequest& request, auth::v1::GetResponse* response,
           rpc::Admitted call);
  void Change(const auth::v1::ChangeRequest& request, auth::v1::ChangeResponse* response,
              rpc::Admitted call);
  void GetSpread(const auth::v1::GetSpreadRequest& request, auth::v1::GetSpreadResponse* response,
                 rpc::Done done);
  void Follow(const auth::v1::FollowRequest& request, auth::v1::FollowResponse* response,
              rpc::Done done);

  void CheckCall(const auth::v1::CheckCallRequest& request, auth::v1::CheckCallResponse* response,
                 rpc::Admitted call);
  void GetStatus(const auth::v1::GetStatusRequest& request, auth::v1::GetStatusResponse* response,
                 rpc::Done done);

  // CheckCall answers for the methods of this server.
  void SetServer(const rpc::MethodBinder* server) { server_ = server; }
  // Without TLS there are none.
  void AddStages(env::Scheduler& stages);
  IssuerKeys& issuer_keys() { return issuer_keys_; }
  std::string_view name() const override { return "rights"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_refresh_; }

 private:
  void Refresh();
  void ForgetSilentWebServers() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Describe(auth::v1::GetStatusResponse& status) const;
  void AddMetrics(metrics::Samples& samples) const;
  // Checks the change and the caller's right to make it, and fills in what PD decides.
  absl::Status Prepare(const auth::Caller* caller, auth::v1::RightsChange& change) const;
  absl::Status PrepareGrant(const auth::Caller* caller, auth::v1::RightsChange& change) const;

  const Parts parts_;
  const rpc::MethodBinder* server_ = nullptr;
  IssuerKeys issuer_keys_;
  env::Instant next_refresh_{};
  // Held while the directory is loaded, so that an older state cannot overwrite a newer one.
  Mutex refresh_mutex_;
  mutable Mutex mutex_;
  // These two are as the stores have reported them to this member.
  std::map<uint64_t, uint64_t> store_versions_ ABSL_GUARDED_BY(mutex_);
  auth::v1::KeyFormat key_format_ ABSL_GUARDED_BY(mutex_) = auth::v1::FORMAT_UNKNOWN;
  // When each version was last reported by a web server, by its address.
  std::map<std::string, std::pair<uint64_t, env::Instant>> web_versions_ ABSL_GUARDED_BY(mutex_);
  const metrics::Source metrics_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_AUTH_API_H_
