#include "common/backup/inventory.h"

namespace flotilla::backup {
namespace {

using enum Fate;

constexpr ClusterPart kClusterParts[] = {
    {"transactional keys", "cf/0 cf/2", kCarried, kCarried, kCarried, kCarried},
    {"raw keys of keyspaces", "cf/0 cf/2", kCarried, kCarried, kCarried, kCarried},
    {"raw keys of API V1", "cf/0", kCarried, kAsOfBackup, kNamed, kCarried},
    {"keys of archived keyspaces", "cf/0 cf/2", kNamed, kNamed, kNamed, kCarried},
    {"old versions and locks", "cf/1 cf/2", kLeftOut, kLeftOut, kLeftOut, kCarried},
    {"keyspaces", "m/keyspace m/keyspace_name", kCarried, kCarried, kCarried, kCarried},
    {"users and their rights", "m/rights", kOnRequest, kOnRequest, kCarried, kCarried},
    {"quotas", "m/quota", kOnRequest, kOnRequest, kCarried, kCarried},
    {"options", "m/option", kOnRequest, kOnRequest, kLeftOut, kCarried},
    {"placement rules", "m/placement_rule", kOnRequest, kOnRequest, kLeftOut, kCarried},
    {"backup schedules", "m/backup_jobs", kOnRequest, kOnRequest, kLeftOut, kCarried},
    {"mirrors", "m/backup_jobs", kLeftOut, kLeftOut, kLeftOut, kCarried},
    {"other scheduling settings",
     "m/temporary_option m/scheduler m/rule_group m/region_label m/store_settings", kLeftOut,
     kLeftOut, kLeftOut, kCarried},
    {"named feeds and GC barriers", "m/barrier", kLeftOut, kLeftOut, kLeftOut, kCarried},
    {"etcd's keys", "m/etcd m/etcd_lease", kLeftOut, kLeftOut, kLeftOut, kCarried},
    {"etcd's history", "m/etcd_index", kLeftOut, kLeftOut, kLeftOut, kLeftOut},
    {"the external timestamp", "m/external_timestamp", kLeftOut, kLeftOut, kLeftOut, kCarried},
    {"audited changes", "m/audit m/audit_head", kLeftOut, kLeftOut, kLeftOut, kCarried},
    {"audited events and writes", "m/activity", kLeftOut, kLeftOut, kLeftOut, kLeftOut},
    {"findings of consistency checks", "m/finding", kOwn, kOwn, kOwn, kLeftOut},
    {"certificate and key files", "", kLeftOut, kLeftOut, kLeftOut, kCarried},
    {"stores and regions", "m/store m/store_memory m/region cf/3", kOwn, kOwn, kOwn, kCarried},
    {"members of PD", "m/member m/removed_member", kOwn, kOwn, kOwn, kOwn},
    {"ids, timestamps and safe points", "m/cluster m/gc", kOwn, kOwn, kOwn, kCarried},
    {"records of deleted keyspaces", "m/deleted_keyspaces m/keyspace_succession", kOwn, kOwn, kOwn,
     kCarried},
};

}  // namespace

std::span<const ClusterPart> Inventory() { return kClusterParts; }

std::vector<std::string> PartsWith(Fate ClusterPart::*column, Fate fate) {
  std::vector<std::string> names;
  for (const ClusterPart& part : kClusterParts) {
    if (part.*column == fate) names.emplace_back(part.name);
  }
  return names;
}

}  // namespace flotilla::backup
