// Regions of a store as people and their tools see them over HTTP.
#ifndef FLOTILLA_STORE_SERVICE_REGION_PAGES_H_
#define FLOTILLA_STORE_SERVICE_REGION_PAGES_H_

#include <string>

#include "common/metrics/registry.h"
#include "common/multiraft/host.h"
#include "store/region/region_index.h"

namespace flotilla::store {

// Replicas that have metrics of their own; with more of them, those that are used most.
inline constexpr size_t kMostMeasuredReplicas = 5000;

// All regions, a line each.
std::string RegionsToJson(const RegionIndex& index);
// One of them, with what Raft knows of it and what waits for the stages that all regions share.
std::string RegionToJson(const RegionView& view, const multiraft::GroupStatus& status,
                         const multiraft::QueueLengths& queues);
// flotilla_region_*, by region. Only the leader's store reports what is equal on all replicas.
void DescribeRegions(const RegionIndex& index, metrics::Samples& samples);

}  // namespace flotilla::store

#endif  // FLOTILLA_STORE_SERVICE_REGION_PAGES_H_
