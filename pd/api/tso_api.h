// PD's timestamps, and the external timestamp.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_TSO_API_H_
#define FLOTILLA_PD_API_TSO_API_H_

#include "common/env/clock.h"
#include "common/metrics/registry.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"
#include "tikv/pd_extra.pb.h"

namespace flotilla::pd {

// Timestamps. A refusal is always the RPC's own status: clients look at nothing else.
class TsoApi {
 public:
  // All must outlive the API.
  TsoApi(const RequestGuard* guard, const env::Clock* clock, metrics::Registry* metrics);

  // One message of the Tso stream. The answer's logical part is the largest of the batch.
  void Tso(const pdpb::TsoRequest& request, pdpb::TsoResponse* response, rpc::Done done);
  // The newest timestamp that is safe to read at: there is one source only, so it is its next.
  void GetMinTS(const pdpb::GetMinTSRequest& request, pdpb::GetMinTSResponse* response,
                rpc::Done done);

 private:
  template <typename Response>
  void Answer(const pdpb::RequestHeader& header, uint32_t count, Response* response,
              rpc::Done done);

  const RequestGuard* const guard_;
  const env::Clock* const clock_;
  metrics::Counter& timestamps_;
  metrics::Histogram& seconds_;
};

// A timestamp that another system keeps at PD, up to which it has the cluster's data, say. It only
// grows, and is never later than PD's own timestamps.
class ExternalTimestampApi {
 public:
  // Both must outlive the API.
  ExternalTimestampApi(const RequestGuard* guard, MetaStore* store)
      : guard_(guard), store_(store) {}

  void SetExternalTimestamp(const pdextra::SetExternalTimestampRequest& request,
                            pdextra::SetExternalTimestampResponse* response, rpc::Done done);
  void GetExternalTimestamp(const pdextra::GetExternalTimestampRequest& request,
                            pdextra::GetExternalTimestampResponse* response, rpc::Done done);

 private:
  const RequestGuard* const guard_;
  MetaStore* const store_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_TSO_API_H_
