#include "pd/meta/meta_reader.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "common/base/bytes.h"
#include "common/base/coding.h"
#include "common/base/key_text.h"
#include "common/base/status_macros.h"
#include "pd/meta/meta_keys.h"

namespace flotilla::pd {
namespace {

absl::Status Unreadable(std::string_view key) {
  return absl::DataLossError(absl::StrCat("stored metadata ", QuotedKey(key), " cannot be read"));
}

}  // namespace

MetaReader MetaReader::Frozen() const {
  std::shared_ptr<const engine::Snapshot> view = engine_->NewSnapshot();
  MetaReader frozen(engine_, view.get());
  frozen.held_ = std::move(view);
  return frozen;
}

engine::ReadOptions MetaReader::HowToRead() const {
  engine::ReadOptions options;
  options.snapshot = snapshot_;
  return options;
}

template <typename Message>
absl::StatusOr<std::optional<Message>> MetaReader::Load(std::string_view key) const {
  ASSIGN_OR_RETURN(const std::optional<std::string> value, engine_->Get(kMeta, key, HowToRead()));
  if (!value.has_value()) return std::optional<Message>();
  std::optional<Message> message(std::in_place);
  if (!message->ParseFromString(*value)) return Unreadable(key);
  return message;
}

absl::Status MetaReader::Visit(
    const KeyRange& range,
    absl::FunctionRef<bool(std::string_view, std::string_view)> visit) const {
  engine::ReadOptions options = HowToRead();
  options.bounds = range;
  const auto it = engine_->NewIterator(kMeta, options);
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    if (!visit(it->key(), it->value())) return absl::OkStatus();
  }
  return it->status();
}

template <typename Message>
absl::StatusOr<std::vector<Message>> MetaReader::LoadAll(const KeyRange& range,
                                                         size_t limit) const {
  std::vector<Message> all;
  absl::Status unreadable;
  RETURN_IF_ERROR(Visit(range, [&](std::string_view key, std::string_view value) {
    Message message;
    if (!message.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
      unreadable = Unreadable(key);
      return false;
    }
    all.push_back(std::move(message));
    return limit == 0 || all.size() < limit;
  }));
  RETURN_IF_ERROR(unreadable);
  return all;
}

absl::StatusOr<std::optional<meta::v1::AppliedState>> MetaReader::Applied() const {
  return Load<meta::v1::AppliedState>(kAppliedKey);
}

absl::StatusOr<std::optional<meta::v1::AppliedState>> MetaReader::FlushedApplied() const {
  ASSIGN_OR_RETURN(const std::optional<std::string> value, engine_->GetFlushed(kMeta, kAppliedKey));
  if (!value.has_value()) return std::optional<meta::v1::AppliedState>();
  std::optional<meta::v1::AppliedState> state(std::in_place);
  if (!state->ParseFromString(*value)) return Unreadable(kAppliedKey);
  return state;
}

absl::StatusOr<uint64_t> MetaReader::LastChange() const {
  ASSIGN_OR_RETURN(const std::optional<std::string> value,
                   engine_->Get(kMeta, kLastChangeKey, HowToRead()));
  uint64_t index = 0;
  if (!value.has_value()) return index;
  std::string_view rest = *value;
  if (!GetBigEndian64(rest, index)) return Unreadable(kLastChangeKey);
  return index;
}

absl::StatusOr<meta::v1::ClusterMeta> MetaReader::Cluster() const {
  ASSIGN_OR_RETURN(auto cluster, Load<meta::v1::ClusterMeta>(kClusterKey));
  return std::move(cluster).value_or(meta::v1::ClusterMeta());
}

absl::StatusOr<std::optional<metapb::Store>> MetaReader::Store(uint64_t id) const {
  return Load<metapb::Store>(StoreKey(id));
}

absl::StatusOr<std::vector<metapb::Store>> MetaReader::Stores() const {
  return LoadAll<metapb::Store>(PrefixRange(kStorePrefix));
}

absl::StatusOr<registry::v1::StoreMemory> MetaReader::StoreMemory(uint64_t store_id) const {
  ASSIGN_OR_RETURN(auto memory, Load<registry::v1::StoreMemory>(StoreMemoryKey(store_id)));
  return std::move(memory).value_or(registry::v1::StoreMemory());
}

