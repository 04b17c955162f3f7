// What each replicated command does to the stored state.
//
// Pure: depends only on the stored state and the command, so that every member and every replay
// gets the same result. A refusal is a status and changes nothing.
//
// Thread: the apply worker.
#ifndef FLOTILLA_PD_META_META_COMMANDS_H_
#define FLOTILLA_PD_META_META_COMMANDS_H_

#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/engine/kv_engine.h"
#include "flotilla/pd_meta.pb.h"
#include "google/protobuf/message_lite.h"
#include "pd/meta/etcd_space.h"
#include "pd/meta/meta_reader.h"

namespace flotilla::pd {

inline constexpr size_t kMaxStores = 16'384;
// Of the names of deleted keyspaces, all but so many are forgotten after ten minutes.
inline constexpr size_t kRememberedNames = 256;
inline constexpr size_t kMaxRegionLabelRules = 1000;
// What the audit log keeps: so many changes, and so much of each other trail.
inline constexpr uint64_t kMaxAuditEntries = 5000;
inline constexpr uint64_t kMaxTrailBytes = 8 << 20;
// Each store gets all of them once a second.
inline constexpr size_t kMaxQuotas = 1000;

// The latest entry of the trail that is no longer kept; 0: there is none.
uint64_t DroppedAuditId(const meta::v1::AuditHead& head, audit::v1::Trail trail);

// The GC barriers, also expired ones. From replayed::kMinStartBarriers on, each key under
// kEtcdMinStartPrefix counts as a barrier of that name.
std::vector<meta::v1::GcBarrier> AllBarriers(const MetaReader& reader);

class MetaCommands {
 public:
  // Everything that was applied before must be visible to `reader`; writes go to `batch`.
  MetaCommands(const MetaReader* reader, engine::WriteBatch* batch, int64_t now_ms)
      : reader_(reader), batch_(batch), now_ms_(now_ms) {}

  // Errors of the engine stop the process; any other error is the refusal.
  // What succeeds is written to the audit log, if the command has an entry for it.
  absl::StatusOr<meta::v1::Result> Run(const meta::v1::Command& command);

 private:
  using ResultOr = absl::StatusOr<meta::v1::Result>;

  ResultOr Carry(const meta::v1::Command& command);
  // The second half of Carry.
  ResultOr CarryOthers(const meta::v1::Command& command);
  ResultOr Do(const auth::v1::RightsChange& command);
  // In audit_commands.cc.
  void Record(audit::v1::Entry entry);
  ResultOr Do(const meta::v1::RecordAudit& command);
  ResultOr Do(const meta::v1::RecordActivity& command);
  // In keyspace_commands.cc.
  ResultOr Do(const usage::v1::Quota& change);
  ResultOr Do(const meta::v1::DeleteKeyspace& command);
  ResultOr Do(const meta::v1::CreateKeyspace& command);
  ResultOr Do(const meta::v1::UpdateKeyspaceState& command);
  ResultOr Do(const meta::v1::SwitchHistory& command);
  keyspacepb::KeyspaceMeta AddKeyspace(uint32_t id, std::string_view name);
  // In backup_jobs.cc.
  ResultOr Do(const backup::v1::JobsChange& command);
  // In etcd_commands.cc.
  ResultOr Do(const meta::v1::PutEtcd& command);
  ResultOr Do(const meta::v1::ChangeEtcd& command);
  ResultOr Do(const meta::v1::SetExternalTimestamp& command);
  ResultOr Do(const meta::v1::EtcdCommand& command);
  ResultOr Do(const meta::v1::ResumeGc& command);
  // Writes the keys. Without events, it sets their revision to the present one.
  absl::Status WriteEtcd(meta::v1::EtcdEvents& events);
  // WriteEtcd within the quotas, and the history and totals with it: from replayed::kEtcdCommands
  // on.
  absl::Status CommitEtcd(meta::v1::EtcdEvents& events, meta::v1::EtcdTotals& totals);
  // Moves the safe point with its key, and records that a TiDB server has registered.
  absl::Status FollowGcKeys(const meta::v1::EtcdEvents& events);
  // Drops the oldest change from the history.
  void ForgetEtcdChange(meta::v1::EtcdTotals& totals);
  absl::StatusOr<meta::v1::EtcdLease> GrantLease(const etcdserverpb::LeaseGrantRequest& request,
                                                 meta::v1::EtcdTotals& totals);
  // Deletes the lease, and adds the deletions of its keys to `events`.
  void RevokeLease(int64_t id, meta::v1::EtcdEvents& events, meta::v1::EtcdTotals& totals);

  ResultOr Do(const meta::v1::InitCluster& command);
  ResultOr Do(const meta::v1::ReserveIds& command);
  ResultOr Do(const meta::v1::SaveTsoLimit& command);
  ResultOr Do(const meta::v1::Bootstrap& command);
  ResultOr Do(const meta::v1::PutStore& command);
  ResultOr Do(const meta::v1::UpdateRegions& command);
  ResultOr Do(const meta::v1::AdvanceTxnSafePoint& command);
  ResultOr Do(const meta::v1::AdvanceGcSafePoint& command);
  ResultOr Do(const meta::v1::SetGcBarrier& command);
  ResultOr Do(const meta::v1::DeleteGcBarrier& command);
  ResultOr Do(const meta::v1::DeclareLost& command);
  ResultOr Do(const meta::v1::BuryStore& command);
  ResultOr Do(const meta::v1::RecordFinding& command);
  ResultOr Do(const meta::v1::RegisterStore& command);
  ResultOr Do(const meta::v1::SaveStorePosition& command);
  // In member_commands.cc.
  ResultOr Do(const meta::v1::PutMember& command);
  ResultOr Do(const meta::v1::RaiseClusterVersion& command);
  // In steering_commands.cc.
  ResultOr Do(const meta::v1::UpdateStoreSettings& command);
  ResultOr Do(const meta::v1::RemoveStore& command);
  ResultOr Do(const meta::v1::SetSchedulerSwitch& command);
  ResultOr Do(const meta::v1::SetPlacementRule& command);
  ResultOr Do(const meta::v1::DeletePlacementRule& command);
  ResultOr Do(const meta::v1::SetRuleBundles& command);
  ResultOr Do(const meta::v1::SetOptions& command);
  ResultOr Do(const meta::v1::SetRegionLabels& command);

  // Writes what the store registers, unless its address is another one's, it was removed or its
  // release is too old. `is_ours`: see CheckStoreRelease.
  absl::Status Register(metapb::Store store, bool is_ours, bool takes_address = false);
  void ForgetOldNames();

  void Put(std::string_view key, const google::protobuf::MessageLite& message);
  meta::v1::ClusterMeta Cluster() const;

  const MetaReader* const reader_;
  engine::WriteBatch* const batch_;
  const int64_t now_ms_;
};

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_META_COMMANDS_H_
