#include "pd/meta/meta_keys.h"

#include "common/base/coding.h"

namespace flotilla::pd {
namespace {

std::string Join(std::string_view prefix, std::string_view rest) {
  std::string key(prefix);
  key.append(rest);
  return key;
}

std::string JoinId(std::string_view prefix, uint64_t id) {
  std::string key(prefix);
  PutBigEndian64(key, id);
  return key;
}

}  // namespace

std::string StoreKey(uint64_t id) { return JoinId(kStorePrefix, id); }

std::string StoreMemoryKey(uint64_t store_id) { return JoinId(kStoreMemoryPrefix, store_id); }

std::string StoreSettingsKey(uint64_t store_id) { return JoinId(kStoreSettingsPrefix, store_id); }

std::string SchedulerKey(std::string_view name) { return Join(kSchedulerPrefix, name); }
std::string RuleGroupKey(std::string_view id) { return Join(kRuleGroupPrefix, id); }
std::string OptionKey(std::string_view name) { return Join(kOptionPrefix, name); }
std::string TemporaryOptionKey(std::string_view name) { return Join(kTemporaryOptionPrefix, name); }

std::string RegionLabelKey(std::string_view rule_id) { return Join(kRegionLabelPrefix, rule_id); }

std::string PlacementRuleKey(std::string_view group, std::string_view id) {
  std::string key(kPlacementRulePrefix);
  // The length keeps different pairs of group and id from making the same key.
  PutLengthPrefixed(key, group);
  PutLengthPrefixed(key, id);
  return key;
}

std::string RegionKey(uint64_t id) { return JoinId(kRegionPrefix, id); }

std::string FindingKey(uint64_t region_id) { return JoinId(kFindingPrefix, region_id); }

std::string KeyspaceKey(uint32_t id) {
  std::string key(kKeyspacePrefix);
  PutBigEndian32(key, id);
  return key;
}

std::string KeyspaceNameKey(std::string_view name) { return Join(kKeyspaceNamePrefix, name); }
std::string BarrierKey(std::string_view id) { return Join(kBarrierPrefix, id); }
std::string EtcdKey(std::string_view key) { return Join(kEtcdPrefix, key); }

std::string EtcdLeaseKey(int64_t id) { return JoinId(kEtcdLeasePrefix, static_cast<uint64_t>(id)); }

std::string EtcdLeasedKey(int64_t lease, std::string_view key) {
  return JoinId(kEtcdLeasedPrefix, static_cast<uint64_t>(lease)).append("/").append(key);
}

std::string EtcdChangeKey(int64_t revision) {
  return JoinId(kEtcdChangePrefix, static_cast<uint64_t>(revision));
}

std::string AuditKey(uint64_t id, int trail) {
  return trail == 0 ? JoinId(kAuditPrefix, id) : JoinId(JoinId(kActivityPrefix, trail), id);
}
std::string QuotaKey(uint32_t keyspace_id) { return JoinId(kQuotaPrefix, keyspace_id); }

std::string MemberKey(uint64_t id) { return JoinId(kMemberPrefix, id); }

std::string RemovedMemberKey(uint64_t id) { return JoinId(kRemovedMemberPrefix, id); }

std::string EtcdRangeEnd(std::string_view key, std::string_view range_end) {
  if (range_end.empty()) return std::string(key) + '\0';
  return range_end == std::string_view("\0", 1) ? "" : std::string(range_end);
}

KeyRange PrefixRange(std::string_view prefix) {
  KeyRange range{std::string(prefix), std::string(prefix)};
  // No prefix ends with the largest byte.
  range.end.back() = static_cast<char>(range.end.back() + 1);
  return range;
}

}  // namespace flotilla::pd