absl::StatusOr<steering::v1::StoreSettings> MetaReader::StoreSettings(uint64_t store_id) const {
  ASSIGN_OR_RETURN(auto settings, Load<steering::v1::StoreSettings>(StoreSettingsKey(store_id)));
  return std::move(settings).value_or(steering::v1::StoreSettings());
}

absl::StatusOr<std::vector<meta::v1::SchedulerSwitch>> MetaReader::SchedulerSwitches() const {
  return LoadAll<meta::v1::SchedulerSwitch>(PrefixRange(kSchedulerPrefix));
}

absl::StatusOr<std::optional<steering::v1::PlacementRule>> MetaReader::PlacementRule(
    std::string_view group, std::string_view id) const {
  return Load<steering::v1::PlacementRule>(PlacementRuleKey(group, id));
}

absl::StatusOr<std::vector<steering::v1::PlacementRule>> MetaReader::PlacementRules() const {
  return LoadAll<steering::v1::PlacementRule>(PrefixRange(kPlacementRulePrefix));
}

absl::StatusOr<std::vector<meta::v1::RuleGroup>> MetaReader::RuleGroups() const {
  return LoadAll<meta::v1::RuleGroup>(PrefixRange(kRuleGroupPrefix));
}

absl::StatusOr<std::vector<meta::v1::OptionValue>> MetaReader::Options() const {
  return LoadAll<meta::v1::OptionValue>(PrefixRange(kOptionPrefix));
}

absl::StatusOr<std::vector<meta::v1::OptionValue>> MetaReader::TemporaryOptions() const {
  return LoadAll<meta::v1::OptionValue>(PrefixRange(kTemporaryOptionPrefix));
}

absl::StatusOr<std::vector<steering::v1::RegionLabelRule>> MetaReader::RegionLabels() const {
  return LoadAll<steering::v1::RegionLabelRule>(PrefixRange(kRegionLabelPrefix));
}

absl::StatusOr<std::optional<metapb::Region>> MetaReader::Region(uint64_t id) const {
  return Load<metapb::Region>(RegionKey(id));
}

absl::StatusOr<std::vector<metapb::Region>> MetaReader::Regions(uint64_t first_id,
                                                                size_t limit) const {
  return LoadAll<metapb::Region>({RegionKey(first_id), PrefixRange(kRegionPrefix).end}, limit);
}

absl::StatusOr<std::optional<meta::v1::Finding>> MetaReader::Finding(uint64_t region_id) const {
  return Load<meta::v1::Finding>(FindingKey(region_id));
}

absl::StatusOr<std::vector<meta::v1::Finding>> MetaReader::Findings() const {
  return LoadAll<meta::v1::Finding>(PrefixRange(kFindingPrefix));
}

absl::StatusOr<std::optional<keyspacepb::KeyspaceMeta>> MetaReader::Keyspace(uint32_t id) const {
  return Load<keyspacepb::KeyspaceMeta>(KeyspaceKey(id));
}

absl::StatusOr<std::optional<keyspacepb::KeyspaceMeta>> MetaReader::KeyspaceByName(
    std::string_view name) const {
  const std::string key = KeyspaceNameKey(name);
  ASSIGN_OR_RETURN(const std::optional<std::string> value, engine_->Get(kMeta, key, HowToRead()));
  if (!value.has_value()) return std::optional<keyspacepb::KeyspaceMeta>();
  std::string_view rest = *value;
  uint32_t id = 0;
  if (!GetBigEndian32(rest, id)) return Unreadable(key);
  return Keyspace(id);
}

absl::StatusOr<std::vector<keyspacepb::KeyspaceMeta>> MetaReader::Keyspaces(uint32_t first,
                                                                            size_t limit) const {
  KeyRange range = PrefixRange(kKeyspacePrefix);
  range.start = KeyspaceKey(first);
  return LoadAll<keyspacepb::KeyspaceMeta>(range, limit);
}

