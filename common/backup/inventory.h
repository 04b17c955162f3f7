// What a cluster consists of, and what each way of recovering it does with each part. The commands
// take from here what they name as left out, and a test compares the list with PD's records, the
// stores' column families and docs/operating/inventory.md.
#ifndef FLOTILLA_COMMON_BACKUP_INVENTORY_H_
#define FLOTILLA_COMMON_BACKUP_INVENTORY_H_

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace flotilla::backup {

enum class Fate {
  kCarried,
  // A restore applies it only with --settings.
  kOnRequest,
  // A point-in-time restore has it as of its backup, and names the keyspaces.
  kAsOfBackup,
  // It is left out, and the command names each keyspace to which that applies.
  kNamed,
  kLeftOut,
  // It describes the servers, so each cluster has its own.
  kOwn,
};

struct ClusterPart {
  std::string_view name;
  // Where it is stored, separated by spaces: "m/KIND" for PD's records, and "cf/NUMBER" for the
  // stores' column families.
  std::string_view places;
  Fate backup;
  Fate log;
  Fate mirror;
  Fate pd_recovery;
};

std::span<const ClusterPart> Inventory();

// The names of the parts that have this fate in a column, such as &ClusterPart::mirror.
std::vector<std::string> PartsWith(Fate ClusterPart::*column, Fate fate);

}  // namespace flotilla::backup

#endif  // FLOTILLA_COMMON_BACKUP_INVENTORY_H_
