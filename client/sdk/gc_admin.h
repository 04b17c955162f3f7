// Garbage collection of transactional data, as tools see it (proto/flotilla/gc.proto).
//
// Every call waits for its answer: never on a thread of the client's. Thread-safe. InvalidArgument
// names a value with its limit, Unknown why it cannot be done now.
#ifndef FLOTILLA_CLIENT_SDK_GC_ADMIN_H_
#define FLOTILLA_CLIENT_SDK_GC_ADMIN_H_

#include <string_view>

#include "absl/status/statusor.h"
#include "common/pdclient/pd_client.h"
#include "flotilla/gc.pb.h"

namespace flotilla::client {

class GcAdmin {
 public:
  // `pd` must outlive it.
  explicit GcAdmin(pdclient::PdClient* pd) : pd_(pd) {}

  absl::StatusOr<gc::v1::GetStatusResponse> Status();
  // Returns when the transaction safe point has moved.
  absl::StatusOr<gc::v1::RunResponse> Run(gc::v1::RunRequest request);
  // Resumes automatic GC after TiDB is gone.
  absl::StatusOr<gc::v1::ResumeResponse> Resume();
  // Adds the barrier or replaces that of its id.
  absl::StatusOr<pdpb::GCBarrierInfo> SetBarrier(const pdpb::GCBarrierInfo& barrier);
  // NotFound: there is none.
  absl::StatusOr<pdpb::GCBarrierInfo> DeleteBarrier(std::string_view id);

 private:
  pdclient::PdClient* const pd_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SDK_GC_ADMIN_H_