absl::StatusOr<keyspace::v1::DeletedKeyspaces> MetaReader::DeletedKeyspaces() const {
  ASSIGN_OR_RETURN(auto deleted, Load<keyspace::v1::DeletedKeyspaces>(kDeletedKeyspacesKey));
  return std::move(deleted).value_or(keyspace::v1::DeletedKeyspaces());
}

absl::StatusOr<std::vector<std::pair<std::string, keyspace::v1::Succession>>>
MetaReader::Successions() const {
  ASSIGN_OR_RETURN(const meta::v1::Snapshot stored, Dump(PrefixRange(kSuccessionPrefix)));
  std::vector<std::pair<std::string, keyspace::v1::Succession>> all;
  for (const auto& pair : stored.pairs()) {
    auto& [key, succession] = all.emplace_back(pair.key(), keyspace::v1::Succession());
    if (!succession.ParseFromString(pair.value())) return Unreadable(key);
  }
  return all;
}

absl::StatusOr<std::optional<keyspace::v1::Succession>> MetaReader::Succession(
    std::string_view name) const {
  return Load<keyspace::v1::Succession>(std::string(kSuccessionPrefix).append(name));
}

absl::StatusOr<backup::v1::Jobs> MetaReader::BackupJobs() const {
  ASSIGN_OR_RETURN(auto jobs, Load<backup::v1::Jobs>(kBackupJobsKey));
  return std::move(jobs).value_or(backup::v1::Jobs());
}

absl::StatusOr<meta::v1::GcState> MetaReader::Gc() const {
  ASSIGN_OR_RETURN(auto state, Load<meta::v1::GcState>(kGcStateKey));
  return std::move(state).value_or(meta::v1::GcState());
}

absl::StatusOr<std::optional<meta::v1::GcBarrier>> MetaReader::Barrier(std::string_view id) const {
  return Load<meta::v1::GcBarrier>(BarrierKey(id));
}

absl::StatusOr<std::vector<meta::v1::GcBarrier>> MetaReader::Barriers() const {
  return LoadAll<meta::v1::GcBarrier>(PrefixRange(kBarrierPrefix));
}

absl::StatusOr<std::optional<mvccpb::KeyValue>> MetaReader::Etcd(std::string_view key) const {
  return Load<mvccpb::KeyValue>(EtcdKey(key));
}

absl::StatusOr<std::vector<mvccpb::KeyValue>> MetaReader::EtcdRange(std::string_view first,
                                                                    std::string_view last) const {
  KeyRange range = PrefixRange(kEtcdPrefix);
  range.start = EtcdKey(first);
  if (!last.empty()) range.end = EtcdKey(last);
  if (range.IsEmpty()) return std::vector<mvccpb::KeyValue>();
  return LoadAll<mvccpb::KeyValue>(range);
}

absl::StatusOr<std::optional<meta::v1::EtcdLease>> MetaReader::EtcdLease(int64_t id) const {
  return Load<meta::v1::EtcdLease>(EtcdLeaseKey(id));
}

absl::StatusOr<std::vector<meta::v1::EtcdLease>> MetaReader::EtcdLeases() const {
  return LoadAll<meta::v1::EtcdLease>(PrefixRange(kEtcdLeasePrefix));
}

absl::StatusOr<std::vector<std::string>> MetaReader::EtcdKeysOfLease(int64_t id) const {
  const std::string prefix = EtcdLeasedKey(id, "");
  std::vector<std::string> keys;
  RETURN_IF_ERROR(Visit(PrefixRange(prefix), [&](std::string_view key, std::string_view) {
    keys.emplace_back(key.substr(prefix.size()));
    return true;
  }));
  return keys;
}

absl::StatusOr<std::optional<meta::v1::EtcdTotals>> MetaReader::EtcdTotals() const {
  return Load<meta::v1::EtcdTotals>(kEtcdTotalsKey);
}

absl::StatusOr<meta::v1::EtcdEvents> MetaReader::EtcdChange(int64_t revision) const {
  ASSIGN_OR_RETURN(auto change, Load<meta::v1::EtcdEvents>(EtcdChangeKey(revision)));
  return std::move(change).value_or(meta::v1::EtcdEvents());
}

absl::StatusOr<std::vector<meta::v1::EtcdEvents>> MetaReader::EtcdChanges(int64_t revision) const {
  return LoadAll<meta::v1::EtcdEvents>(
      {EtcdChangeKey(revision), PrefixRange(kEtcdChangePrefix).end});
}

