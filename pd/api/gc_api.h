// Garbage collection's safe points and barriers, in the protocol's present and older forms, and
// its admin API. The rules are in pd/gc; all keyspaces share one pair of points.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_GC_API_H_
#define FLOTILLA_PD_API_GC_API_H_

#include <string>

#include "common/env/clock.h"
#include "flotilla/gc.pb.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// CheckNotAhead of PD's clock and of the timestamps that it has handed out.
absl::Status CheckSafePoint(const MetaStore& store, const env::Clock& clock, uint64_t timestamp);

// Unavailable while other servers have yet to confirm or correct the clock, by which barriers
// expire.
absl::Status CheckTimeIsConfirmed(const LeaderState& state);

// "10.0.0.5:4711", or "CERTIFICATE at 10.0.0.5:4711".
std::string CallerText(const pdpb::RequestHeader& header);

class GcApi {
 public:
  // All must outlive the API.
  GcApi(const RequestGuard* guard, MetaStore* store, const env::Clock* clock)
      : guard_(guard), store_(store), clock_(clock) {}

  void GetGCState(const pdpb::GetGCStateRequest& request, pdpb::GetGCStateResponse* response,
                  rpc::Admitted call);
  void AdvanceTxnSafePoint(const pdpb::AdvanceTxnSafePointRequest& request,
                           pdpb::AdvanceTxnSafePointResponse* response, rpc::Done done);
  void AdvanceGCSafePoint(const pdpb::AdvanceGCSafePointRequest& request,
                          pdpb::AdvanceGCSafePointResponse* response, rpc::Done done);
  void SetGCBarrier(const pdpb::SetGCBarrierRequest& request, pdpb::SetGCBarrierResponse* response,
                    rpc::Admitted call);
  void DeleteGCBarrier(const pdpb::DeleteGCBarrierRequest& request,
                       pdpb::DeleteGCBarrierResponse* response, rpc::Admitted call);

  // --- The older forms --------------------------------------------------------------------------
  void GetGCSafePoint(const pdpb::GetGCSafePointRequest& request,
                      pdpb::GetGCSafePointResponse* response, rpc::Done done);
  // Moves the transaction safe point along, as these callers know one point only. A target that
  // lies behind is answered with where the point is, unless it ends a round of TiDB's.
  void UpdateGCSafePoint(const pdpb::UpdateGCSafePointRequest& request,
                         pdpb::UpdateGCSafePointResponse* response, rpc::Done done);
  // A service's safe point is a barrier of its name; the service "gc_worker" asks for the
  // transaction safe point instead. Answers the lowest of all.
  void UpdateServiceGCSafePoint(const pdpb::UpdateServiceGCSafePointRequest& request,
                                pdpb::UpdateServiceGCSafePointResponse* response,
                                rpc::Admitted call);

  // --- The admin API ----------------------------------------------------------------------------
  void GetStatus(const gc::v1::GetStatusRequest& request, gc::v1::GetStatusResponse* response,
                 rpc::Admitted call);
  void Run(const gc::v1::RunRequest& request, gc::v1::RunResponse* response, rpc::Done done);
  void Resume(const gc::v1::ResumeRequest& request, gc::v1::ResumeResponse* response,
              rpc::Done done);

 private:
  // Checks the scope, proposes the command that `fill`(state, command, now_ms) writes or refuses,
  // and `describe`(result, now_ms, response) fills in the response.
  template <typename Request, typename Response, typename Fill, typename Describe>
  void Change(const Request& request, Response* response, rpc::Done done, Fill fill,
              Describe describe);

  const RequestGuard* const guard_;
  MetaStore* const store_;
  const env::Clock* const clock_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_GC_API_H_
