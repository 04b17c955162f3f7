#include "pd/service/pd_service.h"

#include <memory>
#include <utility>

#include "pd/etcd/etcd_watch_stream.h"
#include "pd/etcd/watch_stream.h"
#include "pd/service/call_stream.h"
#include "pd/service/heartbeat_stream.h"

namespace flotilla::pd {
namespace {

// Requests of one stream that may wait for their response to leave.
constexpr size_t kMaxPendingTokenRequests = 4;
constexpr size_t kMaxPendingKeepAlives = 64;

// Requests of one stream that may wait for their response to leave.
constexpr size_t kMaxPendingTso = 256;
// Clients send the next query after the response to the last one; a response may name all regions.
constexpr size_t kMaxPendingQueries = 4;

}  // namespace

SharedKeyService::SharedKeyService(const ServiceParts& parts)
    : history_(parts.keys),
      loop_(parts.network.loop),
      keys_(parts.leadership, parts.store, parts.clock),
      etcd_(parts.members, &keys_, parts.network),
      meta_storage_(parts.leadership, &keys_),
      global_config_(&keys_),
      resource_groups_(parts.leadership, &keys_, parts.clock),
      metrics_(parts.metrics, [this](metrics::Samples& samples) { AddMetrics(samples); }) {}

void SharedKeyService::AddMetrics(metrics::Samples& samples) {
  const meta::v1::EtcdTotals totals = EtcdTotalsOf(keys_.reader());
  int64_t keys = 0;
  for (const meta::v1::EtcdTotals::Use& group : totals.groups()) keys += group.keys();
  samples.AddGauge("flotilla_pd_etcd_keys", "Keys of etcd's API", static_cast<double>(keys));
  samples.AddGauge("flotilla_pd_etcd_revision", "Revision of the etcd keys at this member",
                   static_cast<double>(keys_.Revision()));
  samples.AddGauge("flotilla_pd_etcd_leases", "Leases of etcd's API",
                   static_cast<double>(totals.leases()));
  samples.AddCounter("flotilla_pd_etcd_expired_leases_total",
                     "Leases that expired because their clients did not renew them",
                     static_cast<double>(totals.expired_leases()));
  samples.AddGauge("flotilla_pd_etcd_watches", "Watches of etcd keys that this member serves",
                   static_cast<double>(history_->watchers()));
  samples.AddGauge("flotilla_pd_etcd_reads_waiting", "Reads of etcd keys that wait at this member",
                   static_cast<double>(keys_.reads().waiting()));
}

void SharedKeyService::BindEtcd(rpc::MethodBinder& binder) {
  binder.Bind("etcdserverpb.KV/Range", &EtcdApi::Range, &etcd_);
  binder.Bind("etcdserverpb.KV/Put", &EtcdApi::Put, &etcd_);
  binder.Bind("etcdserverpb.KV/DeleteRange", &EtcdApi::DeleteRange, &etcd_);
  binder.Bind("etcdserverpb.KV/Txn", &EtcdApi::Txn, &etcd_);
  binder.Bind("etcdserverpb.KV/Compact", &EtcdApi::Compact, &etcd_);
  binder.Bind("etcdserverpb.Lease/LeaseGrant", &EtcdApi::LeaseGrant, &etcd_);
  binder.Bind("etcdserverpb.Lease/LeaseRevoke", &EtcdApi::LeaseRevoke, &etcd_);
  BindCallStream(binder, "etcdserverpb.Lease/LeaseKeepAlive", &EtcdApi::LeaseKeepAlive, &etcd_,
                 kMaxPendingKeepAlives);
  binder.Bind("etcdserverpb.Lease/LeaseTimeToLive", &EtcdApi::LeaseTimeToLive, &etcd_);
  binder.Bind("etcdserverpb.Lease/LeaseLeases", &EtcdApi::LeaseLeases, &etcd_);
  binder.Bind("etcdserverpb.Maintenance/Status", &EtcdApi::Status, &etcd_);
  binder.AddStream("etcdserverpb.Watch/Watch", [this](std::shared_ptr<rpc::StreamControl> control) {
    auto stream = std::make_shared<EtcdWatchStream>(&etcd_, history_, std::move(control));
    if (loop_ != nullptr) stream->StartTicking(loop_);
    return stream;
  });
  binder.Bind(kEtcdServeMethod, &EtcdRouter::Serve, &etcd_.router());
}

void SharedKeyService::Bind(rpc::MethodBinder& binder) {
  BindEtcd(binder);
  binder.Bind("meta_storagepb.MetaStorage/Get", &MetaStorageApi::Get, &meta_storage_);
  binder.Bind("meta_storagepb.MetaStorage/Put", &MetaStorageApi::Put, &meta_storage_);
  binder.Bind("meta_storagepb.MetaStorage/Delete", &MetaStorageApi::Delete, &meta_storage_);
  BindWatchStream(binder, "meta_storagepb.MetaStorage/Watch", &MetaStorageApi::BeginWatch,
                  &MetaStorageApi::FillChanges, &meta_storage_, history_, &keys_, loop_);
  binder.Bind("pdpb.PD/StoreGlobalConfig", &GlobalConfigApi::StoreGlobalConfig, &global_config_);
  binder.Bind("pdpb.PD/LoadGlobalConfig", &GlobalConfigApi::LoadGlobalConfig, &global_config_);
  BindWatchStream(binder, "pdpb.PD/WatchGlobalConfig", &GlobalConfigApi::BeginWatch,
                  &GlobalConfigApi::FillChanges, &global_config_, history_, &keys_, loop_);
  BindResourceGroups(binder);
}

void SharedKeyService::BindResourceGroups(rpc::MethodBinder& binder) {
  binder.Bind("resource_manager.ResourceManager/ListResourceGroups",
              &ResourceGroupApi::ListResourceGroups, &resource_groups_);
  binder.Bind("resource_manager.ResourceManager/GetResourceGroup",
              &ResourceGroupApi::GetResourceGroup, &resource_groups_);
  binder.Bind("resource_manager.ResourceManager/AddResourceGroup",
              &ResourceGroupApi::AddResourceGroup, &resource_groups_);
  binder.Bind("resource_manager.ResourceManager/ModifyResourceGroup",
              &ResourceGroupApi::ModifyResourceGroup, &resource_groups_);
  binder.Bind("resource_manager.ResourceManager/DeleteResourceGroup",
              &ResourceGroupApi::DeleteResourceGroup, &resource_groups_);
  BindCallStream(binder, "resource_manager.ResourceManager/AcquireTokenBuckets",
                 &ResourceGroupApi::AcquireTokenBuckets, &resource_groups_,
                 kMaxPendingTokenRequests);
}

PdService::PdService(const Parts& parts)
    : guard_(parts.leadership),
      members_(parts.members, parts.leadership, parts.store, parts.has_tls ? "https" : "http"),
      membership_(&guard_, parts.leadership, parts.store, parts.members, parts.membership,
                  parts.clock),
      tso_(&guard_, parts.clock, parts.metrics),
      cluster_(&guard_, parts.store),
      registry_(&guard_, parts.store),
      regions_(&guard_),
      heartbeats_(&guard_, parts.store, parts.metrics),
      splits_(&guard_, parts.store, parts.clock),
      gc_(&guard_, parts.store, parts.clock),
      keyspaces_(&guard_, parts.store),
      repairs_(&guard_, parts.store, parts.clock),
      operators_(&guard_, parts.store),
      stores_(&guard_, parts.store),
      policies_(&guard_, parts.store, parts.clock),
      shared_keys_(parts),
      external_timestamp_(&guard_, parts.store),
      backups_(&guard_, parts.store, parts.clock, parts.metrics),
      teams_{AuthApi({&guard_, parts.store, parts.clock, parts.users, parts.roles, parts.metrics,
                      parts.fetch}),
             UsageApi(&guard_, parts.store, parts.clock, parts.metrics),
             AuditApi(&guard_, parts.store)} {}

void PdService::AddStages(env::Scheduler& stages) {
  KeyReads& reads = shared_keys_.reads();
  reads.SetWaker(stages.Add(&reads));
  teams_.auth.AddStages(stages);
}

void PdService::Bind(rpc::MethodBinder& binder) {
  BindCluster(binder);
  BindMembership(binder);
  BindRegions(binder);
  BindGc(binder);
  BindSteering(binder);
  shared_keys_.Bind(binder);
  BindOthers(binder);
}

void PdService::BindCluster(rpc::MethodBinder& binder) {
  binder.Bind("pdpb.PD/GetMembers", &MemberApi::GetMembers, &members_);
  binder.Bind("pdpb.PD/GetClusterInfo", &MemberApi::GetClusterInfo, &members_);
  BindCallStream(binder, "pdpb.PD/Tso", &TsoApi::Tso, &tso_, kMaxPendingTso);
  binder.Bind("pdpb.PD/GetMinTS", &TsoApi::GetMinTS, &tso_);
  binder.Bind("pdpb.PD/SetExternalTimestamp", &ExternalTimestampApi::SetExternalTimestamp,
              &external_timestamp_);
  binder.Bind("pdpb.PD/GetExternalTimestamp", &ExternalTimestampApi::GetExternalTimestamp,
              &external_timestamp_);
  binder.Bind("pdpb.PD/Bootstrap", &ClusterApi::Bootstrap, &cluster_);
  binder.Bind("pdpb.PD/IsBootstrapped", &ClusterApi::IsBootstrapped, &cluster_);
  binder.Bind("pdpb.PD/AllocID", &ClusterApi::AllocID, &cluster_);
  binder.Bind("pdpb.PD/GetStore", &ClusterApi::GetStore, &cluster_);
  binder.Bind("pdpb.PD/PutStore", &ClusterApi::PutStore, &cluster_);
  binder.Bind("flotilla.registry.v1.StoreRegistry/Register", &StoreRegistryApi::Register,
              &registry_);
  binder.Bind("flotilla.registry.v1.StoreRegistry/Sync", &StoreRegistryApi::Sync, &registry_);
  binder.Bind("flotilla.registry.v1.StoreRegistry/SavePosition", &StoreRegistryApi::SavePosition,
              &registry_);
  binder.Bind("pdpb.PD/GetAllStores", &ClusterApi::GetAllStores, &cluster_);
  binder.Bind("pdpb.PD/StoreHeartbeat", &ClusterApi::StoreHeartbeat, &cluster_);
  binder.Bind("pdpb.PD/GetClusterConfig", &ClusterApi::GetClusterConfig, &cluster_);
  binder.Bind("pdpb.PD/PutClusterConfig", &ClusterApi::PutClusterConfig, &cluster_);
}

void PdService::BindMembership(rpc::MethodBinder& binder) {
  binder.Bind("flotilla.membership.v1.Membership/Join", &MembershipApi::Join, &membership_);
  binder.Bind("flotilla.membership.v1.Membership/GetMembers", &MembershipApi::GetMembers,
              &membership_);
  binder.Bind("flotilla.membership.v1.Membership/RemoveMember", &MembershipApi::RemoveMember,
              &membership_);
  binder.Bind("flotilla.membership.v1.Membership/TransferLeader", &MembershipApi::TransferLeader,
              &membership_);
}

void PdService::BindRegions(rpc::MethodBinder& binder) {
  binder.AddStream("pdpb.PD/RegionHeartbeat", [this](std::shared_ptr<rpc::StreamControl> control) {
    auto stream = std::make_shared<HeartbeatStream>(&heartbeats_, std::move(control));
    heartbeats_.OnOpened(stream);
    return stream;
  });
  binder.Bind("pdpb.PD/GetRegion", &RegionApi::GetRegion, &regions_);
  binder.Bind("pdpb.PD/GetPrevRegion", &RegionApi::GetPrevRegion, &regions_);
  binder.Bind("pdpb.PD/GetRegionByID", &RegionApi::GetRegionByID, &regions_);
  BindCallStream(binder, "pdpb.PD/QueryRegion", &RegionApi::QueryRegion, &regions_,
                 kMaxPendingQueries);
  binder.Bind("pdpb.PD/ScanRegions", &RegionApi::ScanRegions, &regions_);
  binder.Bind("pdpb.PD/BatchScanRegions", &RegionApi::BatchScanRegions, &regions_);
  binder.Bind("pdpb.PD/AskBatchSplit", &SplitApi::AskBatchSplit, &splits_);
  binder.Bind("pdpb.PD/ReportBatchSplit", &SplitApi::ReportBatchSplit, &splits_);
  binder.Bind("pdpb.PD/SplitRegions", &SplitApi::SplitRegions, &splits_);
  binder.Bind("pdpb.PD/ScatterRegion", &SplitApi::ScatterRegion, &splits_);
  binder.Bind("pdpb.PD/SplitAndScatterRegions", &SplitApi::SplitAndScatterRegions, &splits_);
  binder.Bind("pdpb.PD/GetOperator", &SplitApi::GetOperator, &splits_);
}

void PdService::BindGc(rpc::MethodBinder& binder) {
  binder.Bind("pdpb.PD/GetGCSafePoint", &GcApi::GetGCSafePoint, &gc_);
  binder.Bind("pdpb.PD/UpdateGCSafePoint", &GcApi::UpdateGCSafePoint, &gc_);
  binder.Bind("pdpb.PD/UpdateServiceGCSafePoint", &GcApi::UpdateServiceGCSafePoint, &gc_);
  binder.Bind("pdpb.PD/AdvanceGCSafePoint", &GcApi::AdvanceGCSafePoint, &gc_);
  binder.Bind("pdpb.PD/AdvanceTxnSafePoint", &GcApi::AdvanceTxnSafePoint, &gc_);
  binder.Bind("pdpb.PD/SetGCBarrier", &GcApi::SetGCBarrier, &gc_);
  binder.Bind("pdpb.PD/DeleteGCBarrier", &GcApi::DeleteGCBarrier, &gc_);
  binder.Bind("pdpb.PD/GetGCState", &GcApi::GetGCState, &gc_);
  binder.Bind("flotilla.gc.v1.GcAdmin/GetStatus", &GcApi::GetStatus, &gc_);
  binder.Bind("flotilla.gc.v1.GcAdmin/Run", &GcApi::Run, &gc_);
  binder.Bind("flotilla.gc.v1.GcAdmin/Resume", &GcApi::Resume, &gc_);
}

void PdService::BindSteering(rpc::MethodBinder& binder) {
  binder.Bind("flotilla.steering.v1.Steering/StartOperator", &OperatorApi::StartOperator,
              &operators_);
  binder.Bind("flotilla.steering.v1.Steering/GetOperatorPreview", &OperatorApi::GetOperatorPreview,
              &operators_);
  binder.Bind("flotilla.steering.v1.Steering/GetOperators", &OperatorApi::GetOperators,
              &operators_);
  binder.Bind("flotilla.steering.v1.Steering/CancelOperator", &OperatorApi::CancelOperator,
              &operators_);
  binder.Bind("flotilla.steering.v1.Steering/GetStores", &StoreSteeringApi::GetStores, &stores_);
  binder.Bind("flotilla.steering.v1.Steering/UpdateStore", &StoreSteeringApi::UpdateStore,
              &stores_);
  binder.Bind("flotilla.steering.v1.Steering/RemoveStore", &StoreSteeringApi::RemoveStore,
              &stores_);
  binder.Bind("flotilla.steering.v1.Steering/GetRegionSizes", &RegionApi::GetRegionSizes,
              &regions_);
  binder.Bind("flotilla.steering.v1.Steering/GetHotKeys", &RegionApi::GetHotKeys, &regions_);
  binder.Bind("flotilla.steering.v1.Steering/GetRingPlan", &RegionApi::GetRingPlan, &regions_);
  binder.Bind("flotilla.steering.v1.Steering/GetSchedulers", &PolicyApi::GetSchedulers, &policies_);
  binder.Bind("flotilla.steering.v1.Steering/SetScheduler", &PolicyApi::SetScheduler, &policies_);
  binder.Bind("flotilla.steering.v1.Steering/GetPlacementRules", &PolicyApi::GetPlacementRules,
              &policies_);
  binder.Bind("flotilla.steering.v1.Steering/SetPlacementRule", &PolicyApi::SetPlacementRule,
              &policies_);
  binder.Bind("flotilla.steering.v1.Steering/DeletePlacementRule", &PolicyApi::DeletePlacementRule,
              &policies_);
  binder.Bind("flotilla.steering.v1.Steering/GetOptions", &PolicyApi::GetOptions, &policies_);
  binder.Bind("flotilla.steering.v1.Steering/SetOptions", &PolicyApi::SetOptions, &policies_);
}

void PdService::BindOthers(rpc::MethodBinder& binder) {
  binder.Bind("keyspacepb.Keyspace/LoadKeyspace", &KeyspaceApi::LoadKeyspace, &keyspaces_);
  binder.Bind("keyspacepb.Keyspace/LoadKeyspaceByID", &KeyspaceApi::LoadKeyspaceByID, &keyspaces_);
  binder.Bind("keyspacepb.Keyspace/UpdateKeyspaceState", &KeyspaceApi::UpdateKeyspaceState,
              &keyspaces_);
  binder.Bind("keyspacepb.Keyspace/GetAllKeyspaces", &KeyspaceApi::GetAllKeyspaces, &keyspaces_);
  binder.Bind("flotilla.keyspace.v1.KeyspaceAdmin/CreateKeyspace", &KeyspaceApi::CreateKeyspace,
              &keyspaces_);
  binder.Bind("flotilla.keyspace.v1.KeyspaceAdmin/DeleteKeyspace", &KeyspaceApi::DeleteKeyspace,
              &keyspaces_);
  binder.Bind("flotilla.keyspace.v1.KeyspaceAdmin/GetDeletion", &KeyspaceApi::GetDeletion,
              &keyspaces_);
  binder.Bind("flotilla.keyspace.v1.KeyspaceAdmin/GetSuccession", &KeyspaceApi::GetSuccession,
              &keyspaces_);
  binder.Bind("flotilla.liveness.v1.Liveness/Ping", &ClusterApi::Ping, &cluster_);
  binder.Bind("flotilla.audit.v1.AuditLog/GetEntries", &AuditApi::GetEntries, &teams_.audit);
  binder.Bind("flotilla.audit.v1.AuditLog/Append", &AuditApi::Append, &teams_.audit);
  binder.Bind("flotilla.auth.v1.Auth/Get", &AuthApi::Get, &teams_.auth);
  binder.Bind("flotilla.auth.v1.Auth/CheckCall", &AuthApi::CheckCall, &teams_.auth);
  binder.Bind("flotilla.auth.v1.Auth/GetStatus", &AuthApi::GetStatus, &teams_.auth);
  binder.Bind("flotilla.auth.v1.Auth/Change", &AuthApi::Change, &teams_.auth);
  binder.Bind("flotilla.auth.v1.Auth/GetSpread", &AuthApi::GetSpread, &teams_.auth);
  binder.Bind("flotilla.auth.v1.Auth/Follow", &AuthApi::Follow, &teams_.auth);
  binder.Bind("flotilla.usage.v1.Usage/GetUsage", &UsageApi::GetUsage, &teams_.usage);
  binder.Bind("flotilla.usage.v1.Usage/SetQuota", &UsageApi::SetQuota, &teams_.usage);
  binder.Bind("flotilla.usage.v1.Usage/Report", &UsageApi::Report, &teams_.usage);
  binder.Bind("flotilla.backup.v1.BackupJobs/GetJobs", &BackupJobsApi::GetJobs, &backups_);
  binder.Bind("flotilla.backup.v1.BackupJobs/ChangeJobs", &BackupJobsApi::ChangeJobs, &backups_);
  binder.Bind("flotilla.backup.v1.BackupJobs/RecordBackup", &BackupJobsApi::RecordBackup,
              &backups_);
  binder.Bind("flotilla.repair.v1.Repair/DeclareLost", &RepairApi::DeclareLost, &repairs_);
  binder.Bind("flotilla.recovery.v1.StoreLoss/GiveUpStores", &RepairApi::GiveUpStores, &repairs_);
  binder.Bind("flotilla.repair.v1.Repair/RebuildReplica", &RepairApi::RebuildReplica, &repairs_);
  binder.Bind("flotilla.repair.v1.Repair/ReportCheck", &RepairApi::ReportCheck, &repairs_);
  binder.Bind("flotilla.repair.v1.Repair/GetChecks", &RepairApi::GetChecks, &repairs_);
  binder.Bind("etcdserverpb.Cluster/MemberList", &MemberApi::MemberList, &members_);
}

}  // namespace flotilla::pd