absl::StatusOr<uint64_t> MetaReader::ExternalTimestamp() const {
  ASSIGN_OR_RETURN(const auto stored, Load<meta::v1::ExternalTimestamp>(kExternalTimestampKey));
  return stored.has_value() ? stored->timestamp() : 0;
}

absl::StatusOr<auth::v1::Head> MetaReader::RightsHead() const {
  ASSIGN_OR_RETURN(auto head, Load<auth::v1::Head>(kRightsHeadKey));
  return std::move(head).value_or(auth::v1::Head());
}

absl::StatusOr<std::optional<auth::v1::Principal>> MetaReader::Principal(
    std::string_view name) const {
  return Load<auth::v1::Principal>(std::string(kPrincipalPrefix).append(name));
}

absl::StatusOr<std::vector<auth::v1::Principal>> MetaReader::Principals() const {
  return LoadAll<auth::v1::Principal>(PrefixRange(kPrincipalPrefix));
}

absl::StatusOr<std::vector<auth::v1::Certificate>> MetaReader::RevokedCertificates() const {
  return LoadAll<auth::v1::Certificate>(PrefixRange(kRevokedPrefix));
}

absl::StatusOr<usage::v1::Quota> MetaReader::Quota(uint32_t keyspace_id) const {
  ASSIGN_OR_RETURN(const auto stored, Load<usage::v1::Quota>(QuotaKey(keyspace_id)));
  usage::v1::Quota quota = stored.value_or(usage::v1::Quota());
  quota.set_keyspace_id(keyspace_id);
  return quota;
}

absl::StatusOr<std::vector<usage::v1::Quota>> MetaReader::Quotas() const {
  return LoadAll<usage::v1::Quota>(PrefixRange(kQuotaPrefix));
}

absl::StatusOr<meta::v1::AuditHead> MetaReader::AuditHead() const {
  ASSIGN_OR_RETURN(const auto head, Load<meta::v1::AuditHead>(kAuditHeadKey));
  return head.value_or(meta::v1::AuditHead());
}

absl::Status MetaReader::VisitAudit(audit::v1::Trail trail, uint64_t from, uint64_t to,
                                    absl::FunctionRef<bool(audit::v1::Entry&)> visit) const {
  engine::ReadOptions options = HowToRead();
  options.bounds = {AuditKey(std::min(from, to), trail), AuditKey(std::max(from, to) + 1, trail)};
  const auto it = engine_->NewIterator(kMeta, options);
  const bool ascends = from <= to;
  for (ascends ? it->SeekToFirst() : it->SeekToLast(); it->Valid();
       ascends ? it->Next() : it->Prev()) {
    audit::v1::Entry entry;
    if (!entry.ParseFromArray(it->value().data(), static_cast<int>(it->value().size()))) {
      return Unreadable(it->key());
    }
    if (!visit(entry)) return absl::OkStatus();
  }
  return it->status();
}

absl::StatusOr<std::optional<membership::v1::Member>> MetaReader::Member(uint64_t id) const {
  return Load<membership::v1::Member>(MemberKey(id));
}

absl::StatusOr<std::vector<membership::v1::Member>> MetaReader::Members() const {
  return LoadAll<membership::v1::Member>(PrefixRange(kMemberPrefix));
}

absl::StatusOr<std::optional<membership::v1::Member>> MetaReader::RemovedMember(uint64_t id) const {
  return Load<membership::v1::Member>(RemovedMemberKey(id));
}

absl::StatusOr<meta::v1::Snapshot> MetaReader::Dump() const {
  return Dump(PrefixRange(kStatePrefix));
}

absl::StatusOr<meta::v1::Snapshot> MetaReader::Dump(const KeyRange& range) const {
  meta::v1::Snapshot dump;
  RETURN_IF_ERROR(Visit(range, [&](std::string_view key, std::string_view value) {
    auto* pair = dump.add_pairs();
    pair->set_key(key.data(), key.size());
    pair->set_value(value.data(), value.size());
    return true;
  }));
  return dump;
}

}  // namespace flotilla::pd
