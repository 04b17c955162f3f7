// The state of a whole cluster, and what is wrong with it in words.
#ifndef FLOTILLA_CLIENT_TOOLKIT_CLUSTER_HEALTH_H_
#define FLOTILLA_CLIENT_TOOLKIT_CLUSTER_HEALTH_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/sdk/admin.h"
#include "client/sdk/session.h"
#include "client/toolkit/json.h"
#include "client/toolkit/region_facts.h"
#include "common/pdclient/region_health.h"
#include "flotilla/backup_jobs.pb.h"
#include "flotilla/steering.pb.h"
#include "tikv/metapb.pb.h"
#include "tikv/pdpb.pb.h"

namespace flotilla::toolkit {

// Keys that are hot by themselves, as PD has them from the stores.
struct HotKey {
  std::string keyspace;  // Empty: the cluster has none.
  std::string user_key;
  uint64_t region_id = 0;
  double requests_per_second = 0;
  double bytes_per_second = 0;
};

// The busiest first.
absl::StatusOr<std::vector<HotKey>> LoadHotKeys(client::Admin& admin);
// A sentence, with the remedy.
std::string Describe(const HotKey& key);
Json HotKeysToJson(const std::vector<HotKey>& keys);

// A sentence for each keyspace that has reached its size, or nearly. None if PD reports no usage.
std::vector<std::string> LoadQuotaNotes(client::Admin& admin);
// A sentence for each credential that needs attention.
std::vector<std::string> LoadCredentialNotes(client::Admin& admin);

struct MemberState {
  pdpb::Member member;
  std::string address;  // host:port
  std::string release;  // The member's Flotilla release; empty: not known.
  bool is_leader = false;
  absl::Status health;
};

struct StoreState {
  bool IsNamed(const std::string& id_or_address) const {
    return store.address() == id_or_address || std::to_string(store.id()) == id_or_address;
  }
  // Has the leader of PD received a report of its disk and load?
  bool HasReported() const { return silent_ms >= 0; }
  // No room for more data: a store does not count its reserve as available.
  bool IsFull() const { return stats.capacity() > 0 && stats.available() == 0; }
  // Its health check fails, but PD has heard from it since: only the network to here is at fault.
  bool IsReachedOnlyByPd() const;
  // Its health check fails, and PD does not hear from it either. For two seconds after a failure,
  // neither this nor IsReachedOnlyByPd may hold.
  bool IsDown() const;
  // It is down, or probably so.
  bool SeemsDown() const { return !health.ok() && !IsReachedOnlyByPd(); }

  metapb::Store store;
  // From its last heartbeat to PD.
  pdpb::StoreStats stats;
  absl::Status health;
  // Since its last heartbeat, by PD's clock; -1: this leader of PD has received none.
  int64_t silent_ms = -1;
  // How long its health checks had failed when PD was asked (availability.h).
  int64_t failing_ms = 0;
  uint64_t peers = 0;
  uint64_t leaders = 0;
  steering::v1::StoreDetail detail;
};

struct ClusterState {
  // How many regions this one of `regions` stands for.
  uint64_t CountLike(uint64_t region) const {
    return summary && summary->counts.contains(region) ? summary->counts.at(region) : 1;
  }
  uint64_t CountRegions() const { return summary ? summary->regions : regions.size(); }

