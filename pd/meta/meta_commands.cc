#include "pd/meta/meta_commands.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/base/fair_shares.h"
#include "common/base/status_macros.h"
#include "pd/gc/gc_rules.h"
#include "pd/keyspace/keyspace_rules.h"
#include "pd/meta/backup_jobs.h"
#include "pd/meta/cluster_version.h"
#include "pd/meta/meta_keys.h"
#include "pd/meta/meta_reader.h"
#include "pd/meta/rights_editor.h"
#include "pd/meta/store_memory.h"

namespace flotilla::pd {
namespace {

// AlreadyExists: another living store has its address. ResourceExhausted: there are too many.
absl::Status CheckPlaceFor(const metapb::Store& store, const std::vector<metapb::Store>& stores) {
  const bool is_known = std::ranges::count(stores, store.id(), &metapb::Store::id) > 0;
  for (const metapb::Store& other : stores) {
    if (other.id() != store.id() && other.state() != metapb::Tombstone &&
        !other.physically_destroyed() && other.address() == store.address()) {
      const std::string remedy =
          is_known ? "This store can take it once that one has been silent for 20 s"
                   : absl::StrCat(
                         "This store's directory is new. If that store's disk is only not mounted, "
                         "mount it; if that store has moved, start it first. Only if its data are "
                         "lost for good, free its address: flotilla store declare-lost ",
                         other.id());
      return absl::AlreadyExistsError(
          absl::StrCat("duplicated store address: store ", store.id(), " address ", store.address(),
                       ", already registered by store ", other.id(), ". ", remedy));
    }
  }
  if (is_known || stores.size() < kMaxStores) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("more than ", kMaxStores, " stores"));
}

}  // namespace

absl::StatusOr<meta::v1::Result> MetaCommands::Run(const meta::v1::Command& command) {
  if (command.mirror_writer() != 0) {
    RETURN_IF_ERROR(CheckMirrorWriter(MustRead(reader_->BackupJobs()), command.mirror_writer()));
  }
  ResultOr result = Carry(command);
  if (result.ok() && command.has_audit()) Record(command.audit());
  return result;
}

MetaCommands::ResultOr MetaCommands::Carry(const meta::v1::Command& command) {
  switch (command.body_case()) {
    case meta::v1::Command::kInitCluster:
      return Do(command.init_cluster());
    case meta::v1::Command::kReserveIds:
      return Do(command.reserve_ids());
    case meta::v1::Command::kSaveTsoLimit:
      return Do(command.save_tso_limit());
    case meta::v1::Command::kBootstrap:
      return Do(command.bootstrap());
    case meta::v1::Command::kPutStore:
      return Do(command.put_store());
    case meta::v1::Command::kUpdateRegions:
      return Do(command.update_regions());
    case meta::v1::Command::kCreateKeyspace:
      return Do(command.create_keyspace());
    case meta::v1::Command::kUpdateKeyspaceState:
      return Do(command.update_keyspace_state());
    case meta::v1::Command::kAdvanceTxnSafePoint:
      return Do(command.advance_txn_safe_point());
    case meta::v1::Command::kAdvanceGcSafePoint:
      return Do(command.advance_gc_safe_point());
    case meta::v1::Command::kSetGcBarrier:
      return Do(command.set_gc_barrier());
    case meta::v1::Command::kDeleteGcBarrier:
      return Do(command.delete_gc_barrier());
    case meta::v1::Command::kPutEtcd:
      return Do(command.put_etcd());
    case meta::v1::Command::kDeclareLost:
      return Do(command.declare_lost());
    case meta::v1::Command::kBuryStore:
      return Do(command.bury_store());
    case meta::v1::Command::kRecordFinding:
      return Do(command.record_finding());
    case meta::v1::Command::kRegisterStore:
      return Do(command.register_store());
    case meta::v1::Command::kSaveStorePosition:
      return Do(command.save_store_position());
    case meta::v1::Command::kUpdateStoreSettings:
      return Do(command.update_store_settings());
    case meta::v1::Command::kRemoveStore:
      return Do(command.remove_store());
    case meta::v1::Command::kSetSchedulerSwitch:
      return Do(command.set_scheduler_switch());
    case meta::v1::Command::kSetPlacementRule:
      return Do(command.set_placement_rule());
    case meta::v1::Command::kDeletePlacementRule:
      return Do(command.delete_placement_rule());
    case meta::v1::Command::kSetOptions:
      return Do(command.set_options());
    case meta::v1::Command::kPutMember:
      return Do(command.put_member());
    default:
      return CarryOthers(command);
  }
}

