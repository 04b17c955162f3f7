// The issuers of JWTs: the checks of their settings, and the stage with which PD's leader fetches
// their keys. The keys are replicated like those that an administrator sets, so no request waits
// for a provider, and they stay valid while it is down.
//
// Thread: the stage has its own, because it waits for providers. Outcomes is thread-safe.
#ifndef FLOTILLA_PD_API_ISSUERS_H_
#define FLOTILLA_PD_API_ISSUERS_H_

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/auth/directory.h"
#include "common/base/mutex.h"
#include "common/env/stage.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// Also leaves only the keys that can be used.
absl::Status PrepareIssuer(auth::v1::Issuer& issuer);
audit::v1::Entry DescribeIssuerChange(const auth::v1::Head& head, const pdpb::RequestHeader& caller,
                                      const auth::v1::Issuer& after);

// Returns the body of a page. It may block for a few seconds. `ca` is that of a KeySource.
using PageFetcher =
    std::function<absl::StatusOr<std::string>(const std::string& url, const std::string& ca)>;

class IssuerKeys final : public env::Stage {
 public:
  static constexpr env::Duration kInterval = std::chrono::minutes(1);
  static constexpr env::Duration kAfterFailure = std::chrono::seconds(10);
  // Any client can show a JWT with an unknown key, so this protects the providers.
  static constexpr env::Duration kMinInterval = std::chrono::seconds(2);

  // All must outlive it.
  IssuerKeys(const Leadership* leadership, MetaStore* store, const env::Clock* clock,
             auth::Directory* directory, PageFetcher fetch)
      : leadership_(leadership),
        store_(store),
        clock_(clock),
        directory_(directory),
        fetch_(std::move(fetch)) {}

  std::vector<auth::v1::GetStatusResponse::Fetch> Outcomes(const auth::v1::Head& head) const;
  // An administrator has set the issuer, so its keys are fetched at once.
  void Forget(const std::string& issuer);

  std::string_view name() const override { return "issuer-keys"; }
  bool RunOnce() override;
  std::optional<env::Instant> next_deadline() const override { return next_look_; }

 private:
  struct Attempt {
    // After a success, it has the fetched keys.
    auth::v1::Issuer issuer;
    absl::Status status;
    env::Instant ended;
    bool is_wanted = false;
  };

  // The issuer that has been due for the longest time, or null.
  const auth::v1::Issuer* ChooseDue(const auth::v1::Head& head);
  absl::StatusOr<std::string> FetchSet(const auth::v1::Issuer& issuer) const;

  const Leadership* const leadership_;
  MetaStore* const store_;
  const env::Clock* const clock_;
  auth::Directory* const directory_;
  const PageFetcher fetch_;
  env::Instant next_look_{};
  mutable Mutex mutex_;
  // The last one of each issuer.
  std::map<std::string, Attempt> attempts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_ISSUERS_H_
