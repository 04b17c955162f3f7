// The comparison of replicas, put together: the hasher of this store's replicas, the checker of the
// regions that it leads, what others may ask for, and the routing of results.
//
// Thread-safe.
#ifndef FLOTILLA_STORE_CONSISTENCY_SERVICE_H_
#define FLOTILLA_STORE_CONSISTENCY_SERVICE_H_

#include "absl/functional/any_invocable.h"
#include "common/engine/kv_engine.h"
#include "common/env/clock.h"
#include "common/env/stage.h"
#include "common/net/envelope.h"
#include "common/pdclient/pd_client.h"
#include "common/rpc/done.h"
#include "common/rpc/method_binder.h"
#include "flotilla/repair.pb.h"
#include "store/consistency/checker.h"
#include "store/consistency/kept_replicas.h"
#include "store/consistency/replica_hasher.h"

namespace flotilla::store {

repair::v1::Comparison ToProto(const Comparison& comparison);

// What an operator asks of one store: to compare the replicas of a region that it leads.
//
// Thread-safe; never blocks.
class CheckApi {
 public:
  // All must outlive the API.
  CheckApi(ClusterId cluster_id, ConsistencyChecker* checker, const env::Clock* clock)
      : cluster_id_(cluster_id), checker_(checker), clock_(clock) {}

  void CheckRegion(const repair::v1::CheckRegionRequest& request,
                   repair::v1::CheckRegionResponse* response, rpc::Done done);

 private:
  const ClusterId cluster_id_;
  ConsistencyChecker* const checker_;
  const env::Clock* const clock_;
};

class ConsistencyService {
 public:
  using Send = absl::AnyInvocable<void(net::Envelope) const>;
  // All must outlive the service; `checker` is what it works on.
  struct Dependencies {
    ConsistencyChecker::Parts checker;
    ClusterId cluster_id;
    KeptReplicas kept;
    pdclient::PdClient* pd = nullptr;
    Background background;
  };
  // `send` takes a message to another store.
  ConsistencyService(const ConsistencyOptions& options, const Dependencies& deps,
                     env::Random random, Send send);

  void AddStages(env::Scheduler& scheduler);
  void Bind(rpc::MethodBinder& binder);

  HashSink& hashes() { return hasher_; }
  ConsistencyChecker& checker() { return checker_; }

 private:
  // To the store that asked for it, which may be this one.
  void Answer(const HashTask& task, const HashReport& report);

  const StoreId store_id_;
  const Send send_;
  const KeptReplicas kept_;
  ConsistencyChecker checker_;
  ReplicaHasher hasher_;
  CheckApi api_;
};

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_CONSISTENCY_SERVICE_H_
