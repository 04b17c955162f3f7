// Reads PD's replicated state from the data engine: as this member has applied it.
//
// Thread-safe. An error is the engine's, or DataLoss when what is stored cannot be read; both mean
// that the process cannot trust its disk.
#ifndef FLOTILLA_PD_META_META_READER_H_
#define FLOTILLA_PD_META_META_READER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "common/base/check.h"
#include "common/base/key_range.h"
#include "common/engine/kv_engine.h"
#include "etcd/mvccpb.pb.h"
#include "flotilla/keyspace.pb.h"
#include "flotilla/pd_meta.pb.h"
#include "tikv/keyspacepb.pb.h"
#include "tikv/metapb.pb.h"

namespace flotilla::pd {

class MetaReader {
 public:
  // Null snapshot: the latest state. Both must outlive the reader.
  explicit MetaReader(const engine::KvEngine* engine, const engine::Snapshot* snapshot = nullptr)
      : engine_(engine), snapshot_(snapshot) {}

  // Returns a reader of the latest state that does not see later changes.
  MetaReader Frozen() const;

  // nullopt: nothing was ever applied.
  absl::StatusOr<std::optional<meta::v1::AppliedState>> Applied() const;
  // Returns the applied state that a crash right now would leave.
  absl::StatusOr<std::optional<meta::v1::AppliedState>> FlushedApplied() const;

  // Returns the log index of the last change to the metadata that stores keep a copy of. Limits,
  // regions and stores' own reports change all the time and do not count. 0: there was none since
  // the member runs a release that records it.
  absl::StatusOr<uint64_t> LastChange() const;

  // All zero before the first command.
  absl::StatusOr<meta::v1::ClusterMeta> Cluster() const;
  absl::StatusOr<std::optional<metapb::Store>> Store(uint64_t id) const;
  absl::StatusOr<std::vector<metapb::Store>> Stores() const;
  // All zero for a store that never registered with what its data remember.
  absl::StatusOr<registry::v1::StoreMemory> StoreMemory(uint64_t store_id) const;
  // All unset for a store without settings.
  absl::StatusOr<steering::v1::StoreSettings> StoreSettings(uint64_t store_id) const;
  // What users have set, and nothing else: neither defaults nor what keyspaces bring along.
  absl::StatusOr<std::vector<meta::v1::SchedulerSwitch>> SchedulerSwitches() const;
  absl::StatusOr<std::optional<steering::v1::PlacementRule>> PlacementRule(
      std::string_view group, std::string_view id) const;
  absl::StatusOr<std::vector<steering::v1::PlacementRule>> PlacementRules() const;
  absl::StatusOr<std::vector<meta::v1::RuleGroup>> RuleGroups() const;
  absl::StatusOr<std::vector<meta::v1::OptionValue>> Options() const;
  // Also those that have expired.
  absl::StatusOr<std::vector<meta::v1::OptionValue>> TemporaryOptions() const;
  // In the order of their ids; also those that have expired.
  absl::StatusOr<std::vector<steering::v1::RegionLabelRule>> RegionLabels() const;
  absl::StatusOr<std::optional<metapb::Region>> Region(uint64_t id) const;
  // In the order of their ids. A `limit` of 0 means all.
  absl::StatusOr<std::vector<metapb::Region>> Regions(uint64_t first_id = 0,
                                                      size_t limit = 0) const;
  // Findings are stored by region. Some may name peers that are no longer members.
  absl::StatusOr<std::optional<meta::v1::Finding>> Finding(uint64_t region_id) const;
  absl::StatusOr<std::vector<meta::v1::Finding>> Findings() const;
  absl::StatusOr<std::optional<keyspacepb::KeyspaceMeta>> Keyspace(uint32_t id) const;
  absl::StatusOr<std::optional<keyspacepb::KeyspaceMeta>> KeyspaceByName(
      std::string_view name) const;
  // In the order of ids, from `first` on, at most `limit` (0: all).
  absl::StatusOr<std::vector<keyspacepb::KeyspaceMeta>> Keyspaces(uint32_t first,
                                                                  size_t limit) const;
  absl::StatusOr<keyspace::v1::DeletedKeyspaces> DeletedKeyspaces() const;
  // None: no deleted keyspace had this name.
  absl::StatusOr<std::optional<keyspace::v1::Succession>> Succession(std::string_view name) const;
  // With their keys.
  absl::StatusOr<std::vector<std::pair<std::string, keyspace::v1::Succession>>> Successions() const;
  absl::StatusOr<backup::v1::Jobs> BackupJobs() const;
  absl::StatusOr<meta::v1::GcState> Gc() const;
  absl::StatusOr<std::optional<meta::v1::GcBarrier>> Barrier(std::string_view id) const;
  absl::StatusOr<std::vector<meta::v1::GcBarrier>> Barriers() const;
  absl::StatusOr<std::optional<mvccpb::KeyValue>> Etcd(std::string_view key) const;
  // Keys in [first, last); an empty `last` is the end of all keys.
  absl::StatusOr<std::vector<mvccpb::KeyValue>> EtcdRange(std::string_view first,
                                                          std::string_view last) const;
  absl::StatusOr<std::optional<meta::v1::EtcdLease>> EtcdLease(int64_t id) const;
  absl::StatusOr<std::vector<meta::v1::EtcdLease>> EtcdLeases() const;
  absl::StatusOr<std::vector<std::string>> EtcdKeysOfLease(int64_t id) const;
  // nullopt: no key was written since an upgrade brought the totals, or since a recovery.
  absl::StatusOr<std::optional<meta::v1::EtcdTotals>> EtcdTotals() const;
  // Empty if the history does not have it.
  absl::StatusOr<meta::v1::EtcdEvents> EtcdChange(int64_t revision) const;
  // What the history has from `revision` on.
  absl::StatusOr<std::vector<meta::v1::EtcdEvents>> EtcdChanges(int64_t revision) const;
  // 0: none was set.
  absl::StatusOr<uint64_t> ExternalTimestamp() const;

