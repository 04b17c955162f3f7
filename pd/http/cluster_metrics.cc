#include "pd/http/cluster_metrics.h"

#include <array>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/ascii.h"
#include "common/backup/fence.h"
#include "common/pdclient/region_health.h"
#include "pd/http/forms.h"

namespace flotilla::pd {
namespace {

// Regions read per view, so that other threads get the lock in between.
constexpr size_t kRegionsAtOnce = 1000;

void DescribeStores(const ClusterView& view, const Influence& influence,
                    metrics::Samples& samples) {
  std::map<std::string, int> by_state;
  for (const char* state : kStoreStates) by_state[absl::AsciiStrToLower(state)] = 0;
  for (const auto& [id, store] : view.stores) {
    if (store.IsTombstone()) continue;
    ++by_state[absl::AsciiStrToLower(StateName(store, view.now))];
    const metrics::Labels labels = {{"store", std::to_string(id.value())}};
    const auto gauge = [&](const char* name, const char* help, uint64_t value) {
      samples.AddGauge(name, help, static_cast<double>(value), labels);
    };
    const StoreRegions& regions = view.regions.On(id);
    gauge("flotilla_pd_store_regions", "Regions with a replica on the store",
          regions.led.size() + regions.followed.size());
    gauge("flotilla_pd_store_leaders", "Regions led by the store", regions.led.size());
    gauge("flotilla_pd_store_region_bytes", "Approximate size of the store's replicas in bytes",
          regions.bytes);
    gauge("flotilla_pd_store_partners", "Stores with which the store shares regions",
          regions.partners.size());
    const auto changes = influence.stores.find(id);
    gauge(
        "flotilla_pd_store_leader_transfer_limit",
        "Maximum number of concurrent leader transfers from and to the store",
        static_cast<uint64_t>(changes == influence.stores.end() ? kFirstTransferWindow
                                                                : changes->second.transfer_window));
    // Nothing is better than 0 bytes of disk, which would look like a full one.
    if (!store.last_heartbeat.has_value()) continue;
    gauge("flotilla_pd_store_capacity_bytes",
          "Size of the store's disk in bytes, as reported by the store", store.stats.capacity());
    gauge("flotilla_pd_store_available_bytes",
          "Free bytes on the store's disk, as reported by the store", store.stats.available());
    gauge("flotilla_pd_store_slow_score", "Slow score of the store's disk, from 1 (healthy) to 100",
          store.stats.slow_score());
  }
  for (const auto& [state, count] : by_state) {
    samples.AddGauge("flotilla_pd_stores", "Stores by state", count, {{"state", state}});
  }
}

struct RegionProblems {
  size_t leaderless = 0;
  size_t without_majority = 0;
  size_t thin = 0;
  size_t catching_up = 0;
  size_t restoring = 0;
};

void Count(const absl::flat_hash_set<uint64_t>& running, const PlacementRules& rules,
           const RegionInfo& region, RegionProblems& problems) {
  using enum RegionHealth::Service;
  const RegionHealth health = JudgeRegion(
      {.meta = region.meta,
       .leader_store = region.leader.store_id(),
       .lagging_replicas = std::ssize(region.down_peers) + std::ssize(region.pending_peers),
       .wanted_voters = static_cast<int64_t>(VotersOf(rules.At(region.start())))},
      running);
  problems.leaderless += health.service == kLeaderUnknown || health.service == kLeaderDown;
  problems.without_majority += health.service == kNoMajority;
  problems.thin += health.has_too_few_replicas;
  problems.catching_up += health.has_lagging_replica;
  problems.restoring +=
      backup::IsFenced(region.meta) && !backup::IsOfMirror(backup::FenceOf(region.meta).phase());
}

void DescribeRegions(const LeaderState& state, metrics::Samples& samples) {
  const std::shared_ptr<const Directives> directives = state.directives.Get();
  RegionProblems problems;
  absl::flat_hash_set<uint64_t> running;
  state.cluster.WithView([&](const ClusterView& view) {
    for (const auto& [id, store] : view.stores) {
      if (!IsStoreDown(store.MissedFor(view.now), store.IsReachedByPeers(view.now)))
        running.insert(id.value());
    }
  });
  for (RegionId last;;) {
    std::vector<RegionPtr> batch;
    state.cluster.WithView(
        [&](const ClusterView& view) { batch = view.regions.NextById(last, kRegionsAtOnce); });
    for (const RegionPtr& region : batch) Count(running, directives->rules, *region, problems);
    if (batch.size() < kRegionsAtOnce) break;
    last = batch.back()->id();
  }
  samples.AddGauge("flotilla_pd_regions", "Regions in the cluster",
                   static_cast<double>(state.cluster.region_count()));
  samples.AddGauge("flotilla_pd_restoring_regions", "Regions that a restore has fenced",
                   static_cast<double>(problems.restoring));
  const std::pair<const char*, size_t> by_problem[] = {
      {"no_leader", problems.leaderless},
      {"no_majority", problems.without_majority},
      {"too_few_replicas", problems.thin},
      {"replica_catching_up", problems.catching_up}};
  for (const auto& [problem, count] : by_problem) {
    samples.AddGauge("flotilla_pd_unhealthy_regions", "Unhealthy regions, by problem",
                     static_cast<double>(count), {{"problem", problem}});
  }
}

void DescribeHealth(const liveness::v1::HealthReport& report, metrics::Samples& samples) {
  constexpr char kName[] = "flotilla_pd_health_findings";
  constexpr char kHelp[] =
      "Findings of PD's health report, by server and cause; 0 without labels if there is none";
  std::map<std::pair<std::string, std::string>, int> counts;
  for (const HealthFinding& finding : report.findings())
    ++counts[{finding.server(), finding.cause()}];
  if (counts.empty()) samples.AddGauge(kName, kHelp, 0);
  for (const auto& [key, count] : counts)
    samples.AddGauge(kName, kHelp, count, {{"server", key.first}, {"cause", key.second}});
}

void DescribeOperators(const OperatorController& operators, metrics::Samples& samples) {
  std::array<int, kOperatorKinds> running{};
  for (const OperatorRecord& record : operators.Running()) {
    ++running[static_cast<size_t>(record.kind)];
  }
  for (size_t kind = 0; kind < running.size(); ++kind) {
    samples.AddGauge("flotilla_pd_operators_running", "Running operators, by kind", running[kind],
                     {{"kind", std::string(KindName(static_cast<OperatorKind>(kind)))}});
  }
  for (const auto& [name_and_status, count] : operators.CountEnded()) {
    const auto& [name, status] = name_and_status;
    samples.AddCounter(
        "flotilla_pd_operators_ended_total", "Finished operators, by name and result",
        static_cast<double>(count),
        {{"name", name}, {"result", absl::AsciiStrToLower(pdpb::OperatorStatus_Name(status))}});
  }
}

}  // namespace

void DescribeCluster(const LeaderState& state, metrics::Samples& samples) {
  samples.AddGauge("flotilla_pd_cluster_version_info",
                   "Always 1; the label is the cluster version, the release whose log entries and "
                   "formats are in use",
                   1, {{"version", state.version.load().ToString()}});
  state.cluster.WithView([&](const ClusterView& view) {
    DescribeStores(view, state.operators.Remaining(view), samples);
  });
  DescribeRegions(state, samples);
  DescribeHealth(state.cluster.Health(), samples);
  samples.AddGauge("flotilla_pd_gc_lag_seconds",
                   "Time beyond the retention for which old versions are kept; without automatic "
                   "GC, the time for which a round or a store has been stuck",
                   static_cast<double>(state.gc.lag_ms()) / 1000);
  for (const std::string_view cause : {"barrier", "reader", "application", "locks", "store"}) {
    samples.AddGauge("flotilla_pd_gc_held_back", "1 for the cause of the lag of garbage collection",
                     cause == state.gc.cause() ? 1 : 0, {{"cause", std::string(cause)}});
  }
  samples.AddGauge("flotilla_pd_queued_repairs", "Regions in the queue for repairs and drains",
                   static_cast<double>(state.coordinator->log().backlog().queued_repairs));
  DescribeOperators(state.operators, samples);
}

}  // namespace flotilla::pd
