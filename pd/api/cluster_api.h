// Cluster bootstrap, id allocation and store registration.
//
// Thread-safe.
#ifndef FLOTILLA_PD_API_CLUSTER_API_H_
#define FLOTILLA_PD_API_CLUSTER_API_H_

#include "flotilla/liveness.pb.h"
#include "flotilla/store_registry.pb.h"
#include "pd/api/request_guard.h"
#include "pd/meta/meta_store.h"

namespace flotilla::pd {

// The errors of a store that may not register: STORE_TOMBSTONE, it is a tombstone or was declared
// lost; INCOMPATIBLE_VERSION, its release is older than the cluster's version.
void FinishUnregistered(const absl::Status& status, pdpb::ResponseHeader* header, rpc::Done done);

class ClusterApi {
 public:
  // Both must outlive the API.
  ClusterApi(const RequestGuard* guard, MetaStore* store) : guard_(guard), store_(store) {}

  // Header error ALREADY_BOOTSTRAPPED for all but the first.
  void Bootstrap(const pdpb::BootstrapRequest& request, pdpb::BootstrapResponse* response,
                 rpc::Done done);
  void IsBootstrapped(const pdpb::IsBootstrappedRequest& request,
                      pdpb::IsBootstrappedResponse* response, rpc::Done done);
  // The answer's id is the last of `count` consecutive ones.
  void AllocID(const pdpb::AllocIDRequest& request, pdpb::AllocIDResponse* response,
               rpc::Done done);

  // Header error "invalid store ID <id>, not found": clients match this text.
  void GetStore(const pdpb::GetStoreRequest& request, pdpb::GetStoreResponse* response,
                rpc::Done done);
  void GetAllStores(const pdpb::GetAllStoresRequest& request, pdpb::GetAllStoresResponse* response,
                    rpc::Done done);
  // Header errors of FinishUnregistered; DUPLICATED_ENTRY: another store has the address;
  // INVALID_VALUE: no id, no address, or a version that is none.
  void PutStore(const pdpb::PutStoreRequest& request, pdpb::PutStoreResponse* response,
                rpc::Done done);
  // A store that was removed or declared lost is answered `Removed`, and does not count as a
  // heartbeat.
  void StoreHeartbeat(const pdpb::StoreHeartbeatRequest& request,
                      pdpb::StoreHeartbeatResponse* response, rpc::Done done);
  void Ping(const liveness::v1::PingRequest& request, liveness::v1::PingResponse* response,
            rpc::Done done);

  void GetClusterConfig(const pdpb::GetClusterConfigRequest& request,
                        pdpb::GetClusterConfigResponse* response, rpc::Done done);
  // The number of replicas is an option, schedule.max-replicas: any other one is refused.
  void PutClusterConfig(const pdpb::PutClusterConfigRequest& request,
                        pdpb::PutClusterConfigResponse* response, rpc::Done done);

 private:
  const RequestGuard* const guard_;
  MetaStore* const store_;
};

// InvalidArgument: no id, no address, or a version that is none.
absl::Status CheckStore(const metapb::Store& store);

// InvalidArgument: not of the form 1.2.3 with an optional -suffix. Empty is taken as unknown.
absl::Status CheckStoreVersion(const std::string& version);

// How stores register and report, and what PD remembers of their data: see pd/meta/store_memory.h.
class StoreRegistryApi {
 public:
  // Both must outlive the API.
  StoreRegistryApi(const RequestGuard* guard, MetaStore* store) : guard_(guard), store_(store) {}

  // Header errors as PutStore's. A generation of 0 in the answer: the store's data are older than
  // what PD remembers of it.
  void Register(const registry::v1::RegisterRequest& request,
                registry::v1::RegisterResponse* response, rpc::Done done);
  // Writes only what is higher than before, so that an idle store costs nothing.
  void SavePosition(const registry::v1::SavePositionRequest& request,
                    registry::v1::SavePositionResponse* response, rpc::Done done);
  // Takes a store's reports on CPU, hot keys and GC, and answers with the cluster's settings.
  void Sync(const registry::v1::SyncRequest& request, registry::v1::SyncResponse* response,
            rpc::Done done);

 private:
  const RequestGuard* const guard_;
  MetaStore* const store_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_API_CLUSTER_API_H_
