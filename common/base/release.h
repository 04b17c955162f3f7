// A release of Flotilla, such as 0.2.0: what servers report of themselves and are compared by.
// And the features that wait until the cluster version is that of their release.
#ifndef FLOTILLA_COMMON_BASE_RELEASE_H_
#define FLOTILLA_COMMON_BASE_RELEASE_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace flotilla {

struct Feature;

class Release {
 public:
  constexpr Release(uint16_t major, uint16_t minor, uint16_t patch)
      : number_((uint64_t{major} << 32) | (uint64_t{minor} << 16) | patch) {}

  // Empty is 0.1.0, which does not report its release. Nothing when it is not of the form 1.2.3.
  static std::optional<Release> Parse(std::string_view text);
  std::string ToString() const;

  // The first release of its line: 0.2.0 of 0.2.3. Patch releases share log entries and formats.
  constexpr Release Line() const { return Release(number_ & ~uint64_t{0xffff}); }

  // Whether this cluster version allows `feature`.
  constexpr bool Has(const Feature& feature) const;
  // The feature's refusal if it does not.
  absl::Status Check(const Feature& feature) const;

  constexpr auto operator<=>(const Release&) const = default;

 private:
  constexpr explicit Release(uint64_t number) : number_(number) {}

  // One number, so that an atomic release needs no lock.
  uint64_t number_;
};

// Releases that brought new log entries or formats.
inline constexpr Release kRelease0_1{0, 1, 0};
inline constexpr Release kRelease0_2{0, 2, 0};
inline constexpr Release kRelease0_3{0, 3, 0};
inline constexpr Release kRelease0_4{0, 4, 0};
inline constexpr Release kRelease0_5{0, 5, 0};

struct Feature {
  // FailedPrecondition, with the cluster version that is needed and the remedy.
  absl::Status Refusal() const;

  Release release;
  // For refusals, and for the list that tests/tidy/tables.py writes into the manual.
  const char* description;
};

constexpr bool Release::Has(const Feature& feature) const { return *this >= feature.release; }

namespace features {

inline constexpr Feature kTransactions{kRelease0_2, "transactions"};
inline constexpr Feature kImports{kRelease0_2, "TiDB's bulk imports"};
inline constexpr Feature kGc{kRelease0_2, "garbage collection"};
inline constexpr Feature kKeyGroups{kRelease0_2, "key groups"};
inline constexpr Feature kStoreLogSegments{kRelease0_2, "log segments in stores"};
inline constexpr Feature kExpirySweeps{kRelease0_2, "the removal of expired keys"};
inline constexpr Feature kKeyspaceDeletion{kRelease0_2, "the deletion of keyspaces"};
inline constexpr Feature kAuditLog{kRelease0_2, "the audit log"};
inline constexpr Feature kStoreOptions{kRelease0_2, "options of stores in PD"};
inline constexpr Feature kTemporaryOptions{kRelease0_2, "temporary options"};
inline constexpr Feature kOwnStoreLimits{kRelease0_2, "limits for single stores"};
inline constexpr Feature kHiddenTombstones{kRelease0_2, "hidden tombstones"};
inline constexpr Feature kRegionLabels{kRelease0_2, "region labels"};
inline constexpr Feature kExternalTimestamp{kRelease0_2, "the external timestamp"};
inline constexpr Feature kSharedKeyChanges{kRelease0_2, "deletions and batches of shared keys"};

inline constexpr Feature kFeeds{kRelease0_3, "feeds"};
inline constexpr Feature kHistory{kRelease0_3, "keyspaces with history"};
inline constexpr Feature kRestores{kRelease0_3, "restores"};
inline constexpr Feature kBackupJobs{kRelease0_3, "backup schedules and mirrors"};
inline constexpr Feature kGcYielding{kRelease0_3, "GC that yields to applications"};
inline constexpr Feature kBarrierCallers{kRelease0_3, "the callers of GC barriers"};
inline constexpr Feature kPdLogSegments{kRelease0_3, "log segments in PD"};
inline constexpr Feature kRuleGroups{kRelease0_3, "rule groups"};
inline constexpr Feature kBusySplits{kRelease0_3, "splits that depend on the CPU load"};
inline constexpr Feature kEtcdCommands{kRelease0_3, "etcd's writes other than a plain Put"};

inline constexpr Feature kStandbys{kRelease0_4, "standbys"};
inline constexpr Feature kScheduleOptions{kRelease0_4, "logs and time limits of backup schedules"};
inline constexpr Feature kKeyspaceSuccession{kRelease0_4, "the names of deleted keyspaces"};
inline constexpr Feature kTableIngestion{kRelease0_4, "bulk writes as tables"};
inline constexpr Feature kUsers{kRelease0_4, "users, grants and the owners of GC barriers"};
inline constexpr Feature kQuotas{kRelease0_4, "quotas, and the audit of refusals and writes"};
inline constexpr Feature kEncryption{kRelease0_4, "the encryption of existing data directories"};
inline constexpr Feature kMoreStoreOptions{
    kRelease0_4, "changes of region sizes, scrubs and admission at run time"};
inline constexpr Feature kTableFormat6{kRelease0_4, "RocksDB's table format 6"};

inline constexpr Feature kPurges{kRelease0_5, "deletions of keyspaces in the Raft log"};
inline constexpr Feature kLossRecords{kRelease0_5, "feeds that notice recoveries and failovers"};
inline constexpr Feature kStandbyRights{kRelease0_5, "standbys that follow users and quotas"};
inline constexpr Feature kDeletedUsers{kRelease0_5, "the names of deleted users"};
inline constexpr Feature kIssuerUrls{kRelease0_5, "issuers whose keys PD fetches"};
inline constexpr Feature kUserBarriers{kRelease0_5, "GC barriers that hold back single keyspaces"};
inline constexpr Feature kUserRoles{kRelease0_5, "users with a role"};
// An older server would give a forwarded call the rights of the server that forwards it.
inline constexpr Feature kForwarding{kRelease0_5, "forwarded calls"};
inline constexpr Feature kStorePartners{kRelease0_5, "the option schedule.store-partners"};
inline constexpr Feature kManualHold{kRelease0_5, "the option schedule.manual-hold"};
inline constexpr Feature kQuickTombstones{kRelease0_5, "tombstones without a scan of all regions"};
inline constexpr Feature kRegionSummaries{kRelease0_5, "summaries of many regions"};

}  // namespace features

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_RELEASE_H_
