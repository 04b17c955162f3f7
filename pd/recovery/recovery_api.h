// The recovery of PD as one member serves it (proto/flotilla/pd_recovery.proto): the leader keeps
// the stores' copies up to date; a member without a leader remembers what stores report, and makes
// a plan of it.
//
// Thread-safe.
#ifndef FLOTILLA_PD_RECOVERY_RECOVERY_API_H_
#define FLOTILLA_PD_RECOVERY_RECOVERY_API_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "common/env/random.h"
#include "common/raftlog/log_engine.h"
#include "common/rpc/done.h"
#include "common/rpc/method_binder.h"
#include "pd/leader/leadership.h"
#include "pd/member/members.h"
#include "pd/recovery/metadata_copy.h"
#include "pd/recovery/recovery_plan.h"

namespace flotilla::pd {

class RecoveryApi {
 public:
  // What is pointed to must outlive the API.
  struct Parts {
    const env::Clock* clock = nullptr;
    const Members* members = nullptr;
    const Leadership* leadership = nullptr;
    MetaStore* store = nullptr;
    const raftlog::LogEngine* log = nullptr;
    // The member gets its first state by joining a cluster, and not by founding one.
    bool joins = false;
    // Makes the order durable, and restarts the member soon after.
    std::function<absl::Status(const pdrecovery::v1::Order&)> carry_out;
    // PD was recovered without this member, which must stop.
    std::function<void(int64_t recovered_at_ms)> on_superseded;
  };
  RecoveryApi(Parts parts, env::Random random)
      : parts_(std::move(parts)), copies_(parts_.clock), random_(random) {}

  void Bind(rpc::MethodBinder& binder);

  void RefreshCopy(const pdrecovery::v1::RefreshCopyRequest& request,
                   pdrecovery::v1::RefreshCopyResponse* response, rpc::Done done);
  void Plan(const pdrecovery::v1::PlanRequest& request, pdrecovery::v1::PlanResponse* response,
            rpc::Done done);
  void Apply(const pdrecovery::v1::ApplyRequest& request, pdrecovery::v1::ApplyResponse* response,
             rpc::Admitted call);

 private:
  struct Report {
    pdrecovery::v1::RefreshCopyRequest request;
    env::Instant at;
  };

  // Returns whether the store's pairs are wanted.
  bool Remember(pdrecovery::v1::RefreshCopyRequest report);
  absl::StatusOr<Recovery> MakePlan(const pdrecovery::v1::PlanRequest& request);

  const Parts parts_;
  CopySource copies_;
  Mutex mutex_;
  env::Random random_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, Report> reports_ ABSL_GUARDED_BY(mutex_);  // By store; without pairs.
  std::optional<pdrecovery::v1::Copy> copy_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_RECOVERY_RECOVERY_API_H_
