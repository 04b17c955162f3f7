// Read-only calls for monitors (proto/flotilla/inspection.proto).
//
// Thread-safe; never blocks.
#ifndef FLOTILLA_STORE_SERVICE_INSPECTION_API_H_
#define FLOTILLA_STORE_SERVICE_INSPECTION_API_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/base/mutex.h"
#include "common/env/clock.h"
#include "common/metrics/registry.h"
#include "common/multiraft/host.h"
#include "common/rpc/done.h"
#include "common/rpc/method_binder.h"
#include "common/rpc/method_metrics.h"
#include "flotilla/inspection.pb.h"
#include "store/format/key_codec.h"
#include "store/region/region_index.h"

namespace flotilla::store {

class Methods;

const char* NameOf(raft::Role role);
const char* NameOf(raft::ProgressState state);

class InspectionApi {
 public:
  static constexpr size_t kMaxBusyRegions = 64;

  // All must outlive the API. `metrics` is the registry of the store's RPC server.
  InspectionApi(const RegionIndex* index, multiraft::Host* host, metrics::Registry* metrics,
                const env::Clock* clock, ApiVersion api_version, const Methods& methods);

  void Bind(rpc::MethodBinder& binder);

  void GetLoad(const inspection::v1::GetLoadRequest& request,
               inspection::v1::GetLoadResponse* response, rpc::Done done);
  void GetReplica(const inspection::v1::GetReplicaRequest& request,
                  inspection::v1::GetReplicaResponse* response, rpc::Done done);

 private:
  struct KeyCounts {
    uint64_t read = 0;
    uint64_t written = 0;
  };

  void CountErrors(inspection::v1::GetLoadResponse::Errors& counts) const;
  void SurveyRegions() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const RegionIndex* const index_;
  multiraft::Host* const host_;
  const env::Clock* const clock_;
  const env::Instant started_;
  const ApiVersion api_version_;
  std::vector<rpc::MethodMetrics> reads_;
  std::vector<rpc::MethodMetrics> writes_;
  const rpc::RegionErrorCounters region_errors_;

  Mutex mutex_;
  // The time and the result of the last pass over the replicas, which all callers share.
  std::optional<env::Instant> counted_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<uint64_t, KeyCounts> counts_ ABSL_GUARDED_BY(mutex_);
  std::vector<inspection::v1::GetLoadResponse::RegionLoad> busy_ ABSL_GUARDED_BY(mutex_);
  std::vector<uint64_t> leaderless_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_INSPECTION_API_H_