  // All zero before the first change of users or rights.
  absl::StatusOr<auth::v1::Head> RightsHead() const;
  absl::StatusOr<std::optional<auth::v1::Principal>> Principal(std::string_view name) const;
  absl::StatusOr<std::vector<auth::v1::Principal>> Principals() const;
  absl::StatusOr<std::vector<auth::v1::Certificate>> RevokedCertificates() const;

  // With only the keyspace's id if it has none.
  absl::StatusOr<usage::v1::Quota> Quota(uint32_t keyspace_id) const;
  absl::StatusOr<std::vector<usage::v1::Quota>> Quotas() const;

  // All zero while the audit log is empty.
  absl::StatusOr<meta::v1::AuditHead> AuditHead() const;
  // Visits a trail's entries from the id `from` to `to`, which may be lower, until `visit` returns
  // false.
  absl::Status VisitAudit(audit::v1::Trail trail, uint64_t from, uint64_t to,
                          absl::FunctionRef<bool(audit::v1::Entry&)> visit) const;

  // PD's own members, as far as their names and addresses were recorded.
  absl::StatusOr<std::optional<membership::v1::Member>> Member(uint64_t id) const;
  absl::StatusOr<std::vector<membership::v1::Member>> Members() const;
  absl::StatusOr<std::optional<membership::v1::Member>> RemovedMember(uint64_t id) const;

  // Everything under kStatePrefix.
  absl::StatusOr<meta::v1::Snapshot> Dump() const;
  absl::StatusOr<meta::v1::Snapshot> Dump(const KeyRange& range) const;

 private:
  engine::ReadOptions HowToRead() const;
  template <typename Message>
  absl::StatusOr<std::optional<Message>> Load(std::string_view key) const;
  template <typename Message>
  absl::StatusOr<std::vector<Message>> LoadAll(const KeyRange& range, size_t limit = 0) const;
  // Visits until `visit` answers false.
  absl::Status Visit(const KeyRange& range,
                     absl::FunctionRef<bool(std::string_view, std::string_view)> visit) const;

  const engine::KvEngine* const engine_;
  const engine::Snapshot* const snapshot_;
  // Owns the snapshot of a frozen reader.
  std::shared_ptr<const engine::Snapshot> held_;
};

// Stops the process when the state cannot be read. For states that PD needs to run: a member that
// cannot read them must not change them either.
template <typename T>
T MustRead(absl::StatusOr<T> value) {
  CHECK_OK(value.status());
  return *std::move(value);
}

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_META_READER_H_
