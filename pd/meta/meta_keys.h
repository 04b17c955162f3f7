// Where PD's replicated state lies in the data engine's kMeta column family. The snapshot is
// everything under kStatePrefix.
#ifndef FLOTILLA_PD_META_META_KEYS_H_
#define FLOTILLA_PD_META_META_KEYS_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/base/key_range.h"
#include "common/engine/kv_engine.h"

namespace flotilla::pd {

inline constexpr engine::ColumnFamily kMeta = engine::ColumnFamily::kMeta;

// Applied position; not part of the snapshot, which carries its own.
inline constexpr std::string_view kAppliedKey = "applied";
// Index of the last entry that changed more than the routine commands do; not part of the snapshot.
inline constexpr std::string_view kLastChangeKey = "last_change";

inline constexpr std::string_view kStatePrefix = "m/";
inline constexpr std::string_view kClusterKey = "m/cluster";
inline constexpr std::string_view kGcStateKey = "m/gc";
inline constexpr std::string_view kBackupJobsKey = "m/backup_jobs";
inline constexpr std::string_view kStorePrefix = "m/store/";
inline constexpr std::string_view kStoreMemoryPrefix = "m/store_memory/";
inline constexpr std::string_view kStoreSettingsPrefix = "m/store_settings/";
inline constexpr std::string_view kSchedulerPrefix = "m/scheduler/";
inline constexpr std::string_view kPlacementRulePrefix = "m/placement_rule/";
inline constexpr std::string_view kRuleGroupPrefix = "m/rule_group/";
inline constexpr std::string_view kOptionPrefix = "m/option/";
inline constexpr std::string_view kTemporaryOptionPrefix = "m/temporary_option/";
inline constexpr std::string_view kRegionLabelPrefix = "m/region_label/";
inline constexpr std::string_view kRegionPrefix = "m/region/";
inline constexpr std::string_view kKeyspacePrefix = "m/keyspace/";
inline constexpr std::string_view kKeyspaceNamePrefix = "m/keyspace_name/";
inline constexpr std::string_view kSuccessionPrefix = "m/keyspace_succession/";
inline constexpr std::string_view kDeletedKeyspacesKey = "m/deleted_keyspaces";
inline constexpr std::string_view kBarrierPrefix = "m/barrier/";
inline constexpr std::string_view kFindingPrefix = "m/finding/";
inline constexpr std::string_view kEtcdPrefix = "m/etcd/";
inline constexpr std::string_view kEtcdLeasePrefix = "m/etcd_lease/";
// The history of the etcd keys, and what can be derived from the keys and leases.
inline constexpr std::string_view kEtcdIndexPrefix = "m/etcd_index/";
inline constexpr std::string_view kEtcdChangePrefix = "m/etcd_index/change/";
inline constexpr std::string_view kEtcdLeasedPrefix = "m/etcd_index/leased/";
inline constexpr std::string_view kEtcdTotalsKey = "m/etcd_index/totals";
inline constexpr std::string_view kExternalTimestampKey = "m/external_timestamp";
inline constexpr std::string_view kAuditHeadKey = "m/audit_head";
inline constexpr std::string_view kAuditPrefix = "m/audit/";
// The trails of the audit log other than CHANGES.
inline constexpr std::string_view kActivityPrefix = "m/activity/";
inline constexpr std::string_view kQuotaPrefix = "m/quota/";
inline constexpr std::string_view kRightsHeadKey = "m/rights/head";
inline constexpr std::string_view kPrincipalPrefix = "m/rights/principal/";
inline constexpr std::string_view kRevokedPrefix = "m/rights/revoked/";
inline constexpr std::string_view kMemberPrefix = "m/member/";
inline constexpr std::string_view kRemovedMemberPrefix = "m/removed_member/";

std::string StoreKey(uint64_t id);
std::string StoreMemoryKey(uint64_t store_id);
std::string StoreSettingsKey(uint64_t store_id);
std::string SchedulerKey(std::string_view name);
std::string PlacementRuleKey(std::string_view group, std::string_view id);
std::string RuleGroupKey(std::string_view id);
std::string OptionKey(std::string_view name);
std::string TemporaryOptionKey(std::string_view name);
std::string RegionLabelKey(std::string_view rule_id);
std::string RegionKey(uint64_t id);
std::string FindingKey(uint64_t region_id);
std::string KeyspaceKey(uint32_t id);
std::string KeyspaceNameKey(std::string_view name);
std::string BarrierKey(std::string_view id);
std::string EtcdKey(std::string_view key);
std::string EtcdLeaseKey(int64_t id);
// Has an empty value, and exists while `key` is attached to the lease.
std::string EtcdLeasedKey(int64_t lease, std::string_view key);
std::string EtcdChangeKey(int64_t revision);
std::string AuditKey(uint64_t id, int trail = 0);
std::string QuotaKey(uint32_t keyspace_id);
std::string MemberKey(uint64_t id);
std::string RemovedMemberKey(uint64_t id);

// Returns the end of an etcd request's range; empty: the end of all keys. `range_end` is empty for
// a single key, and one zero byte for all keys from `key` on.
std::string EtcdRangeEnd(std::string_view key, std::string_view range_end);

// All keys with that prefix.
KeyRange PrefixRange(std::string_view prefix);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_META_META_KEYS_H_
