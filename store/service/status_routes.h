// A store's HTTP pages, for users, tools, and clients' own checks.
#ifndef FLOTILLA_STORE_SERVICE_STATUS_ROUTES_H_
#define FLOTILLA_STORE_SERVICE_STATUS_ROUTES_H_

#include <functional>
#include <map>
#include <string>

#include "common/base/ids.h"
#include "common/http/server.h"
#include "common/metrics/registry.h"
#include "common/multiraft/host.h"
#include "store/region/region_index.h"

namespace flotilla::store {

// The HTTP pages for a store's regions.

// Replicas that have metrics of their own; with more of them, those that are used most.
inline constexpr size_t kMaxMeasuredReplicas = 5000;

// All regions, a line each.
std::string RegionsToJson(const RegionIndex& index);
// Describes one region, with its Raft status and the queues of the stages that all regions share.
std::string RegionToJson(const RegionView& view, const multiraft::GroupStatus& status,
                         const multiraft::QueueLengths& queues);
// flotilla_region_*, by region. Only the leader's store reports what is equal on all replicas.
void DescribeRegions(const RegionIndex& index, metrics::Samples& samples);

// All must serve until the server was stopped, and outlive it.
struct StatusSources {
  ClusterId cluster_id;
  StoreId store_id;
  // Returns the options in use.
  std::function<std::string()> config_json;
  // Changes some of them, as LiveOptions::SetOwn does.
  std::function<absl::Status(const std::map<std::string, std::string>&)> set_options;
  const RegionIndex* index = nullptr;
  // As in CatchUp.
  std::function<bool()> has_caught_up;
  std::function<size_t()> lagging_regions;
  multiraft::Host* host = nullptr;
  metrics::Registry* metrics = nullptr;
  std::function<bool()> serving;
};

// /status, /config (with storage.api-version, which clients' tests read), /health, /ready,
// /metrics, /metrics/regions, /debug/regions, /debug/region/ID, /log-level.
void AddStatusRoutes(http::Server& server, StatusSources sources);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_STATUS_ROUTES_H_
