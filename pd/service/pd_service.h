// All RPCs of PD, each with its callers and its handler.
#ifndef FLOTILLA_PD_SERVICE_PD_SERVICE_H_
#define FLOTILLA_PD_SERVICE_PD_SERVICE_H_

#include "common/env/clock.h"
#include "common/metrics/registry.h"
#include "common/rpc/method_binder.h"
#include "pd/api/audit.h"
#include "pd/api/auth_api.h"
#include "pd/api/backup_jobs_api.h"
#include "pd/api/cluster_api.h"
#include "pd/api/gc_api.h"
#include "pd/api/heartbeat_api.h"
#include "pd/api/history_api.h"
#include "pd/api/keyspace_api.h"
#include "pd/api/membership_api.h"
#include "pd/api/operator_api.h"
#include "pd/api/policy_api.h"
#include "pd/api/region_api.h"
#include "pd/api/repair_api.h"
#include "pd/api/split_api.h"
#include "pd/api/store_steering_api.h"
#include "pd/api/tso_api.h"
#include "pd/api/usage_api.h"
#include "pd/etcd/etcd_api.h"
#include "pd/etcd/global_config_api.h"
#include "pd/etcd/meta_storage_api.h"
#include "pd/etcd/resource_group_api.h"
#include "pd/etcd/shared_keys.h"
#include "pd/meta/key_history.h"

namespace flotilla::pd {

// What the handlers work on; all must outlive the service.
struct ServiceParts {
  const env::Clock* clock = nullptr;
  const Members* members = nullptr;
  Membership* membership = nullptr;
  const Leadership* leadership = nullptr;
  MetaStore* store = nullptr;
  KeyHistory* keys = nullptr;
  metrics::Registry* metrics = nullptr;
  MemberNetwork network;
  bool has_tls = false;
  // Both or neither; see AuthApi.
  auth::Directory* users = nullptr;
  const tls::AccessPolicy* roles = nullptr;
  PageFetcher fetch = nullptr;
};

// The RPCs that read, change and watch shared keys, bound to their handlers.
class SharedKeyService {
 public:
  explicit SharedKeyService(const ServiceParts& parts);

  // The service must outlive the calls.
  void Bind(rpc::MethodBinder& binder);
  KeyReads& reads() { return keys_.reads(); }

 private:
  void BindEtcd(rpc::MethodBinder& binder);
  void BindResourceGroups(rpc::MethodBinder& binder);
  void AddMetrics(metrics::Samples& samples);

  KeyHistory* const history_;
  rpc::EventLoop* const loop_;
  SharedKeys keys_;
  EtcdApi etcd_;
  MetaStorageApi meta_storage_;
  GlobalConfigApi global_config_;
  ResourceGroupApi resource_groups_;
  const metrics::Source metrics_;
};

class PdService {
 public:
  using Parts = ServiceParts;
  explicit PdService(const Parts& parts);

  // Binds every method. The service must outlive the calls.
  void Bind(rpc::MethodBinder& binder);
  // Before the first call.
  void AddStages(env::Scheduler& stages);

 private:
  void BindCluster(rpc::MethodBinder& binder);
  void BindRegions(rpc::MethodBinder& binder);
  void BindMembership(rpc::MethodBinder& binder);
  void BindGc(rpc::MethodBinder& binder);
  void BindSteering(rpc::MethodBinder& binder);
  void BindOthers(rpc::MethodBinder& binder);

  RequestGuard guard_;
  MemberApi members_;
  MembershipApi membership_;
  TsoApi tso_;
  ClusterApi cluster_;
  StoreRegistryApi registry_;
  RegionApi regions_;
  HeartbeatApi heartbeats_;
  SplitApi splits_;
  GcApi gc_;
  KeyspaceApi keyspaces_;
  HistoryApi history_;
  RepairApi repairs_;
  OperatorApi operators_;
  StoreSteeringApi stores_;
  PolicyApi policies_;
  SharedKeyService shared_keys_;
  ExternalTimestampApi external_timestamp_;
  BackupJobsApi backups_;
  // What many teams need to share a cluster.
  struct {
    AuthApi auth;
    UsageApi usage;
    AuditApi audit;
  } teams_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_SERVICE_PD_SERVICE_H_
