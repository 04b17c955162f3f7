// A caller's change of a GC barrier: whether it may make it, and what the audit log says of it.
//
// A user's barriers have names of their own, and hold back only the keyspaces that it may read, for
// a limited time. Two names do more than hold back, and are for administrators.
#ifndef FLOTILLA_PD_API_BARRIER_CHANGE_H_
#define FLOTILLA_PD_API_BARRIER_CHANGE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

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
                const pdpb::RequestHeader* header, const std::string& name, int64_t now_ms);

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
  // `id_` is the name with that of the caller.
  const bool is_own_name_;
  const int64_t now_ms_;
  // Nothing: there is none, or it has expired.
  std::optional<meta::v1::GcBarrier> before_;
};

// Whether the cluster has users and keyspaces, so that barriers can hold back single keyspaces.
bool MayHoldKeyspaces(const MetaReader& reader);
// The keyspaces that the caller's barriers hold back; none: all keys. `caller` may be null.
std::vector<uint32_t> KeyspacesHeldBy(const MetaReader& reader, const auth::Caller* caller);

// The name by which the caller, which may be null, knows a barrier. Empty if it is hidden: a name
// tells what its owner runs, so a user sees only its own.
std::string BarrierNameFor(const MetaReader& reader, const auth::Caller* caller,
                           const meta::v1::GcBarrier& barrier, int64_t now_ms);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_BARRIER_CHANGE_H_