  uint64_t cluster_id = 0;
  // The release whose log entries and formats are in use.
  std::string version;
  // It stays below what all servers run, because an option says so.
  bool is_version_held = false;
  // What holds garbage collection back for longer than usual.
  std::vector<std::string> gc_notes;
  std::vector<std::string> credential_notes;
  std::vector<std::string> quota_notes;
  std::vector<std::string> encryption_notes;
  // The proxies through which this host reaches servers, by the addresses of those.
  std::map<std::string, std::string> detours;
  // None: PD was not asked for them, or has not answered.
  std::optional<backup::v1::GetJobsResponse> backups;
  liveness::v1::HealthReport health;
  std::vector<MemberState> members;
  std::vector<StoreState> stores;
  std::vector<pdpb::Region> regions;
  // If it is set, `regions` are only examples.
  std::optional<RegionSummary> summary;
  RegionChecks checks;
  RegionFigures figures;
  std::vector<HotKey> hot_keys;
  // Regions that have had no leader for longer than an election takes (availability.h).
  std::set<uint64_t> leaderless;
};

struct ListedServer {
  // "store 4", or "PD member pd-1".
  std::string name;
  std::string address;
  absl::Status health;
};
// The members, and the stores that are neither removed nor lost.
std::vector<ListedServer> ServersInService(const ClusterState& state);

// A store that has moved may answer at the address of a silent one, which then counts as unhealthy.
void NoteTakenAddresses(ClusterState& state);

// The ids of those that are not down.
std::set<uint64_t> RunningStores(const ClusterState& state);
// Do these stores hold a majority of the voters? During a change of members: of the old and the
// new.
bool HasQuorum(const metapb::Region& region, const std::set<uint64_t>& stores);
// `running` is the result of RunningStores.
RegionHealth HealthOf(const ClusterState& state, const pdpb::Region& region,
                      const std::set<uint64_t>& running);

// Asks PD alone: all processes count as healthy.
absl::StatusOr<ClusterState> LoadClusterState(client::Admin& admin, const RegionScope& scope = {});
// The part of LoadClusterState whose cost does not depend on the number of regions.
absl::StatusOr<ClusterState> LoadServers(client::Admin& admin);
// Asks PD, and each process whether it serves. An error only when PD cannot be asked at all.
absl::StatusOr<ClusterState> CollectClusterState(client::Session& session,
                                                 const RegionScope& scope = {});

struct Problem {
  enum class Kind {
    kMemberDown,
    kNoPdLeader,
    kNoPdMajority,
    kNoStore,
    kStoreLost,
    kStoreDown,
    kStoreCutOff,
    kStoreSilent,
    kOutlier,
    kDiskFull,
    kStoreLeaving,
    kMixedVersions,
    kStoreShortage,
    kLeaderless,
    kLeaderDown,
    kTooFewReplicas,
    kNoMajority,
    kNoLeaderElected,
    kReplicaBehind,
    kReplicaDiffers,
    kNoReplicaAgrees,
    kGap,
    kRestoreFence,
    kStandbyFence,
    kIncompleteCopy,
    kNotMirrored,
    kRuleViolated,
  };

  Kind kind;
  // A sentence.
  std::string text;
  // The store and the regions that it concerns, if any. Only the first few regions are listed.
  uint64_t store = 0;
  std::vector<uint64_t> regions = {};
  // Set for kMemberDown.
  std::string member_address = {};
};

// Empty: healthy. A pure function.
std::vector<Problem> Diagnose(const ClusterState& state);
// The sentences of Diagnose.
std::vector<std::string> FindProblems(const ClusterState& state);
// The one problem that is no fault of a process and does not resolve by itself: the cluster has
// fewer stores than the placement rules require replicas. Empty: it has enough.
std::string FindStoreShortage(const ClusterState& state);
// What is worth knowing though the cluster is healthy, a sentence each.
std::vector<std::string> FindNotes(const ClusterState& state);

// "up", "up, cordoned", "unreachable", "disconnected", "down", "leaving" ...
std::string StateText(const StoreState& store);
// "0.6.0 (protocol 8.5.0)".
std::string VersionText(std::string_view release, std::string_view protocol);
// Returns the Flotilla release that the store runs; empty: not known.
std::string ReleaseOf(const metapb::Store& store);
// "serving", or what is wrong.
std::string HealthText(const absl::Status& health);

Json StoresToJson(const ClusterState& state);

// Which releases of Flotilla the servers run, and the cluster's version: the release whose log
// entries and formats are in use (cluster_notes.cc, pd/meta/cluster_version.h).

// Fills in the releases of PD's members and the cluster's version. The stores are already filled
// in.
absl::Status LoadReleases(client::Admin& admin, ClusterState& state);

// A sentence for each label, such as host or zone, whose value all replicas of some regions share.
// A pure function.
std::vector<std::string> DescribeSharedLocations(const ClusterState& state);

// Which servers run an older release than others, or why the cluster's version stays below what all
// run, in one sentence; empty: neither. A pure function.
std::string DescribeUpgrade(const ClusterState& state);
// The servers that a full stop has left with a release below the cluster's version.
std::vector<Problem> FindOutdatedServers(const ClusterState& state);

// "up", "up, cordoned", "removing" ...
std::string StateText(const steering::v1::StoreDetail& store);
std::map<std::string, std::string> LabelsOf(const steering::v1::StoreDetail& store);
// "zone=a rack=3".
std::string LabelsText(const steering::v1::StoreDetail& store);
// The share of data first; "2", or "2, leaders 1" where they are not the same.
std::string WeightText(const steering::v1::StoreDetail& store);

// Adds what an operator sets and what PD counts to the object of a store.
void AddDetail(Json& json, const steering::v1::StoreDetail& store);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_CLUSTER_HEALTH_H_
