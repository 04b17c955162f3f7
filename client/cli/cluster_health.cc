#include "client/cli/cluster_health.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <set>

#include "absl/algorithm/container.h"
#include "absl/strings/str_join.h"
#include "absl/types/span.h"
#include "client/cli/table.h"
#include "common/base/bytes.h"
#include "common/base/status_macros.h"
#include "common/pdclient/leader_finder.h"

namespace flotilla::cli {
namespace {

// Stores send a heartbeat to PD every few seconds; several missed ones indicate a fault.
constexpr int64_t kSilenceMs = 20'000;
constexpr size_t kMostRegionsNamed = 5;
// Keys with a TTL expire by the clocks of their regions' leaders. Synchronised ones differ by
// milliseconds; heartbeats have a resolution of seconds, and may be delayed briefly.
constexpr int64_t kClockToleranceSeconds = 5;
// Stores report to a new leader of PD at once, those of 0.1.0 within 10 s.
constexpr env::Duration kReportPause = std::chrono::milliseconds(200);
constexpr int kReportPauses = 15;
constexpr int kSilentReleasePauses = 55;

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

// How often to look again whether the store has reported.
int ReportPauses(const metapb::Store& store) {
  return store.git_hash().empty() ? kSilentReleasePauses : kReportPauses;
}

// Reports one problem of many regions in one sentence.
class RegionComplaint {
 public:
  explicit RegionComplaint(std::string what) : what_(std::move(what)) {}
  void Add(uint64_t region_id) { ids_.push_back(region_id); }
  void AppendTo(std::vector<std::string>& problems) const {
    if (ids_.empty()) return;
    std::string text = ids_.size() == 1 ? "region" : fmt::format("{} regions:", ids_.size());
    text += " " + absl::StrJoin(absl::MakeConstSpan(ids_).subspan(0, kMostRegionsNamed), ", ");
    if (ids_.size() > kMostRegionsNamed) text += " and others";
    problems.push_back(text + " " + what_);
  }

