// A caller's change of a GC barrier: whether it may make it, and what the audit log says of it.
//
// A barrier holds back the garbage collection of all keyspaces. So a user may change only its own,
// and only for a limited time. Two names do more than hold back, and are for administrators.
#ifndef FLOTILLA_PD_API_BARRIER_CHANGE_H_
#define FLOTILLA_PD_API_BARRIER_CHANGE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "common/auth/caller.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// As this service, UpdateServiceGCSafePoint advances the transaction safe point.
inline constexpr char kGcWorker[] = "gc_worker";

class BarrierChange {
 public:
  // All must outlive it. `caller` may be null; `header` is the request's.
  BarrierChange(const MetaStore* store, const auth::Caller* caller,
                const pdpb::RequestHeader* header, std::string id, int64_t now_ms);

  // These fill in `command`, or return PermissionDenied.
  absl::Status Set(uint64_t timestamp, int64_t ttl_seconds, meta::v1::Command& command) const;
  absl::Status Delete(meta::v1::Command& command) const;
  absl::Status AdvanceSafePoint(uint64_t target, meta::v1::Command& command) const;

 private:
  bool is_user() const { return caller_ != nullptr && caller_->rights.has_value(); }
  absl::Status CheckIsAdmin(const char* what) const;
  absl::Status CheckMayChange() const;
  absl::Status CheckLife(const meta::v1::GcBarrier& barrier) const;
  // Whether the last caller that set the barrier had another name.
  bool IsOfAnother() const;
  void Audit(const char* action, const meta::v1::GcBarrier* after,
             meta::v1::Command& command) const;

  const MetaStore* const store_;
  const auth::Caller* const caller_;
  const pdpb::RequestHeader* const header_;
  const std::string id_;
  const int64_t now_ms_;
  // Nothing: there is none, or it has expired.
  std::optional<meta::v1::GcBarrier> before_;
};

// The name of a barrier tells what its owner runs, so a user sees only its own. `caller` may be
// null.
bool MaySee(const auth::Caller* caller, const meta::v1::GcBarrier& barrier);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_BARRIER_CHANGE_H_
