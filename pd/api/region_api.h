// Routes: the region of a key, and its leader. From the leader's view in memory, as far as the
// caller may see it (visible_regions.h).
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_REGION_API_H_
#define FLOTILLA_PD_API_REGION_API_H_

#include "flotilla/steering.pb.h"
#include "flotilla/summary.pb.h"
#include "pd/api/request_guard.h"

namespace flotilla::pd {

// The most regions in one response of GetRegionSizes.
inline constexpr size_t kSizesPerPage = 10'000;
// A summary's page holds up the timestamps on its thread for about two milliseconds.
inline constexpr size_t kSummarizedPerPage = 2048;

class RegionApi {
 public:
  // `guard` must outlive the API.
  explicit RegionApi(const RequestGuard* guard) : guard_(guard) {}

  // No region in the answer: none is known for the key.
  void GetRegion(const pdpb::GetRegionRequest& request, pdpb::GetRegionResponse* response,
                 rpc::Admitted call);
  void GetPrevRegion(const pdpb::GetRegionRequest& request, pdpb::GetRegionResponse* response,
                     rpc::Admitted call);
  void GetRegionByID(const pdpb::GetRegionByIDRequest& request, pdpb::GetRegionResponse* response,
                     rpc::Admitted call);
  // One message of the QueryRegion stream.
  void QueryRegion(const pdpb::QueryRegionRequest& request, pdpb::QueryRegionResponse* response,
                   rpc::Admitted call);
  // Without a limit, here and below: all regions of the range.
  void ScanRegions(const pdpb::ScanRegionsRequest& request, pdpb::ScanRegionsResponse* response,
                   rpc::Admitted call);
  // Each region once, in the order of keys. A limit leaves out regions at the end only. Header
  // error REGIONS_NOT_CONTAIN_ALL_KEY_RANGE: a range that must be covered is not.
  void BatchScanRegions(const pdpb::BatchScanRegionsRequest& request,
                        pdpb::BatchScanRegionsResponse* response, rpc::Admitted call);
  void GetRegionSizes(const steering::v1::GetRegionSizesRequest& request,
                      steering::v1::GetRegionSizesResponse* response, rpc::Admitted call);
  void GetSummary(const summary::v1::GetRegionsRequest& request,
                  summary::v1::GetRegionsResponse* response, rpc::Admitted call);
  void GetHotKeys(const steering::v1::GetHotKeysRequest& request,
                  steering::v1::GetHotKeysResponse* response, rpc::Admitted call);
  void GetRingPlan(const steering::v1::GetRingPlanRequest& request,
                   steering::v1::GetRingPlanResponse* response, rpc::Done done);

 private:
  const RequestGuard* const guard_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_REGION_API_H_
