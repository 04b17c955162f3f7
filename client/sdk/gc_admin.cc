#include "client/sdk/gc_admin.h"

#include <spdlog/fmt/fmt.h>

#include <string>
#include <utility>

#include "client/sdk/pd_call.h"
#include "common/base/status_macros.h"

namespace flotilla::client {

absl::StatusOr<gc::v1::GetStatusResponse> GcAdmin::Status() {
  return CallPd<gc::v1::GetStatusResponse>(pd_, "flotilla.gc.v1.GcAdmin/GetStatus",
                                           gc::v1::GetStatusRequest());
}

absl::StatusOr<gc::v1::RunResponse> GcAdmin::Run(gc::v1::RunRequest request) {
  return CallPd<gc::v1::RunResponse>(pd_, "flotilla.gc.v1.GcAdmin/Run", std::move(request));
}

absl::StatusOr<gc::v1::ResumeResponse> GcAdmin::Resume() {
  return CallPd<gc::v1::ResumeResponse>(pd_, "flotilla.gc.v1.GcAdmin/Resume",
                                        gc::v1::ResumeRequest());
}

absl::StatusOr<pdpb::GCBarrierInfo> GcAdmin::SetBarrier(const pdpb::GCBarrierInfo& barrier) {
  pdpb::SetGCBarrierRequest request;
  request.set_barrier_id(barrier.barrier_id());
  request.set_barrier_ts(barrier.barrier_ts());
  request.set_ttl_seconds(barrier.ttl_seconds());
  ASSIGN_OR_RETURN(const auto response, CallPd<pdpb::SetGCBarrierResponse>(
                                            pd_, "pdpb.PD/SetGCBarrier", std::move(request)));
  return response.new_barrier_info();
}

absl::StatusOr<pdpb::GCBarrierInfo> GcAdmin::DeleteBarrier(std::string_view id) {
  pdpb::DeleteGCBarrierRequest request;
  request.set_barrier_id(std::string(id));
  ASSIGN_OR_RETURN(const auto response, CallPd<pdpb::DeleteGCBarrierResponse>(
                                            pd_, "pdpb.PD/DeleteGCBarrier", std::move(request)));
  if (response.has_deleted_barrier_info()) return response.deleted_barrier_info();
  return absl::NotFoundError(
      fmt::format("there is no GC barrier \"{}\"; `flotilla gc barrier list` prints all", id));
}

}  // namespace flotilla::client