MetaCommands::ResultOr MetaCommands::CarryOthers(const meta::v1::Command& command) {
  switch (command.body_case()) {
    case meta::v1::Command::kRecordAudit:
      return Do(command.record_audit());
    case meta::v1::Command::kSwitchHistory:
      return Do(command.switch_history());
    case meta::v1::Command::kDeleteKeyspace:
      return Do(command.delete_keyspace());
    case meta::v1::Command::kSetRegionLabels:
      return Do(command.set_region_labels());
    case meta::v1::Command::kChangeEtcd:
      return Do(command.change_etcd());
    case meta::v1::Command::kSetExternalTimestamp:
      return Do(command.set_external_timestamp());
    case meta::v1::Command::kRaiseClusterVersion:
      return Do(command.raise_cluster_version());
    case meta::v1::Command::kChangeBackupJobs:
      return Do(command.change_backup_jobs());
    case meta::v1::Command::kEtcd:
      return Do(command.etcd());
    case meta::v1::Command::kResumeGc:
      return Do(command.resume_gc());
    case meta::v1::Command::kSetRuleBundles:
      return Do(command.set_rule_bundles());
    case meta::v1::Command::kChangeRights:
      return Do(command.change_rights());
    case meta::v1::Command::kSetQuota:
      return Do(command.set_quota());
    case meta::v1::Command::kRecordActivity:
      return Do(command.record_activity());
    default:
      return absl::InvalidArgumentError("metadata command without a known body");
  }
}

void MetaCommands::Put(std::string_view key, const google::protobuf::MessageLite& message) {
  batch_->Put(kMeta, key, message.SerializeAsString());
}

meta::v1::ClusterMeta MetaCommands::Cluster() const { return MustRead(reader_->Cluster()); }

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::InitCluster& command) {
  meta::v1::ClusterMeta cluster = Cluster();
  meta::v1::Result result;
  if (cluster.cluster_id() == 0) {
    if (command.cluster_id() == 0) return absl::InvalidArgumentError("cluster id 0");
    cluster.set_cluster_id(command.cluster_id());
    cluster.set_cluster_version(command.cluster_version());
    cluster.set_created_at_ms(now_ms_);
    cluster.set_next_id(1);
    cluster.set_next_keyspace_id(1);
    Put(kClusterKey, cluster);
    AddKeyspace(0, kDefaultKeyspaceName);
  }
  result.set_cluster_id(cluster.cluster_id());
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::ReserveIds& command) {
  meta::v1::ClusterMeta cluster = Cluster();
  meta::v1::Result result;
  result.set_first_id(cluster.next_id());
  cluster.set_next_id(cluster.next_id() + command.count());
  Put(kClusterKey, cluster);
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SaveTsoLimit& command) {
  meta::v1::ClusterMeta cluster = Cluster();
  // A leader lowers its own limit before a hand-over.
  if (command.limit_ms() > cluster.tso_limit_ms() || VersionOf(cluster) >= kNewestClusterVersion) {
    cluster.set_tso_limit_ms(command.limit_ms());
    if (command.agreed_ms() != 0) cluster.set_agreed_ms(command.agreed_ms());
    Put(kClusterKey, cluster);
  }
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::Bootstrap& command) {
  meta::v1::ClusterMeta cluster = Cluster();
  if (cluster.bootstrapped()) return absl::AlreadyExistsError("cluster is already bootstrapped");
  cluster.set_bootstrapped(true);
  Put(kClusterKey, cluster);
  Put(StoreKey(command.store().id()), command.store());
  Put(RegionKey(command.region().id()), command.region());
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::PutStore& command) {
  RETURN_IF_ERROR(Register(command.store(), /*is_ours=*/false));
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::RegisterStore& command) {
  const uint64_t id = command.store().id();
  const registry::v1::StoreMemory memory = MustRead(reader_->StoreMemory(id));
  const std::optional<registry::v1::StoreMemory> after =
      AfterStart(memory, command, Cluster().recovered_at_ms() != 0);
  if (after.has_value()) {
    RETURN_IF_ERROR(Register(command.store(), /*is_ours=*/true, command.takes_address()));
    Put(StoreMemoryKey(id), *after);
  }
  meta::v1::Result result;
  result.mutable_register_store()->set_accepted(after.has_value());
  *result.mutable_register_store()->mutable_memory() = after.value_or(memory);
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SaveStorePosition& command) {
  const registry::v1::StoreMemory memory = MustRead(reader_->StoreMemory(command.store_id()));
  const registry::v1::StoreMemory after =
      AfterReport(memory, command, Cluster().recovered_at_ms() != 0);
  if (after.generation() != memory.generation() || after.position() != memory.position()) {
    Put(StoreMemoryKey(command.store_id()), after);
  }
  return meta::v1::Result();
}