 private:
  const std::string what_;
  std::vector<uint64_t> ids_;
};

void FindMemberProblems(const ClusterState& state, std::vector<std::string>& problems) {
  size_t healthy = 0;
  bool has_leader = false;
  for (const MemberState& member : state.members) {
    has_leader = has_leader || member.is_leader;
    if (member.health.ok()) {
      ++healthy;
    } else {
      problems.push_back(fmt::format("PD member {} at {} does not answer: {}", member.member.name(),
                                     member.address, HealthText(member.health)));
    }
  }
  if (!has_leader) problems.push_back("PD has no leader: it serves no routes, ids or timestamps");
  if (healthy * 2 <= state.members.size()) {
    problems.push_back(fmt::format("only {} of {} PD members answer: there is no majority", healthy,
                                   state.members.size()));
  }
}

// Stores that may get replicas, now or once they answer again.
size_t CountLasting(const ClusterState& state) {
  return static_cast<size_t>(absl::c_count_if(state.stores, [](const StoreState& store) {
    return store.store.state() == metapb::StoreState::Up && !store.store.physically_destroyed();
  }));
}

// Voters that the placement rules require. PD 0.1.0 omits this: then the current number.
size_t WantedVoters(const ClusterState& state, uint64_t region_id) {
  const auto it = state.figures.find(region_id);
  return it == state.figures.end() ? 0 : it->second.wanted_voters();
}

void FindStoreProblems(const ClusterState& state, std::vector<std::string>& problems) {
  if (state.stores.empty()) problems.push_back("no store has joined the cluster");
  std::set<std::string> versions;
  for (const StoreState& store : state.stores) {
    const std::string name = fmt::format("store {} at {}", store.store.id(), store.store.address());
    if (store.store.physically_destroyed()) {
      problems.push_back(fmt::format("{} was declared lost: {} still to be rebuilt on other stores",
                                     name, Counted(store.peers, "replica")));
      continue;
    }
    versions.insert(store.store.version());
    if (!store.health.ok()) {
      problems.push_back(fmt::format("{} does not answer: {}", name, HealthText(store.health)));
    } else if (store.silent_ms > kSilenceMs) {
      problems.push_back(fmt::format("{} has not reported to PD for {}", name,
                                     HumanSeconds(store.silent_ms / 1000)));
    }
    if (store.IsFull()) {
      problems.push_back(fmt::format(
          "the disk of {} is full: writes that add data to regions that it leads are refused. "
          "Delete data, add stores or enlarge the disk",
          name));
    }
    if (store.store.state() == metapb::StoreState::Offline) {
      problems.push_back(fmt::format("{} is leaving the cluster", name));
    }
  }
  if (versions.size() > 1) {
    problems.push_back("stores run different versions: " + absl::StrJoin(versions, " "));
  }
}

void FindRegionProblems(const ClusterState& state, std::vector<std::string>& problems) {
  std::set<uint64_t> serving;
  for (const StoreState& store : state.stores) {
    if (store.health.ok()) serving.insert(store.store.id());
  }
  RegionComplaint leaderless("without a leader known to PD");
  RegionComplaint dead_leader("whose last reported leader is on an unreachable store");
  RegionComplaint thin("with too few replicas");
  RegionComplaint no_majority("without a reachable majority of replicas");
  RegionComplaint catching_up("with a replica that is down or catching up");
  const size_t stores = CountLasting(state);
  for (const pdpb::Region& region : state.regions) {
    const uint64_t id = region.region().id();
    size_t voters = 0;
    size_t answering = 0;
    for (const metapb::Peer& peer : region.region().peers()) {
      if (peer.role() == metapb::PeerRole::Learner) continue;
      ++voters;
      if (serving.contains(peer.store_id())) ++answering;
    }
    if (region.leader().id() == 0) {
      leaderless.Add(id);
    } else if (!serving.contains(region.leader().store_id())) {
      dead_leader.Add(id);
    }
    // A shortage of stores is reported for the cluster, not for each region.
    if (voters < std::min(WantedVoters(state, id), stores)) thin.Add(id);
    if (answering * 2 <= voters) no_majority.Add(id);
    if (region.down_peers_size() + region.pending_peers_size() > 0) catching_up.Add(id);
  }
  for (const RegionComplaint* complaint :
       {&leaderless, &dead_leader, &thin, &no_majority, &catching_up}) {
    complaint->AppendTo(problems);
  }
}

void FindDifferences(const ClusterState& state, std::vector<std::string>& problems) {
  for (const auto& [id, check] : state.checks) {
    if (check.differing().empty()) continue;
    std::string stores;
    for (const metapb::Peer& peer : check.differing()) {
      stores += fmt::format("{}{}", stores.empty() ? "" : ", ", peer.store_id());
    }
    if (check.has_majority()) {
      problems.push_back(
          fmt::format("region {}: the replica on store {} does not hold what the majority holds: "
                      "`flotilla region repair {} --store {}` rebuilds it",
                      id, stores, id, check.differing(0).store_id()));
    } else {
      problems.push_back(fmt::format(
          "region {}: the replicas on stores {} differ, and no majority agrees", id, stores));
    }
  }
}

// Regions must cover the key space without a gap.
void FindGaps(const ClusterState& state, std::vector<std::string>& problems) {
  if (state.regions.empty()) {
    problems.push_back("the cluster has no region: it is not bootstrapped yet");
    return;
  }
  std::string expected_start;
  for (const pdpb::Region& region : state.regions) {
    if (region.region().start_key() != expected_start) {
      problems.push_back(fmt::format("no region known to PD covers the keys before region {}",
                                     region.region().id()));
    }
    expected_start = region.region().end_key();
  }
  if (!expected_start.empty()) {
    problems.push_back("no region known to PD covers the end of the key space");
  }
}

double DataWeight(const steering::v1::StoreDetail& store) {
  return store.settings().has_region_weight() ? store.settings().region_weight() : 1;
}

double LeaderWeight(const steering::v1::StoreDetail& store) {
  return store.settings().has_leader_weight() ? store.settings().leader_weight() : 1;
}

}  // namespace

std::string VersionText(std::string_view release, std::string_view protocol) {
  if (release.empty()) return fmt::format("(protocol {})", protocol);
  return fmt::format("{} (protocol {})", release, protocol);
}

std::string ReleaseOf(const metapb::Store& store) { return ReleaseText(store.git_hash()); }

std::string StateText(const StoreState& store) {
  return fmt::format("{}{}", LifeText(store),
                     store.detail.settings().cordoned() ? ", cordoned" : "");
}

std::string HealthText(const absl::Status& health) {
  return health.ok() ? "serving" : std::string(FromAbsl(health.message()));
}

absl::StatusOr<ClusterState> CollectClusterState(Session& session, int64_t now_wall_ms) {
  ClusterState state;
  ASSIGN_OR_RETURN(client::Admin* const admin, session.admin());
  state.cluster_id = admin->cluster_id();
  ASSIGN_OR_RETURN(const pdpb::GetMembersResponse members, admin->Members());
  for (const pdpb::Member& member : members.members()) {
    MemberState one{member, "", "", member.member_id() == members.leader().member_id(), {}};
    if (member.client_urls_size() > 0) one.address = pdclient::StripScheme(member.client_urls(0));
    one.health = session.probe().CheckHealth(one.address);
    state.members.push_back(std::move(one));
  }
  ASSIGN_OR_RETURN(const std::vector<metapb::Store> stores, admin->Stores());
  ASSIGN_OR_RETURN(state.regions, admin->Regions({}));
  ASSIGN_OR_RETURN(state.checks, LoadChecks(*admin));
  ASSIGN_OR_RETURN(state.figures, LoadFigures(*admin, {}));
  ASSIGN_OR_RETURN(state.hot_keys, LoadHotKeys(*admin));
  std::map<uint64_t, uint64_t> peers;
  std::map<uint64_t, uint64_t> leaders;
  for (const pdpb::Region& region : state.regions) {
    for (const metapb::Peer& peer : region.region().peers()) ++peers[peer.store_id()];
    ++leaders[region.leader().store_id()];
  }
  ASSIGN_OR_RETURN(const auto details, ById(admin->steering().Stores(), [](const auto& detail) {
                     return detail.store().id();
                   }));
  for (const metapb::Store& store : stores) {
    ASSIGN_OR_RETURN(pdpb::StoreStats stats, admin->StatsOf(StoreId(store.id())));
    StoreState one{store, std::move(stats),  session.probe().CheckHealth(store.address()),
                   -1,    peers[store.id()], leaders[store.id()],
                   {}};
    if (const auto it = details.find(store.id()); it != details.end()) {
      one.detail = it->second;
      one.silent_ms = one.detail.silent_ms();
    } else if (store.last_heartbeat() > 0) {
      // An older PD reports a timestamp of its own clock, in nanoseconds.
      one.silent_ms = std::max<int64_t>(0, now_wall_ms - store.last_heartbeat() / 1'000'000);
    }
    state.stores.push_back(std::move(one));
  }
  LoadReleases(*admin, state);
  return state;
}

absl::StatusOr<steering::v1::StoreDetail> AwaitStore(const CommandContext& context,
                                                     client::Admin& admin, StoreId id) {
  for (int pauses = 0;; ++pauses) {
    absl::StatusOr<steering::v1::StoreDetail> store = admin.steering().StoreById(id);
    if (!store.ok() || (store->state() != "up" && store->state() != "disconnected")) return store;
    const bool is_serving = context.session.probe().CheckHealth(store->store().address()).ok();
    if (!is_serving && store->state() == "up") store->set_state("unreachable");
    const bool is_complete =
        store->silent_ms() >= 0 || !is_serving || pauses >= ReportPauses(store->store());
    if (is_complete || context.processes.Pause(kReportPause)) return store;
  }
}

absl::StatusOr<ClusterState> AwaitClusterState(CommandContext& context) {
  bool is_new = false;  // PD's leader.
  for (int pauses = 0;; ++pauses) {
    absl::StatusOr<ClusterState> state =
        CollectClusterState(context.session, context.clock.WallMillis());
    if (!state.ok()) return state;
    const bool lacks_stores = absl::c_any_of(state->stores, [&](const StoreState& store) {
      return !store.HasReported() && store.health.ok() && !store.store.physically_destroyed() &&
             pauses < ReportPauses(store.store);
    });
    is_new = is_new || lacks_stores;
    // The leaders of regions report together with their stores.
    const bool lacks_leaders = absl::c_any_of(
        state->regions, [](const pdpb::Region& region) { return region.leader().id() == 0; });
    const bool may_lack_leaders = is_new && pauses < kReportPauses;
    const bool is_complete = !lacks_stores && !(may_lack_leaders && lacks_leaders);
    if (is_complete || context.processes.Pause(kReportPause)) return state;
  }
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

std::vector<std::string> FindNotes(const ClusterState& state) {
  std::vector<std::string> notes;
  for (const HotKey& key : state.hot_keys) notes.push_back(Describe(key));
  for (const StoreState& store : state.stores) {
    if (store.store.physically_destroyed()) continue;
    // Both are of the moment of the store's last heartbeat.
    const auto store_seconds = static_cast<int64_t>(store.stats.interval().end_timestamp());
    const int64_t pd_seconds = store.store.last_heartbeat() / 1'000'000'000;
    if (store_seconds == 0 || pd_seconds == 0) continue;
    const int64_t ahead = store_seconds - pd_seconds;
    if (std::abs(ahead) <= kClockToleranceSeconds) continue;
    notes.push_back(
        fmt::format("the clock of store {} at {} is {} {} PD's: keys with a TTL may expire early "
                    "or late by that much. Check the time synchronisation of both machines",
                    store.store.id(), store.store.address(), HumanSeconds(std::abs(ahead)),
                    ahead > 0 ? "ahead of" : "behind"));
  }
  if (std::string upgrade = DescribeUpgrade(state); !upgrade.empty()) {
    notes.push_back(std::move(upgrade));
  }
  return notes;
}

std::vector<std::string> FindProblems(const ClusterState& state) {
  std::vector<std::string> problems;
  FindMemberProblems(state, problems);
  FindStoreProblems(state, problems);
  if (std::string shortage = FindStoreShortage(state); !shortage.empty()) {
    problems.push_back(std::move(shortage));
  }
  FindRegionProblems(state, problems);
  FindDifferences(state, problems);
  FindGaps(state, problems);
  return problems;
}

std::map<std::string, std::string> LabelsOf(const steering::v1::StoreDetail& store) {
  std::map<std::string, std::string> labels;
  for (const metapb::StoreLabel& label : store.store().labels())
    labels[label.key()] = label.value();
  return labels;
}

std::string StateText(const steering::v1::StoreDetail& store) {
  return store.settings().cordoned() ? store.state() + ", cordoned" : store.state();
}

std::string LabelsText(const steering::v1::StoreDetail& store) {
  return absl::StrJoin(LabelsOf(store), " ", absl::PairFormatter("="));
}

std::string WeightText(const steering::v1::StoreDetail& store) {
  const double data = DataWeight(store);
  const double leaders = LeaderWeight(store);
  return data == leaders ? fmt::format("{:g}", data)
                         : fmt::format("{:g}, leaders {:g}", data, leaders);
}

void AddDetail(Json& json, const steering::v1::StoreDetail& store) {
  json["cordoned"] = store.settings().cordoned();
  json["region_weight"] = DataWeight(store);
  json["leader_weight"] = LeaderWeight(store);
  json["region_bytes"] = store.region_bytes();
  json["region_score"] = store.region_score();
  json["leader_score"] = store.leader_score();
  json["labels"] = LabelsOf(store);
}

Json StoresToJson(const ClusterState& state) {
  Json list = Json::array();
  for (const StoreState& store : state.stores) {
    Json one{{"id", store.store.id()},
             {"address", store.store.address()},
             {"state", StateText(store)},
             {"version", store.store.version()},
             {"release", ReleaseOf(store.store)},
             {"healthy", store.health.ok()},
             {"peers", store.peers},
             {"leaders", store.leaders},
             {"capacity_bytes", store.stats.capacity()},
             {"available_bytes", store.stats.available()},
             {"disk_full", store.IsFull()}};
    if (store.silent_ms >= 0) one["heartbeat_age_ms"] = store.silent_ms;
    if (store.detail.has_store()) AddDetail(one, store.detail);
    list.push_back(std::move(one));
  }
  return list;
}

}  // namespace flotilla::cli
