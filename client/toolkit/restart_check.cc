#include "client/toolkit/restart_check.h"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <map>

#include "absl/functional/function_ref.h"
#include "client/toolkit/table.h"
#include "common/base/release.h"

namespace flotilla::toolkit {
namespace {

using membership::v1::MemberDetail;

// A member that lacks more entries than this could delay the next election's first commit.
constexpr uint64_t kMaxMemberLag = 1000;

// The lines of the releases that the servers run.
std::set<Release> LinesOf(const ClusterState& state) {
  std::set<Release> lines;
  const auto add = [&lines](std::string_view text) {
    if (const auto release = Release::Parse(text)) lines.insert(release->Line());
  };
  for (const MemberState& member : state.members) add(member.release);
  for (const StoreState& store : state.stores) {
    if (!store.store.physically_destroyed()) add(store.store.git_hash());
  }
  return lines;
}

using Finding = liveness::v1::HealthReport::Finding;

// Null: the report has none that `concerns` accepts.
const Finding* FindFailure(const liveness::v1::HealthReport& health,
                           absl::FunctionRef<bool(const Finding&)> concerns) {
  const auto found = std::ranges::find_if(
      health.findings(), [&](const Finding& one) { return one.is_failure() && concerns(one); });
  return found == health.findings().end() ? nullptr : &*found;
}

// Whether one of the `left` stores reaches a quorum of them. It adds the broken links to `causes`.
bool HasConnectedQuorum(const metapb::Region& region, const std::set<uint64_t>& left,
                        const liveness::v1::HealthReport& health, std::set<std::string>& causes) {
  return std::ranges::any_of(left, [&](uint64_t leader) {
    std::set<uint64_t> reached;
    for (const uint64_t store : left) {
      const Finding* const broken = FindFailure(health, [&](const Finding& one) {
        return std::set{one.store_id(), one.other_store_id()} == std::set{leader, store};
      });
      if (broken == nullptr) {
        reached.insert(store);
      } else {
        causes.insert(broken->text());
      }
    }
    return HasQuorum(region, reached);
  });
}

}  // namespace

void StoreStopCheck::Observe(const ClusterState& state) {
  lagging_.clear();
  ++states_;
  for (const pdpb::Region& region : state.regions) {
    std::set<uint64_t> late;
    for (const metapb::Peer& peer : region.pending_peers()) late.insert(peer.id());
    for (const metapb::Peer& peer : region.region().peers()) {
      uint64_t& until = well_until_[peer.id()];
      if (!late.contains(peer.id()) && region.leader().id() != 0) until = states_ + kRecentStates;
      if (states_ >= until) lagging_.insert(peer.id());
    }
    for (const pdpb::PeerStats& down : region.down_peers()) {
      well_until_.erase(down.peer().id());
      lagging_.insert(down.peer().id());
    }
  }
}

Objections StoreStopCheck::Check(const ClusterState& state,
                                 const std::set<uint64_t>& stopping) const {
  std::set<uint64_t> answering;
  for (const StoreState& store : state.stores) {
    if (store.health.ok()) answering.insert(store.store.id());
  }
  std::map<std::string, std::vector<uint64_t>> regions_by_cause;
  for (const pdpb::Region& region : state.regions) {
    std::set<uint64_t> left;
    std::set<std::string> causes;
    size_t voters = 0;
    bool is_touched = false;
    for (const metapb::Peer& peer : region.region().peers()) {
      if (peer.role() == metapb::Learner) continue;
      ++voters;
      const uint64_t store = peer.store_id();
      const Finding* const failure = FindFailure(state.health, [store](const Finding& one) {
        return one.store_id() == store && one.other_store_id() == 0;
      });
      if (stopping.contains(store)) {
        is_touched = is_touched || answering.contains(store);
      } else if (!answering.contains(store)) {
        causes.insert(fmt::format("store {} does not answer", store));
      } else if (failure != nullptr) {
        causes.insert(failure->text());
      } else if (lagging_.contains(peer.id())) {
        causes.insert(fmt::format("the replica on store {} has not caught up", store));
      } else {
        left.insert(store);
      }
    }
    if (!is_touched || HasConnectedQuorum(region.region(), left, state.health, causes)) continue;
    if (region.leader().id() == 0) causes = {"PD has no report from a leader yet"};
    if (causes.empty()) {
      causes = {fmt::format("{} of {} would be left", left.size(), Counted(voters, "voter"))};
    }
    regions_by_cause[fmt::format("{}", fmt::join(causes, ", and "))].push_back(
        region.region().id());
  }
  Objections objections;
  // Failures come first.
  if (state.health.omitted() > 0 && state.health.findings().rbegin()->is_failure()) {
    objections.push_back("more servers and links fail than PD lists; see `flotilla status`");
  }
  for (const auto& [cause, ids] : regions_by_cause) {
    uint64_t count = 0;
    for (const uint64_t id : ids) count += state.CountLike(id);
    objections.push_back(fmt::format("{} would have no majority, such as region {}: {}",
                                     Counted(count, "region"), ids.front(), cause));
  }
  return objections;
}

Objections CheckMemberStop(const membership::v1::GetMembersResponse& members,
                           const liveness::v1::HealthReport& health, uint64_t stopping) {
  size_t voters = 0, left = 0;
  std::string causes;
  for (const MemberDetail& one : members.members()) {
    const bool answers = one.is_leader() || one.answers();
    const bool is_meant = one.member().id() == stopping;
    if (is_meant && (!answers || one.role() == membership::v1::LEARNER)) return {};
    if (one.role() == membership::v1::LEARNER) continue;
    ++voters;
    if (is_meant) continue;
    const Finding* const failure = FindFailure(health, [&one](const Finding& finding) {
      return finding.server() == "PD member " + one.member().name();
    });
    if (failure != nullptr) {
      causes += "; " + failure->text();
    } else if (answers && one.lag_entries() <= kMaxMemberLag) {
      ++left;
    } else {
      causes += fmt::format("; {} {}", one.member().name(),
                            answers ? "has not caught up" : "does not answer");
    }
  }
  if (2 * left > voters) return {};
  return {fmt::format("PD would have no majority: {} of {} would be left{}", left,
                      Counted(voters, "voter"), causes)};
}

Objections CheckUpgrade(const ClusterState& state, const StoreStopCheck& stores,
                        const membership::v1::GetMembersResponse& members) {
  Objections objections;
  for (const Problem& problem : Diagnose(state)) {
    using enum Problem::Kind;
    // The cluster version waits for these servers.
    if (problem.kind == kMemberDown || problem.kind == kStoreDown)
      objections.push_back(problem.text);
  }
  if (LinesOf(state).size() > 1) {
    objections.push_back("an upgrade is under way: " + DescribeUpgrade(state));
  }
  const auto add = [&objections](const std::string& server, const Objections& own) {
    if (!own.empty()) objections.push_back(fmt::format("without {}, {}", server, own.front()));
  };
  for (const MemberDetail& one : members.members()) {
    add("PD member " + one.member().name(),
        CheckMemberStop(members, state.health, one.member().id()));
  }
  for (const StoreState& store : state.stores) {
    add(fmt::format("store {}", store.store.id()), stores.Check(state, {store.store.id()}));
  }
  return objections;
}

WayBack CheckWayBack(const ClusterState& state, const std::vector<steering::v1::Option>& options) {
  WayBack way;
  const Release version = Release::Parse(state.version).value_or(kOldestClusterVersion);
  const std::set<Release> lines = LinesOf(state);
  if (!lines.empty() && version < *lines.rbegin()) {
    way.release = state.version;
  } else {
    way.objections.push_back(fmt::format(
        "the cluster version is {}, whose formats no older release can read", state.version));
  }
  for (const steering::v1::Option& option : options) {
    if (option.name() == "schedule.raise-cluster-version")
      way.closes_by_itself = option.value() != "false";
  }
  return way;
}

}  // namespace flotilla::toolkit
