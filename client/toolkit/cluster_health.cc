#include "client/toolkit/cluster_health.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <map>
#include <set>

#include "absl/algorithm/container.h"
#include "absl/strings/str_join.h"
#include "absl/types/span.h"
#include "client/toolkit/feed_text.h"
#include "client/toolkit/table.h"
#include "common/backup/fence.h"
#include "common/backup/replaced.h"
#include "common/base/bytes.h"
#include "common/pdclient/majority.h"

namespace flotilla::toolkit {
namespace {

using Kind = Problem::Kind;

// Stores send a heartbeat to PD every few seconds; several missed ones indicate a fault.
constexpr int64_t kSilenceMs = 20'000;
// A message that was sent just before a store failed may reach PD after a check has failed.
constexpr int64_t kLongestTransitMs = 500;
constexpr size_t kMaxRegionsNamed = 5;

std::string_view LifeText(const StoreState& store) {
  if (store.store.physically_destroyed()) return "lost";
  if (store.store.state() == metapb::StoreState::Offline) return "leaving";
  if (store.store.state() != metapb::StoreState::Up) return "gone";
  // PD has received no heartbeat for a long time.
  if (store.detail.state() == "down") return "down";
  if (store.silent_ms > kSilenceMs) return "disconnected";
  // The health check of the store fails before PD misses its heartbeats.
  return store.health.ok() ? "up" : "unreachable";
}

// Reports one problem of many regions in one sentence.
class RegionComplaint {
 public:
  RegionComplaint(Kind kind, std::string what) : kind_(kind), what_(std::move(what)) {}
  void Add(uint64_t region_id) { ids_.push_back(region_id); }
  void AppendTo(const ClusterState& state, std::vector<Problem>& problems) const {
    if (ids_.empty()) return;
    uint64_t count = 0;
    for (const uint64_t id : ids_) count += state.CountLike(id);
    std::string text = count == 1 ? "region" : fmt::format("{} regions:", count);
    const auto named = absl::MakeConstSpan(ids_).subspan(0, kMaxRegionsNamed);
    text += " " + absl::StrJoin(named, ", ");
    if (count > named.size()) text += " and others";
    problems.push_back({kind_, text + " " + what_, 0, {named.begin(), named.end()}});
  }

