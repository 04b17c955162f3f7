// CPU, memory, disk and the slowest requests of each server.
#ifndef FLOTILLA_CLIENT_TOOLKIT_VITALS_H_
#define FLOTILLA_CLIENT_TOOLKIT_VITALS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/sdk/server_probe.h"
#include "client/toolkit/cluster_health.h"
#include "client/toolkit/json.h"

namespace flotilla::toolkit {

struct ServerVitals {
  // "store 4", "PD member pd-1", or its address if PD could not be asked.
  std::string name;
  std::string address;
  absl::StatusOr<debug::v1::Vitals> vitals = absl::UnknownError("not asked");
};

// The members and the stores that have not been removed, without their vitals.
std::vector<ServerVitals> ListServers(const ClusterState& state);
// Asks all at once, and waits at most two seconds.
void LoadVitals(client::ServerProbe& probe, std::vector<ServerVitals>& servers);
Json VitalsToJson(const std::vector<ServerVitals>& servers);

// The table of all servers with their rates since `before`, and the slowest requests.
// REQUIRES: both list the same servers.
std::string DescribeVitals(const std::vector<ServerVitals>& before,
                           const std::vector<ServerVitals>& now);

}  // namespace flotilla::toolkit

#endif  // FLOTILLA_CLIENT_TOOLKIT_VITALS_H_
