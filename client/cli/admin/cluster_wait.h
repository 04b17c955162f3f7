// The state of the cluster or of a store, for commands: a new leader of PD has no reports of the
// stores yet, so these wait for them briefly.
#ifndef FLOTILLA_CLIENT_CLI_ADMIN_CLUSTER_WAIT_H_
#define FLOTILLA_CLIENT_CLI_ADMIN_CLUSTER_WAIT_H_

#include "absl/status/statusor.h"
#include "client/cli/command.h"
#include "client/sdk/admin.h"
#include "client/toolkit/cluster_health.h"
#include "flotilla/steering.pb.h"

namespace flotilla::cli {

// Like CollectClusterState, but waits briefly for stores to report to a new PD leader.
absl::StatusOr<toolkit::ClusterState> AwaitClusterState(CommandContext& context);
// Like AwaitClusterState, for one store; "unreachable" if it is down but PD has not detected it.
absl::StatusOr<steering::v1::StoreDetail> AwaitStore(const CommandContext& context,
                                                     client::Admin& admin, StoreId id);

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLIENT_CLI_ADMIN_CLUSTER_WAIT_H_
