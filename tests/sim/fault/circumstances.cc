#include "tests/sim/fault/circumstances.h"

#include <spdlog/fmt/fmt.h>

#include <chrono>
#include <vector>

#include "client/toolkit/restart_check.h"
#include "common/base/status_macros.h"

namespace flotilla::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

StoreNode& AnyStoreBut(Cluster& cluster, const std::string& host, env::Random& random) {
  for (;;) {
    StoreNode& node = AnyOf(cluster.stores(), random);
    if (node.host() != host) return node;
  }
}

// As the command would collect it, if a store answered its health check whenever PD hears from it.
absl::StatusOr<toolkit::ClusterState> StateOf(Cluster& cluster) {
  toolkit::ClusterState state;
  ASSIGN_OR_RETURN(const auto found,
                   CallPdAndWait<pdpb::ScanRegionsResponse>(cluster, "pdpb.PD/ScanRegions",
                                                            pdpb::ScanRegionsRequest()));
  state.regions.assign(found.regions().begin(), found.regions().end());
  PdNode* const leader = cluster.PdLeader();
  if (leader == nullptr) return absl::UnavailableError("PD has no leader");
  state.health = leader->Leading()->cluster.Health();
  for (const pd::StoreInfo& info : leader->Leading()->cluster.Stores()) {
    toolkit::StoreState& store = state.stores.emplace_back();
    store.store = info.meta;
    if (info.MissedFor(leader->scheduler().Now()) >= kStoreUnreachableAfter) {
      store.health = absl::UnavailableError("it is silent");
    }
  }
  return state;
}

}  // namespace

absl::Status AddIdleRegions(Cluster& cluster) {
  constexpr int kKeysOfRequest = 200;
  const auto codec = client::KeyCodec::V2(KeyspaceId(901));
  const int count = cluster.plan().circumstances.idle_regions;
  for (int first = 0; first < count; first += kKeysOfRequest) {
    pdpb::SplitRegionsRequest split;
    for (int i = first; i < std::min(count, first + kKeysOfRequest); ++i)
      split.add_split_keys(codec.ToRegionKey(codec.ToRequestKey(fmt::format("{:05}", i))));
    RETURN_IF_ERROR(
        CallPdAndWait<pdpb::SplitRegionsResponse>(cluster, "pdpb.PD/SplitRegions", split).status());
  }
  return absl::OkStatus();
}

std::string RunEarlierFault(Cluster& cluster, const StoreNode* spared, env::Random& random) {
  using Earlier = Circumstances::EarlierFault;
  const Earlier earlier = cluster.plan().circumstances.earlier;
  if (earlier == Earlier::kNone) return "";
  StoreNode& other = AnyStoreBut(cluster, spared == nullptr ? "" : spared->host(), random);
  std::string host = other.host();
  env::Duration time = milliseconds(random.Between(2000, 7000));
  if (earlier == Earlier::kOtherDiskHangs) {
    other.scheduler().HoldStage("log-writer", true);
  } else if (earlier == Earlier::kOtherStoreDies) {
    other.Kill(testing::CrashMoment::kBetweenSteps);
  } else if (earlier == Earlier::kPdPauses) {
    host = cluster.PdLeader()->host();
    cluster.PdLeader()->scheduler().Pause();
  } else {
    host.clear();
    time = seconds(2);
    for (auto& node : cluster.stores()) node->scheduler().DelayStages("log-writer", time);
    for (auto& node : cluster.pd()) node->scheduler().DelayStages("log-writer", time);
  }
  cluster.Note(fmt::format("an earlier fault begins at {}", host.empty() ? "all disks" : host));
  cluster.RunFor(time);
  CHECK_OK(cluster.HealAll());
  cluster.BeginFaults();
  cluster.RunFor(milliseconds(random.Between(1500, 4000)));
  return host;
}

absl::Status BeginWork(Cluster& cluster, const StoreNode* spared, env::Random& random) {
  const Circumstances::Work work = cluster.plan().circumstances.work;
  if (work == Circumstances::Work::kMerges) {
    cluster.Note("merges become due");
    steering::v1::SetOptionsRequest request;
    (*request.mutable_values())["schedule.merge-regions"] = "true";
    (*request.mutable_values())["schedule.merge-interval"] =
        fmt::format("{}s", random.Between(1, 15));
    RETURN_IF_ERROR(CallPdAndWait<steering::v1::SetOptionsResponse>(
                        cluster, "flotilla.steering.v1.Steering/SetOptions", request)
                        .status());
  } else if (work == Circumstances::Work::kDrain) {
    const StoreNode& drained =
        AnyStoreBut(cluster, spared == nullptr ? "" : spared->host(), random);
    cluster.Note(drained.host() + " is drained");
    steering::v1::UpdateStoreRequest request;
    request.set_store_id(drained.id().value());
    request.set_region_weight(0);
    RETURN_IF_ERROR(CallPdAndWait<steering::v1::UpdateStoreResponse>(
                        cluster, "flotilla.steering.v1.Steering/UpdateStore", request)
                        .status());
  } else {
    return absl::OkStatus();
  }
  cluster.RunFor(milliseconds(random.Uniform(1500)));
  return absl::OkStatus();
}

void MaybeRestartAnother(Cluster& cluster, const Victim& victim, env::Random& random) {
  if (cluster.plan().circumstances.work != Circumstances::Work::kRollingRestart) return;
  StoreNode& node = AnyStoreBut(cluster, victim.host, random);
  const absl::StatusOr<toolkit::ClusterState> state = StateOf(cluster);
  if (!state.ok() || !node.IsServing()) return;
  toolkit::StoreStopCheck check;
  check.Observe(*state);
  const toolkit::Objections objections = check.Check(*state, {node.id().value()});
  cluster.Note(node.host() + (objections.empty() ? " stops" : " cannot stop: " + objections[0]));
  if (!objections.empty()) return;
  for (size_t attempt = 0; attempt < 5 && node.core().TransferLeadersAway(attempt) > 0; ++attempt)
    cluster.RunFor(milliseconds(200));
  node.Kill(testing::CrashMoment::kBetweenSteps);
  cluster.RunFor(seconds(6));
  // If the fault keeps it from PD, it starts when all is healed.
  cluster.StartStore(node).IgnoreError();
}

}  // namespace flotilla::sim
