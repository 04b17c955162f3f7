// What the leader knows of stores, regions and operators, as metrics. They are computed on request,
// and only the leader returns them: so nothing is reported twice or after its removal.
#ifndef FLOTILLA_PD_HTTP_CLUSTER_METRICS_H_
#define FLOTILLA_PD_HTTP_CLUSTER_METRICS_H_

#include "common/metrics/registry.h"
#include "pd/leader/leader_state.h"

namespace flotilla::pd {

// flotilla_pd_{stores,store_*,regions,unhealthy_regions,operators*}. Walks over all regions, a
// bounded number of them at a time.
void DescribeCluster(const LeaderState& state, metrics::Samples& samples);

}  // namespace flotilla::pd

#endif  // FLOTILLA_PD_HTTP_CLUSTER_METRICS_H_
