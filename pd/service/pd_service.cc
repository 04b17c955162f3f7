#include "pd/service/pd_service.h"

#include <memory>
#include <utility>

#include "pd/etcd/etcd_watch_stream.h"
#include "pd/etcd/watch_stream.h"
#include "pd/service/call_stream.h"
#include "pd/service/heartbeat_stream.h"

namespace flotilla::pd {
namespace {

// A method that changes something is for administrators, unless a client of the public protocol, a
// store or a member of PD needs it. Members run backups, so they may call what a backup needs.
using auth::kAdmins;
using auth::kAllRoles;
using auth::kClients;
using auth::kPdMembers;
using auth::kStores;
using auth::kUsers;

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
  binder.Bind({"etcdserverpb.KV/Range", kAllRoles | kUsers}, &EtcdApi::Range, &etcd_);
  binder.Bind({"etcdserverpb.KV/Put", kAdmins}, &EtcdApi::Put, &etcd_);
  binder.Bind({"etcdserverpb.KV/DeleteRange", kAdmins}, &EtcdApi::DeleteRange, &etcd_);
  binder.Bind({"etcdserverpb.KV/Txn", kAdmins}, &EtcdApi::Txn, &etcd_);
  binder.Bind({"etcdserverpb.KV/Compact", kAdmins}, &EtcdApi::Compact, &etcd_);
  binder.Bind({"etcdserverpb.Lease/LeaseGrant", kAdmins}, &EtcdApi::LeaseGrant, &etcd_);
  binder.Bind({"etcdserverpb.Lease/LeaseRevoke", kAdmins}, &EtcdApi::LeaseRevoke, &etcd_);
  BindCallStream(binder, {"etcdserverpb.Lease/LeaseKeepAlive", kAdmins}, &EtcdApi::LeaseKeepAlive,
                 &etcd_, kMaxPendingKeepAlives);
  binder.Bind({"etcdserverpb.Lease/LeaseTimeToLive", kAllRoles}, &EtcdApi::LeaseTimeToLive, &etcd_);
  binder.Bind({"etcdserverpb.Lease/LeaseLeases", kAllRoles}, &EtcdApi::LeaseLeases, &etcd_);
  binder.Bind({"etcdserverpb.Maintenance/Status", kAllRoles}, &EtcdApi::Status, &etcd_);
  binder.AddStream(
      {"etcdserverpb.Watch/Watch", kAllRoles}, [this](std::shared_ptr<rpc::StreamControl> control) {
        auto stream = std::make_shared<EtcdWatchStream>(&etcd_, history_, std::move(control));
        if (loop_ != nullptr) stream->StartTicking(loop_);
        return stream;
      });
  binder.Bind({kEtcdServeMethod, kPdMembers}, &EtcdRouter::Serve, &etcd_.router());
}

void SharedKeyService::Bind(rpc::MethodBinder& binder) {
  BindEtcd(binder);
  binder.Bind({"meta_storagepb.MetaStorage/Get", kAllRoles}, &MetaStorageApi::Get, &meta_storage_);
  binder.Bind({"meta_storagepb.MetaStorage/Put", kAdmins}, &MetaStorageApi::Put, &meta_storage_);
  binder.Bind({"meta_storagepb.MetaStorage/Delete", kAdmins}, &MetaStorageApi::Delete,
              &meta_storage_);
  BindWatchStream(binder, {"meta_storagepb.MetaStorage/Watch", kAllRoles},
                  &MetaStorageApi::BeginWatch, &MetaStorageApi::FillChanges, &meta_storage_,
                  history_, &keys_, loop_);
  binder.Bind({"pdpb.PD/StoreGlobalConfig", kAdmins}, &GlobalConfigApi::StoreGlobalConfig,
              &global_config_);
  binder.Bind({"pdpb.PD/LoadGlobalConfig", kAllRoles}, &GlobalConfigApi::LoadGlobalConfig,
              &global_config_);
  BindWatchStream(binder, {"pdpb.PD/WatchGlobalConfig", kAllRoles}, &GlobalConfigApi::BeginWatch,
                  &GlobalConfigApi::FillChanges, &global_config_, history_, &keys_, loop_);
  BindResourceGroups(binder);
}

void SharedKeyService::BindResourceGroups(rpc::MethodBinder& binder) {
  binder.Bind({"resource_manager.ResourceManager/ListResourceGroups", kAllRoles},
              &ResourceGroupApi::ListResourceGroups, &resource_groups_);
  binder.Bind({"resource_manager.ResourceManager/GetResourceGroup", kAllRoles},
              &ResourceGroupApi::GetResourceGroup, &resource_groups_);
  binder.Bind({"resource_manager.ResourceManager/AddResourceGroup", kAdmins},
              &ResourceGroupApi::AddResourceGroup, &resource_groups_);
  binder.Bind({"resource_manager.ResourceManager/ModifyResourceGroup", kAdmins},
              &ResourceGroupApi::ModifyResourceGroup, &resource_groups_);
  binder.Bind({"resource_manager.ResourceManager/DeleteResourceGroup", kAdmins},
              &ResourceGroupApi::DeleteResourceGroup, &resource_groups_);
  // client-go opens this stream at its start, and works without it. A user must not take TiDB's
  // tokens.
  BindCallStream(binder,
                 {"resource_manager.ResourceManager/AcquireTokenBuckets",
                  {.roles = kAllRoles.roles, .hides_refusals = true}},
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
      history_(&guard_, parts.store, parts.clock),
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
  teams_.auth.SetServer(&binder);
  BindCluster(binder);
  BindMembership(binder);
  BindRegions(binder);
  BindGc(binder);
  BindSteering(binder);
  shared_keys_.Bind(binder);
  BindOthers(binder);
}

void PdService::BindCluster(rpc::MethodBinder& binder) {
  binder.Bind({"pdpb.PD/GetMembers", kAllRoles | kUsers}, &MemberApi::GetMembers, &members_);
  binder.Bind({"pdpb.PD/GetClusterInfo", kAllRoles | kUsers}, &MemberApi::GetClusterInfo,
              &members_);
  BindCallStream(binder,
                 {.name = "pdpb.PD/Tso", .callers = kAllRoles | kUsers, .is_thread_safe = true},
                 &TsoApi::Tso, &tso_, kMaxPendingTso);
  binder.Bind({"pdpb.PD/GetMinTS", kAllRoles | kUsers}, &TsoApi::GetMinTS, &tso_);
  binder.Bind({"pdpb.PD/SetExternalTimestamp", kAdmins},
              &ExternalTimestampApi::SetExternalTimestamp, &external_timestamp_);
  binder.Bind({"pdpb.PD/GetExternalTimestamp", kAllRoles},
              &ExternalTimestampApi::GetExternalTimestamp, &external_timestamp_);
  binder.Bind({"pdpb.PD/Bootstrap", kStores}, &ClusterApi::Bootstrap, &cluster_);
  binder.Bind({"pdpb.PD/IsBootstrapped", kAllRoles}, &ClusterApi::IsBootstrapped, &cluster_);
  // `flotilla recover` makes regions too.
  binder.Bind({"pdpb.PD/AllocID", kStores | kAdmins}, &ClusterApi::AllocID, &cluster_);
  binder.Bind({"pdpb.PD/GetStore", kAllRoles | kUsers}, &ClusterApi::GetStore, &cluster_);
  binder.Bind({"pdpb.PD/PutStore", kStores}, &ClusterApi::PutStore, &cluster_);
  binder.Bind({"flotilla.registry.v1.StoreRegistry/Register", kStores}, &StoreRegistryApi::Register,
              &registry_);
  binder.Bind({"flotilla.registry.v1.StoreRegistry/Sync", kStores}, &StoreRegistryApi::Sync,
              &registry_);
  binder.Bind({"flotilla.registry.v1.StoreRegistry/SavePosition", kStores},
              &StoreRegistryApi::SavePosition, &registry_);
  binder.Bind({"pdpb.PD/GetAllStores", kAllRoles | kUsers}, &ClusterApi::GetAllStores, &cluster_);
  binder.Bind({"pdpb.PD/StoreHeartbeat", kStores}, &ClusterApi::StoreHeartbeat, &cluster_);
  binder.Bind({"pdpb.PD/GetClusterConfig", kAllRoles}, &ClusterApi::GetClusterConfig, &cluster_);
  binder.Bind({"pdpb.PD/PutClusterConfig", kAdmins}, &ClusterApi::PutClusterConfig, &cluster_);
}

void PdService::BindMembership(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.membership.v1.Membership/Join", kPdMembers}, &MembershipApi::Join,
              &membership_);
  binder.Bind({"flotilla.membership.v1.Membership/GetMembers", kAllRoles | kUsers},
              &MembershipApi::GetMembers, &membership_);
  binder.Bind({"flotilla.membership.v1.Membership/RemoveMember", kAdmins},
              &MembershipApi::RemoveMember, &membership_);
  binder.Bind({"flotilla.membership.v1.Membership/TransferLeader", kAdmins},
              &MembershipApi::TransferLeader, &membership_);
}

void PdService::BindRegions(rpc::MethodBinder& binder) {
  binder.AddStream(
      {"pdpb.PD/RegionHeartbeat", kStores}, [this](std::shared_ptr<rpc::StreamControl> control) {
        auto stream = std::make_shared<HeartbeatStream>(&heartbeats_, std::move(control));
        heartbeats_.OnOpened(stream);
        return stream;
      });
  binder.Bind({"pdpb.PD/GetRegion", kAllRoles | kUsers}, &RegionApi::GetRegion, &regions_);
  binder.Bind({"pdpb.PD/GetPrevRegion", kAllRoles | kUsers}, &RegionApi::GetPrevRegion, &regions_);
  binder.Bind({"pdpb.PD/GetRegionByID", kAllRoles | kUsers}, &RegionApi::GetRegionByID, &regions_);
  BindCallStream(binder, {"pdpb.PD/QueryRegion", kAllRoles | kUsers}, &RegionApi::QueryRegion,
                 &regions_, kMaxPendingQueries);
  binder.Bind({"pdpb.PD/ScanRegions", kAllRoles | kUsers}, &RegionApi::ScanRegions, &regions_);
  binder.Bind({"pdpb.PD/BatchScanRegions", kAllRoles | kUsers}, &RegionApi::BatchScanRegions,
              &regions_);
  binder.Bind({"pdpb.PD/AskBatchSplit", kStores}, &SplitApi::AskBatchSplit, &splits_);
  binder.Bind({"pdpb.PD/ReportBatchSplit", kStores}, &SplitApi::ReportBatchSplit, &splits_);
  binder.Bind({"pdpb.PD/SplitRegions", kAdmins}, &SplitApi::SplitRegions, &splits_);
  // client-go splits regions at the stores and scatters them in one call.
  binder.Bind({"pdpb.PD/ScatterRegion", kClients | kUsers}, &SplitApi::ScatterRegion, &splits_);
  binder.Bind({"pdpb.PD/SplitAndScatterRegions", kAdmins}, &SplitApi::SplitAndScatterRegions,
              &splits_);
  binder.Bind({"pdpb.PD/GetOperator", kAllRoles | kUsers}, &SplitApi::GetOperator, &splits_);
}

void PdService::BindGc(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.history.v1.History/Switch", kAdmins}, &HistoryApi::Switch, &history_);
  binder.Bind({"flotilla.history.v1.History/Hold", kClients | kPdMembers | kUsers},
              &HistoryApi::Hold, &history_);
  binder.Bind({"flotilla.history.v1.History/GetWish", kAllRoles | kUsers}, &HistoryApi::GetWish,
              &history_);
  binder.Bind({"pdpb.PD/GetGCSafePoint", kAllRoles | kUsers}, &GcApi::GetGCSafePoint, &gc_);
  binder.Bind({"pdpb.PD/UpdateGCSafePoint", kAdmins}, &GcApi::UpdateGCSafePoint, &gc_);
  binder.Bind({"pdpb.PD/UpdateServiceGCSafePoint", kClients | kUsers},
              &GcApi::UpdateServiceGCSafePoint, &gc_);
  binder.Bind({"pdpb.PD/AdvanceGCSafePoint", kAdmins}, &GcApi::AdvanceGCSafePoint, &gc_);
  binder.Bind({"pdpb.PD/AdvanceTxnSafePoint", kAdmins}, &GcApi::AdvanceTxnSafePoint, &gc_);
  binder.Bind({"pdpb.PD/SetGCBarrier", kClients | kPdMembers | kUsers}, &GcApi::SetGCBarrier, &gc_);
  binder.Bind({"pdpb.PD/DeleteGCBarrier", kClients | kPdMembers | kUsers}, &GcApi::DeleteGCBarrier,
              &gc_);
  binder.Bind({"pdpb.PD/GetGCState", kAllRoles | kUsers}, &GcApi::GetGCState, &gc_);
  binder.Bind({"flotilla.gc.v1.GcAdmin/GetStatus", kAllRoles | kUsers}, &GcApi::GetStatus, &gc_);
  binder.Bind({"flotilla.gc.v1.GcAdmin/Run", kAdmins}, &GcApi::Run, &gc_);
  binder.Bind({"flotilla.gc.v1.GcAdmin/Resume", kAdmins}, &GcApi::Resume, &gc_);
}

void PdService::BindSteering(rpc::MethodBinder& binder) {
  binder.Bind({"flotilla.steering.v1.Steering/StartOperator", kAdmins}, &OperatorApi::StartOperator,
              &operators_);
  binder.Bind({"flotilla.steering.v1.Steering/GetOperatorPreview", kAllRoles},
              &OperatorApi::GetOperatorPreview, &operators_);
  binder.Bind({"flotilla.steering.v1.Steering/GetOperators", kAllRoles}, &OperatorApi::GetOperators,
              &operators_);
  binder.Bind({"flotilla.steering.v1.Steering/CancelOperator", kAdmins},
              &OperatorApi::CancelOperator, &operators_);
  binder.Bind({"flotilla.steering.v1.Steering/GetStores", kAllRoles}, &StoreSteeringApi::GetStores,
              &stores_);
  binder.Bind({"flotilla.steering.v1.Steering/UpdateStore", kAdmins},
              &StoreSteeringApi::UpdateStore, &stores_);
  binder.Bind({"flotilla.steering.v1.Steering/RemoveStore", kAdmins},
              &StoreSteeringApi::RemoveStore, &stores_);
  binder.Bind({"flotilla.steering.v1.Steering/GetRegionSizes", kAllRoles | kUsers},
              &RegionApi::GetRegionSizes, &regions_);
  binder.Bind({"flotilla.summary.v1.Summary/GetRegions", kAllRoles | kUsers},
              &RegionApi::GetSummary, &regions_);
  binder.Bind({"flotilla.steering.v1.Steering/GetHotKeys", kClients | kUsers},
              &RegionApi::GetHotKeys, &regions_);
  binder.Bind({"flotilla.steering.v1.Steering/GetRingPlan", kAllRoles}, &RegionApi::GetRingPlan,
              &regions_);
  binder.Bind({"flotilla.steering.v1.Steering/GetSchedulers", kAllRoles}, &PolicyApi::GetSchedulers,
              &policies_);
  binder.Bind({"flotilla.steering.v1.Steering/SetScheduler", kAdmins}, &PolicyApi::SetScheduler,
              &policies_);
  binder.Bind({"flotilla.steering.v1.Steering/GetPlacementRules", kAllRoles},
              &PolicyApi::GetPlacementRules, &policies_);
  binder.Bind({"flotilla.steering.v1.Steering/SetPlacementRule", kAdmins},
              &PolicyApi::SetPlacementRule, &policies_);
  binder.Bind({"flotilla.steering.v1.Steering/DeletePlacementRule", kAdmins},
              &PolicyApi::DeletePlacementRule, &policies_);
  binder.Bind({"flotilla.steering.v1.Steering/GetOptions", kAllRoles}, &PolicyApi::GetOptions,
              &policies_);
  binder.Bind({"flotilla.steering.v1.Steering/SetOptions", kAdmins}, &PolicyApi::SetOptions,
              &policies_);
}

void PdService::BindOthers(rpc::MethodBinder& binder) {
  binder.Bind({"keyspacepb.Keyspace/LoadKeyspace", kAllRoles | kUsers}, &KeyspaceApi::LoadKeyspace,
              &keyspaces_);
  binder.Bind({"keyspacepb.Keyspace/LoadKeyspaceByID", kAllRoles | kUsers},
              &KeyspaceApi::LoadKeyspaceByID, &keyspaces_);
  binder.Bind({"keyspacepb.Keyspace/UpdateKeyspaceState", kAdmins},
              &KeyspaceApi::UpdateKeyspaceState, &keyspaces_);
  binder.Bind({"keyspacepb.Keyspace/GetAllKeyspaces", kAllRoles | kUsers},
              &KeyspaceApi::GetAllKeyspaces, &keyspaces_);
  binder.Bind({"flotilla.keyspace.v1.KeyspaceAdmin/CreateKeyspace", kAdmins},
              &KeyspaceApi::CreateKeyspace, &keyspaces_);
  binder.Bind({"flotilla.keyspace.v1.KeyspaceAdmin/DeleteKeyspace", kAdmins},
              &KeyspaceApi::DeleteKeyspace, &keyspaces_);
  binder.Bind({"flotilla.keyspace.v1.KeyspaceAdmin/GetDeletion", kAdmins},
              &KeyspaceApi::GetDeletion, &keyspaces_);
  binder.Bind({"flotilla.keyspace.v1.KeyspaceAdmin/GetSuccession", kAllRoles | kUsers},
              &KeyspaceApi::GetSuccession, &keyspaces_);
  binder.Bind({"flotilla.liveness.v1.Liveness/Ping", kStores}, &ClusterApi::Ping, &cluster_);
  binder.Bind({"flotilla.audit.v1.AuditLog/GetEntries", kAdmins}, &AuditApi::GetEntries,
              &teams_.audit);
  binder.Bind({"flotilla.audit.v1.AuditLog/Append", kPdMembers | kStores}, &AuditApi::Append,
              &teams_.audit);
  binder.Bind({"flotilla.auth.v1.Auth/Get", kAdmins | kPdMembers | kUsers}, &AuthApi::Get,
              &teams_.auth);
  binder.Bind({"flotilla.auth.v1.Auth/CheckCall", kAllRoles | kUsers}, &AuthApi::CheckCall,
              &teams_.auth);
  binder.Bind({"flotilla.auth.v1.Auth/GetStatus", kAllRoles}, &AuthApi::GetStatus, &teams_.auth);
  binder.Bind({"flotilla.auth.v1.Auth/Change", kAdmins | kUsers}, &AuthApi::Change, &teams_.auth);
  binder.Bind({"flotilla.auth.v1.Auth/GetSpread", kAdmins | kPdMembers | kUsers},
              &AuthApi::GetSpread, &teams_.auth);
  binder.Bind(
      {.name = "flotilla.auth.v1.Auth/Follow", .callers = kStores, .logs_slow_calls = false},
      &AuthApi::Follow, &teams_.auth);
  binder.Bind({"flotilla.usage.v1.Usage/GetUsage", kAllRoles | kUsers}, &UsageApi::GetUsage,
              &teams_.usage);
  binder.Bind({"flotilla.usage.v1.Usage/SetQuota", kAdmins}, &UsageApi::SetQuota, &teams_.usage);
  binder.Bind({"flotilla.usage.v1.Usage/Report", kStores}, &UsageApi::Report, &teams_.usage);
  binder.Bind({"flotilla.backup.v1.BackupJobs/GetJobs", kAllRoles}, &BackupJobsApi::GetJobs,
              &backups_);
  binder.Bind({"flotilla.backup.v1.BackupJobs/ChangeJobs", kAdmins}, &BackupJobsApi::ChangeJobs,
              &backups_);
  binder.Bind({"flotilla.backup.v1.BackupJobs/RecordBackup", kClients | kPdMembers},
              &BackupJobsApi::RecordBackup, &backups_);
  binder.Bind({"flotilla.repair.v1.Repair/DeclareLost", kAdmins}, &RepairApi::DeclareLost,
              &repairs_);
  binder.Bind({"flotilla.recovery.v1.StoreLoss/GiveUpStores", kAdmins}, &RepairApi::GiveUpStores,
              &repairs_);
  binder.Bind({"flotilla.repair.v1.Repair/RebuildReplica", kAdmins}, &RepairApi::RebuildReplica,
              &repairs_);
  binder.Bind({"flotilla.repair.v1.Repair/ReportCheck", kStores}, &RepairApi::ReportCheck,
              &repairs_);
  binder.Bind({"flotilla.repair.v1.Repair/GetChecks", kAllRoles}, &RepairApi::GetChecks, &repairs_);
  binder.Bind({"flotilla.quarantine.v1.Quarantine/GetFindings", kStores}, &RepairApi::GetFindings,
              &repairs_);
  binder.Bind({"flotilla.quarantine.v1.Quarantine/TrustReplica", kAdmins}, &RepairApi::TrustReplica,
              &repairs_);
  binder.Bind({"etcdserverpb.Cluster/MemberList", kAllRoles | kUsers}, &MemberApi::MemberList,
              &members_);
}

}  // namespace flotilla::pd