absl::Status MetaCommands::Register(metapb::Store store, bool is_ours, bool takes_address) {
  const std::optional<metapb::Store> former = MustRead(reader_->Store(store.id()));
  if (former.has_value() && former->physically_destroyed()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "store ", store.id(),
        " was declared lost and may not rejoin: start a new store with an empty directory"));
  }
  if (former.has_value() && former->state() == metapb::Tombstone) {
    return absl::FailedPreconditionError(
        absl::StrCat("store ", store.id(),
                     " was removed from the cluster: start a new store with an empty directory"));
  }
  RETURN_IF_ERROR(CheckStoreRelease(store, is_ours, VersionOf(Cluster())));
  // If the store's address is unchanged, no other store can have registered it: so thousands of
  // stores that start together are not compared with each other.
  if (!former.has_value() || (former->address() != store.address() && !takes_address)) {
    RETURN_IF_ERROR(CheckPlaceFor(store, MustRead(reader_->Stores())));
  }
  // Registering again does not bring a store back that is being removed.
  store.set_state(former.has_value() ? former->state() : metapb::Up);
  store.set_node_state(former.has_value() ? former->node_state() : metapb::Serving);
  Put(StoreKey(store.id()), store);
  return absl::OkStatus();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::UpdateRegions& command) {
  for (const uint64_t id : command.removed()) batch_->Delete(kMeta, RegionKey(id));
  for (const metapb::Region& region : command.put()) {
    const std::optional<metapb::Region> stored = MustRead(reader_->Region(region.id()));
    if (stored.has_value() &&
        (stored->region_epoch().version() > region.region_epoch().version() ||
         stored->region_epoch().conf_ver() > region.region_epoch().conf_ver())) {
      continue;
    }
    Put(RegionKey(region.id()), region);
  }
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::AdvanceTxnSafePoint& command) {
  meta::v1::GcState state = MustRead(reader_->Gc());
  meta::v1::Result result;
  ASSIGN_OR_RETURN(*result.mutable_safe_point(),
                   pd::AdvanceTxnSafePoint(state, AllBarriers(*reader_),
                                           {command.target(), command.readers()}, now_ms_));
  Put(kGcStateKey, state);
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::AdvanceGcSafePoint& command) {
  meta::v1::GcState state = MustRead(reader_->Gc());
  meta::v1::Result result;
  if (command.has_application()) *state.mutable_application() = command.application();
  if (command.with_txn_safe_point()) {
    *result.mutable_safe_point() =
        AdvanceBothSafePoints(state, AllBarriers(*reader_), command.target(), now_ms_);
  } else {
    ASSIGN_OR_RETURN(*result.mutable_safe_point(), pd::AdvanceGcSafePoint(state, command.target()));
  }
  Put(kGcStateKey, state);
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::SetGcBarrier& command) {
  meta::v1::GcBarrier barrier = command.barrier();
  const auto before = MustRead(reader_->Barrier(barrier.barrier_id()));
  const bool replaces = before.has_value() && !IsBarrierExpired(*before, now_ms_);
  RETURN_IF_ERROR(CheckBarrier(MustRead(reader_->Gc()), barrier, replaces ? &*before : nullptr));
  bool known = false;
  size_t standing = 0;
  size_t of_owner = 0;
  for (const meta::v1::GcBarrier& other : MustRead(reader_->Barriers())) {
    if (other.barrier_id() == barrier.barrier_id()) {
      known = true;
      // An administrator who reads a user's feed does not take it away.
      if (!other.owner().empty() && !IsBarrierExpired(other, now_ms_)) {
        barrier.set_owner(other.owner());
      }
    } else if (IsBarrierExpired(other, now_ms_)) {
      batch_->Delete(kMeta, BarrierKey(other.barrier_id()));
    } else {
      ++standing;
      if (other.owner() == barrier.owner()) ++of_owner;
    }
  }
  if (!known && !FairShares::Allows(kMaxGcBarriers, of_owner, standing)) {
    return absl::ResourceExhaustedError(absl::StrCat("more than ", kMaxGcBarriers, " GC barriers"));
  }
  Put(BarrierKey(barrier.barrier_id()), barrier);
  meta::v1::Result result;
  *result.mutable_barrier() = barrier;
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::DeleteGcBarrier& command) {
  meta::v1::Result result;
  const std::vector<meta::v1::GcBarrier> barriers = AllBarriers(*reader_);
  if (command.barrier_id().starts_with(kEtcdMinStartPrefix) &&
      VersionOf(Cluster()) >= replayed::kMinStartBarriers) {
    // The key of a server that has stopped may have no lease that would remove it.
    meta::v1::ChangeEtcd deletion;
    deletion.add_changes()->set_key(command.barrier_id());
    deletion.mutable_changes(0)->set_deletes(true);
    ASSIGN_OR_RETURN(result, Do(deletion));
  }
  for (const meta::v1::GcBarrier& barrier : barriers) {
    if (barrier.barrier_id() != command.barrier_id()) continue;
    batch_->Delete(kMeta, BarrierKey(command.barrier_id()));
    if (!IsBarrierExpired(barrier, now_ms_)) *result.mutable_barrier() = barrier;
  }
  return result;
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::DeclareLost& command) {
  std::optional<metapb::Store> store = MustRead(reader_->Store(command.store_id()));
  if (!store.has_value()) {
    return absl::NotFoundError(absl::StrCat("store ", command.store_id(), " does not exist"));
  }
  if (store->state() != metapb::Tombstone) {
    store->set_state(metapb::Offline);
    store->set_node_state(metapb::Removing);
  }
  store->set_physically_destroyed(true);
  Put(StoreKey(store->id()), *store);
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::BuryStore& command) {
  std::optional<metapb::Store> store = MustRead(reader_->Store(command.store_id()));
  if (!store.has_value() || store->state() == metapb::Up) {
    return absl::FailedPreconditionError(
        absl::StrCat("store ", command.store_id(), " was neither declared lost nor removed"));
  }
  // The leader has counted the store's replicas. A scan takes seconds in a large cluster.
  std::vector<metapb::Region> regions;
  if (VersionOf(Cluster()) < replayed::kQuickTombstones) regions = MustRead(reader_->Regions());
  for (const metapb::Region& region : regions) {
    for (const metapb::Peer& peer : region.peers()) {
      if (peer.store_id() != store->id()) continue;
      return absl::FailedPreconditionError(
          absl::StrCat("region ", region.id(), " has a peer on store ", store->id()));
    }
  }
  store->set_state(metapb::Tombstone);
  store->set_node_state(metapb::Removed);
  Put(StoreKey(store->id()), *store);
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const meta::v1::RecordFinding& command) {
  const meta::v1::Finding& finding = command.finding();
  if (finding.differing().empty()) {
    batch_->Delete(kMeta, FindingKey(finding.region_id()));
  } else {
    Put(FindingKey(finding.region_id()), finding);
  }
  return meta::v1::Result();
}

MetaCommands::ResultOr MetaCommands::Do(const auth::v1::RightsChange& command) {
  ASSIGN_OR_RETURN(const uint64_t version, RightsEditor(reader_, batch_, now_ms_).Apply(command));
  meta::v1::Result result;
  result.set_rights_version(version);
  return result;
}

}  // namespace flotilla::pd
