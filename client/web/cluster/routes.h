// The routes of the console, below /api: its streams of events, and its changes of the cluster.
// They serve the page of the same release; scripts use `flotilla --json`.
#ifndef FLOTILLA_CLIENT_WEB_CLUSTER_ROUTES_H_
#define FLOTILLA_CLIENT_WEB_CLUSTER_ROUTES_H_

#include <functional>
#include <memory>
#include <string>

#include "client/web/call.h"
#include "client/web/router.h"

namespace flotilla::web {

// All of them. Starts the monitor's threads, which end when the router stops. `local_cluster`: the
// directory of the `flotilla up` that runs the cluster, if any.
void AddClusterRoutes(Router& router, const Services& services,
                      const std::string& local_cluster = "");

// Adds the routes that need the role admin. They only call the admin API, and run `on_change` after
// each change. A change without an answer is reported as undetermined.
void AddChangeRoutes(Router& router, Backend* backend, const std::function<void()>& on_change);

// Parses the route's parameter {id}.
absl::StatusOr<RegionId> RegionIdOf(const Call& call);
// The admin calls for the raw or the transactional keys of the call's keyspace.
absl::StatusOr<client::RegionAdmin*> RegionsOf(const Call& call, bool transactional);

}  // namespace flotilla::web

#endif  // FLOTILLA_CLIENT_WEB_CLUSTER_ROUTES_H_
