#include "client/web/cluster/advice.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/toolkit/table.h"
#include "common/base/check.h"
#include "common/base/printable.h"

namespace flotilla::web {
namespace {

using toolkit::Json;
using ProblemKind = toolkit::Problem::Kind;

// {store} and {region} stand for the ids of the problem.
struct Advice {
  ProblemKind kind;
  // Requests fail, or data is at risk.
  bool is_critical;
  const char* cause;
  const char* remedy;
  // The arguments of flotilla, or kRestart.
  const char* command;
  const char* link_label = nullptr;
  const char* link = nullptr;
};

// The command depends on how the servers were started; RestartOf completes the remedy.
constexpr const char* kRestart = nullptr;

constexpr Advice kAdvice[] = {
    {ProblemKind::kMemberDown, false, "The process has stopped, hangs, or cannot be reached.",
     "Restart it. Only if its data is permanently lost, use flotilla pd member remove and let a "
     "new member join.",
     kRestart},
    {ProblemKind::kNoPdLeader, true, "An election is under way, or PD has no majority.",
     "Elections take seconds. If this lasts, restart the members that are down.", "pd member list"},
    {ProblemKind::kNoPdMajority, true, "Too many members of PD are down or cannot be reached.",
     "Restart them. Only if their disks are lost, use flotilla pd recover.", kRestart},
    {ProblemKind::kNoStore, true, "No store has registered with this PD.",
     "Start flotilla-store with the address of PD.", "status"},
    {ProblemKind::kStoreLost, false, "An administrator declared the store permanently lost.",
     "PD rebuilds its replicas. If that stalls, add a store.", "operator list", "Show scheduling",
     "#/scheduling"},
    {ProblemKind::kStoreDown, true, "The process has stopped, hangs, or cannot be reached.",
     "Restart it. Only if its data is permanently lost, use flotilla store declare-lost.", kRestart,
     "Show its regions", "#/ring?store={store}"},
    {ProblemKind::kStoreCutOff, false,
     "The store runs, but the web server cannot reach it, and so does not show its load.",
     "Check the network from the web server to the store's address. Clients may be affected too.",
     "store show {store}"},
    {ProblemKind::kStoreSilent, false, "The store runs, but its heartbeats do not reach PD.",
     "Check the network between the store and PD, and the store's log.", "store show {store}"},
    {ProblemKind::kOutlier, false,
     "The server runs, but its disk, a thread or a link has stopped working.",
     "Check its disk and network. If only entries are blocked, check the MTU and the bandwidth.",
     "status"},
    {ProblemKind::kDiskFull, true, "Only the store's reserve is left on its disk.",
     "Free space or add a store. A lower weight moves data to the other stores:",
     "store weight {store} 0.5", "Show its regions", "#/ring?store={store}"},
    {ProblemKind::kStoreLeaving, false, "An administrator is removing the store.",
     "Wait until PD has moved its replicas, or cancel the removal:",
     "store remove {store} --cancel", "Show scheduling", "#/scheduling"},
    {ProblemKind::kMixedVersions, false, "An upgrade is under way or was interrupted.",
     "Upgrade the remaining servers, one at a time.", "store list"},
    {ProblemKind::kStoreShortage, false, "Each replica of a region needs a store of its own.",
     "Add stores, or lower the number of replicas.", "placement rule list", "Open the option",
     "#/settings?filter=schedule.max-replicas"},
    {ProblemKind::kLeaderless, false,
     "An election is under way, or the leader has not reported to a new leader of PD yet.",
     "This resolves in seconds if a majority of the replicas runs.", "region show {region}"},
    {ProblemKind::kLeaderDown, false, "The store of the leader does not answer.",
     "The other replicas elect a leader in seconds if they are a majority.",
     "region show {region}"},
    {ProblemKind::kTooFewReplicas, false, "A replica was removed, or the rules ask for more.",
     "PD adds replicas by itself. If it does not, its checker reports why:",
     "scheduler why replica-checker", "Show scheduling", "#/scheduling"},
    {ProblemKind::kNoMajority, true,
     "Too many of their stores are down: these regions serve no reads or writes.",
     "Restart the stores. Only if their disks are lost, use flotilla recover.", kRestart},
    {ProblemKind::kNoLeaderElected, true,
     "Enough of their stores run, but they have elected no leader: these regions serve no reads or "
     "writes.",
     "Check the network between the stores, and their logs and disks.", "region show {region}"},
    {ProblemKind::kReplicaBehind, false, "A store is down, has just restarted, or is slow.",
     "The replicas catch up when their store runs.", "region show {region}"},
    {ProblemKind::kReplicaDiffers, true, "A comparison of the replicas found different data.",
     "Check the store's memory and disk. PD rebuilds the replica; if it does not, this says why:",
     "region repair {region} --store {store}"},
    {ProblemKind::kNoReplicaAgrees, true,
     "A comparison of the replicas found different data: these regions serve no reads or writes.",
     "Start their other stores. If all are up, compare them again, and choose the right replica "
     "with flotilla region repair --trust.",
     "region check {region}"},
    {ProblemKind::kGap, false, "A region has not reported to PD since a split or a merge.",
     "This resolves in seconds if the region has a leader.", "region list"},
    {ProblemKind::kRestoreFence, true, "A restore is under way, or was interrupted.",
     "Wait for it, or run its command again. To give it up instead, which may leave its ranges "
     "empty:",
     "restore --cancel"},
    {ProblemKind::kStandbyFence, true,
     "A promotion was interrupted, or another cluster was promoted in place of this one.",
     "This command completes an interrupted promotion, and otherwise names the ways back:",
     "mirror promote"},
    {ProblemKind::kIncompleteCopy, true, "The standby was promoted while these keys were copied.",
     "Delete their keyspace, or open it as it is:", "mirror --forget"},
    {ProblemKind::kNotMirrored, false, "The mirror cannot go on with these keys.",
     "The standby keeps their old state until the cause is removed.", "status"},
    {ProblemKind::kRuleViolated, false, "A rule is new, or too few stores have its labels.",
     "PD moves the replicas by itself if it finds stores. If it does not, its checker reports why:",
     "scheduler why replica-checker", "Show scheduling", "#/scheduling"},
};

// Counts that are older than this are shown with their age.
constexpr int64_t kMaxFreshPlanSeconds = 5;
constexpr size_t kMaxHostsNamed = 5;

bool IsOfPd(const toolkit::Problem& problem) {
  return problem.kind == ProblemKind::kMemberDown || problem.kind == ProblemKind::kNoPdMajority;
}

// The hosts of the servers that the problem is about and that do not answer.
std::string HostsToRestart(const toolkit::Problem& problem, const toolkit::ClusterState& state) {
  std::set<std::string> hosts;
  const auto add = [&hosts](const std::string& address) {
    hosts.insert(address.substr(0, address.rfind(':')));
  };
  if (IsOfPd(problem)) {
    for (const toolkit::MemberState& member : state.members) {
      const bool is_meant =
          problem.kind == ProblemKind::kNoPdMajority || problem.member_address == member.address;
      if (is_meant && !member.health.ok()) add(member.address);
    }
  } else {
    for (const toolkit::StoreState& store : state.stores) {
      const bool is_meant = problem.store == 0 || problem.store == store.store.id();
      // A store that was declared lost can never return.
      if (is_meant && store.SeemsDown() && !store.store.physically_destroyed()) {
        add(store.store.address());
      }
    }
  }
  if (hosts.empty() || hosts.size() > kMaxHostsNamed) return "the host of each that is down";
  return absl::StrJoin(hosts, ", ");
}

struct Restart {
  std::string where;
  std::string command;
};

Restart RestartOf(const toolkit::Problem& problem, const toolkit::ClusterState& state,
                  const std::string& local_cluster) {
  if (!local_cluster.empty()) {
    return {"Run this on the web server's host; kill a process that hangs first:",
            fmt::format("flotilla up --data {} --detach", ShellWord(local_cluster))};
  }
  return {fmt::format("With Compose or Kubernetes, restart the container. With the Debian package, "
                      "run this on {}:",
                      HostsToRestart(problem, state)),
          fmt::format("sudo systemctl restart flotilla-{}", IsOfPd(problem) ? "pd" : "store")};
}

std::string BlockerOf(const steering::v1::Operator& op, const toolkit::ClusterState& state,
                      uint64_t leader_store) {
  const int step = static_cast<int>(op.steps_done());
  for (const toolkit::StoreState& store : state.stores) {
    if (!store.SeemsDown()) continue;
    const uint64_t id = store.store.id();
    if (id == leader_store) return fmt::format("its leader's store {} does not answer", id);
    if (step < op.step_details_size() &&
        absl::c_linear_search(op.step_details(step).to_stores(), id)) {
      return fmt::format("store {} does not answer", id);
    }
  }
  return "";
}

Json PlannedOperatorToJson(const steering::v1::PlannedOperator& planned, const PdReport& report) {
  const std::string& name = planned.scheduler();
  std::string why = planned.reason();
  // Without an operator there is no reason of its own.
  for (const steering::v1::Scheduler& scheduler : report.schedulers) {
    if (why.empty() && scheduler.name() == name) why = scheduler.description();
  }
  std::string blocker = planned.blocker();
  if (blocker == "paused") blocker = name + " is paused";
  if (blocker.empty()) blocker = fmt::format("not blocked: {} starts it in its next round", name);
  const auto& regions = planned.region_ids();
  return {{"what", planned.desc().empty() ? name : planned.desc()},
          {"why", why},
          {"blocker", blocker},
          {"count", planned.count()},
          {"partial", planned.is_partial()},
          {"regions", std::vector<uint64_t>(regions.begin(), regions.end())}};
}

}  // namespace

std::string ProgramFor(const std::vector<std::string>& pd_addresses) {
  if (pd_addresses == client::ClientOptions().pd_addresses) return "flotilla";
  return "flotilla --pd " + ShellWord(absl::StrJoin(pd_addresses, ","));
}

Json ProblemToJson(const toolkit::Problem& problem, const toolkit::ClusterState& state,
                   const Deployment& deployment) {
  const Advice* const advice =
      std::find_if(std::begin(kAdvice), std::end(kAdvice),
                   [&](const Advice& a) { return a.kind == problem.kind; });
  CHECK(advice != std::end(kAdvice)) << "no advice for: " << problem.text;
  const auto fill = [&](const char* text) {
    const uint64_t region = problem.regions.empty() ? 0 : problem.regions.front();
    return absl::StrReplaceAll(
        text, {{"{store}", std::to_string(problem.store)}, {"{region}", std::to_string(region)}});
  };
  std::string remedy = advice->remedy;
  std::string command;
  if (advice->command == kRestart) {
    Restart restart = RestartOf(problem, state, deployment.local_cluster);
    remedy += " " + restart.where;
    command = std::move(restart.command);
  } else {
    command = fmt::format("{} {}", deployment.program, fill(advice->command));
  }
  Json json{{"text", problem.text},   {"critical", advice->is_critical},
            {"cause", advice->cause}, {"remedy", remedy},
            {"command", command},     {"regions", problem.regions}};
  json["unavailable"] =
      problem.kind == ProblemKind::kNoMajority || problem.kind == ProblemKind::kNoLeaderElected;
  json["store"] = problem.store;
  if (advice->link != nullptr) {
    json["link"] = {{"label", advice->link_label}, {"href", fill(advice->link)}};
  }
  return json;
}

Json RunningOperatorsToJson(const PdReport& report) {
  std::map<uint64_t, uint64_t> leaders;
  for (const auto& op : report.operators.running()) leaders[op.region_id()] = 0;
  for (const pdpb::Region& region : report.state.regions) {
    const auto leader = leaders.find(region.region().id());
    if (leader != leaders.end()) leader->second = region.leader().store_id();
  }
  Json list = Json::array();
  for (const steering::v1::Operator& op : report.operators.running()) {
    Json& one = list.emplace_back(toolkit::OperatorToJson(op));
    const std::string blocker = BlockerOf(op, report.state, leaders[op.region_id()]);
    if (!blocker.empty()) one["blocker"] = blocker;
  }
  return list;
}

Json PlannedWorkToJson(const PdReport& report) {
  Json list = Json::array();
  for (const steering::v1::PlannedOperator& planned : report.operators.plan().operators()) {
    list.push_back(PlannedOperatorToJson(planned, report));
  }
  return list;
}

std::string PlanNote(const PdReport& report) {
  if (!report.is_complete) return "PD has not been asked yet.";
  const int64_t counted_at_ms = report.operators.plan().counted_at_ms();
  if (counted_at_ms < 0) return "PD is still counting the repairs, splits and merges.";
  const int64_t seconds = (report.operators.now_ms() - counted_at_ms) / 1000;
  if (seconds <= kMaxFreshPlanSeconds) return "";
  return fmt::format("PD began to count the repairs, splits and merges {} ago.",
                     toolkit::HumanSeconds(seconds));
}

}  // namespace flotilla::web