 private:
  const Kind kind_;
  const std::string what_;
  std::vector<uint64_t> ids_;
};

void FindMemberProblems(const ClusterState& state, std::vector<Problem>& problems) {
  size_t healthy = 0;
  bool has_leader = false;
  for (const MemberState& member : state.members) {
    has_leader = has_leader || member.is_leader;
    if (member.health.ok()) {
      ++healthy;
    } else {
      problems.push_back(
          {.kind = Kind::kMemberDown,
           .text = fmt::format("PD member {} at {} does not answer: {}", member.member.name(),
                               member.address, HealthText(member.health)),
           .member_address = member.address});
    }
  }
  if (!has_leader)
    problems.push_back(
        {Kind::kNoPdLeader, "PD has no leader: it serves no routes, ids or timestamps"});
  if (healthy * 2 <= state.members.size()) {
    problems.push_back(
        {Kind::kNoPdMajority, fmt::format("only {} of {} PD members answer: there is no majority",
                                          healthy, state.members.size())});
  }
}

// Stores that may get replicas, now or once they answer again.
size_t CountLasting(const ClusterState& state) {
  return static_cast<size_t>(absl::c_count_if(state.stores, [](const StoreState& store) {
    return store.store.state() == metapb::StoreState::Up && !store.store.physically_destroyed();
  }));
}

void FindStoreProblems(const ClusterState& state, std::vector<Problem>& problems) {
  if (state.stores.empty()) problems.push_back({Kind::kNoStore, "no store has joined the cluster"});
  std::set<std::string> versions;
  for (const StoreState& store : state.stores) {
    const std::string name = fmt::format("store {} at {}", store.store.id(), store.store.address());
    if (store.store.physically_destroyed()) {
      problems.push_back(
          {Kind::kStoreLost,
           fmt::format("{} was declared lost: {} still to be rebuilt on other stores", name,
                       Counted(store.peers, "replica")),
           store.store.id()});
      continue;
    }
    versions.insert(store.store.version());
    if (store.IsReachedOnlyByPd()) {
      problems.push_back({Kind::kStoreCutOff,
                          fmt::format("{} does not answer this host, but still reports to PD: {}",
                                      name, HealthText(store.health)),
                          store.store.id()});
    } else if (!store.health.ok()) {
      problems.push_back({Kind::kStoreDown,
                          fmt::format("{} does not answer: {}", name, HealthText(store.health)),
                          store.store.id()});
    } else if (store.silent_ms > kSilenceMs) {
      problems.push_back({Kind::kStoreSilent,
                          fmt::format("{} has not reported to PD for {}", name,
                                      HumanSeconds(store.silent_ms / 1000)),
                          store.store.id()});
    }
    if (store.IsFull()) {
      problems.push_back(
          {Kind::kDiskFull,
           fmt::format(
               "the disk of {} is full: writes that add data to regions that it leads are refused. "
               "Delete data, add stores or enlarge the disk",
               name),
           store.store.id()});
    }
    if (store.store.state() == metapb::StoreState::Offline) {
      problems.push_back(
          {Kind::kStoreLeaving, fmt::format("{} is leaving the cluster", name), store.store.id()});
    }
  }
  if (versions.size() > 1) {
    problems.push_back(
        {Kind::kMixedVersions, "stores run different versions: " + absl::StrJoin(versions, " ")});
  }
}

void FindRegionProblems(const ClusterState& state, std::vector<Problem>& problems) {
  const std::set<uint64_t> serving = RunningStores(state);
  RegionComplaint leaderless(Kind::kLeaderless, "without a leader known to PD");
  RegionComplaint dead_leader(Kind::kLeaderDown,
                              "whose last reported leader is on an unreachable store");
  RegionComplaint thin(Kind::kTooFewReplicas, "with too few replicas");
  RegionComplaint no_majority(Kind::kNoMajority, "without a reachable majority of replicas");
  RegionComplaint none_elected(Kind::kNoLeaderElected, "whose replicas cannot elect a leader");
  RegionComplaint catching_up(Kind::kReplicaBehind, "with a replica that is down or catching up");
  const auto stores = static_cast<int64_t>(CountLasting(state));
  for (const pdpb::Region& region : state.regions) {
    using enum RegionHealth::Service;
    const uint64_t id = region.region().id();
    const RegionHealth health = HealthOf(state, region, serving);
    if (health.service == kNoMajority) {
      no_majority.Add(id);
    } else if (state.leaderless.contains(id)) {
      none_elected.Add(id);
    } else if (health.service != kServes) {
      (health.service == kLeaderDown ? dead_leader : leaderless).Add(id);
    }
    // If every store has a voter, the shortage of stores is reported instead of each region.
    if (health.has_too_few_replicas && CountVoters(region.region()) < stores) thin.Add(id);
    if (health.has_lagging_replica) catching_up.Add(id);
  }
  for (const RegionComplaint* complaint :
       {&leaderless, &dead_leader, &thin, &no_majority, &none_elected, &catching_up}) {
    complaint->AppendTo(state, problems);
  }
}

void FindViolations(const ClusterState& state, std::vector<Problem>& problems) {
  std::map<std::string, RegionComplaint> complaints;
  for (const auto& [id, figures] : state.figures) {
    for (const std::string& what : figures.violations()) {
      complaints.try_emplace(what, Kind::kRuleViolated, what).first->second.Add(id);
    }
  }
  for (const auto& [what, complaint] : complaints) complaint.AppendTo(state, problems);
}

void FindDifferences(const ClusterState& state, std::vector<Problem>& problems) {
  for (const auto& [id, check] : state.checks) {
    if (check.differing().empty()) continue;
    std::string stores;
    for (const metapb::Peer& peer : check.differing()) {
      stores += fmt::format("{}{}", stores.empty() ? "" : ", ", peer.store_id());
    }
    if (check.has_majority()) {
      problems.push_back(
          {Kind::kReplicaDiffers,
           fmt::format(
               "region {}: the replica on store {} does not hold what the majority holds; "
               "unless PD rebuilds it soon, `flotilla region repair {} --store {}` says why",
               id, stores, id, check.differing(0).store_id()),
           check.differing(0).store_id(),
           {id}});
    } else {
      problems.push_back(
          {Kind::kNoReplicaAgrees,
           fmt::format(
               "region {}: the replicas on stores {} differ, and no majority agrees; start its "
               "other stores, or choose one with `flotilla region repair {} --trust STORE`",
               id, stores, id),
           0,
           {id}});
    }
  }
}

void FindFences(const ClusterState& state, std::vector<Problem>& problems) {
  std::set<std::string> mirrors;
  for (int i = 0; state.backups && i < state.backups->jobs().mirrors_size(); ++i) {
    const backup::v1::Mirror& mirror = state.backups->jobs().mirrors(i);
    if (mirror.is_promoted()) continue;
    mirrors.insert(mirror.name());
    for (const std::string& text : mirror.troubles())
      problems.push_back({Kind::kNotMirrored, text});
  }
  std::map<std::string, RegionComplaint> complaints;
  for (const pdpb::Region& region : state.regions) {
    if (!backup::IsFenced(region.region())) continue;
    const backup::v1::Fence fence = backup::FenceOf(region.region());
    const bool is_standby = backup::IsOfMirror(fence.phase());
    if (is_standby && (!state.backups || mirrors.contains(fence.backup_id()))) continue;
    Kind kind = Kind::kRestoreFence;
    std::string what = fmt::format(
        "closed to clients by the restore of backup {}: if that has stopped, run it again, or "
        "`flotilla restore --cancel`",
        ToText(fence.backup_id()));
    if (backup::IsReplaced(fence)) {
      kind = Kind::kStandbyFence;
      what = fmt::format("closed to writes since the promotion of cluster {}: {}",
                         PartnerText(fence.backup_id()), backup::kRemedyOfReplaced);
    } else if (is_standby) {
      const bool is_complete = fence.phase() == backup::v1::Fence::STANDBY;
      kind = is_complete ? Kind::kStandbyFence : Kind::kIncompleteCopy;
      what = fmt::format("still closed by the ended mirror from cluster {}: {}",
                         PartnerText(fence.backup_id()),
                         is_complete ? "run `flotilla mirror promote`"
                                     : "the copy is incomplete; delete the keyspace, or open it as "
                                       "it is with `flotilla mirror --forget`");
    }
    complaints.try_emplace(what, kind, what).first->second.Add(region.region().id());
  }
  for (const auto& [what, complaint] : complaints) complaint.AppendTo(state, problems);
}

std::vector<uint64_t> RegionsAfterGaps(const std::vector<pdpb::Region>& regions) {
  std::vector<uint64_t> ids;
  std::string_view expected_start;
  for (const pdpb::Region& region : regions) {
    if (region.region().start_key() != expected_start) ids.push_back(region.region().id());
    expected_start = region.region().end_key();
  }
  if (!expected_start.empty()) ids.push_back(0);
  return ids;
}

// Regions must cover the key space without a gap.
void FindGaps(const ClusterState& state, std::vector<Problem>& problems) {
  if (state.regions.empty()) {
    problems.push_back({Kind::kGap, "the cluster has no region: it is not bootstrapped yet"});
    return;
  }
  for (const uint64_t id :
       state.summary ? state.summary->after_gaps : RegionsAfterGaps(state.regions)) {
    if (id == 0) {
      problems.push_back({Kind::kGap, "no region known to PD covers the end of the key space"});
    } else {
      problems.push_back({Kind::kGap,
                          fmt::format("no region known to PD covers the keys before region {}", id),
                          0,
                          {id}});
    }
  }
}

}  // namespace

bool StoreState::IsReachedOnlyByPd() const {
  return !health.ok() && !IsDown() && detail.ping_age_ms() + kLongestTransitMs <= failing_ms;
}

bool StoreState::IsDown() const {
  std::optional<env::Duration> ping_age;
  if (detail.has_ping_age_ms()) ping_age = std::chrono::milliseconds(detail.ping_age_ms());
  return IsStoreDown(ping_age, health.ok());
}

std::vector<ListedServer> ServersInService(const ClusterState& state) {
  std::vector<ListedServer> servers;
  servers.reserve(state.members.size() + state.stores.size());
  for (const MemberState& one : state.members)
    servers.push_back({"PD member " + one.member.name(), one.address, one.health});
  for (const StoreState& one : state.stores) {
    if (one.store.physically_destroyed() || one.store.state() == metapb::StoreState::Tombstone)
      continue;
    servers.push_back({fmt::format("store {}", one.store.id()), one.store.address(), one.health});
  }
  return servers;
}

std::set<uint64_t> RunningStores(const ClusterState& state) {
  std::set<uint64_t> running;
  for (const StoreState& store : state.stores) {
    if (!store.IsDown()) running.insert(store.store.id());
  }
  return running;
}

bool HasQuorum(const metapb::Region& region, const std::set<uint64_t>& stores) {
  return HasMajority(region,
                     [&](const metapb::Peer& peer) { return stores.contains(peer.store_id()); });
}

RegionHealth HealthOf(const ClusterState& state, const pdpb::Region& region,
                      const std::set<uint64_t>& running) {
  const auto figures = state.figures.find(region.region().id());
  return JudgeRegion(
      {.meta = region.region(),
       .leader_store = region.leader().store_id(),
       .lagging_replicas = region.down_peers_size() + region.pending_peers_size(),
       .wanted_voters = figures == state.figures.end() ? 0 : figures->second.wanted_voters()},
      running);
}

std::string VersionText(std::string_view release, std::string_view protocol) {
  if (release.empty()) return fmt::format("(protocol {})", protocol);
  return fmt::format("{} (protocol {})", release, protocol);
}

std::string ReleaseOf(const metapb::Store& store) { return store.git_hash(); }

std::string StateText(const StoreState& store) {
  return fmt::format("{}{}", LifeText(store),
                     store.detail.settings().cordoned() ? ", cordoned" : "");
}

std::string HealthText(const absl::Status& health) {
  return health.ok() ? "serving" : std::string(FromAbsl(health.message()));
}

std::string FindStoreShortage(const ClusterState& state) {
  size_t wanted = 0;
  for (const auto& [id, figures] : state.figures) {
    wanted = std::max<size_t>(wanted, figures.wanted_voters());
  }
  const size_t stores = CountLasting(state);
  if (stores == 0 || stores >= wanted) return "";
  return fmt::format(
      "{} cannot hold the {} replicas that the placement rules ask for: {}. Add {}, or lower "
      "schedule.max-replicas",
      Counted(stores, "store"), wanted,
      stores == 1 ? "if its disk is lost, so are the data"
                  : "the loss of one more store may stop regions or lose data",
      Counted(wanted - stores, "store"));
}

void NoteTakenAddresses(ClusterState& state) {
  std::map<std::string, const StoreState*> owners;
  for (const StoreState& store : state.stores) {
    const StoreState*& owner = owners[store.store.address()];
    if (store.HasReported() && (owner == nullptr || store.silent_ms < owner->silent_ms)) {
      owner = &store;
    }
  }
  for (StoreState& store : state.stores) {
    const StoreState* const owner = owners.at(store.store.address());
    if (owner == nullptr || owner == &store) continue;
    store.health =
        absl::UnavailableError(fmt::format("store {} has its address now", owner->store.id()));
  }
}

std::vector<Problem> Diagnose(const ClusterState& state) {
  std::vector<Problem> problems;
  FindMemberProblems(state, problems);
  FindStoreProblems(state, problems);
  absl::c_move(FindOutdatedServers(state), std::back_inserter(problems));
  for (const auto& finding : state.health.findings()) {
    if (finding.is_failure())
      problems.push_back({Kind::kOutlier, finding.text(), finding.store_id()});
  }
  if (std::string shortage = FindStoreShortage(state); !shortage.empty()) {
    problems.push_back({Kind::kStoreShortage, std::move(shortage)});
  }
  FindRegionProblems(state, problems);
  FindViolations(state, problems);
  FindDifferences(state, problems);
  FindGaps(state, problems);
  FindFences(state, problems);
  return problems;
}

std::vector<std::string> FindProblems(const ClusterState& state) {
  std::vector<std::string> texts;
  for (Problem& problem : Diagnose(state)) texts.push_back(std::move(problem.text));
  return texts;
}

}  // namespace flotilla::toolkit
